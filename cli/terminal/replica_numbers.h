// Replicas as people name them: by numbers, among which there are gaps once a member was removed.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "config/cluster.h"

namespace loyal::cli {

using ReplicaNumbers = std::vector<std::uint16_t>;

// Ascending.
[[nodiscard]] ReplicaNumbers numbers_of(const config::Cluster& cluster);
// "0, 2"
[[nodiscard]] std::string list_of(const ReplicaNumbers& numbers);
// Of all that a cluster has: "0 to 3", or "0, 1, 3, 4".
[[nodiscard]] std::string span_of(const ReplicaNumbers& numbers);
// "a.example:7400", "[::1]:7400"
[[nodiscard]] std::string peer_address_of(const config::ReplicaEntry& replica);

}  // namespace loyal::cli
