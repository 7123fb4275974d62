// The parts of the proof mutations that are specific to state format 3: a state with a tree of several levels, valid
// proofs of its keys and ranges, and edits of such proofs.
#pragma once

#include <random>
#include <vector>

#include "kvstore/checkpoint/tree_checkpoints.h"
#include "kvstore/checkpoint/tree_proof.h"
#include "kvstore/operation/operation.h"

namespace loyal::mutations {

// Returns the operations that the block at `height` has in addition to those of format 2.
[[nodiscard]] std::vector<kvstore::Operation> tree_operations_of(std::uint64_t height);
// Returns keys and range bounds, of which some exist in that state.
[[nodiscard]] std::vector<Bytes> tree_bounds();
// Returns proofs of keys and ranges for clients with different permissions. Their gaps are not signed yet.
[[nodiscard]] Result<std::vector<kvstore::TreeProof>> sample_tree_proofs(const kvstore::KeptTree& tree);

// Makes one edit to `into`, with material from another proof and from `bounds`.
void mutate_tree_proof(kvstore::TreeProof& into, const kvstore::TreeProof& from, const std::vector<Bytes>& bounds,
                       std::mt19937_64& random);

}  // namespace loyal::mutations
