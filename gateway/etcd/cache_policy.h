// Decides which prefixes are worth caching. It affects only speed: no result depends on these estimates, or on time.
#pragma once

#include <map>

#include "kvstore/operation/operation.h"

namespace loyal::gateway {

// Estimates of the CPU time of the gateway and four replicas together, in microseconds.
namespace cache_cost {

inline constexpr std::int64_t probe = 40;
inline constexpr std::int64_t tick = 100;          // Keeping an idle feed for one tick_interval.
inline constexpr std::int64_t notification = 100;  // The messages that carry the changes of one block.
[[nodiscard]] constexpr std::int64_t read(std::size_t keys, std::size_t bytes) {
    return probe + static_cast<std::int64_t>(keys + bytes / 256);
}
[[nodiscard]] constexpr std::int64_t change(std::size_t bytes) {
    return 15 + static_cast<std::int64_t>(bytes / 100);
}
// A prefix gets a feed once a cache would have saved this much. That is also its initial credit.
inline constexpr std::int64_t admission = 5'000;
inline constexpr std::int64_t credit_max = 60'000;  // What a feed may waste after its load has changed.

}  // namespace cache_cost

// Returns the longest prefix that all keys of `range` have, up to a length that every state format accepts.
[[nodiscard]] std::string_view prefix_of(const kvstore::Range& range);

// Finds the prefixes under which reads repeatedly return the same result. Reads are grouped by directory, which is
// their prefix up to the last slash. Its memory is bounded.
class CacheAdmission {
 public:
    // Records a read that the cluster has served at the given cost. Returns a prefix if it should be cached now.
    [[nodiscard]] std::optional<std::string> note_read(const kvstore::Range& range, const kvstore::RangeResult& result,
                                                       std::int64_t cost);
    // Ignores the directory of a prefix whose feed cost more than it saved, for twice as long each time.
    void back_off(std::string_view prefix);
    void tick();

 private:
    struct Candidate {
        std::string prefix;  // Common to the repeated reads.
        std::int64_t savings = 0;
    };
    struct Pause {
        std::uint64_t ticks = 0, until = 0;
    };

    std::vector<std::uint32_t> seen_;  // A hash table of the fingerprints of recent results. Collisions overwrite.
    std::map<std::string, Candidate, std::less<>> candidates_;  // By directory.
    std::map<std::string, Pause, std::less<>> pauses_;          // By directory.
    std::uint64_t ticks_ = 0;
};

}  // namespace loyal::gateway
