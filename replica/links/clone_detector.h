// CloneDetector notices that two processes run with one peer's key, for example after a VM was copied. Each process
// states a random process ID on every connection (wire/fragments.h). A restart replaces the ID for good, and a
// reconnection keeps it, so only concurrent processes make an earlier ID return again and again.
//
// The detector sees only what arrives on connections that the peer's key has authenticated. A Byzantine replica can
// therefore implicate only itself.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace loyal::replica {

class CloneDetector {
 public:
    using Time = std::chrono::steady_clock::time_point;
    // A few returns prove nothing, because the last frames of a process can arrive after those of its successor.
    static constexpr unsigned returns_min = 5;
    static constexpr std::chrono::seconds forget_after{30};

    // Records a frame from the process with this ID, which is 0 for a release that states none.
    void saw(std::uint64_t process, const std::string& address, Time now) {
        if (process == 0 || (!recent_.empty() && recent_.front().id == process)) {
            return;
        }
        if (std::erase_if(recent_, [process](const Process& each) { return each.id == process; }) > 0) {
            returns_ = now - returned_at_ < forget_after ? std::min(returns_ + 1, returns_min) : 1;
            returned_at_ = now;
            addresses_ = recent_.front().address + " and " + address;
        }
        recent_.insert(recent_.begin(), {process, address});
        recent_.resize(std::min(recent_.size(), recent_max));
    }
    [[nodiscard]] bool has_clone(Time now) const {
        return returns_ == returns_min && now - returned_at_ < forget_after;
    }
    // Returns the addresses of the two processes that alternated last, as "A and B".
    [[nodiscard]] const std::string& addresses() const { return addresses_; }

 private:
    struct Process {
        std::uint64_t id = 0;
        std::string address;
    };
    static constexpr std::size_t recent_max = 16;

    std::vector<Process> recent_;  // The process that was seen last comes first.
    unsigned returns_ = 0;
    Time returned_at_;
    std::string addresses_;
};

}  // namespace loyal::replica
