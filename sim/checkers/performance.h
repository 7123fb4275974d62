// Summarizes the throughput and the latency of the operations that clients completed in a run.
#pragma once

#include <cstdint>
#include <vector>

namespace loyal::sim {

struct Completion {
    std::uint64_t at_us = 0, latency_us = 0;
};

struct Performance {
    static constexpr std::uint64_t window_us = 5'000'000;

    double per_second = 0;
    // The throughput of the worst period of `window_us`, and the time at which that period began. If the run is
    // shorter, the period is the whole run.
    double worst_per_second = 0;
    std::uint64_t worst_from_us = 0;
    std::uint64_t mean_us = 0, median_us = 0, p99_us = 0, longest_us = 0;
    std::uint64_t gap_us = 0;  // The longest time in which no operation completed.
};

// Considers the operations that completed from `begin_us` to `end_us`.
[[nodiscard]] Performance performance_of(std::vector<Completion> completions, std::uint64_t begin_us,
                                         std::uint64_t end_us);

}  // namespace loyal::sim
