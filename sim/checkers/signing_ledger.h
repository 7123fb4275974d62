// SigningLedger: records every consensus message that one correct replica has sent, across crashes, and what its disk
// held at the time. It checks each outgoing message:
// - Before sending the message, the replica synced to disk the state on which the message depends (invariant I6;
//   docs/internals/protocol/normal-case.md and pitfalls.md).
// - The replica has sent no different message for the same purpose, even if its disk was lost or rolled back in between
//   (invariant I15; rules E1, E7). sim/premises/ checks that its votes and reports agree with each other (E2 to E4).
// - A replica that lost the record of its votes does not vote again until it has recovered (rule A2).
// The ledger is independent of the consensus core: it reads only the durable log records and the messages themselves.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "consensus/input_effect.h"
#include "consensus/quorum.h"
#include "consensus/verifier.h"

namespace loyal::sim {

// The result of a check: a description of the violation, or nullopt if the check passed.
using Finding = std::optional<std::string>;

// Records the parent of every block that any replica has proposed.
class HeaderTree {
 public:
    explicit HeaderTree(const consensus::BlockRef& genesis) { parents_[genesis.id] = {}; }
    void add(const consensus::Block& block) {
        const consensus::Height height = block.header.height;
        if (parents_.try_emplace(block.id, Link{block.header.parent, height.value}).second &&
            !heights_.insert(height).second) {
            highest_fork_ = std::max(highest_fork_, height);
        }
    }
    // Returns the greatest height for which two different blocks were proposed, or 0.
    [[nodiscard]] consensus::Height highest_fork() const { return highest_fork_; }
    // Returns true if the two blocks may be on the same chain. Returns false only if the recorded parents prove that
    // they are on different branches.
    [[nodiscard]] bool comparable(const consensus::BlockRef& a, const consensus::BlockRef& b) const;

 private:
    struct Link {
        crypto::Digest parent;
        std::uint64_t height = 0;
    };
    std::unordered_map<crypto::Digest, Link> parents_;
    std::set<consensus::Height> heights_;
    consensus::Height highest_fork_;
};

class SigningLedger {
 public:
    SigningLedger(const consensus::Membership& membership, consensus::ReplicaIndex self)
        : membership_(membership), self_(self) {}

    // Sets the index of the checked replica in the member list. A membership change can give it a different index.
    void set_self(consensus::ReplicaIndex self) { self_ = self; }
    // Notes that these log records have become durable.
    void durable(const std::vector<consensus::LogRecord>& records);
    // Checks the consensus state that the replica read from its disk at startup. It must equal what the replica had
    // synced to disk before it stopped.
    [[nodiscard]] Finding recovered(const consensus::Recovered& recovered);
    [[nodiscard]] Finding sent(const consensus::PeerMessage& message);
    // Notes that the disk was wiped. The ledger still remembers the messages that the replica sent before.
    void disk_lost();
    // Notes that the replica's disk may return corrupt data from now on. This relaxes the check at startup: instead of
    // recovering exactly what it wrote, the replica may report that it has lost the record of its votes (protocol rule
    // A1).
    void disk_may_lie() { disk_lies_ = true; }
    [[nodiscard]] bool disk_lies() const { return disk_lies_; }
    // Notes that the replica's disk was rolled back to an old image. The replica cannot detect that on its own, so the
    // state that it reads at its next startup is not checked.
    void disk_put_back() { put_back_ = true; }
    // Returns true if the replica has recorded on disk that it is amnesiac, meaning that it may have forgotten votes
    // that it sent.
    [[nodiscard]] bool is_amnesiac() const { return voting_ && voting_->amnesiac; }
    // Notes that the replica's disk was rolled back and holds only `records`, in this order. The ledger still remembers
    // all messages that the replica sent.
    void disk_rolled_back(const std::vector<consensus::LogRecord>& records);

 private:
    [[nodiscard]] Finding by_amnesiac(const consensus::PeerMessage& message) const;
    [[nodiscard]] Finding on_propose(const consensus::Propose& message);
    [[nodiscard]] Finding on_vote(const consensus::Vote& vote);
    [[nodiscard]] Finding on_view_change(const consensus::ViewChange& message);
    [[nodiscard]] Finding on_new_view(const consensus::NewView& message);
    [[nodiscard]] Finding vote_is_durable(const consensus::Vote& vote) const;

    const consensus::Membership& membership_;
    consensus::ReplicaIndex self_;

    // The voting state that the replica last synced to disk: the record of its own votes and views.
    std::optional<consensus::VotingState> voting_;
    bool lost_ = false;  // True if the disk was wiped and the replica has not written a record of its votes since.
    bool disk_lies_ = false, put_back_ = false;
    std::map<consensus::View, crypto::Digest> durable_view_changes_, durable_new_views_;

    std::map<std::pair<consensus::View, consensus::Height>, crypto::Digest> proposed_;
    std::map<consensus::View, crypto::Digest> view_changes_, new_views_;
    // The last vote that was checked. It is kept so that a vote which is broadcast to all peers is checked only once.
    std::optional<consensus::Vote> last_vote_;
};

}  // namespace loyal::sim
