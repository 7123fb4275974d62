#include "replica/peer_log.h"

#include <spdlog/spdlog.h>

#include "replica/health.h"

namespace loyal::replica {

const char* PeerLog::guest_field(consensus::ReplicaIndex peer) const {
    const consensus::Membership& membership = node_.state().membership;
    return peer.value >= membership.first_learner()   ? " guest=newcomer"
           : peer.value >= membership.replicas.size() ? " guest=leaver"
                                                      : "";
}

void PeerLog::up(consensus::ReplicaIndex peer, const std::string& address) {
    spdlog::info("event=peer_up peer={} address={}{}", transition_.id_of(peer), address, guest_field(peer));
    unreachable_.well(std::to_string(peer.value));
    callers_refused_.well(address.substr(0, address.rfind(':')));
}

void PeerLog::down(consensus::ReplicaIndex peer, const std::string& why) {
    spdlog::info("event=peer_down peer={} why={:?}{}", transition_.id_of(peer), why, guest_field(peer));
}

void PeerLog::unreachable(consensus::ReplicaIndex peer, const std::string& why) {
    if (unreachable_.is_new(std::to_string(peer.value), why, RefusalLogLimiter::Clock::now())) {
        spdlog::info("event=peer_unreachable peer={} why={:?}{}", transition_.id_of(peer), why, guest_field(peer));
    }
}

void PeerLog::refused(const FailedHandshake& failure) {
    using Cause = crypto::HandshakeRefusal::Reason;
    const auto& [reason, claimed] = failure.refusal;
    const consensus::Membership& membership = node_.state().membership;
    // During a key rotation, members dial the next key before this replica answers with it.
    const bool is_member = reason == Cause::unknown_key && claimed.role == crypto::LinkRole::replica &&
                           membership.index_of(claimed.key).value < membership.replicas.size();
    if (!is_member) {
        audit_.handshake_failed("peer", failure.host, reason, failure.why);
    }
    if (callers_refused_.is_new(failure.host, failure.why, RefusalLogLimiter::Clock::now())) {
        // Replicas do not all complete a membership change at the same moment.
        const bool is_usual = reason == Cause::wrong_epoch || node_.state().change() != nullptr;
        spdlog::log(is_usual ? spdlog::level::info : spdlog::level::warn, "event=peer_refused address={} why={:?}",
                    failure.host, failure.why);
    }
}

void PeerLog::rejected(consensus::ReplicaIndex peer, const std::string& why) const {
    spdlog::debug("event=rejected peer={} why={:?}", transition_.id_of(peer), why);
}

void PeerLog::learner(const LearnerStatus& status) {
    if (learner_reason_ != status.reason) {
        learner_reason_ = status.reason;
        const config::LearnerReasonText& text = config::describe(status.reason);
        spdlog::info("event=learner reason={} text={:?} remedy={:?}", text.name, "this replica " + cause_of(status),
                     text.remedy);
    }
}

void PeerLog::check_settings() {
    const std::vector<PeerStatus> peers = node_.peers_view().statuses;
    for (consensus::ReplicaIndex index; index.value < peers.size(); index = index.next()) {
        const PeerStatus& status = peers[index.value];
        const std::string peer = std::to_string(transition_.id_of(index));
        if (status.refused.empty() && !status.silent) {
            settings_refused_.well(peer);
        } else if (!status.refused.empty() &&
                   settings_refused_.is_new(peer, status.refused, RefusalLogLimiter::Clock::now())) {
            spdlog::warn("event=peer_refused peer={} why=\"{}: {}\"", peer, status.refused, refusal_remedy(status));
        }
    }
}

}  // namespace loyal::replica
