// Removes the names of the keys next to a proven range. It is not part of the library's API.
#pragma once

#include "kvstore/checkpoint/tree_proof.h"

namespace loyal::proof::detail {

// Turns the boundaries of a verified proof into gaps, which the replicas must then sign. The result is the proof that a
// replica gives to a client that may read neither boundary key.
void remove_boundary_keys(kvstore::RangeProof& proof);

}  // namespace loyal::proof::detail
