// ProtocolChange: the rules that a simulated run removes from the protocol, and the quorum size that it uses instead of
// the safe one. Only the simulator can apply it.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "consensus/quorum.h"

namespace loyal::sim {

struct Scenario;

struct ProtocolChange {
    // The removed rules, each once: names of switches (consensus/rules.h) or of named_rules().
    std::vector<std::string> without;
    // The number of votes that replicas count as a quorum. Clients keep their thresholds.
    std::optional<std::size_t> quorum;

    [[nodiscard]] bool empty() const { return without.empty() && !quorum; }
    // Returns true if `without` has this rule, or a named rule that includes this switch.
    [[nodiscard]] bool removes(std::string_view rule) const;
    // Returns the words that parse_protocol_change() turns into this change.
    [[nodiscard]] std::vector<std::string> words() const;
    // Returns the value for `rules_off`. It includes the quorum size, but not the rules `sync` and `fencing`.
    [[nodiscard]] std::vector<std::string> switches() const;
    // Returns a phrase such as "without V4-fast and R2-vote, with a quorum of 2", or "" if nothing is changed.
    [[nodiscard]] std::string text() const;
    friend bool operator==(const ProtocolChange&, const ProtocolChange&) = default;
};

// Each word is the name of a rule to remove, `quorum=N`, or `none`, which changes nothing.
[[nodiscard]] Result<ProtocolChange> parse_protocol_change(const std::vector<std::string>& words);
// Returns an error if a cluster of this kind and size cannot run with `change`.
[[nodiscard]] Result<void> check_protocol_change(const ProtocolChange& change, consensus::FaultModel model,
                                                 std::size_t replicas);
// Adds `change` to a scenario whose plan and cues are complete. Removing `sync` inserts one fault at the front of the
// plan. A quorum size above the number of replicas has no effect.
void apply_protocol_change(const ProtocolChange& change, Scenario& scenario);

// A rule that the exercises teach, under a name that needs no knowledge of the specification.
struct NamedRule {
    std::string_view name;
    std::vector<std::string_view> switches;  // Empty if the rule is removed by editing the plan or the cues.
    std::string_view sentence;
};
[[nodiscard]] const std::vector<NamedRule>& named_rules();

// Returns one sentence that states what a switch or a named rule requires, or "" if there is no such rule.
[[nodiscard]] std::string_view rule_sentence(std::string_view rule);
inline constexpr std::string_view quorum_size_prefix = "quorum=";
inline constexpr std::string_view quorum_size_sentence =
    "Replicas count N votes as a quorum, in place of the smallest number at which any two quorums share a correct "
    "replica.";

}  // namespace loyal::sim
