// Building blocks of schedules about checkpoints and state transfer.
#pragma once

#include <string>
#include <vector>

#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test {

inline constexpr std::uint64_t checkpoint_step = 8;  // The checkpoint interval (C); the window (W) is 2.

[[nodiscard]] Shape checkpoint_shape(const std::vector<std::string>& rules_off = {},
                                     std::set<std::size_t> traitors = {},
                                     FaultModel fault_model = FaultModel::byzantine);
// Submits writes one at a time, running only `members`, until each has committed `height`. Returns false on timeout.
bool write_until(TestCluster& cluster, Height height, const Members& members);
// Submits one write and waits until every member that has not lost its state executes a new block; false on timeout.
bool write_one(TestCluster& cluster, const Members& members);
// Returns true if the two replicas have the same execution digest at the highest height that both have executed.
[[nodiscard]] bool same_state(const TestCluster& cluster, std::size_t one, std::size_t other);
// Runs `members` until `done` returns true. Returns false if that takes more than `ticks` ticks.
bool run_until(TestCluster& cluster, const Members& members, const std::function<bool()>& done,
               std::size_t ticks = 3000);
// Makes replica 0, the Byzantine primary of view 0, propose a block that carries `checkpoint`, and delivers the other
// replicas' votes among them.
void traitor_proposes(TestCluster& cluster, const StateRoot& checkpoint);

}  // namespace loyal::consensus::test
