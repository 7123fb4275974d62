// StorageManager manages the data directory from the event loop. It hands the state to the worker threads, records when
// the state is lost, and installs its replacement (state/state_recovery.h). It also truncates the log, and reacts to a
// full disk or corrupt data. Installing a state restarts only the consensus core (Node::restart); the process and its
// connections keep running.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "kvstore/transfer/serve_queue.h"
#include "replica/alarms.h"
#include "replica/disk/data_directory.h"
#include "replica/evidence_store.h"
#include "replica/links/client_links.h"
#include "replica/node/node.h"
#include "replica/report.h"
#include "replica/state/disk_watch.h"
#include "replica/state/state_upkeep.h"
#include "replica/workers.h"

namespace loyal::replica {

struct StorageHooks {
    // Called before the node is given an input, so that the event loop starts a batch of inputs if none is open.
    std::function<void()> begin_input;
    // Callback that hands pending log writes over to the log thread. These are the records that the event loop had
    // planned to write itself.
    std::function<void()> hand_over_writes;
    // Returns the number of bytes of bulk data that wait to be sent to a peer.
    std::function<std::size_t(consensus::ReplicaIndex)> peer_backlog;
    // Returns the charge for a request of this peer that is passed to the background thread.
    std::function<ChargePtr(consensus::ReplicaIndex)> charge;
};

class StorageManager {
 public:
    // Starts the worker threads on the key-value state of the open data directory `data`. All references must outlive
    // this object.
    StorageManager(const config::Cluster& cluster, OpenedData& data, Node& node, Workers& workers, ClientLinks& clients,
                   EvidenceStore& evidence, Alarms& alarms, StorageHooks hooks);

    // ---- Handlers for the node's requests concerning checkpoints
    void stable(consensus::Height checkpoint);
    void serve_state(consensus::ReplicaIndex to, consensus::StateRequest request);

    // ---- Handlers for the results that the worker threads report
    void state_served(consensus::ReplicaIndex to, consensus::StateChunk chunk);
    void state_damaged(const std::string& why);
    void state_rebuilt(StateRebuilt rebuilt);
    void disk_measured(const DiskUse& use);

    // Does the periodic storage work that is due: recording on disk that the state was lost, truncating the log, and
    // installing the result of a state transfer. Call it every few ticks.
    void poll();
    // Decides from the last disk measurement which disk alarms to raise and whether to refuse writes. Call it when an
    // injected disk fault is set or cleared.
    void check_disk_space();
    void add_to(Report& report) const;
    [[nodiscard]] const Repairs& repairs() const { return repairs_; }

 private:
    void adopt_state();
    void install(StateRebuilt rebuilt);
    void drain_log();
    void release_log();
    void serve_waiting();
    void check_log(const DiskUse& use);

    const config::Cluster& cluster_;
    OpenedData& data_;
    Node& node_;
    Workers& workers_;
    ClientLinks& clients_;
    EvidenceStore& evidence_;
    Alarms& alarms_;
    const StorageHooks hooks_;
    StateDirectory directory_;

    StateSupervisor supervisor_;
    std::uint64_t installs_ = 0;
    Repairs repairs_;

    kvstore::ServeQueue serve_queue_;
    bool is_erasing_ = false;  // True while a round of erasure is in progress.
    bool log_damage_reported_ =
        false;  // True if the last call to Node::log_damaged() reported at least one corrupt block.
    kvstore::LogRepairs log_repairs_;

    DiskWatch disk_watch_;
    DiskUse measured_;
    // The last measured disk usage, adjusted to show a full disk if an experiment injects that fault.
    DiskUse disk_use_;
};

}  // namespace loyal::replica
