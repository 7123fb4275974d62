// Renders the text and table sections of a report as HTML. All data from the run is escaped. The functions are pure.
#pragma once

#include <string>
#include <vector>

#include "lab/plan/scenario.h"
#include "lab/report/model.h"
#include "lab/verdict/record.h"
#include "lab/verdict/verdict.h"

namespace loyal::lab {

inline constexpr std::size_t evidence_max = 12;

[[nodiscard]] std::string badge_html(Outcome outcome);
[[nodiscard]] std::string figures_html(const Run& run);
[[nodiscard]] std::string events_html(const Marks& marks);
[[nodiscard]] std::string evidence_html(const Record& record, const Verdict& verdict);
// Renders the results of a run's safety and liveness checks as HTML. A page can show several runs, and `number` is this
// run's position among them. The page's JavaScript needs it to draw each violation's chart in the right place.
[[nodiscard]] std::string findings_html(const Run& run, std::size_t number);
// Describes a scenario's workload in plain text, which is not escaped.
[[nodiscard]] std::string workload_text(const Scenario& scenario);
[[nodiscard]] std::string environment_html(const Run& run);
// Renders a table that compares the variants side by side.
[[nodiscard]] std::string comparison_html(const std::vector<Run>& runs);

}  // namespace loyal::lab
