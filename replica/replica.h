// Replica runs loyald for one epoch, connecting the Node to sockets, threads and the disk
// (docs/internals/architecture.md). The event loop thread owns the node, the timers and the sockets. Worker threads
// verify signatures, write the log, execute blocks, flush the state and serve lagging peers (workers.h). The threads
// communicate through queues. Every input is charged to a principal, and the Scheduler takes no more input from a party
// that has used up its share (docs/internals/shares.md).
#pragma once

#include <array>
#include <atomic>
#include <boost/asio/io_context.hpp>
#include <boost/asio/signal_set.hpp>
#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/refusal_log_limiter.h"
#include "base/result.h"
#include "config/cluster.h"
#include "consensus/verifier.h"
#include "crypto/identity.h"
#include "replica/admin_requests.h"
#include "replica/alarms.h"
#include "replica/awaited_requests.h"
#include "replica/clock.h"
#include "replica/clock_monitor.h"
#include "replica/counted_verifier.h"
#include "replica/disk/data_directory.h"
#include "replica/epoch_transition.h"
#include "replica/evidence_store.h"
#include "replica/experiments.h"
#include "replica/faults/faulty_clock.h"
#include "replica/host.h"
#include "replica/links/client_links.h"
#include "replica/links/http_server.h"
#include "replica/links/peer_transport.h"
#include "replica/node/node.h"
#include "replica/operations/host_services.h"
#include "replica/peer_log.h"
#include "replica/quota_forecaster.h"
#include "replica/report.h"
#include "replica/shares/pending_writes.h"
#include "replica/shares/relay_queues.h"
#include "replica/shares/scheduler.h"
#include "replica/slowness_monitor.h"
#include "replica/stage_times.h"
#include "replica/storage_manager.h"
#include "replica/ticker.h"
#include "replica/transport.h"
#include "replica/upgrade.h"
#include "replica/workers.h"
#include "replica/workers/signature_cache.h"

namespace loyal::replica {

struct ReplicaOptions {
    // The fault to inject from the start, in the syntax of faults::parse_fault(). Requires a cluster that allows
    // experiments.
    std::string fault = "none";
    // This process's command line, starting with the program name. It is needed only to restart the process after a
    // crash-recovery fault, and may otherwise be empty.
    std::vector<std::string> arguments = {};
    UpgradeOptions upgrade = {};
};

// The reason why Replica::run() returned. If `next` is set, a membership change ended the epoch. If `retired` is true,
// the replica was removed from the cluster. Otherwise a signal stopped the replica.
struct Ending {
    // The new cluster configuration, set only if a membership change ended the epoch. The certificates that prove it
    // are already on disk.
    std::optional<config::Cluster> next;
    bool retired = false;  // True if this replica was removed from the cluster and may shut down permanently.
    bool state_is_whole = false;
    // The fault that an experiment injected, or "none". It is injected again when the next epoch starts.
    std::string fault = "none";
};

// Blocks or unblocks SIGTERM and SIGINT on the calling thread, so that they stay pending while no Replica is running.
// Threads that are started while the signals are blocked never receive them.
void hold_signals(bool held);

class Replica final : private NodePort, private WatchScheduler {
 public:
    // `host`, `services` and `data` must outlive this object.
    Replica(ReplicaOptions options, Host& host, HostServices& services, OpenedData& data);
    ~Replica() override = default;
    Replica(const Replica&) = delete;
    Replica& operator=(const Replica&) = delete;

    // Opens the peer, client and HTTP ports. Fails with Errc::conflict, naming the port, if one cannot be opened.
    [[nodiscard]] Result<void> listen();
    // Injects the fault that the replica was configured to start with (ReplicaOptions::fault). Call it before run().
    // Fails with Errc::invalid_argument if the fault specification is invalid.
    [[nodiscard]] Result<void> begin_first_fault();
    // Runs the replica until SIGTERM, SIGINT or the end of the epoch. On return, everything that it decided is on disk.
    [[nodiscard]] Ending run();

 private:
    // Limits how much work the event loop does itself (inline) during one batch of inputs, instead of passing it to
    // worker threads. Handling a short message inline is faster than waking a worker.
    struct Batch {
        bool open = false;
        bool has_only_reads = true;  // The core then has nothing to do at the end of the batch.
        // Number of event loop handlers that may still run before the current batch of inputs must end.
        std::size_t turns_left = 0;
        // Number of signed messages that the event loop may still verify itself in the current batch of inputs.
        std::size_t checks_left = 4;
        // Number of blocks and admission checks that the event loop may still run inline in the current batch.
        std::size_t tasks_left = 16;
        // Number of single-key reads that the event loop may still run inline in the current batch.
        std::size_t lookups_left = 128;
    };
    // Records when this replica last executed and committed a block, and when its periodic checks last ran.
    struct Progress {
        consensus::Height height;  // Height of the last executed block when progress was last recorded.
        std::chrono::steady_clock::time_point at;
        consensus::Height committed;
        // When the committed height last increased. Nullopt if it has not increased since this Replica started.
        std::optional<std::chrono::steady_clock::time_point> committed_at;
        std::chrono::steady_clock::time_point settings_compared_at, pace_taken_at;
    };

