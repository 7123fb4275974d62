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
#include "consensus/gap_mark.h"

namespace loyal::consensus {

inline constexpr std::uint64_t elapsed_unit_ms = 10;
inline constexpr std::uint64_t elapsed_ms_max = (UINT16_MAX - 1) * elapsed_unit_ms;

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

}  // namespace loyal::consensus
