// Searches the simulator's seeds for a run that a change to the protocol breaks, and shrinks that run. Unless the time
// runs out, the results depend only on the arguments, and not on the number of jobs.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "lab/attack/attack.h"
#include "lab/attack/attack_report.h"

namespace loyal::lab {

struct SearchResult {
    std::optional<Attack> attack;
    std::uint64_t runs = 0;      // The runs that the search finished, without those of the shrinker.
    bool counts_stalls = false;  // If false, the search looked only for violations of safety.
    bool is_shrunk = true;       // False if the time limit stopped the shrinker.
};

// Only the change, the traitor and the cluster size of `target` are used.
[[nodiscard]] Result<SearchResult> search_attack(const Attack& target, const AttackSearch& options);

// Returns true if the run ended in an assertion or never ended, so that only a child process can repeat it.
[[nodiscard]] inline bool is_aborted(const sim::RunResult& result) {
    return result.numbers.events == 0;
}

}  // namespace loyal::lab
