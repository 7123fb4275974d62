// Workers owns the replica's worker threads, and the queues that return their results to the event loop.
#pragma once

#include <functional>
#include <optional>

#include "consensus/verifier.h"
#include "kvstore/log/consensus_log.h"
#include "replica/disk/state_directory.h"
#include "replica/workers/background.h"
#include "replica/workers/executor.h"
#include "replica/workers/inbox.h"
#include "replica/workers/log_writer.h"
#include "replica/workers/verify_pool.h"

namespace loyal::replica {

// Backpressure state: whether reading from all clients and from all peers is paused, because this replica's log or
// executor has fallen behind the cluster. The backlog of a single party pauses only that party (Scheduler).
struct Overload {
    bool clients = false;
    bool peers = false;
};

struct Workers {
    // `wake` is called, from any thread, when results are available. All references must outlive this object.
    Workers(std::function<void()> wake, const consensus::MessageVerifier& verifier, kvstore::ConsensusLog& log,
            const KeeperOptions& keeper, std::size_t verifier_threads);

    // Starts the executor on `state`. No blocks are executed until this is called.
    void open_state(OpenState& state);
    // Stops the executor without flushing the state, and discards its pending results.
    void abandon_state();
    // Stops all threads cleanly: pending records are written to the log, and then committed blocks to the state.
    void stop();
    // Computes the new backpressure state from the current one, `now`. Reading from clients or from peers is paused
    // when the work queues grow too long. It resumes only when they have shrunk to half of the length that triggers the
    // pause.
    [[nodiscard]] Overload overload(const Overload& now) const;

    WakeSignal wake_signal;
    Inbox<VerifyResult> verified{wake_signal};
    Inbox<ExecutorResult> executor_results{wake_signal};
    Inbox<consensus::PersistId> durable{wake_signal};
    Inbox<ServedRange> served{wake_signal};
    Inbox<DiskUse> disk{wake_signal};
    Inbox<KeeperEvent> keeper_events{wake_signal};
    DiskSpace disk_space;

    ExecutorOptions executor_options;
    LogWriter log_writer;
    VerifyPool pool;
    Background background;
    std::uint64_t executors_started = 0;  // Distinguishes the results of an earlier executor.
    std::optional<Executor> executor;     // The executor thread. Nullopt while the state is being recovered.
};

}  // namespace loyal::replica
