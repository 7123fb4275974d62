// MessageVerifier is the only way to turn a decoded message into a Verified one (protocol rule N9; pitfall 1 in
// docs/internals/protocol/pitfalls.md). It checks everything that does not depend on the replica's state: the sender,
// signatures, quorum certificates, the consistency of a NEW-VIEW, and the client signatures in a block. It returns a
// new message built from the checked fields, never the decoded message itself (verifier_messages.cpp).
//
// The verifier is immutable after construction and thread-safe. In the crash fault model, connection authentication
// replaces signatures (protocol.md rule 8d).
#pragma once

#include <algorithm>
#include <map>
#include <span>
#include <vector>

#include "base/result.h"
#include "consensus/membership.h"
#include "consensus/messages.h"
#include "consensus/quorum.h"
#include "consensus/rules.h"
#include "crypto/verified.h"

namespace loyal::consensus {

// Checks the signed content of a NEW-VIEW (protocol rule V5). A failure proves that the primary that signed it is
// faulty. The attached certificate and the signatures of the VIEW-CHANGE messages are not checked here: a forwarding
// replica could have corrupted them, so they prove nothing about the primary.
[[nodiscard]] Result<void> check_new_view_content(const Membership& membership, const NewView& message,
                                                  const RuleSet& rules = {});

class MessageVerifier {
 public:
    // Keeps references to `membership` and `signatures`, which must outlive the verifier. `rules_off` lists the rules
    // that a test disables (consensus/rules.h).
    MessageVerifier(const Membership& membership, const crypto::SignatureVerifier& signatures,
                    const std::vector<std::string>& rules_off = {});

    // Verifies a message received from the authenticated peer `from`. A VOTE, VIEW-CHANGE or HEARTBEAT must be that
    // peer's own. A PROPOSE must come from the primary of its view. Any replica may forward a NEW-VIEW.
    [[nodiscard]] Result<crypto::Verified<PeerMessage>> verify(PeerMessage message, ReplicaIndex from) const;
    // The progress of a message verification that is done in steps. One message can contain thousands of client
    // signatures, and other messages should not have to wait for all of them. begin() checks everything except the
    // client signatures. The caller takes those in parts, passes each part to check(), and returns the results to the
    // Checking. Only check() may run on several threads at once.
    class Checking {
     public:
        using Part = std::span<const Envelope* const>;
        // Shows that check() has accepted a part.
        class Checked {
            friend class MessageVerifier;
            explicit Checked(Part part) : part_(part) {}
            Part part_;
        };

        // Returns the number of client signatures that no part has taken yet.
        [[nodiscard]] std::size_t left() const { return envelopes_.size() - taken_; }
        // The part is valid until finish(), even if this object is moved.
        [[nodiscard]] Part take(std::size_t most) {
            const Part part = Part(envelopes_).subspan(taken_, std::min(most, left()));
            taken_ += part.size();
            return part;
        }

     private:
        friend class MessageVerifier;
        PeerMessage message_;
        // The signed client request batches (envelopes) in the message's blocks. An entry is null once it is verified.
        std::vector<const Envelope*> envelopes_;
        std::size_t taken_ = 0;
    };
    [[nodiscard]] Result<Checking> begin(PeerMessage message, ReplicaIndex from) const;
    [[nodiscard]] Result<Checking::Checked> check(Checking::Part part) const;
    // Records a verified part, which must have been taken from `checking`.
    static void accept(Checking& checking, const Checking::Checked& checked);
    // Returns the verified message. Asserts that every signature has been accepted.
    [[nodiscard]] crypto::Verified<PeerMessage> finish(Checking checking) const;
    // Verifies a client's signed request batch (envelope). If it came directly from a client, `link_client` is the
    // client that authenticated on that connection, and must be the envelope's author.
    [[nodiscard]] Result<crypto::Verified<Envelope>> verify_envelope(Envelope envelope,
                                                                     std::optional<ClientId> link_client) const;
    [[nodiscard]] Result<void> check_authentic(const Envelope& envelope) const;
    // If `message` is a RELAY (a client request that a peer forwarded), returns the request. Otherwise returns nullopt.
    [[nodiscard]] static std::optional<crypto::Verified<Envelope>> relayed(
        const crypto::Verified<PeerMessage>& message);
    // Marks a message as verified without checking it. Use it only for messages that this replica created, or read from
    // its own checksummed log.
    [[nodiscard]] crypto::Verified<PeerMessage> own(PeerMessage message) const;

    // Verifies a prepare or commit certificate, including the signatures of its votes. The error names the check that
    // failed.
    [[nodiscard]] Result<void> check_certificate(const Certificate& certificate) const;
    // Like check_certificate, but skips the signatures. It is for a certificate that this replica assembled itself,
    // whose vote signatures it verifies separately.
    [[nodiscard]] Result<void> check_own_certificate(const Certificate& certificate) const;
    // Checks everything about a NEW-VIEW that does not depend on the replica's state (protocol rule V5).
    [[nodiscard]] Result<void> check_new_view(const NewView& message) const;
    // Verifies the proof that a quorum agreed on a checkpoint's state hash (protocol rule S4). It checks that:
    // - `proof.headers` is a chain of block headers that starts one checkpoint interval after the checkpoint.
    // - `proof.commit` is a valid commit certificate for the last header in that chain.
    // - `proof.block` is at the checkpoint's height. The other fields of that header are not checked.
    // The state hash is not compared with the local state.
    [[nodiscard]] Result<void> check_checkpoint(const CheckpointProof& proof) const;
    // Returns true if `signature` is a valid signature by `signer` over `content`. It checks nothing else.
    [[nodiscard]] bool signature_ok(ReplicaIndex signer, SignDomain domain, ByteView content,
                                    const crypto::Signature& signature) const;
    [[nodiscard]] const Membership& membership() const { return membership_; }

 private:
    class Builder;  // Builds each verified message from the fields that passed their checks (verifier_messages.cpp).

    [[nodiscard]] Result<void> check_vote(const Vote& vote, bool with_signature) const;
    [[nodiscard]] Result<void> check_certificate(const Certificate& certificate, bool with_signatures) const;
    [[nodiscard]] Result<void> check_certified_vote(const Certificate& certificate,
                                                    const std::vector<crypto::Digest>& path_ids,
                                                    const Vote& vote) const;
    [[nodiscard]] bool has_primary_signature(const Block& block) const;
    // Returns true if `view` belongs to an earlier epoch. Blocks and certificates of such a view are verified against
    // that epoch's members (protocol rule G11).
    [[nodiscard]] bool is_past(View view) const { return epoch_of(view) < membership_.epoch(); }
    [[nodiscard]] Result<void> check_past_commit(const Certificate& certificate) const;

    const Membership& membership_;
    const crypto::SignatureVerifier& signatures_;
    Quorum quorum_;
    RuleSet rules_;
};

}  // namespace loyal::consensus
