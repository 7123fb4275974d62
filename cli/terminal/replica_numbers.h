// Formats replica IDs and addresses for messages. IDs are permanent, so they have gaps after a member is removed.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/cluster.h"

namespace loyal::cli {

using consensus::MemberNumber;
using ReplicaNumbers = std::vector<MemberNumber>;

// Returns the IDs of the cluster's replicas in ascending order.
[[nodiscard]] ReplicaNumbers numbers_of(const config::Cluster& cluster);
// Returns the IDs that a user has typed.
[[nodiscard]] ReplicaNumbers numbers_of(const std::vector<std::uint16_t>& typed);
// Formats replica IDs as a comma-separated list, such as "0, 2".
[[nodiscard]] std::string list_of(const ReplicaNumbers& numbers);
// Formats the IDs of all replicas of a cluster: as a range ("0 to 3") if there are no gaps, and otherwise as a list
// ("0, 1, 3, 4").
[[nodiscard]] std::string span_of(const ReplicaNumbers& numbers);
// Returns the address at which peers connect to the replica, such as "a.example:7400" or "[::1]:7400".
[[nodiscard]] std::string peer_address_of(const config::ReplicaEntry& replica);

}  // namespace loyal::cli
