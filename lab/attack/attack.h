// Attack: everything that determines one generated run of a changed protocol. It is a plain value.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "faults/fault.h"
#include "sim/rules/protocol_change.h"
#include "sim/shrink.h"

namespace loyal::lab {

struct Attack {
    sim::ProtocolChange change;
    // Rules that prevent the same violation as a removed rule. They are off in the replay with the rule too.
    std::vector<std::string> backstops;
    std::optional<faults::Fault> traitor;  // A traitor file, which replaces the behaviors that the seed chooses.
    std::optional<std::size_t> replicas;   // Replaces the cluster size of a round-by-round schedule.
    std::uint64_t seed = 0;
    sim::Reduction reduction;
    std::vector<std::uint32_t> schedule;  // Replaces the seed's round-by-round schedule, unless it is empty.
    bool awaits_harm = false;             // See sim::Scenario::awaits_harm.

    // Applies the first four fields to a scenario that a seed has generated.
    void edit(sim::Scenario& scenario) const;
    [[nodiscard]] sim::Scenario scenario() const;
    // Returns the same attack on the unchanged protocol.
    [[nodiscard]] Attack with_rules() const;
};

inline constexpr std::size_t attack_replicas_min = 4, attack_replicas_max = 13;

// Returns an error if the simulator cannot run the attack's change, traitor and cluster size.
[[nodiscard]] Result<void> check_attack(const Attack& attack);

// The content of attack.json.
struct SavedAttack {
    Attack attack;
    std::string trace_hash;
};
[[nodiscard]] std::string attack_to_json(const SavedAttack& saved);
[[nodiscard]] Result<SavedAttack> attack_from_json(std::string_view text);

}  // namespace loyal::lab