    // ---- Methods of the NodePort interface, through which the node sends messages and uses the disk
    // (replica_outputs.cpp)
    void send(consensus::ReplicaIndex to, const OutgoingFrame& frame) override;
    std::size_t backlog(consensus::ReplicaIndex to, wire::SendClass send_class) override;
    void limit_proposals(consensus::ReplicaIndex to, std::optional<std::size_t> bytes) override;
    void to_client(LinkId link, const wire::ReplicaMessage& message) override;
    void persist(consensus::Persist persist) override;
    void execute(consensus::BlockPtr block) override;
    void admit(LinkId link, crypto::Verified<consensus::Envelope> envelope) override;
    void read(LinkId link, wire::Read request, consensus::Height lock) override;
    void read_changes(LinkId link, std::uint64_t ticket, kvstore::ChangeQuery query) override;
    std::size_t client_backlog(LinkId link) override;
    bool has_long_queue(LinkId link) override;
    WatchScheduler& watch_scheduler() override { return *this; }  // The next five methods implement it.
    bool may_send_events(LinkId link) override;
    bool has_space_for_events(LinkId link) override;
    void charge(const consensus::Principal& principal, std::uint64_t ns) override {
        scheduler_.payer(principal).account->spend(CpuTime(ns));
    }
    bool post(const consensus::Principal& principal, const std::function<void()>& job) override {
        scheduler_.post_result(scheduler_.payer(principal), job);
        return true;
    }
    bool is_in_debt(const consensus::Principal& principal) override {
        return scheduler_.is_in_debt(scheduler_.payer(principal));
    }
    consensus::Principal principal_of(const consensus::ClientId& client) override {
        return clients_.principal_of(client);
    }
    void throttled(const consensus::Principal& principal, consensus::Resource resource) override {
        scheduler_.throttles().add(principal, resource);
    }
    void serve_committed(const consensus::ServeCommitted& request) override;
    void stable(const consensus::Stable& checkpoint) override;
    void fetch_state(const consensus::FetchState& target) override;
    void serve_state(consensus::ReplicaIndex to, consensus::StateRequest request) override;
    void state_chunk(consensus::ReplicaIndex from, consensus::StateChunk chunk) override;
    void state_chunk_arriving(consensus::ReplicaIndex from) override { workers_.background.chunk_arriving(from); }
    void accuse(const consensus::Accuse& accusation) override;
    void log(const std::string& text) override;
    std::uint64_t wall_us() override;
    std::uint64_t unslewed_us() override;
    bool is_verifying_proposal(consensus::ReplicaIndex from) override { return !last_proposals_[from.value].expired(); }
    std::uint64_t slowdown_percent() override;
    std::optional<std::int64_t> system_lead_us() override { return clock_.behind_wall_us(); }
    void step_clock() override { clock_monitor_.step(); }

    // ---- Handlers for the input that arrives from sockets and worker threads (replica_inputs.cpp)
    void on_peer_state(consensus::ReplicaIndex peer, bool up, const std::string& detail);
    [[nodiscard]] bool check_here(const VerifyTask& task, const Payer& payer);
    void verify(VerifyTask task, const Payer& payer);
    void on_peer_transfer(const consensus::Transfer& transfer);
    void on_peer_frame(consensus::ReplicaIndex from, Link& link, Bytes&& frame);
    void on_bell();
    void take_verified();
    [[nodiscard]] bool execute_here(ExecutorTask& task);
    // Returns who pays for the requests of a connection, which may be a pseudo connection (node_port.h). Returns
    // nullopt if the connection is closed, or stands for this replica itself.
    [[nodiscard]] std::optional<Payer> payer_of(LinkId link);
    [[nodiscard]] ChargePtr charge(LinkId link, std::size_t bytes, CpuTime estimate);
    [[nodiscard]] ChargePtr charge_peer(consensus::ReplicaIndex peer, CpuTime estimate);
    // Counts an admitted envelope against its sender. Returns false if it must be dropped instead.
    [[nodiscard]] bool count_pending(LinkId link, const consensus::Envelope& envelope, bool scans);
    [[nodiscard]] static CpuTime usual_cost_of(const wire::Read& request);
    void charge_client(const consensus::ClientId& client, std::size_t operations, CpuTime time);
    void charge_clients(const kvstore::ExecutedBlock& block);
    void in_turn_of(consensus::ReplicaIndex peer, Scheduler::Job job);
    void take_executed();
    void on_verified(VerifyResult&& result);
    void deliver(VerifyResult&& result);
    void on_peer_result(consensus::ReplicaIndex from, VerifyResult&& result);
    void on_client_result(const consensus::ClientId& client, VerifyResult&& result);
    void on_client_request(LinkId link, const consensus::ClientId& client, wire::ClientMessage&& request);
    void on_executor_result(ExecutorResult&& result);
    void on_read(LinkId link, const consensus::ClientId& client, wire::Read&& request);
    void on_admit_done(AdmitDone done);
    void on_read_done(ReadDone&& done);
    void on_served(ServedRange range);
    void on_keeper_event(KeeperEvent event);

