#include "client/proof/boundary_keys.h"

#include "kvstore/checkpoint/tree_proof_check.h"
#include "kvstore/tree/tree_digests.h"

namespace loyal::proof::detail {

namespace {

// Moves the first or last entry of the run, whose digest is given, into the path. A node that then has no entry of the
// run moves into the level above in the same way.
void move_into_path(kvstore::RunPath& path, crypto::Digest digest, bool is_first) {
    for (std::size_t number = 0; number < path.size(); ++number) {
        kvstore::RunLevel& level = path[number];
        std::vector<crypto::Digest>& outside = is_first ? level.before : level.after;
        outside.insert(is_first ? outside.end() : outside.begin(), digest);
        const auto node = is_first ? level.nodes.begin() : level.nodes.end() - 1;
        if (outside.size() < node->count) {
            return;
        }
        digest = kvstore::tree_node_digest(number, outside, node->body);
        outside.clear();
        level.nodes.erase(node);
    }
}

}  // namespace

void remove_boundary_keys(kvstore::RangeProof& proof) {
    if (proof.versions.empty()) {
        proof.path.clear();
    }
    if (proof.before) {
        move_into_path(proof.path, kvstore::boundary_digest(*proof.before), true);
    }
    if (proof.after) {
        move_into_path(proof.path, kvstore::boundary_digest(*proof.after), false);
    }
    proof.before = proof.after = std::nullopt;
}

}  // namespace loyal::proof::detail
