// Round-by-round schedules (`--mix rounds`), in the manner of Twins (Bano et al., OPODIS'21) and ByzzFuzz (Winter et
// al., OOPSLA'23). The schedule withholds all messages between replicas, and delivers them one round at a time:
// VIEW-CHANGE, NEW-VIEW, and for each block the proposal, the prepare votes and the commit votes. Each view has a seed
// of its own, which chooses the receivers of each round, the crashes, and what the Byzantine replicas send. Those are
// either twins, or their messages are forged (forger.h).
//
// The choices may depend on the replicas' locks and commits, but never on which rules are disabled. Schedules that
// begin with the same seeds begin with the same run, so a swarm can continue one in several ways (guide.h).
#pragma once

#include <cstdint>

#include "sim/world.h"

namespace loyal::sim {

// The most seeds that Mix::prefix may hold.
inline constexpr std::size_t schedule_prefix_max = 10;

[[nodiscard]] Scenario make_rounds_scenario(std::uint64_t seed, const Mix& mix);
// Runs the scenario's schedule, heals the cluster, and checks that it recovers. run_scenario() calls this.
[[nodiscard]] RunResult run_rounds(Scenario scenario, const RunOptions& options);

}  // namespace loyal::sim
