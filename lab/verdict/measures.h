// Looks up the performance metrics of a lab run by name, such as "p99_ms". A scenario can set bounds on these metrics
// in its [expect] table, and a parameter sweep plots them.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "lab/verdict/verdict.h"

namespace loyal::lab {

// Returns the metric `name` of a run, or nullopt if the run completed no operation from which to compute it.
// Throughput, latency and the costs per operation or commit cover only the phase in which faults were active.
[[nodiscard]] std::optional<double> measure(const Verdict& verdict, std::string_view name);
[[nodiscard]] constexpr bool is_latency(std::string_view name) {
    return name == "p50_ms" || name == "p99_ms";
}
// Returns the throughput before, during and after the faults, or nullopt for a phase that the run did not reach.
[[nodiscard]] std::array<std::optional<double>, 3> phase_rates(const Run& run);

struct PerCommit {
    double messages = 0, bytes = 0;
};
using PerCommitByKind = std::map<std::string, PerCommit>;
// Returns the traffic of the fault phase per committed block. It is empty if no block was committed.
[[nodiscard]] PerCommitByKind per_commit_by_kind(const Verdict& verdict);

// ---- Descriptions for the terminal and for reports
// Returns, for example, "24.0 messages (12.0 VOTE, ...), 5120 bytes", or nothing if no block was committed.
[[nodiscard]] std::string per_commit_text(const Verdict& verdict);
// Returns, for example, "3 of 120 due during the faults", or nothing if every request ended.
[[nodiscard]] std::string unanswered_text(const Verdict& verdict);
// Returns, for example, "replica 0 acted 12 times; replica 1 never acted", or nothing for a run without traitors.
[[nodiscard]] std::string actions_text(const Record& record);
// Says whether the simulator charges CPU time, and how much.
[[nodiscard]] std::string cpu_text(const sim::CpuCosts& cpu);
// Returns the time at which the measurements end. After it, the lab clears the faults and reads the keys back.
[[nodiscard]] double measured_until_s(const Scenario& scenario, const Record& record);
// Says what Verdict::longest_gap_s is in this scenario. Scripted clients are mostly idle, so only their waits count.
[[nodiscard]] const char* gap_name(const Scenario& scenario);

}  // namespace loyal::lab
