#include "sim/rounds/guide.h"

#include <set>

#include "sim/rounds/rounds.h"

namespace loyal::sim {

void Guide::learn(const std::vector<std::uint32_t>& schedule, const RunNumbers& numbers) {
    std::set<std::uint32_t> reached;
    for (std::size_t view = 0; view < numbers.states.size() && numbers.states.at(view) != 0; ++view) {
        if (!reached.insert(numbers.states.at(view)).second) {
            continue;
        }
        State& state = states_[numbers.states.at(view)];
        ++state.runs;
        const std::size_t length = view + 2;  // The first seed is that of the cluster.
        if (length <= schedule_prefix_max && (state.prefix.empty() || length <= state.prefix.size())) {
            state.prefix.assign(schedule.begin(), schedule.begin() + static_cast<std::ptrdiff_t>(length));
        }
    }
}

std::vector<std::uint32_t> Guide::prefix_for(std::uint64_t seed) const {
    constexpr std::uint64_t guide_stream = 4'600, weight_max = 1U << 24U;
    Random random(seed, guide_stream);
    if (random.one_in(3)) {
        return {};
    }
    std::vector<std::uint32_t> chosen;
    std::uint64_t total = 0;
    for (const auto& [code, state] : states_) {
        const std::uint64_t weight = state.prefix.empty() ? 0 : weight_max / state.runs;
        total += weight;
        if (random.below(total) < weight) {
            chosen = state.prefix;
        }
    }
    return chosen;
}

}  // namespace loyal::sim
