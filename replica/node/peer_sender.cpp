#include "replica/node/peer_sender.h"

#include <string>
#include <utility>

#include "base/assert.h"

namespace loyal::replica {

using consensus::ReplicaIndex;

namespace {

QuorumFirst::Options quorum_first_options(const NodeState& state) {
    const consensus::Options& timers = state.options.core;
    QuorumFirst::Options options{state.self, state.quorum.n, state.quorum.q, timers.message_delay_ms};
    options.window = state.membership.window;
    if (state.membership.fault_model != consensus::FaultModel::crash) {  // Crash mode has no planned rotation.
        options.tenure_ms = timers.tenure_ms;
        options.tenure_blocks = timers.tenure_blocks;
    }
    return options;
}

}  // namespace

PeerSender::PeerSender(const NodeState& state, const crypto::Signer& key, const consensus::Recovered& recovered,
                       const std::unique_ptr<faults::FaultModel>& fault, NodePort& port)
    : state_(state),
      key_(key),
      fault_(fault),
      port_(port),
      guard_off_(state.rule_off("guard")),
      gate_off_(state.rule_off("D1")),
      accepts_unsolicited_(state.rule_off("N10-asked")),
      quorum_first_off_(state.rule_off("W2-quorum")),
      guard_(key, state.membership.context, state.quorum.n, state.self, recovered),
      outstanding_fetches_(consensus::places_max),
      quorum_first_(quorum_first_options(state), port) {
    for (std::size_t i = 0; i < state.quorum.n; ++i) {
        if (const ReplicaIndex id(static_cast<std::uint16_t>(i)); id != state.self) {
            others_.push_back(id);
        }
    }
}

const crypto::Signer& PeerSender::signer() const {
    return guard_off_ ? key_ : static_cast<const crypto::Signer&>(guard_);
}

void PeerSender::submit(consensus::Send send) {
    if (!guard_off_) {
        if (const Result<void> allowed = guard_.check(send.message); !allowed) {
            port_.log(std::string("signing guard blocked ") + consensus::name_of(send.message) + ": " +
                      allowed.error().message);
            return;
        }
    }
    if (gate_off_) {
        leave(std::move(send));
        return;
    }
    gate_.submit(std::move(send), [this](consensus::Send ready) { leave(std::move(ready)); });
}

void PeerSender::persisted(consensus::PersistId id) {
    gate_.persisted(id, [this](consensus::Send ready) { leave(std::move(ready)); });
}

void PeerSender::send(ReplicaIndex to, consensus::PeerMessage message) {
    leave(consensus::Send{to, std::move(message), {}});
}

void PeerSender::leave(consensus::Send send) {
    LOYAL_ASSERT(!send.to || *send.to != state_.self, "the core must not send a message to its own replica");
    if (!guard_off_ && guard_.holds_back(send.message)) {
        return;  // The replica became amnesiac while this message was waiting for the disk.
    }
    if (state_.has_left() && (std::holds_alternative<consensus::Fetch>(send.message) ||
                              std::holds_alternative<consensus::StateRequest>(send.message))) {
        return;  // Members do not serve requests from a removed member.
    }
    if (send.to) {
        outstanding_fetches_.sent(*send.to, send.message);
    }
    if (!fault_ || (send.to && send.to->value >= state_.quorum.n)) {
        const OutgoingFrame frame(std::move(send.message));
        if (send.to) {
            port_.send(*send.to, frame);
            return;
        }
        if (const auto* proposal = std::get_if<consensus::Propose>(&frame.message()); proposal && !quorum_first_off_) {
            const consensus::Block& block = *proposal->block;
            quorum_first_.proposes(block.header.view, block.ref(), block.header.body_bytes);
        }
        port_.send_each(others_, frame);
        return;
    }
    const std::vector<ReplicaIndex> to = send.to ? std::vector{*send.to} : others_;
    for (const ReplicaIndex replica : to) {
        send_lies(fault_->to_peer({replica, send.message}));
    }
}

void PeerSender::send_lies(std::vector<faults::PeerSend> lies) {
    for (faults::PeerSend& lie : lies) {
        if (lie.to != state_.self && lie.to.value < state_.quorum.n) {
            port_.send(lie.to, frame_for(lie.to, std::move(lie.message)));
        }
    }
}

OutgoingFrame PeerSender::frame_for(ReplicaIndex to, consensus::PeerMessage message) const {
    if (!fault_) {
        return OutgoingFrame(std::move(message));
    }
    Bytes bytes = wire::encode(message);
    fault_->outgoing_frame(to, bytes);
    return {std::move(message), std::move(bytes)};
}

}  // namespace loyal::replica
