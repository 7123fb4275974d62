// A gap is the time between the timestamps of a block and its parent. A block of cluster feature version 8 has a mark
// that says how much of its gap counts for leases and the retention (protocol rule H8). Such blocks are only replayed.
//
// The mark is the counter of the block's timestamp, which is otherwise unused when the milliseconds advance.
#pragma once

#include <cstdint>

#include "consensus/messages.h"

namespace loyal::consensus {

enum class GapMark : std::uint16_t {
    none = 0,            // The length of the gap decides, as in feature version 7.
    witnessed = 0x4000,  // The cluster was available throughout, so all of the gap counts.
    skipped = 0x8000,    // The clocks may have stepped, so none of the gap counts.
};

[[nodiscard]] constexpr Hlc marked(std::uint64_t wall_ms, GapMark mark) {
    return {wall_ms, static_cast<std::uint16_t>(mark)};
}

[[nodiscard]] constexpr std::uint64_t gap_ms_between(Hlc parent, Hlc time) {
    return time > parent ? time.wall_ms() - parent.wall_ms() : 0;
}

// Returns the mark of a block's timestamp. A due time (B5) can have the mark `witnessed` too: the state has then
// deferred its next block, and loses the time until that block unless the gap is witnessed.
[[nodiscard]] constexpr GapMark gap_mark_of(Hlc parent, Hlc time, std::uint8_t feature_version) {
    if (feature_version == feature_version_lease_time && gap_ms_between(parent, time) > 0) {
        for (const GapMark mark : {GapMark::witnessed, GapMark::skipped}) {
            if (time == marked(time.wall_ms(), mark)) {
                return mark;
            }
        }
    }
    return GapMark::none;
}

}  // namespace loyal::consensus
