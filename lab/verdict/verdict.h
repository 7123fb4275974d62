// Verdict: the result of checking the Record of a run against the expectations of its Scenario. All types are plain
// values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lab/plan/scenario.h"
#include "lab/verdict/latency.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

// The overall result of a lab run: whether it matched the expectations in its scenario. `violated` means that an
// expectation was not met. It does not mean that safety was violated, which some scenarios expect.
enum class Outcome : std::uint8_t { as_expected, violated, inconclusive };
// Returns the name of an outcome as it appears in JSON output, such as "as-expected".
[[nodiscard]] const char* name_of(Outcome outcome);

// Whether a checked property, such as linearizability, held in a run. It is nullopt (null in JSON) if the check was
// inconclusive, for example because there was nothing to compare or the search hit its limit.
using Held = std::optional<bool>;

// One violation of a property, and where it occurred.
struct Violation {
    Property property = Property::agreement;
    std::string text;  // Describes the violation in one or two sentences.
    std::optional<std::uint64_t> height;
    std::optional<std::string> key;
    std::vector<std::uint16_t> replicas;
    // The client operations involved in the violation, as indices into Record::operations. The one that exposes the
    // violation comes first.
    std::vector<std::size_t> operations;
    std::optional<double> at_s;
};

// The throughput counts the operations that succeeded in the phase. All other figures are about those that were due in
// it.
struct PhaseNumbers : Latency {
    double ops_per_s = 0;
    std::uint64_t ok = 0, failed = 0, unknown = 0;
};

struct Verdict {
    std::string scenario, variant, fault_model;
    std::uint16_t n = 0;
    std::uint64_t seed = 0;
    bool simulated = false;
    std::string expected;  // Description of what the scenario expects.
    Outcome outcome = Outcome::inconclusive;
    std::vector<std::string> reasons;  // The reasons why the run did not go as the scenario expected. Empty if it did.
    Held agreement, linearizable, durable, once, live;
    // Time that the cluster took to recover, in seconds. It is measured from the scenario's last step to the next
    // successful operation. Operations that started before that step do not count.
    std::optional<double> recovery_s;
    // Length of the longest observed period in which no client operation succeeded, in seconds.
    double longest_gap_s = 0;
    double gap_from_s = 0;  // Start time of the longest period in which no operation succeeded, in seconds.
    std::uint64_t ops = 0;  // Number of successful operations.
    PhaseNumbers before, during, after;
    std::vector<EvidenceFound> evidence;
    // The violations that the checks found, limited to the first few of each property.
    std::vector<Violation> violations;
    // Names a missing LoyalKV feature without which this scenario cannot pass. Empty if nothing is missing.
    std::string waits_for;
    // Number of view changes in the run, measured as the highest view that a correct replica was seen in.
    std::uint64_t view_changes = 0;
    PhaseCosts fault_phase;
    // Says what kept the throughput of the fault phase below the scenario's rate. Empty if the rate was delivered.
    std::string rate_limit;
    std::string trace_hash;
};
// Returns a one-line summary that says whether the run was as expected and which properties were violated.
[[nodiscard]] std::string summary_of(const Verdict& verdict);
// Returns the earliest safety violation, or null if there is none.
[[nodiscard]] const Violation* first_breach(const Verdict& verdict);

// One completed run of a scenario or of one of its variants. It holds all that a report needs: the scenario, the
// observations and the verdict.
struct Run {
    Scenario scenario;
    Record record;
    Verdict verdict;
};
// Returns the worst outcome among the runs.
[[nodiscard]] Outcome outcome_of(const std::vector<Run>& runs);

}  // namespace loyal::lab
