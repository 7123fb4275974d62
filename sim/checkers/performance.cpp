#include "sim/checkers/performance.h"

#include <algorithm>
#include <numeric>

#include "base/stats/percentile.h"

namespace loyal::sim {
namespace {

double count_per_second(std::size_t count, std::uint64_t time_us) {
    return static_cast<double>(count) * 1e6 / static_cast<double>(time_us);
}

}  // namespace

Performance performance_of(std::vector<Completion> completions, std::uint64_t begin_us, std::uint64_t end_us) {
    Performance result;
    if (end_us <= begin_us) {
        return result;
    }
    std::erase_if(completions, [&](const Completion& each) { return each.at_us <= begin_us || each.at_us > end_us; });
    std::vector<std::uint64_t> times{begin_us}, latencies;
    for (const Completion& completion : completions) {
        times.push_back(completion.at_us);
        latencies.push_back(completion.latency_us);
    }
    std::ranges::sort(times);
    result.per_second = result.worst_per_second = count_per_second(latencies.size(), end_us - begin_us);
    result.worst_from_us = begin_us;
    // The worst period begins at the start of the measurement, or right after a completion.
    for (auto from = times.begin(); from != times.end(); ++from) {
        result.gap_us = std::max(result.gap_us, (from + 1 == times.end() ? end_us : from[1]) - *from);
        if (*from + Performance::window_us > end_us) {
            continue;
        }
        const auto count = std::upper_bound(from, times.end(), *from + Performance::window_us) - from - 1;
        const double rate = count_per_second(static_cast<std::size_t>(count), Performance::window_us);
        if (rate < result.worst_per_second) {
            result.worst_per_second = rate;
            result.worst_from_us = *from;
        }
    }
    if (!latencies.empty()) {
        result.mean_us = std::accumulate(latencies.begin(), latencies.end(), std::uint64_t{0}) / latencies.size();
        result.median_us = percentile(latencies, 50);
        result.p99_us = percentile(latencies, 99);
        result.longest_us = percentile(latencies, 100);
    }
    return result;
}

}  // namespace loyal::sim
