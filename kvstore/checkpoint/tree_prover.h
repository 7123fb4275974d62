// Builds the Merkle proofs of state format 3 (tree_proof.h) from a checkpoint's tree. Each call reads at most one page
// of versions, the two entries next to it, and the nodes above them. The functions fail with Errc::invalid_argument if
// the range is empty, and otherwise like Checkpoints.
#pragma once

#include "kvstore/checkpoint/tree_checkpoints.h"
#include "kvstore/checkpoint/tree_proof_check.h"
#include "kvstore/operation/rights.h"

namespace loyal::kvstore {

// Proves the requested key, or one page of the requested range. The caller must have checked that `reader` may read
// those keys. The proof has a gap in place of each boundary that `reader` may not read.
[[nodiscard]] Result<RangeProof> prove_page(const KeptTree& tree, const PageRequest& request,
                                            const ClientRecord& reader);
// Works like prove_page(), and adds the proof of the `meta` record.
[[nodiscard]] Result<TreeProof> make_tree_proof(const KeptTree& tree, const PageRequest& request,
                                                const ClientRecord& reader);
// Returns true if the gap holds neither a key nor a tombstone.
[[nodiscard]] Result<bool> is_empty_gap(const KeptTree& tree, const KeyGap& gap);

}  // namespace loyal::kvstore
