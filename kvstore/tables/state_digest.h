// The Merkle tree that commits to the replicated state (protocol.md S2; Merkle, CRYPTO'87; PBFT's hierarchical state
// digests, Castro's thesis §5.3). Every record of the state is a leaf in one of 2^16 buckets, and the buckets form the
// bottom level of a 16-ary tree.
//
//   name     first 16 bytes of H("leaf-name", salt | table u8 | key)    its first two bytes, big-endian, are the bucket
//   leaf     H("leaf", table u8 | u32+key | u32+content)
//   bucket   H("bucket", (name 16 | leaf 32)* sorted by name); zero if the bucket is empty
//   node     H("node", 16 digests of the level below); zero if all 16 are zero
//
// Level 0 is the root, and level 4 holds the buckets. A record's `content` is the output of its table's codec
// (kv_tables.h), without the parts that are local to a replica (predecessor hashes and checksums). Nothing in this file
// does I/O or uses global state.
//
// Only state format 2 has this tree, so the functions are defined in kvstore/format2/. Both formats use StateTable.
#pragma once

#include <array>
#include <memory>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/messages.h"
#include "crypto/digest.h"

namespace loyal::kvstore {

using consensus::LeafName;
using consensus::StateRoot;

// The tables covered by the state's Merkle root. The numbers are hashed into the leaves and must never be reused.
enum class StateTable : std::uint8_t {
    keys = 1,
    sessions = 2,
    meta = 3,
    history = 4,
    leases = 5,
    lease_items = 6,
    locks = 7,
    clients = 8,
};

struct StateRecord {
    StateTable table = StateTable::keys;
    Bytes key;
    Bytes content;
    friend bool operator==(const StateRecord&, const StateRecord&) = default;
};

struct Leaf {
    LeafName name{};
    crypto::Digest digest;
    friend auto operator<=>(const Leaf&, const Leaf&) = default;
};

using Bucket = std::uint32_t;  // A bucket index, from 0 to buckets - 1.
inline constexpr Bucket buckets = 1U << 16U;
inline constexpr std::size_t tree_fan_out = 16;
inline constexpr std::size_t bucket_level = 4;
// State transfer sends the tree in subtrees of two levels, which have this many digests.
inline constexpr std::size_t subtree_digests = 256;

// The salt for leaf names, H("salt", cluster ID). It is fixed at genesis, so an attacker cannot precompute keys that
// all fall into one bucket.
using Salt = crypto::Digest;
[[nodiscard]] Salt salt_of(const crypto::Digest& cluster_id);

[[nodiscard]] LeafName leaf_name(const Salt& salt, StateTable table, ByteView key);
[[nodiscard]] crypto::Digest leaf_digest(StateTable table, ByteView key, ByteView content);
[[nodiscard]] inline Bucket bucket_of(const LeafName& name) {
    return static_cast<Bucket>(name[0]) << 8U | name[1];
}
// Returns the digest of a bucket. All leaves must belong to that bucket and be sorted by name without duplicates (the
// order is asserted).
[[nodiscard]] crypto::Digest bucket_digest(const std::vector<Leaf>& leaves);
// Returns the digest of a node, given its 16 children or its 256 grandchildren.
[[nodiscard]] crypto::Digest node_digest(std::span<const crypto::Digest> children);

// A sparse in-memory Merkle tree that holds the digests of all levels; a missing node has the digest zero. Copies share
// their unchanged nodes (copy-on-write), so keeping a slightly different version of a tree is cheap.
class DigestTree {
 public:
    [[nodiscard]] const crypto::Digest& at(std::size_t level, std::uint32_t index) const;
    [[nodiscard]] const crypto::Digest& root() const { return at(0, 0); }
    void set_bucket(Bucket bucket, const crypto::Digest& digest);
    // Recomputes the ancestors of the buckets that were set since the last call. The cost is linear in the number of
    // those buckets.
    void update();
    // Returns the 256 digests of a StatePart::subtree chunk. Index 0 gives level 2 of the tree, and indexes 1 to 256
    // each give the buckets below one node of level 2.
    [[nodiscard]] std::vector<crypto::Digest> subtree(std::uint32_t index) const;

 private:
    // The digests of one node's children. A null pointer in a Level means that all of them are zero.
    using Siblings = std::array<crypto::Digest, tree_fan_out>;
    using Level = std::vector<std::shared_ptr<Siblings>>;

    void set(std::size_t level, std::uint32_t index, const crypto::Digest& digest);

    crypto::Digest root_;
    std::array<Level, bucket_level> levels_;  // Levels 1 to bucket_level; level 0 is `root_`.
    std::vector<Bucket> changed_;
};

// ---- Canonical encodings of the contents of a StateChunk. Decoders fail with Errc::invalid_argument on any deviation.

[[nodiscard]] Bytes encode_subtree(const std::vector<crypto::Digest>& digests);
[[nodiscard]] Result<std::vector<crypto::Digest>> decode_subtree(ByteView bytes);
[[nodiscard]] Bytes encode_leaves(const std::vector<Leaf>& leaves);
// Decodes a list of leaves, and checks that they are sorted by name and all belong to `bucket`.
[[nodiscard]] Result<std::vector<Leaf>> decode_leaves(Bucket bucket, ByteView bytes);
[[nodiscard]] Bytes encode_records(const std::vector<StateRecord>& records);
[[nodiscard]] Result<std::vector<StateRecord>> decode_records(ByteView bytes);

}  // namespace loyal::kvstore
