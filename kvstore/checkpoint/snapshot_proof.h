// A SnapshotProof lets a third party verify a backup snapshot (snapshot_taker.h). It holds the state's Merkle root
// after a block, signed by several replicas. Unlike a checkpoint's root, this root is not in any block header.
// Signatures from f+1 different replicas are enough, because at least one of them is correct, has executed every block
// up to this one, and computed the root from its own state (protocol.md S7).
//
// Encoding: header | root 32 | number of signatures u8, each (replica u16 | signature 64). The functions are pure.
#pragma once

#include <vector>

#include "base/result.h"
#include "consensus/messages.h"
#include "kvstore/checkpoint/state_proof.h"

namespace loyal::kvstore {

struct SnapshotProof {
    struct Word {
        consensus::ReplicaIndex replica;
        crypto::Signature signature;  // The replica's signature over root_content(), in SignDomain::state_root.
        friend bool operator==(const Word&, const Word&) = default;
    };
    // The header of the snapshot's block. It needs no signature, because the state under `root` contains the block's
    // ID.
    consensus::Header block;
    crypto::Digest root;
    std::vector<Word> words;  // The replicas' signatures, sorted by replica.
    [[nodiscard]] StateRoot state() const { return {block.height, root}; }
    friend bool operator==(const SnapshotProof&, const SnapshotProof&) = default;
};
[[nodiscard]] Bytes encode_snapshot_proof(const SnapshotProof& proof);
// Decodes a proof. Fails with Errc::invalid_argument if it is malformed.
[[nodiscard]] Result<SnapshotProof> decode_snapshot_proof(ByteView bytes);

}  // namespace loyal::kvstore
