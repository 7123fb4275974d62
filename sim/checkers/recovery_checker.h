// RecoveryChecker: checks the decisions with which one correct replica recovers from a lost disk or a long absence.
// - It votes again only with a lock from a view above everything that it had signed (protocol rules A3 and A5).
// - It stops voting when a peer returns a vote of which it has no record (A1).
// - It gives up an intact state only for a checkpoint above its committed blocks (S6).
// A wrong decision loses a committed block only after several further faults, so a run rarely shows the loss itself.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "consensus/core.h"
#include "sim/checkers/signing_ledger.h"

namespace loyal::sim {

class RecoveryChecker {
 public:
    // Notes a message that the replica `self` has sent.
    void sent(const consensus::PeerMessage& message, consensus::ReplicaIndex self);
    // Notes a message that the replica `self` handles in its next step.
    void received(const consensus::PeerMessage& message, consensus::ReplicaIndex self, bool from_correct);
    void started(const consensus::VotingState& voting) { amnesiac_ = voting.amnesiac; }
    void crashed();
    [[nodiscard]] Finding durable(const consensus::VotingState& voting);
    [[nodiscard]] Finding stepped(const consensus::CoreState& state);

 private:
    std::optional<consensus::View> signed_view_;  // The highest view of any message, even one from before a disk loss.
    bool amnesiac_ = false;
    // The view and height of the newest vote that a peer has returned since the last step.
    std::optional<std::pair<consensus::View, consensus::Height>> returned_;
    consensus::Height offered_;  // The newest checkpoint that a peer has offered to this process.
    // The committed height after the last step. Absent if the state was lost then, or the process has just started.
    std::optional<consensus::Height> intact_at_;
};

}  // namespace loyal::sim
