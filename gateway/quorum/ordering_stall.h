// OrderingStall decides whether the cluster has stopped ordering operations, from what all of a gateway's keys see.
//
// A pending write alone does not show that: the replicas may be throttling its user, or its caller may give up after a
// moment. It only raises a suspicion. Every key then sends small reads through consensus, and any outcome for any key
// ends the suspicion.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

namespace loyal::gateway {

class OrderingStall {
 public:
    using Time = std::chrono::steady_clock::time_point;

    void suspect(Time now) { suspected_ = suspected_.value_or(now); }
    void clear() { *this = {}; }

    // Returns true if the caller must send a read through consensus, which is once a suspicion has lasted for `usual`.
    [[nodiscard]] bool begin_probe(Time now, std::chrono::milliseconds usual) {
        if (!suspected_ || now - *suspected_ < usual) {
            return false;
        }
        probed_ = probed_.value_or(now);
        return true;
    }
    // Returns how long the ordered reads have been without an outcome.
    [[nodiscard]] std::uint64_t duration_ms(Time now) const {
        return static_cast<std::uint64_t>((now - probed_.value_or(now)) / std::chrono::milliseconds(1));
    }

 private:
    std::optional<Time> suspected_, probed_;
};

}  // namespace loyal::gateway
