// The safety checks that the lab applies to the Record of a run, one function per property. Each returns whether the
// property held and where it was violated. The functions are pure and private to lab/.
#pragma once

#include <vector>

#include "lab/verdict/record.h"
#include "lab/verdict/verdict.h"

namespace loyal::lab {

struct Finding {
    Held held;
    std::vector<Violation> violations;
};

// Checks that all correct replicas had the same state digest at each block height. The check is inconclusive if the
// record has no height at which two correct replicas can be compared.
[[nodiscard]] Finding check_agreement(const Record& record);
[[nodiscard]] Finding check_linearizability(const Record& record);
// Checks that no acknowledged write was lost. Each key's final value must come from the last acknowledged write to it,
// or from a write that was concurrent with that one or later.
[[nodiscard]] Finding check_durability(const Record& record);
// Checks that no write was executed twice. A key's final version is the number of writes that were applied to it. That
// number must be at least the number of acknowledged writes. It may be higher only by the number of writes with an
// unknown outcome. Keys that were deleted are not checked.
[[nodiscard]] Finding check_once(const Record& record);

}  // namespace loyal::lab
