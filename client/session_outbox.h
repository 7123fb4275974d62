// SessionOutbox buffers the output of a Session: messages for replicas, and results for callers. Callbacks are deferred
// until the session has finished handling the current event, so they can safely call back into it.
#pragma once

#include <utility>
#include <vector>

#include "client/session_types.h"

namespace loyal::client {

class SessionOutbox {
 public:
    void send(consensus::ReplicaIndex to, wire::ClientMessage message) {
        messages_.push_back({to, std::move(message)});
    }
    void complete(OnWrite done, WriteResult result) { writes_.emplace_back(std::move(done), std::move(result)); }
    void complete(OnRead done, ReadResult result) { reads_.emplace_back(std::move(done), std::move(result)); }

    [[nodiscard]] std::vector<Outgoing> take_messages() { return std::exchange(messages_, {}); }
    [[nodiscard]] bool has_results() const { return !writes_.empty() || !reads_.empty(); }
    // Runs the callbacks of the buffered results. The callbacks may submit further requests.
    void run_callbacks() {
        const auto writes = std::exchange(writes_, {});
        const auto reads = std::exchange(reads_, {});
        for (const auto& [done, result] : writes) {
            done(result);
        }
        for (const auto& [done, result] : reads) {
            done(result);
        }
    }

 private:
    std::vector<Outgoing> messages_;
    std::vector<std::pair<OnWrite, WriteResult>> writes_;
    std::vector<std::pair<OnRead, ReadResult>> reads_;
};

}  // namespace loyal::client