    // ---- Methods that run the event loop, which gives inputs to the node in batches (replica_inputs.cpp)
    void on_tick();
    // Opens a batch of inputs, unless one is already open. Call it before giving the node any input. The batch ends
    // when no more input is ready.
    void begin_input(bool is_read = false);
    void run_loop();
    bool run_loop_once();  // Returns false if the loop has stopped.
    void end_batch();
    [[nodiscard]] std::vector<Bytes> early_greeting() const;
    [[nodiscard]] bool knows_current_clients() const;
    [[nodiscard]] bool may_write_here(const consensus::Persist& persist) const;
    void write_here();
    void hand_over_writes();
    void flush();
    void relieve_pressure();

    // ---- Methods that report the replica's status and metrics (replica_report.cpp)
    [[nodiscard]] Report report() const;
    [[nodiscard]] Throttled describe(const ThrottleLog::Entry& entry) const;
    [[nodiscard]] HttpAnswer http_answer(const std::string& path) const;
    void watch_progress();

    [[nodiscard]] SchedulerHooks scheduler_hooks();
    [[nodiscard]] KeeperOptions keeper_options() const;
    [[nodiscard]] Result<std::unique_ptr<ActionRecorder>> first_model();
    void begin_stop(const std::string& why);

    ReplicaOptions options_;
    Host& host_;
    HostServices& services_;
    const config::Cluster& cluster_;
    const crypto::Identity& identity_;
    OpenedData& data_;
    const config::ReplicaEntry own_;
    const consensus::Membership membership_;
    const consensus::ReplicaIndex self_;  // This replica's index in the current epoch.
    CountedVerifier signatures_;
    const SignatureCache cached_signatures_;  // Handshakes bypass it, because their signatures never repeat.
    const consensus::MessageVerifier verifier_;
    FaultyClock clock_;

    boost::asio::io_context loop_{1};
    boost::asio::signal_set signals_{loop_};
    std::chrono::steady_clock::time_point next_look_;
    bool stopping_ = false;
    Ending ending_;

    Scheduler scheduler_{loop_, scheduler_hooks()};
    PendingWrites pending_writes_;
    RelayQueues relays_{scheduler_, membership_.context, [this](ScreenTask task) {
                            if (workers_.executor) {
                                workers_.executor->submit(std::move(task));
                            }
                        }};
    // The estimates of the reads that have begun to wait for a block since the last one was executed, or since
    // the last slow check.
    std::vector<ChargePtr> waiting_reads_;
    PeerTransport peers_;
    ClientLinks clients_;
    SocketTransport sockets_;
    HttpServer http_;
    std::set<consensus::ReplicaIndex> peers_up_;
    // For each replica index, whether that peer is connected. The flags are atomic so that the state transfer can read
    // them from the background thread.
    std::array<std::atomic<bool>, consensus::places_max> is_linked_{};
    // For each replica index, the charge of the last proposal that went to the verifier. It expires with the result.
    std::array<std::weak_ptr<const Charge>, consensus::places_max> last_proposals_;
    Result<std::unique_ptr<ActionRecorder>> first_fault_;
    Node node_;
    const std::unique_ptr<Experiments> experiments_;  // The fault injector. Null unless the cluster allows experiments.
    // The transport that messages go through: the fault injector if there is one, and otherwise the plain sockets.
    Transport& transport_;

    Batch batch_;
    AwaitedRequests awaited_;
    // True if the event loop ran an executor task itself and has yet to collect the result. The flag is needed because
    // such a result, unlike one from the executor thread, does not wake the loop.
    bool executed_here_ = false;
    bool ending_batch_ = false;
    // Log records that the event loop will write itself, instead of passing them to the log thread. It does so at the
    // end of the current batch of inputs, after sending the batch's outgoing messages.
    std::vector<consensus::Persist> to_write_here_;
    Overload overload_;
    Progress progress_;
    StageTimes stage_times_;
    SlownessMonitor slowness_{membership_.replicas.size(), membership_.quorum().fb};
    QuotaForecaster forecaster_;
    Alarms alarms_;
    Rejections rejected_;  // Counts of rejected frames, by kind of sender (peer or client) and reason.
    EvidenceStore evidence_{membership_};
    EpochTransition transition_;
    PeerLog peer_log_;
    OncePerMinute old_client_log_;
    Ticker ticker_;

    Workers workers_;  // Declared after everything that the worker threads use, so that the threads stop first.
    StorageManager storage_;
    ClockMonitor clock_monitor_;
    AdminRequests admin_;
};

}  // namespace loyal::replica
