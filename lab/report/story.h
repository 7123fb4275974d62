// Generates the report's narrative, which explains what happened in a run and why, from the record and the verdict. The
// output is plain text, not HTML. The functions are pure.
#pragma once

#include <string>
#include <vector>

#include "lab/plan/scenario.h"
#include "lab/verdict/record.h"
#include "lab/verdict/verdict.h"

namespace loyal::lab {

struct Story {
    // The text that describes what was seen in the run: the cluster, faults, outages, view changes and performance.
    std::string seen;
    // The text that explains the run: safety, evidence of misbehavior, recovery, and whether it went as expected.
    std::string because;
};
[[nodiscard]] Story story_of(const Record& record, const Scenario& scenario, const Verdict& verdict);
// Returns the name of the run's fault model. Unlike the record, it tells crash-stop from crash-recovery.
[[nodiscard]] std::string fault_model_text(const Record& record, const Scenario& scenario);

// A view change that replaced a primary, and its likely cause as far as the record shows.
struct Deposition {
    double at_s = 0;
    std::uint64_t from_view = 0, to_view = 0;
    std::uint16_t old_primary = 0, new_primary = 0;
    enum class Cause : std::uint8_t {
        death,     // The view changed because the primary's process was down.
        time_out,  // A replica reported that a particular timeout made it request the view change.
        silence,   // The primary's heartbeats stopped for long enough that the failure detector suspected it.
        proof,     // A replica held evidence that the primary was Byzantine.
        progress,  // The cluster made no progress: no client operation had completed for a while.
        // The lab saw no failure that explains the view change. It was either a planned rotation of the primary, or
        // caused by a timeout that the lab missed.
        planned,
    };
    Cause cause = Cause::planned;
    std::string time_out;  // The timeout that triggered the view change, if a replica reported one.
    double quiet_s = 0;    // Seconds between the last successful client operation and the view change.
    // How strongly the old primary was suspected of having failed, as a phi value of the accrual failure detector. It
    // is the maximum over all correct replicas during the 1.5 s before the view change.
    std::optional<double> phi;
};
// Returns the first view change after the time `from_s` that was observed at a correct replica, with its likely cause.
// Returns nullopt if there is none.
[[nodiscard]] std::optional<Deposition> first_deposition(const Record& record, double from_s, double phi_threshold);

}  // namespace loyal::lab
