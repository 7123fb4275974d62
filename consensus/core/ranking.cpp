#include "consensus/core/ranking.h"

#include <algorithm>

#include "base/assert.h"
#include "base/limits.h"

namespace loyal::consensus {
namespace {

// A replica that keeps failing gets a trial in one of at most 2^4 turns.
constexpr std::uint64_t trial_doublings_max = 4;
// A peer is distant if its round trip exceeds this multiple of the nearest quorum's, plus the margin.
constexpr std::uint64_t distant_factor = 3, distant_margin_us = 20'000;

}  // namespace

bool Ranking::is_enabled() const {
    return setup_.options.adaptive && !setup_.crash_mode && setup_.rules.has("L3");
}

// After the first failure the next turn is a trial. After further ones, 1, 3, 7 and then 15 turns are skipped first.
void Ranking::failed(ReplicaIndex primary, View view) {
    Record& record = records_.at(primary.value);
    const std::uint64_t skipped = (std::uint64_t{1} << std::min(record.failures, trial_doublings_max)) - 1;
    record.barred_below = std::max(record.barred_below, view.plus(skipped * setup_.quorum.n));
    record.failures = std::min(record.failures + 1, trial_doublings_max + 1);
}

// Starts a round of short turns, because a Byzantine replica could otherwise use RECOVER messages to shorten only the
// turns of correct primaries. The sender also loses its next turn. The round includes the next turn of the interrupted
// primary, which could otherwise gain time as primary by getting itself replaced at the end of a full turn.
//
// A turn that is short because another replica started such a round also looks as if it was cut short. Without a
// RECOVER, a round therefore starts only after a long turn, or the replicas would restart each other's rounds forever.
void Ranking::cut_short(View view, bool saw_recover) {
    if (is_enabled() && setup_.rules.has("L4") && !is_short(view) &&
        (saw_recover || saw_long_turn_ || !setup_.rules.has("L4-once"))) {
        short_below_ = view.plus(setup_.quorum.n + 1);
        saw_long_turn_ = false;
    }
}

void Ranking::led(View view, std::uint64_t ms) {
    saw_long_turn_ = saw_long_turn_ || ms >= least_view_ms(view) * 3 / 2 + setup_.options.progress_min_ms;
}

void Ranking::ended_by_plan(View view) {
    if (short_below_ == view.plus(setup_.quorum.n + 1)) {
        short_below_ = View();
        saw_long_turn_ = true;
    }
}

// Skipping a turn needs a quorum, but the f+1 correct replicas that ended the view for `peer` can shorten its turns by
// themselves. They do so for two rounds, so that every other replica has a full turn before `peer` does.
void Ranking::forfeit(ReplicaIndex peer, View view) {
    if (is_enabled() && setup_.rules.has("L4")) {
        forfeited_below_.at(peer.value) = view.plus(2 * setup_.quorum.n);
        Record& record = records_.at(peer.value);
        record.barred_below = std::max(record.barred_below, view.plus(setup_.quorum.n));
    }
}

// Each interruption adds the length of the interrupted view to exactly one turn of every replica. A Byzantine replica
// therefore gains no time as primary by causing an interruption before its own turn, and no timeout changes. The length
// is capped, so that such a replica cannot delay a real recovery for long. The cap allows for the largest block at the
// lowest rate, plus the longest timeout.
void Ranking::interrupted(View view, std::uint64_t waited_ms) {
    const std::uint64_t length_ms = least_view_ms(view);
    if (2 * waited_ms < length_ms || !setup_.rules.has("A4-longer")) {
        return;
    }
    const Options& options = setup_.options;
    const std::uint64_t longest_ms = options.recovery_rotation_ms + options.progress_max_ms +
                                     limits::body_bytes_max / distances_.lowest_bytes_per_ms();
    std::erase_if(extensions_, [&](const Extension& each) { return each.after.plus(setup_.quorum.n) <= view; });
    LOYAL_ASSERT(least_view_ms(view.next()) <= longest_ms, "A4: the extensions of a view must stay within their limit");
    extensions_.push_back({view, std::min(length_ms, longest_ms - least_view_ms(view.next()))});
}

std::uint64_t Ranking::least_view_ms(View view) const {
    std::uint64_t ms = setup_.options.recovery_rotation_ms;
    for (const Extension& each : extensions_) {
        ms += view > each.after && view <= each.after.plus(setup_.quorum.n) ? each.ms : 0;
    }
    return ms;
}

bool Ranking::is_distant(ReplicaIndex peer) const {
    return distances_.responds(peer) && distances_.quorum_least_us() > 0 &&
           distances_.of(peer).least_us() > distant_factor * distances_.quorum_least_us() + distant_margin_us;
}

// Returns 0 for a peer that may lead in `view`, and otherwise a higher value the worse the peer is.
std::uint64_t Ranking::demerit(ReplicaIndex peer, View view) const {
    const Record& record = records_.at(peer.value);
    if (view < record.barred_below) {
        return 2 + record.failures;
    }
    return is_distant(peer) ? 1 : 0;
}

bool Ranking::passes_over(View view) const {
    const ReplicaIndex primary = setup_.primary_of(view);
    const std::uint64_t own = is_enabled() ? demerit(primary, view) : 0;
    std::size_t worse = 0;
    for (ReplicaIndex peer; own > 0 && peer.value < setup_.quorum.n; peer = peer.next()) {
        worse += std::pair(demerit(peer, view), peer) > std::pair(own, primary) ? 1 : 0;
    }
    return own > 0 && worse < setup_.quorum.f;
}

// After f skips without a commit, every primary gets its turn again. Liveness therefore does not depend on the ranking.
void Ranking::promised(View view, std::uint64_t until_tick) {
    if (skips_ < setup_.quorum.f && passes_over(view)) {
        ++skips_;
        skipping_ = view;
        skip_until_tick_ = until_tick;
    }
}

}  // namespace loyal::consensus
