// TargetTree holds the parts of the Merkle tree that a state transfer has verified so far. Part 0 consists of the 256
// nodes two levels below the root. Parts 1 to 256 each consist of the bucket digests below one of those nodes. A part
// is accepted only if it hashes to the digest above it. The class does no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

class TargetTree {
 public:
    // Switches to the Merkle tree of a new checkpoint, of which only the root is known. The previous checkpoint's
    // digests are kept for reuse, because consecutive checkpoints share most of them.
    void begin(const crypto::Digest& root);
    // Verifies and stores one part (subtree) of the Merkle tree. Returns false and changes nothing if the digests do
    // not belong to the checkpoint being fetched.
    [[nodiscard]] bool take(std::uint32_t part, std::span<const crypto::Digest> digests);
    // Tries to reuse the Merkle subtree numbered `part` from a checkpoint that was being fetched before the current
    // one. Returns true if the subtree is the same in both checkpoints.
    [[nodiscard]] bool take_earlier(std::uint32_t part);

    // Returns true if the Merkle subtree numbered `part` has been verified. An empty subtree counts as verified without
    // being fetched.
    [[nodiscard]] bool knows(std::uint32_t part) const { return part == 0 ? !top_.empty() : subtree_known_[part - 1]; }
    [[nodiscard]] static Bucket first_bucket_of(std::uint32_t part) {
        return static_cast<Bucket>((part - 1) * subtree_digests);
    }
    [[nodiscard]] const crypto::Digest& digest_of(Bucket bucket) const { return digests_[bucket]; }
    // Returns true if every hash bucket in [first, end) is either empty or not verified yet.
    [[nodiscard]] bool are_empty(Bucket first, Bucket end) const;

 private:
    crypto::Digest root_;
    // The 256 Merkle tree nodes two levels below the root, or empty if they have not been fetched yet.
    std::vector<crypto::Digest> top_;
    // For each of the Merkle tree's 256 subtrees, whether the digests of its hash buckets are known.
    std::vector<bool> subtree_known_;
    // The digest of each hash bucket of the state. An entry is valid only once its subtree has been verified.
    std::vector<crypto::Digest> digests_;
    // The bucket digests that were last verified for an earlier checkpoint, or empty if the transfer never switched.
    std::vector<crypto::Digest> earlier_;
};

}  // namespace loyal::kvstore
