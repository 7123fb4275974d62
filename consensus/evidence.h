// Evidence is proof that a replica violated the protocol. It can be verified with cluster.toml alone
// (docs/internals/protocol/evidence.md; PeerReview, SOSP'07; BFT protocol forensics, CCS'21). It consists of two signed
// statements that contradict each other, or of one that a correct replica would never sign.
//
// Silence, slowness, clock errors and failed connection authentication are never evidence, because they cannot be
// distinguished from network faults. The functions are pure and thread-safe.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "consensus/messages.h"
#include "crypto/digest.h"

namespace loyal::consensus {

class MessageVerifier;

enum class EvidenceKind : std::uint8_t {
    two_proposals = 1,  // Evidence kind E1: a primary signed two different block headers for the same view and height.
    two_votes = 2,      // Evidence kind E2: a replica voted for two conflicting chains in the same view.
    // Evidence kind E3: a replica's VIEW-CHANGE conceals a prepare vote that it cast in an earlier view.
    hidden_vote = 3,
    // Evidence kind E4: a replica voted to commit a block, so it had that block's prepare certificate (its lock). Its
    // later VIEW-CHANGE conceals this by reporting a lower certificate.
    hidden_lock = 4,
    // Evidence kind E5: a primary signed a block whose body is malformed or has an invalid client signature.
    bad_proposal = 5,
    // Evidence kind E6: a primary signed a NEW-VIEW that does not follow from the VIEW-CHANGE messages in it.
    bad_new_view = 6,
    // Evidence kind E7: a replica signed two different VIEW-CHANGE messages, or NEW-VIEW messages, for one view.
    two_view_changes = 7,
};
inline constexpr std::size_t evidence_kinds = 7;
[[nodiscard]] const char* name_of(EvidenceKind kind);  // Returns the short name of an evidence kind, "E1" to "E7".
[[nodiscard]] const char* explanation_of(EvidenceKind kind);  // Returns a one-sentence description for users.

struct Evidence {
    EvidenceKind kind = EvidenceKind::two_proposals;
    ReplicaIndex culprit;
    // The statements that the faulty replica signed, canonically encoded, with their signatures but without unsigned
    // attachments:
    //   E1      two signed headers
    //   E2      two VOTEs
    //   E3, E4  a VIEW-CHANGE, then a VOTE
    //   E5      a signed header, then its body
    //   E6      a NEW-VIEW; `second` is empty
    //   E7      two VIEW-CHANGEs, or two NEW-VIEWs
    // Two statements of the same type are sorted bytewise, so that each pair has exactly one encoding.
    Bytes first, second;
    // Used only for two conflicting votes (E2) at different heights: the block headers between the two voted blocks, in
    // ascending order. They prove that the higher block does not descend from the lower one.
    Bytes path;
    friend bool operator==(const Evidence&, const Evidence&) = default;
};
[[nodiscard]] Bytes encode_evidence(const Evidence& evidence);
// Decodes evidence and rejects every non-canonical encoding. Does not verify signatures.
[[nodiscard]] Result<Evidence> decode_evidence(ByteView bytes);
[[nodiscard]] crypto::Digest evidence_id(const Evidence& evidence);
// Verifies that `evidence` proves its culprit faulty in this cluster: the signatures must be valid, and the statements
// must violate the protocol. The error names the check that failed. Always fails in the crash fault model, where
// replicas do not sign protocol messages.
[[nodiscard]] Result<void> check_evidence(const MessageVerifier& verifier, const Evidence& evidence);

// The view and height that a piece of evidence refers to. Height 0 means that it refers to the view as a whole.
struct EvidenceSubject {
    View view;
    Height height;
    friend bool operator==(const EvidenceSubject&, const EvidenceSubject&) = default;
};
[[nodiscard]] Result<EvidenceSubject> subject_of(const Evidence& evidence);

// ---- Constructing evidence. The result is not guaranteed to be valid until check_evidence accepts it.
[[nodiscard]] Evidence evidence_of_proposals(ReplicaIndex culprit, const Block& one, const Block& other);
// Builds evidence that a replica cast two conflicting votes. If the votes are for the same height, `path` is empty.
// Otherwise `path` must prove that the higher block does not descend from the lower one. For votes at heights a < b, it
// holds the headers at heights a+1 to b of the higher block's chain.
[[nodiscard]] Evidence evidence_of_votes(const Vote& one, const Vote& other, const std::vector<Header>& path);
// Builds evidence that a replica's VIEW-CHANGE contradicts its earlier `vote`. The VIEW-CHANGE conceals either the
// prepare vote itself (evidence kind E3), or the prepare certificate that the replica needed in order to vote to commit
// (evidence kind E4). Returns nullopt if the two messages are consistent.
[[nodiscard]] std::optional<Evidence> evidence_of_hiding(const ViewChange& change, const Vote& vote);
[[nodiscard]] Evidence evidence_of_view_changes(const ViewChange& one, const ViewChange& other);
[[nodiscard]] Evidence evidence_of_new_views(const NewView& one, const NewView& other);
// Extracts evidence from a message that MessageVerifier rejected: an invalid block body (E5) or an invalid NEW-VIEW
// (E6). The evidence is against the signer, which need not be the sender. Returns nullopt if the message proves
// nothing.
[[nodiscard]] std::optional<Evidence> evidence_in_refused(const MessageVerifier& verifier, const PeerMessage& message);
// Builds evidence that a primary signed a block with an invalid body (E5). It takes raw bytes, so it also works for a
// body that cannot be decoded. Returns nullopt if the primary's fault cannot be proven or the body is too large.
[[nodiscard]] std::optional<Evidence> evidence_of_body(const MessageVerifier& verifier, const Header& header,
                                                       const crypto::Signature& signature, ByteView body);

}  // namespace loyal::consensus
