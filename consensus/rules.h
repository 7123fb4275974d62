// Rule switches let a test disable a single protocol rule, to show that a scenario fails without it
// (docs/internals/protocol/pitfalls.md). A production replica can disable only fast paths (base/fast_paths.h).
#pragma once

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace loyal::consensus {

// Returns the names of all rules that can be disabled in the core, the node, the state machine, the client or the
// simulator.
[[nodiscard]] const std::vector<std::string>& rule_switches();

class RuleSet {
 public:
    RuleSet() = default;
    explicit RuleSet(const std::vector<std::string>& off) : off_(off.begin(), off.end()) {}
    // Returns true if the protocol is still correct, because the only disabled rules are optional optimizations.
    [[nodiscard]] bool is_sound() const {
        return std::ranges::all_of(
            off_, [](std::string_view rule) { return rule == "N5-wait" || rule == "N6-fast" || rule == "N9-late"; });
    }
    [[nodiscard]] bool has(std::string_view rule) const { return off_.empty() || !off_.contains(rule); }

 private:
    std::set<std::string, std::less<>> off_;
};

}  // namespace loyal::consensus
