// DefragmentRequests serves the admin command `defragment ID` (faults/control.h). The first command with an ID starts a
// pass of the Reclaimer. The reply is {"done":true,"db_bytes":SIZE} once that pass is complete, or {"done":false} after
// half a second, so that the client's timeout need not depend on the size of the state. The client then repeats the
// command, which also survives a restart of the replica. Runs on the background thread.
#pragma once

#include <deque>
#include <functional>
#include <utility>
#include <vector>

#include "replica/shares/account.h"
#include "replica/workers/state_keeper.h"

namespace loyal::replica {

class DefragmentRequests {
 public:
    using Time = std::chrono::steady_clock::time_point;
    struct Request {
        std::uint64_t link = 0, nonce = 0, id = 0;
        Time arrived;
        ChargePtr charge = nullptr;  // Bounds the number of waiting requests.
    };

    explicit DefragmentRequests(std::function<void(AnswerClient)> send) : send_(std::move(send)) {}

    void add(const Request& request) { waiting_.push_back(request); }
    // Starts the requested passes, and sends the replies that are due. `reclaimer` is null while the replica has no
    // usable state. `measure` returns the size of the state on disk.
    void reply(kvstore::Reclaimer* reclaimer, Time now, const std::function<std::uint64_t()>& measure);
    // Call it when the Reclaimer is replaced.
    void forget_passes() { passes_.clear(); }

 private:
    [[nodiscard]] std::uint64_t pass_for(std::uint64_t id, kvstore::Reclaimer& reclaimer);

    std::function<void(AnswerClient)> send_;
    std::vector<Request> waiting_;
    std::deque<std::pair<std::uint64_t, std::uint64_t>> passes_;  // The most recent IDs, each with its pass.
};

}  // namespace loyal::replica
