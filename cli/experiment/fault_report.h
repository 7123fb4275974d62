// `loyal fault report`: shows what each Byzantine replica did, and what stopped it.
#pragma once

#include <chrono>
#include <optional>

#include "cli/command.h"

namespace loyal::cli {

// Queries all members concurrently, and returns their traitor_report(). Fails only if none of them sends a report.
// `wait` limits each query to less than the client's timeout.
[[nodiscard]] Answer<Json> collect_traitor_report(client::Client& client,
                                                  std::optional<std::chrono::milliseconds> wait = {});

void add_fault_report(CLI::App& group, CommandContext& context);

}  // namespace loyal::cli
