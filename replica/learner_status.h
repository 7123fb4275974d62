// Derives from a learner's report which condition for joining it does not meet yet (protocol rules G4 and G9).
#pragma once

#include "config/learner_reason.h"
#include "replica/report.h"

namespace loyal::replica {

struct LearnerStatus {
    config::LearnerReason reason = config::LearnerReason::ready;
    std::string detail = {};  // The figures or the error behind the reason. May be empty.
};

// Returns true if the learner's clock is so far from the members' that it would join as a faulty member (H2).
[[nodiscard]] bool has_wrong_clock(const ClockView& clock, const consensus::Timers& timers);
// `report` must be that of a learner.
[[nodiscard]] LearnerStatus learner_status(const Report& report);
// Returns a sentence without a subject, such as "is executing the log (70 blocks left)".
[[nodiscard]] std::string cause_of(const LearnerStatus& status);

}  // namespace loyal::replica
