// The Merkle proofs of state format 3 and their encoding (docs/develop/receipts.md). A proof reveals a *run*, which is
// a sequence of adjacent entries of the state's tree, and gives only digests for everything else. tree_prover.h builds
// proofs, and tree_proof_check.h verifies them.
//
// The encoding is little-endian and canonical:
//   tree proof = range | meta record u32+bytes | path | gaps u8+(signatures u8+(replica u16 | signature 64)*)*
//   range      = begin u16+bytes | flags u8 | [end u16+bytes] | [boundary before] | [boundary after] |
//                versions u32+(version u32+bytes)* | path
//   boundary   = tree key u16+bytes | digest of the content 32
//   path       = levels u8+(before u16+(digest 32)* | nodes u32+(count u16 | body digest 32)* |
//                           after u16+(digest 32)*)*
// `flags` has the bits 1, 2 and 4 for the three optional fields. The functions are pure.
#pragma once

#include <optional>
#include <vector>

#include "base/limits.h"
#include "base/result.h"
#include "consensus/types.h"
#include "crypto/signature.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

// The maximum length of a proven range's bounds. The bound directly after a key is one byte longer than that key.
inline constexpr std::size_t proof_bound_bytes_max = limits::tree_key_bytes_max + 1;

// The nodes of one level of the tree that have an entry of the run in or below them.
struct RunLevel {
    struct Node {
        std::uint16_t count = 0;  // The number of entries or children.
        crypto::Digest body;
        friend bool operator==(const Node&, const Node&) = default;
    };
    std::vector<crypto::Digest> before;  // The first node's entries or children that precede the run.
    std::vector<Node> nodes;
    std::vector<crypto::Digest> after;  // The last node's entries or children that follow the run.
    friend bool operator==(const RunLevel&, const RunLevel&) = default;
};
using RunPath = std::vector<RunLevel>;  // From the leaves to the root.

// The entry next to a range. It shows that the range has no further key on that side, and does not reveal its value.
struct RangeBoundary {
    Bytes tree_key;
    crypto::Digest content;
    friend bool operator==(const RangeBoundary&, const RangeBoundary&) = default;
};

// Lists all records of one key or of a range of keys. The run consists of `before`, `versions` and `after`.
struct RangeProof {
    Bytes begin;
    std::optional<Bytes> end;  // Exclusive. It is nullopt for the single key `begin`, and empty for no upper bound.
    // A boundary is absent if no key fits between the bound and the versions, or if the client may not read it.
    std::optional<RangeBoundary> before, after;
    std::vector<Bytes> versions;  // The newest version of each key, including tombstones, in key order.
    RunPath path;                 // Empty if the run is.
    friend bool operator==(const RangeProof&, const RangeProof&) = default;
};

// A part [begin, end) of a range that holds no record, but for which the proof has no boundary. Replicas sign for it
// instead. An empty `end` means no upper bound.
struct KeyGap {
    Bytes begin, end;
    friend bool operator==(const KeyGap&, const KeyGap&) = default;
};
struct GapStatement {
    StateRoot root;
    KeyGap gap;
    consensus::ReplicaIndex replica;
    friend bool operator==(const GapStatement&, const GapStatement&) = default;
};
// Returns the bytes that a replica signs in SignDomain::state_gap:
//   height u64 | root 32 | begin u16+bytes | end u16+bytes | replica u16
[[nodiscard]] Bytes gap_content(const GapStatement& statement);
[[nodiscard]] Result<GapStatement> decode_gap_content(ByteView content);

struct SignedGap {
    GapStatement statement;
    crypto::Signature signature;
    friend bool operator==(const SignedGap&, const SignedGap&) = default;
};
struct GapSignature {
    consensus::ReplicaIndex replica;
    crypto::Signature signature;
    friend bool operator==(const GapSignature&, const GapSignature&) = default;
};

struct TreeProof {
    RangeProof range;
    Bytes meta;  // The content of the state's `meta` record.
    RunPath meta_path;
    // For each gap of the range, in key order, the signatures of f+1 replicas in ascending order. A single replica's
    // response has none.
    std::vector<std::vector<GapSignature>> gaps;
    friend bool operator==(const TreeProof&, const TreeProof&) = default;
};

// The decoders fail with Errc::invalid_argument if their input is malformed.
[[nodiscard]] Bytes encode_range_proof(const RangeProof& proof);
[[nodiscard]] Result<RangeProof> decode_range_proof(ByteView bytes);
[[nodiscard]] Bytes encode_tree_proof(const TreeProof& proof);
[[nodiscard]] Result<TreeProof> decode_tree_proof(ByteView bytes);

}  // namespace loyal::kvstore
