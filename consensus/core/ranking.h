// Ranking decides which primaries get a full turn, which get a trial, and which are skipped (protocol rules L3, L4).
// Each replica keeps its own ranking from its own observations, as in AWARE and Carousel. The primary of a view is
// fixed by the view number, so safety never depends on the ranking, and replicas need not agree on it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "consensus/core/distances.h"

namespace loyal::consensus {

class Ranking {
 public:
    Ranking(const Setup& setup, const Distances& distances)
        : setup_(setup), distances_(distances), records_(setup.quorum.n), forfeited_below_(setup.quorum.n) {}

    // ---- The results of turns
    // Records that `primary` was replaced after a timeout, and that the cluster has since entered `view`.
    void failed(ReplicaIndex primary, View view);
    // Records that `primary` has worked for long enough to pass its trial.
    void proved(ReplicaIndex primary) { records_.at(primary.value) = {}; }
    // Records that `view` ends early although its primary works, as it does when a peer recovers (protocol rule A4).
    // `saw_recover` is true if this replica asked for that itself.
    void cut_short(View view, bool saw_recover);
    // Records that the primary of `view` has proposed blocks for `ms` when its turn ends.
    void led(View view, std::uint64_t ms);
    // Records that `view` ended with an END block. A view change can overtake that block, and then looks like a cut.
    void ended_by_plan(View view);
    // Records that `peer` cut `view` short, by reporting that it has lost its votes.
    void forfeit(ReplicaIndex peer, View view);
    // Records that `view` ends early while a block or a request has been waiting for `waited_ms`. If the wait was long,
    // the views of the next round last longer (protocol rule A4).
    void interrupted(View view, std::uint64_t waited_ms);

    // ---- Skipping a view (protocol rule L3)
    // Called when this replica sends VIEW-CHANGE for `view`. Decides whether it asks to skip that view, which it then
    // does until `until_tick`.
    void promised(View view, std::uint64_t until_tick);
    void committed() { skips_ = 0; }
    [[nodiscard]] bool wants_to_skip(View view, std::uint64_t tick) const {
        return skipping_ == view && tick < skip_until_tick_;
    }

    // ---- Queries
    [[nodiscard]] bool on_trial(ReplicaIndex primary) const {
        return is_enabled() && records_.at(primary.value).failures > 0;
    }
    // Returns true if the primary of `view` is among the f worst replicas, and bad enough to be skipped.
    [[nodiscard]] bool passes_over(View view) const;
    // Returns true if `view` follows within one round of a view that was cut short, or within two rounds of one that
    // its primary cut short (protocol rule L4).
    [[nodiscard]] bool is_short(View view) const {
        return view < std::max(short_below_, forfeited_below_.at(setup_.primary_of(view).value));
    }
    // Returns how long `view` must last before a recovery may end it, which is also its length if it is short.
    [[nodiscard]] std::uint64_t least_view_ms(View view) const;

 private:
    struct Record {
        std::uint64_t failures = 0;  // Number of consecutive turns that ended in a timeout.
        View barred_below;           // The replica's turns before this view are skipped.
    };
    [[nodiscard]] bool is_enabled() const;
    [[nodiscard]] bool is_distant(ReplicaIndex peer) const;
    [[nodiscard]] std::uint64_t demerit(ReplicaIndex peer, View view) const;

    const Setup& setup_;
    const Distances& distances_;
    std::vector<Record> records_;
    std::vector<View> forfeited_below_;  // By replica. Its turns before this view are short, even if it leads well.
    std::optional<View> skipping_;
    std::uint64_t skip_until_tick_ = 0;
    std::size_t skips_ = 0;  // Number of views that this replica has asked to skip since the last commit.
    View short_below_;
    bool saw_long_turn_ = false;  // True if there was a long turn since the latest short round began.
    struct Extension {
        View after;  // The extension applies to the n views that follow this one.
        std::uint64_t ms = 0;
    };
    std::vector<Extension> extensions_;
};

}  // namespace loyal::consensus
