// Finds in a transcript the harm that a user would see, and the point at which two runs part. The functions are pure.
#pragma once

#include <optional>
#include <vector>

#include "lab/attack/transcript.h"

namespace loyal::lab {

struct Harm {
    enum class Kind : std::uint8_t {
        fork,        // Correct replicas committed `block` and `rival` at one height.
        lost_block,  // A correct replica entered a view that does not extend the committed `block`.
        stale_read,  // A read missed the acknowledged write in `block`.
        other,       // Only one of the simulator's checkers has seen the failure.
    };
    Kind kind = Kind::other;
    consensus::BlockRef block = {}, rival = {};
    // The first event commits `block`, or acknowledges its write. The second commits `rival`, enters the view or
    // completes the read.
    Transcript::Index first = 0, second = 0;
};
[[nodiscard]] Harm harm_of(const Transcript& run);

// Returns the first event in which a correct replica commits `block` or a descendant.
[[nodiscard]] std::optional<Transcript::Index> first_commit(const Transcript& run, const consensus::BlockRef& block);
// Returns the arrival of the last NEW-VIEW for that view before an `entered` event, or its sending by the primary.
[[nodiscard]] std::optional<Transcript::Index> new_view_of(const Transcript& run, Transcript::Index entered);

[[nodiscard]] bool grants_lease(const consensus::Block& block);

// Smaller errors of a time are left out of a story.
inline constexpr double noticeable_ms = 100;
// The time since the proposal of a block's parent, and the time that the block states for leases (H7).
struct ElapsedTime {
    double actual_ms = 0, stated_ms = 0;
};
// Returns nullopt if the run has not shown the proposals of the block and its parent.
[[nodiscard]] std::optional<ElapsedTime> elapsed_time_of(const Transcript& run, const consensus::Block& block);

// Returns the first execution in `broken` of a block that `sound` executes with another result.
[[nodiscard]] std::optional<Transcript::Index> first_other_result(const Transcript& broken, const Transcript& sound);

// The first thing that a replica or client does in only one of two runs, or earlier in one of them.
struct Divergence {
    bool is_in_broken = true;  // The run that has the event.
    Transcript::Index event = 0;
    // In the other run: the same deed at a later time, and the next deed of that kind by the same party.
    std::optional<Transcript::Index> same, next;
};
[[nodiscard]] std::optional<Divergence> divergence_of(const Transcript& broken, const Transcript& sound);

}  // namespace loyal::lab
