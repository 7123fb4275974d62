// The rule switches that change the quorum size, so that the lab can show why it is chosen as it is (rules.h).
#pragma once

#include "consensus/quorum.h"
#include "consensus/rules.h"

namespace loyal::consensus {

// Returns `quorum` unchanged, unless a simulated run has disabled one of the two rules for its size:
// - "quorum-overlap": any two quorums overlap. Without this rule, half of the replicas, rounded down, are a quorum.
// - "quorum-available": a quorum is available although some replicas do not respond. Without this rule, a quorum is all
//   replicas.
// A simulated run can also choose the size, with the entry "quorum=N" among its disabled rules.
[[nodiscard]] inline Quorum under_rules(Quorum quorum, const RuleSet& rules) {
    // A RuleSet lists the disabled rules, and has(name) is true if `name` is not listed. So has("quorum=N") is false
    // for the chosen size. is_sound() is true if at most optimizations are listed, in which case no size was chosen.
    for (std::size_t size = 1; size <= quorum.n && !rules.is_sound(); ++size) {
        quorum.q = rules.has("quorum=" + std::to_string(size)) ? quorum.q : size;
    }
    if (!rules.has("quorum-overlap")) {
        quorum.q = quorum.n / 2;
    } else if (!rules.has("quorum-available")) {
        quorum.q = quorum.n;
    }
    return quorum;
}

}  // namespace loyal::consensus
