// Reconfiguration is the part of a Node that handles a membership change (protocol rules G4, G9 and G10):
// - It submits the signed READY request, which declares that this replica is ready for the new configuration.
// - It exchanges executed heights between the members and the replicas that are joining or leaving.
// - It determines when a removed member may shut down.
#pragma once

#include <vector>

#include "replica/node/peer_reports.h"
#include "replica/node/peer_sender.h"

namespace loyal::replica {

class Reconfiguration {
 public:
    // All references must outlive this object. `key` is the replica's signing key, without the SigningGuard wrapper
    // that prevents contradictory votes. The wrapper is unnecessary because this class signs no votes, only requests
    // that declare the replica ready for a membership change.
    Reconfiguration(const NodeState& state, const crypto::Signer& key, const PeerReports& reports, PeerSender& peers)
        : state_(state), key_(key), reports_(reports), peers_(peers), confirmed_(state.quorum.n) {}

    // Facts about a pending membership change that the Node cannot determine itself, because they require I/O.
    struct Preparations {
        // The key that will replace this replica's current one in a key rotation, or null. The pointer must stay valid
        // while it is stored here.
        const crypto::Signer* next_key = nullptr;
        // The ID of the change for which all checks have passed. It is zero while a new address does not respond, or a
        // learner's clock is wrong. A change can be approved between two checks, so a flag would not be enough.
        crypto::Digest complete_for = {};
    };
    void set(const Preparations& preparations) { preparations_ = preparations; }

    void on_heartbeat(consensus::ReplicaIndex member, const consensus::Heartbeat& beat);
    // Does the periodic work of a membership change. When this replica is ready for the change, it declares so by
    // broadcasting a signed READY request. A call that broadcasts the request also returns it, so that the caller can
    // submit it to the local consensus core. All other calls return nullopt.
    [[nodiscard]] std::optional<consensus::Envelope> tick(std::uint64_t now_ms, bool serving);
    // Returns true if this replica was removed and may shut down, because a quorum of the new members has executed the
    // last block of the previous epoch.
    [[nodiscard]] bool may_retire() const;

 private:
    void send_executed_height();
    [[nodiscard]] bool keeps_up(std::uint64_t now_ms);
    [[nodiscard]] std::optional<consensus::Envelope> make_ready_envelope(const consensus::Proposal& change);

    const NodeState& state_;
    const crypto::Signer& key_;
    const PeerReports& reports_;
    PeerSender& peers_;
    Preparations preparations_;
    // For each member, whether it has reported executing the previous epoch's last block.
    std::vector<bool> confirmed_;
    // The committed height that the members had reported at the previous periodic check. This replica counts as caught
    // up for a membership change only if its execution is not far behind that height (see is_far()).
    std::optional<consensus::Height> goal_;
    std::uint64_t next_look_ms_ = 0, next_ready_ms_ = 0;
};

}  // namespace loyal::replica
