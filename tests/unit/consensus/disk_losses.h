// Building blocks of schedules in which disks are lost (docs/internals/protocol/recovery.md).
#pragma once

#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test {

// Returns a cluster configuration that rotates the primary every second while a replica is amnesiac.
[[nodiscard]] Shape losing_shape(std::size_t n, FaultModel model, const std::vector<std::string>& rules_off = {},
                                 std::set<std::size_t> traitors = {});
// Submits `text` to all `members` and runs them until each has executed it. Returns false on timeout.
[[nodiscard]] bool works(TestCluster& cluster, const Members& members, const std::string& text, std::uint64_t seq,
                         std::size_t ticks = 1500);
// Runs `members` until none of `replicas` is amnesiac. Returns false on timeout.
[[nodiscard]] bool remember(TestCluster& cluster, const Members& members, const Members& replicas,
                            std::size_t ticks = 3000);
// Searches all messages that `replica` sent for an equivocation and describes the first: conflicting VIEW-CHANGEs or
// NEWVIEWs for one view, or conflicting votes or blocks for one view and height. Returns nullopt if there is none.
[[nodiscard]] std::optional<std::string> contradiction_of(const TestCluster& cluster, std::size_t replica);
// Counts the packets with signed statements that `replica` sent, starting at index `since` of the cluster's history.
[[nodiscard]] std::size_t statements_of(const TestCluster& cluster, std::size_t replica, std::size_t since);

}  // namespace loyal::consensus::test
