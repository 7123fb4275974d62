// The class of every rule switch (consensus/rules.h), and the evidence that the tests would notice its removal.
// docs/internals/removed-rules.md explains the classes.
#pragma once

#include <cstdint>
#include <string_view>
#include <variant>
#include <vector>

namespace loyal::sim {

enum class RuleClass : std::uint8_t {
    safety,    // Agreement, validity, linearizability, durability, accountability or a lease depends on the rule.
    liveness,  // Without the rule, the cluster or a replica can stall, or use memory or CPU time without limit.
    speed,     // Without the rule, the cluster is only slower or less fair.
};

// A swarm that finds the removal of a rule.
struct RuleSearch {
    enum class Faults : std::uint8_t { of_mix, byzantine, crashes, disks, disks_and_crashes, members };
    std::string_view mix;  // The value of `loyal-sim --mix`.
    Faults faults = Faults::of_mix;
    std::string_view masked_by = {};  // A second rule that prevents the same violation, and is removed too.
};
// The test of a rule that matters only in a membership change, or with several simultaneous faults.
struct DirectedTest {
    std::string_view name;
};
// The proof that safety does not depend on a rule while the other rules hold.
struct Redundant {
    std::string_view proof;
};

struct RuleEntry {
    std::string_view name;
    RuleClass kind = RuleClass::safety;
    std::variant<std::monostate, RuleSearch, DirectedTest, Redundant> evidence = {};  // Required for a safety rule.
};

[[nodiscard]] const std::vector<RuleEntry>& rule_table();

}  // namespace loyal::sim
