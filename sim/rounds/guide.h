// Guide: steers a swarm of round-by-round schedules (rounds.h) toward rare protocol states. For each abstract state
// that a run has reached, it keeps the shortest beginning of a schedule that leads there. Later seeds continue those
// beginnings, and prefer the states that have been reached least often.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "sim/world.h"

namespace loyal::sim {

class Guide {
 public:
    // Records the states that a run with this Scenario::schedule has reached.
    void learn(const std::vector<std::uint32_t>& schedule, const RunNumbers& numbers);
    // Returns the Mix::prefix for a seed. It is empty for the seeds that start afresh.
    [[nodiscard]] std::vector<std::uint32_t> prefix_for(std::uint64_t seed) const;
    [[nodiscard]] std::size_t states() const { return states_.size(); }

 private:
    struct State {
        std::uint64_t runs = 0;  // Number of runs that reached the state.
        std::vector<std::uint32_t> prefix;
    };
    std::map<std::uint32_t, State> states_;
};

}  // namespace loyal::sim
