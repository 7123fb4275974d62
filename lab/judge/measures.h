// The figures of a verdict by name (measure_names): what [expect] can bound, and a sweep draws. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "lab/judge/verdict.h"

namespace loyal::lab {

// Throughput and latencies are those while the faults are in force. Absent: nothing was answered to measure it by.
[[nodiscard]] std::optional<double> measure(const Verdict& verdict, std::string_view name);

}  // namespace loyal::lab
