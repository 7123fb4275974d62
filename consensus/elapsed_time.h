// From cluster feature version 9 on, each block states the time that has elapsed since its parent. The lease clock is
// the sum of these statements (protocol rule H7).
//
// Released clients decode headers and would reject a new field, so the statement is in the timestamp's counter. An
// ordinary hybrid logical clock would set the counter to 0 in a new millisecond, and otherwise to the parent's plus
// one. The amount by which the counter exceeds that value is the statement's code:
// - Code k > 0 states (k - 1) * elapsed_unit_ms.
// - Code 0 states the difference between the two timestamps, up to limits::lease_step_ms_max.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/limits.h"
#include "consensus/messages.h"

namespace loyal::consensus {

inline constexpr std::uint64_t elapsed_unit_ms = 10;
inline constexpr std::uint64_t elapsed_ms_max = (UINT16_MAX - 1) * elapsed_unit_ms;

// A gap is the time between the timestamps of a block and its parent.
[[nodiscard]] constexpr std::uint64_t gap_ms_between(Hlc parent, Hlc time) {
    return time > parent ? time.wall_ms() - parent.wall_ms() : 0;
}

[[nodiscard]] constexpr std::uint64_t stated_elapsed_ms(Hlc parent, Hlc time) {
    const std::uint64_t gap_ms = gap_ms_between(parent, time);
    const std::uint64_t code = gap_ms > 0 ? time.counter() : time > parent ? time.packed - parent.packed - 1 : 0;
    return code == 0 ? std::min(gap_ms, limits::lease_step_ms_max) : (code - 1) * elapsed_unit_ms;
}

// Returns the timestamp of a block that is proposed at `wall_ms` and states `elapsed_ms`, rounded down to a unit.
[[nodiscard]] constexpr Hlc timestamp_stating(Hlc parent, std::uint64_t wall_ms, std::uint64_t elapsed_ms) {
    const auto code = static_cast<std::uint16_t>(std::min(elapsed_ms, elapsed_ms_max) / elapsed_unit_ms + 1);
    const Hlc counted(parent.packed + 1 + (code > 1 ? code : 0));
    const std::uint64_t time_ms = std::max(wall_ms, counted.wall_ms());
    return time_ms > parent.wall_ms() ? Hlc(time_ms, code) : counted;
}

// Returns true if `time` follows `parent` as closely as its statement allows, so that it does not depend on a clock.
[[nodiscard]] constexpr bool only_counts_on(Hlc parent, Hlc time, std::uint8_t feature_version) {
    return time.packed == parent.packed + 1 || (feature_version >= feature_version_elapsed_time &&
                                                time == timestamp_stating(parent, 0, stated_elapsed_ms(parent, time)));
}

// ---- Blocks of feature version 8, which are only replayed

// Says how much of a gap counts for leases and the retention (protocol rule H8). The mark is the timestamp's counter.
enum class GapMark : std::uint16_t {
    none = 0,            // The length of the gap decides, as in feature version 7.
    witnessed = 0x4000,  // The cluster was available throughout, so all of the gap counts.
    skipped = 0x8000,    // The clocks may have stepped, so none of the gap counts.
};

[[nodiscard]] constexpr Hlc marked(std::uint64_t wall_ms, GapMark mark) {
    return {wall_ms, static_cast<std::uint16_t>(mark)};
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
