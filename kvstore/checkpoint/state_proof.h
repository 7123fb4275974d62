// A StateProof is a Merkle proof that, at a stable checkpoint, the replicated state held a given record or held no
// record under a given key (protocol.md S2, S4). It contains a quorum's certificate for the state's root. It also
// proves the state's `meta` record, which gives the block, time and revision of that state.
//
// In state format 2, it contains the record, the other leaves of its bucket, and the sibling digests on the path to the
// root. A key's absence is proved by listing all leaves of its bucket, none of which has the key's leaf name. In state
// format 3, it contains a TreeProof (tree_proof.h), which can also cover a range of keys.
//
// The encoding is little-endian and canonical:
//   kind u8: 1 certified | headers u8+(header)* | view u64 | votes u16+(vote)*
//            2 signed    | height u64 | root 32 | replica u16 | signature 64       (crash fault model)
//            3 and 4: like 1 and 2, for state format 3
//            5 snapshot  | like 4 | further signatures u8+(replica u16 | signature 64)*  (S7; at least one)
//   record | record of meta (format 2), or a tree proof (format 3)
//   record = table u8 | key u16+bytes | present u8 | [content u32+bytes] |
//            neighbours u32+(name 16 | leaf 32)*, ascending |
//            4 levels from the root down, each (which u16 | (digest 32)*)
// `which` has a bit set for each sibling with a nonzero digest; the bit of the node on the path is never set. The first
// header is the one that carries the root. There is exactly a quorum of votes, sorted by voter, and the last header is
// the highest block that any of them votes to commit. The functions have no side effects except through their
// arguments.
#pragma once

#include <array>
#include <optional>
#include <vector>

#include "base/result.h"
#include "consensus/messages.h"
#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/checkpoint/tree_proof.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

struct RecordProof {
    StateTable table = StateTable::keys;
    Bytes key;
    std::optional<Bytes> content;  // The record's content, or nullopt in a proof of absence.
    std::vector<Leaf> neighbours;  // The other leaves in the record's bucket.
    // For each of the tree levels 1 to 4, the 16 children of the parent node, with zeros in place of the child on the
    // record's path.
    std::array<std::array<crypto::Digest, tree_fan_out>, bucket_level> siblings{};
    friend bool operator==(const RecordProof&, const RecordProof&) = default;
};
// Computes the Merkle root that a record proof leads to. Fails with Errc::unauthentic if the proof is inconsistent, for
// example if another leaf in the bucket has the key's leaf name.
[[nodiscard]] Result<crypto::Digest> root_over(const Salt& salt, const RecordProof& proof);

struct CertifiedRoot {
    std::vector<consensus::Header> headers;
    consensus::View view;  // The view in which the votes were cast.
    std::vector<consensus::Vote> votes;
    friend bool operator==(const CertifiedRoot&, const CertifiedRoot&) = default;
};
// One replica's signature on the root of its own checkpoint or snapshot. It replaces the certificate in the crash fault
// model, where messages between replicas are not signed, and for snapshots, whose roots are in no block header.
struct SignedRoot {
    StateRoot root;
    consensus::ReplicaIndex replica;
    crypto::Signature signature;  // The replica's signature over root_content(), in SignDomain::state_root.
    friend bool operator==(const SignedRoot&, const SignedRoot&) = default;
};
[[nodiscard]] Bytes root_content(const StateRoot& root, consensus::ReplicaIndex replica);

struct StateProof {
    // Exactly one of `certified` (a checkpoint in Byzantine mode) and `vouched` (crash mode, or a snapshot) is set.
    std::optional<CertifiedRoot> certified;
    std::optional<SignedRoot> vouched;
    RecordProof record;
    RecordProof meta;
    // Set in state format 3. Of `record` and `meta`, only `record.key` is then used, and repeats the range's first key.
    std::optional<TreeProof> tree = {};
    // The signatures that a snapshot needs besides `vouched` to have f+1, for the same root and by ascending replica.
    std::vector<SignedRoot> cosigned = {};
    void set_tree(TreeProof proof);
    [[nodiscard]] StateRoot root() const;
    friend bool operator==(const StateProof&, const StateProof&) = default;
};
[[nodiscard]] Bytes encode_state_proof(const StateProof& proof);
// Decodes a proof. Fails with Errc::invalid_argument if it is malformed.
[[nodiscard]] Result<StateProof> decode_state_proof(ByteView bytes);

// Decodes the `meta` record of the state with this root. Fails with Errc::unauthentic if it is of another height.
[[nodiscard]] Result<StateFacts> facts_of_meta(ByteView content, const StateRoot& root);
// For format 2: checks that both records hash up to the proof's root and that the `meta` record has the root's height.
// It does not verify the signatures on the root; client/proof/verify_proof.h does that. Fails with Errc::unauthentic
// and the reason.
[[nodiscard]] Result<StateFacts> check_records(const Salt& salt, const StateProof& proof);
// Converts a certified root to a CheckpointProof whose certificate is for the highest block that all the votes commit.
// Returns nullopt if `certified` is not in canonical form.
[[nodiscard]] std::optional<consensus::CheckpointProof> checkpoint_of(const CertifiedRoot& certified);

// ---- Building proofs on a replica

// Converts the certificate in `proof` to the canonical form of a state proof: exactly `q` votes, and no header above
// the highest block that they commit. Returns nullopt if that is not possible, as in the crash fault model, which has
// no certificates.
[[nodiscard]] std::optional<CertifiedRoot> certified_root(const consensus::CheckpointProof& proof, std::size_t q);
// Builds the Merkle proofs of format 2 for a key and for the `meta` record. The caller must add the certificate or
// signature for the root. Fails with the same errors as Checkpoints.
[[nodiscard]] Result<StateProof> make_state_proof(const Checkpoints& checkpoints, consensus::Height checkpoint,
                                                  const Salt& salt, StateTable table, ByteView key);

}  // namespace loyal::kvstore
