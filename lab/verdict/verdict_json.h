// Formats the output files verdict.json and history.jsonl. Their formats are a stable interface. The functions are
// pure.
#pragma once

#include <string>
#include <vector>

#include "lab/verdict/record.h"
#include "lab/verdict/verdict.h"

namespace loyal::lab {

// Returns the contents of verdict.json, one JSON object. If the scenario has several variants, the array `variants` has
// the verdict on each, and the top-level fields repeat the worst of those verdicts.
[[nodiscard]] std::string verdict_json(const std::vector<Run>& runs);
// Returns one line of JSON per operation, sorted by invocation time.
[[nodiscard]] std::string history_jsonl(const std::vector<Operation>& operations);

}  // namespace loyal::lab
