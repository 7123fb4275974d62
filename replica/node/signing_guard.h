// SigningGuard wraps the replica's signing key and refuses to sign or send a message that contradicts an earlier one,
// even if a bug in the protocol code requests it (protocol rules V2, D3, I2, I3, E1 to E4 and E7). The consensus core
// signs through the guard. In the crash fault model messages are not signed, so every message from the core must also
// pass check() before it is sent.
//
// The guard refuses:
// - a second digest for the same view, height and phase;
// - a vote for a lower height than an earlier vote in the same view;
// - a vote or proposal in a view that this replica has promised to leave;
// - a VIEW-CHANGE that omits this replica's highest prepare certificate (its lock) or its last vote;
// - a second VIEW-CHANGE for the same view;
// - a proposal or NEWVIEW for a view in which this replica was primary before a restart;
// - a second, different RECEIPT for the same height.
//
// The guard keeps its own history of messages. After a restart, it rebuilds that history from the voting state on disk,
// which is sufficient because no message is sent before it is durable.
//
// While the replica may have lost its record of past votes (it is amnesiac), the guard allows no new message. The
// replica recovers by adopting a recent prepare certificate. The lost votes may belong to that certificate's view or to
// any earlier one, so from then on the guard allows messages only in later views (protocol rules A2 and A5).
//
// A refused signature is all zeros, which never verifies. Single-threaded, like the core.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <unordered_set>

#include "base/result.h"
#include "consensus/input_effect.h"
#include "consensus/messages.h"
#include "consensus/receipt.h"
#include "crypto/signature.h"
#include "kvstore/checkpoint/state_proof.h"

namespace loyal::replica {

// Remembers enough about this replica's earlier messages to detect a new message that contradicts one of them.
class SigningHistory {
 public:
    SigningHistory(const consensus::ClusterContext& context, std::size_t n, consensus::ReplicaIndex self,
                   const consensus::Recovered& recovered);

    // Each allow() fails if the message contradicts an earlier one, and records the message otherwise. An identical
    // copy of an allowed message is allowed again, so that retransmissions pass.
    [[nodiscard]] Result<void> allow(const consensus::Vote& vote);
    [[nodiscard]] Result<void> allow(const consensus::ViewChange& message);
    [[nodiscard]] Result<void> allow(const consensus::NewView& message);
    [[nodiscard]] Result<void> allow(const consensus::Propose& message);
    // Checks a receipt (a signed statement of a block's execution result) before it is signed. Fails if a different
    // block or result was already signed for that height, or if the height is too old to be tracked.
    [[nodiscard]] Result<void> allow(const consensus::ReceiptStatement& receipt);
    // Checks the root hash of the state before it is signed. Fails if a different hash was already signed for that
    // height, or if the height is too old to be tracked. Such hashes are signed for snapshots, for the gaps in the
    // proof of a range and, in the crash fault model, for checkpoints.
    [[nodiscard]] Result<void> allow(const kvstore::StateRoot& root);

    // Call it with each voting state that is about to be written to the log. From these states, this object tracks
    // whether the replica may have lost votes (is amnesiac) or has recovered.
    void persisting(const consensus::VotingState& voting);
    // Returns true while the replica must not sign anything new because it may have lost votes (it is amnesiac). It may
    // then only repeat messages that were already allowed.
    [[nodiscard]] bool silent() const { return silent_; }
    [[nodiscard]] bool repeats(const consensus::PeerMessage& message) const;

 private:
    struct Head {
        std::int64_t view = -1;
        consensus::BlockRef block;
        [[nodiscard]] bool outranks(std::int64_t other_view, consensus::Height other_height) const;
    };
    [[nodiscard]] bool known(const crypto::Digest& key) const { return key == new_view_key_ || allowed_.contains(key); }
    void remember(const crypto::Digest& key);

    consensus::ClusterContext context_;
    std::size_t n_;
    consensus::ReplicaIndex self_;
    std::int64_t promised_ = 0;
    std::int64_t entered_ = 0;
    std::int64_t led_before_restart_ = -1;
    bool silent_ = false;
    Head prep_, com_, proposed_;
    // The view of the last VIEW-CHANGE message that was allowed, or -1 if there was none.
    std::int64_t view_change_ = -1;
    std::int64_t new_view_ = -1;   // The view of the last NEWVIEW message that was allowed, or -1 if there was none.
    crypto::Digest new_view_key_;  // Peers can request that message for as long as the view lasts.
    // Digests of recently allowed messages, so that a retransmission passes even after newer votes were allowed.
    std::unordered_set<crypto::Digest> allowed_;
    std::deque<crypto::Digest> allowed_order_;
    std::map<consensus::Height, consensus::ReceiptStatement> receipts_;
    std::map<consensus::Height, crypto::Digest> roots_;
};

class SigningGuard final : public crypto::Signer {
 public:
    // `key` must outlive the guard.
    SigningGuard(const crypto::Signer& key, const consensus::ClusterContext& context, std::size_t n,
                 consensus::ReplicaIndex self, const consensus::Recovered& recovered);

    [[nodiscard]] crypto::Signature sign(ByteView message) const override;
    [[nodiscard]] const crypto::PublicKey& public_key() const override { return key_.public_key(); }

    // Checks a message before it is sent. Fails with Errc::conflict and a description if the message contradicts an
    // earlier one; the message must then not be sent.
    [[nodiscard]] Result<void> check(const consensus::PeerMessage& message);
    // Reports log records that are about to be written. Call it before checking any message that depends on them.
    void persisting(const consensus::Persist& persist);

    // Returns true if the message must be dropped because the replica may have lost its record of past votes (it is
    // amnesiac). This applies even to votes, proposals and view changes that the guard approved earlier and that were
    // still waiting for a log write.
    [[nodiscard]] bool holds_back(const consensus::PeerMessage& message) const;

    [[nodiscard]] std::uint64_t signatures() const { return signatures_; }
    [[nodiscard]] std::uint64_t refusals() const { return refusals_; }

 private:
    [[nodiscard]] Result<void> check_signed(ByteView message) const;

    const crypto::Signer& key_;
    consensus::ClusterContext context_;
    consensus::ReplicaIndex self_;
    mutable SigningHistory history_;  // Mutable because Signer::sign() is const, but must update the history.
    mutable std::uint64_t signatures_ = 0;
    mutable std::uint64_t refusals_ = 0;
};

}  // namespace loyal::replica
