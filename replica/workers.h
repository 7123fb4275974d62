// Workers: the threads beside the event loop, and the queues through which their results come back to it.
#pragma once

#include <functional>
#include <optional>

#include "consensus/verifier.h"
#include "kvstore/log/consensus_log.h"
#include "replica/disk/state_folder.h"
#include "replica/workers/background.h"
#include "replica/workers/executor.h"
#include "replica/workers/inbox.h"
#include "replica/workers/log_writer.h"
#include "replica/workers/verify_pool.h"

namespace loyal::replica {

// Whose sockets are not read because too much waits.
struct Overload {
    bool clients = false;
    bool peers = false;
};

struct Workers {
    // `wake` is called from any thread when results are there. References outlive the object.
    Workers(std::function<void()> wake, const consensus::MessageVerifier& verifier, kvstore::ConsensusLog& log,
            const KeeperOptions& keeper);

    // This state is in force from now on; nothing is executed while there is none.
    void open_state(OpenState& state);
    // What was asked of the state is not answered any more.
    void abandon_state();
    // In order: what was decided goes to the log, what was committed to the state.
    void stop();
    // `now`: what is in force, which ends at half of what it began at.
    [[nodiscard]] Overload overload(const Overload& now) const;

    Doorbell bell;
    Inbox<VerifyResult> verified{bell};
    Inbox<ExecutorResult> executor_results{bell};
    Inbox<consensus::PersistId> durable{bell};
    Inbox<ServedRange> served{bell};
    Inbox<DiskUse> disk{bell};
    Inbox<KeeperEvent> keeper_events{bell};
    DiskSpace room;

    ExecutorOptions executor_options;
    LogWriter log_writer;
    VerifyPool pool;
    Background background;
    std::optional<Executor> executor;  // none: the state is being recovered
};

}  // namespace loyal::replica
