// ReplicaSet is a set of replica indexes stored as a bitmask, for example the connected replicas or those that sent
// matching responses.
#pragma once

#include <bit>
#include <cstdint>
#include <vector>

#include "base/limits.h"
#include "consensus/types.h"

namespace loyal::client {

using ReplicaSet = std::uint32_t;  // Bit i stands for the replica with index i.
static_assert(limits::replicas_max <= 32);
[[nodiscard]] inline ReplicaSet bit_of(consensus::ReplicaIndex replica) {
    return ReplicaSet{1} << replica.value;
}
[[nodiscard]] inline std::size_t count_of(ReplicaSet set) {
    return static_cast<std::size_t>(std::popcount(set));
}
[[nodiscard]] inline std::vector<consensus::ReplicaIndex> members_of(ReplicaSet set) {
    std::vector<consensus::ReplicaIndex> members;
    for (std::uint16_t id = 0; id < limits::replicas_max; ++id) {
        if ((set & bit_of(consensus::ReplicaIndex(id))) != 0) {
            members.emplace_back(id);
        }
    }
    return members;
}

}  // namespace loyal::client
