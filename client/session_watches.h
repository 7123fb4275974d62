// SessionWatches is the part of Session that validates new watches, determines the revision at which they start, and
// terminates them when the session closes. WatchTable (watch_table.h) handles running watches.
//
// A watch "from now on" must start after every write that completed before the watch was requested. No single replica
// can be trusted to name that revision, so the session sends a read through consensus. All watches that are waiting to
// start share that read.
#pragma once

#include <string>
#include <vector>

#include "client/cluster_view.h"
#include "client/session_reads.h"
#include "client/session_writes.h"
#include "client/watch_table.h"

namespace loyal::client {

class SessionWatches {
 public:
    // The referenced objects must outlive this one.
    SessionWatches(const SessionOptions& options, ClusterView& cluster, SessionWrites& writes, SessionReads& reads);

    void watch(WatchId id, WatchOptions watched, OnWatch on_watch);
    // Sends the reads that watches depend on. One read finds the start revision for all new watches. In addition, if
    // replicas denied permission for a watch, a read checks whether the client really lacks that permission.
    void start();
    void disconnected(consensus::ReplicaIndex replica);
    // Passes what the watches have confirmed to the RollbackDetector, and terminates them if it has found a rollback.
    void follow_history();
    void close(const std::string& why);
    // Returns the table that holds all of the session's watches.
    [[nodiscard]] WatchTable& table() { return table_; }
    [[nodiscard]] const WatchTable& table() const { return table_; }

 private:
    void begin(const std::vector<WatchId>& ids, const WriteResult& result);
    void find_out_if_denied(WatchId id);
    void deny(WatchId id);
    void look_for_rollback();

    const SessionOptions& options_;
    ClusterView& cluster_;
    SessionWrites& writes_;
    SessionReads& reads_;
    bool closed_ = false;
    WatchTable table_;
    std::vector<WatchId> to_start_;
    bool starting_ = false;
    ReplicaSet lost_ = 0;  // The replicas whose connection was lost since the last read that looked for a rollback.
    bool looks_for_rollback_ = false;  // True while such a read is pending.
    std::uint64_t rollbacks_ = 0;      // Number of rollbacks for which the watches were terminated.
};

}  // namespace loyal::client
