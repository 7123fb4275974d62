// PeerSender is the part of Node that sends messages to other replicas. Each message goes through these steps:
// 1. It is checked for contradictions with this replica's earlier messages (signing_guard.h).
// 2. It is held until the log record that it depends on is durable (send_gate.h).
// 3. In an experiment, an injected Byzantine behavior may alter it.
// 4. It is encoded and sent. A large proposal goes to a quorum first (quorum_first.h).
#pragma once

#include <memory>
#include <vector>

#include "faults/fault_model.h"
#include "replica/node/node_port.h"
#include "replica/node/node_state.h"
#include "replica/node/outstanding_fetches.h"
#include "replica/node/quorum_first.h"
#include "replica/node/send_gate.h"
#include "replica/node/signing_guard.h"

namespace loyal::replica {

class PeerSender {
 public:
    // All references must outlive this object. `fault` is the Byzantine behavior injected for an experiment, or null
    // while the replica is honest.
    PeerSender(const NodeState& state, const crypto::Signer& key, const consensus::Recovered& recovered,
               const std::unique_ptr<faults::FaultModel>& fault, NodePort& port);

    // Sends a message from the consensus core as soon as the log record that it depends on is durable.
    void submit(consensus::Send send);
    void persisting(const consensus::Persist& persist) { guard_.persisting(persist); }
    void persisted(consensus::PersistId id);
    // Immediately sends a message that does not depend on any log record.
    void send(consensus::ReplicaIndex to, consensus::PeerMessage message);
    // Returns true if this replica has requested blocks from this peer and is still waiting for the response. The
    // request then counts as answered. Call it once for each incoming BLOCKS message.
    [[nodiscard]] bool expects_blocks(consensus::ReplicaIndex from) {
        return outstanding_fetches_.answered(from) || accepts_unsolicited_;
    }
    // Sends the messages that an injected Byzantine behavior has fabricated. They are not checked for contradictions
    // with earlier messages, and do not wait for log writes.
    void send_lies(std::vector<faults::PeerSend> lies);
    // Drops the messages that are still waiting for log writes. Call it when the consensus core restarts.
    void restart() { gate_ = SendGate(); }

    // Returns the signer to use for this replica's signatures. This is the guard that refuses to sign contradictory
    // messages, or the plain key if a test has disabled the guard.
    [[nodiscard]] const crypto::Signer& signer() const;
    [[nodiscard]] std::uint64_t signatures() const { return guard_.signatures(); }
    [[nodiscard]] std::uint64_t refusals() const { return guard_.refusals(); }
    [[nodiscard]] std::size_t waiting() const { return gate_.waiting(); }
    [[nodiscard]] QuorumFirst& quorum_first() { return quorum_first_; }
    [[nodiscard]] bool holds_proposals() const { return quorum_first_.is_holding(); }

 private:
    void leave(consensus::Send send);
    // Returns the frame for sending `message` to replica `to`. In an experiment, an injected Byzantine behavior may
    // have tampered with the frame's bytes.
    [[nodiscard]] OutgoingFrame frame_for(consensus::ReplicaIndex to, consensus::PeerMessage message) const;

    const NodeState& state_;
    const crypto::Signer& key_;
    const std::unique_ptr<faults::FaultModel>& fault_;
    NodePort& port_;
    std::vector<consensus::ReplicaIndex> others_;
    const bool guard_off_;
    const bool gate_off_;
    const bool accepts_unsolicited_;
    const bool quorum_first_off_;
    SigningGuard guard_;
    SendGate gate_;
    OutstandingFetches outstanding_fetches_;
    QuorumFirst quorum_first_;
};

}  // namespace loyal::replica
