// Mailbox passes responses from the callbacks of a Source to the thread that takes the backup. The callbacks share its
// ownership, so a late response is harmless.
#pragma once

#include <chrono>
#include <cstdint>
#include <mutex>
#include <utility>
#include <vector>

#include "base/sync/condition_variable.h"

namespace loyal::backup {

// The longest time that a backup waits for responses before it checks its deadlines and the membership.
inline constexpr std::chrono::milliseconds poll_pause{20};

[[nodiscard]] inline std::uint64_t monotonic_ms() {
    const auto now = std::chrono::steady_clock::now().time_since_epoch();
    return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
}

template <class Response>
class Mailbox {
 public:
    void put(Response response) {
        const std::lock_guard lock(mutex_);
        responses_.push_back(std::move(response));
        changed_.notify_one();
    }
    // Returns the responses that have arrived, after waiting up to `time` for the first one.
    [[nodiscard]] std::vector<Response> take_within(std::chrono::milliseconds time) {
        std::unique_lock lock(mutex_);
        changed_.wait_for(lock, time, [this] { return !responses_.empty(); });
        return std::exchange(responses_, {});
    }

 private:
    std::mutex mutex_;
    ConditionVariable changed_;
    std::vector<Response> responses_;
};

}  // namespace loyal::backup
