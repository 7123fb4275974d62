// Helpers that the collection of receipts and of state proofs share. They are not part of the library's API.
#pragma once

#include <chrono>
#include <deque>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "base/sync/condition_variable.h"
#include "client/client.h"
#include "client/loop/host_program.h"
#include "client/proof/proof_file.h"
#include "consensus/membership.h"

namespace loyal::proof::detail {

using Clock = std::chrono::steady_clock;

// Delay before retrying a replica that lags behind.
inline constexpr auto retry_interval = std::chrono::milliseconds(20);

// How long to wait for the replicas to report their epoch.
inline constexpr std::uint64_t epoch_wait_ms = 1'000;

inline consensus::Epoch epoch_of(const client::Client& client) {
    return client.cluster().membership().epoch();
}

inline std::chrono::milliseconds round_trip_of(const client::Client& client) {
    return std::chrono::milliseconds(client.connections().round_trip_ms);
}

// Runs `collect`, and runs it again if it failed and the membership has changed. Responses from different epochs cannot
// be combined (G12), and requests go unanswered during an epoch change.
template <class Collect>
Result<Proof> in_present_epoch(client::Client& client, Clock::time_point deadline, const Collect& collect) {
    client::assert_may_block(client);
    Clock::time_point settled = Clock::time_point::max();
    while (true) {
        const config::Cluster cluster = client.cluster();
        const consensus::Epoch epoch = cluster.membership().epoch();
        auto proof = collect(cluster);
        if (proof || Clock::now() >= deadline) {
            return proof;
        }
        if (epoch_of(client) == epoch) {
            (void)client.poll_status_sync(epoch_wait_ms);
        }
        if (epoch_of(client) != epoch) {
            settled = Clock::time_point::max();
            continue;
        }
        // Replicas that have just entered an epoch may briefly lack the last commits, and so cannot prove anything.
        settled =
            std::min(settled, Clock::now() + std::chrono::milliseconds(epoch_wait_ms) + 2 * round_trip_of(client));
        if (epoch.value == 0 || proof.error().code != Errc::unavailable || Clock::now() >= settled) {
            return proof;
        }
        std::this_thread::sleep_for(retry_interval);
    }
}

// Passes responses from the callbacks to the waiting thread. It outlives the collection, so late ones are harmless.
template <class Answer>
class Answers {
 public:
    using Given = std::pair<consensus::ReplicaIndex, Result<Answer>>;
    void put(consensus::ReplicaIndex from, Result<Answer> answer) {
        const std::lock_guard lock(mutex_);
        given_.emplace_back(from, std::move(answer));
        changed_.notify_one();
    }
    // Returns nullopt if no response arrives by the deadline.
    std::optional<Given> next_until(Clock::time_point deadline) {
        std::unique_lock lock(mutex_);
        if (!changed_.wait_until(lock, deadline, [this] { return !given_.empty(); })) {
            return std::nullopt;
        }
        Given first = std::move(given_.front());
        given_.pop_front();
        return first;
    }

 private:
    std::mutex mutex_;
    ConditionVariable changed_;
    std::deque<Given> given_;
};

}  // namespace loyal::proof::detail
