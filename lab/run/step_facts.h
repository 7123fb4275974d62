// Helpers for building the record of a lab run, shared by real and simulated runs. They fill in the record's initial
// fields and describe the effect of each scenario step. The functions are pure.
#pragma once

#include <vector>

#include "consensus/membership.h"
#include "lab/plan/scenario.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

// Returns the record entries (facts) that describe the effect of a scenario step. If the step targets a role such as
// "primary", `chosen` is the replica that had the role.
// Crashes, restarts and the operations of scripted clients produce no entries here, because they are recorded
// elsewhere.
[[nodiscard]] std::vector<Fact> facts_of(const Step& step, std::uint16_t chosen, std::uint16_t replicas, double at_s);

// Describes a `replace` step that has taken effect, and has led to `membership`.
[[nodiscard]] Fact replacement_fact(std::uint16_t id, const consensus::Membership& membership, double at_s);
[[nodiscard]] std::string replacement_text(std::uint16_t id, const consensus::Membership& membership);
// Returns the failure of a run that has ended before its `replace` step took effect.
[[nodiscard]] std::string pending_replacement_text(std::uint16_t id);

// Returns a new Record with the scenario's cluster size, quorum, Byzantine replicas and fault phase filled in.
[[nodiscard]] Record record_for(const Scenario& scenario, std::uint64_t seed);

// Returns the name of the phase that includes the time `at_s`.
[[nodiscard]] inline const char* phase_at(const Times& times, double at_s) {
    return at_s < times.before ? "before" : at_s < times.before + times.during ? "during" : "after";
}

}  // namespace loyal::lab
