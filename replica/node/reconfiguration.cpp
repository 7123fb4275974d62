#include "replica/node/reconfiguration.h"

#include <algorithm>
#include <utility>

namespace loyal::replica {
namespace {

// Validity of our READY: 10 s below the limit, so that clock skew cannot push it over.
constexpr std::uint64_t ready_for_ms = limits::ready_ms - 10'000;
constexpr std::uint64_t ready_renewed_ms = 20'000;
constexpr std::uint64_t ready_again_heartbeats = 8;  // Resend interval until the READY has been executed.

}  // namespace

void Reconfiguration::on_heartbeat(consensus::ReplicaIndex member, const consensus::Heartbeat& beat) {
    if (state_.has_left()) {
        confirmed_.at(member.value) = beat.committed >= state_.membership.first_block().height;
    }
}

bool Reconfiguration::may_retire() const {
    return static_cast<std::size_t>(std::ranges::count(confirmed_, true)) >= state_.quorum.q;
}

std::optional<consensus::Envelope> Reconfiguration::tick(std::uint64_t now_ms, bool serving) {
    if (now_ms < next_look_ms_) {
        return std::nullopt;
    }
    const std::uint64_t beat_ms = state_.options.core.heartbeat_ms;
    next_look_ms_ = now_ms + beat_ms;
    send_executed_height();

    const consensus::Proposal* change = state_.change();
    if (change == nullptr || state_.governance->decision || state_.has_left()) {
        goal_.reset();
        return std::nullopt;
    }
    if (!keeps_up(now_ms) || !serving || preparations_.complete_for != change->roster.id() || now_ms < next_ready_ms_) {
        return std::nullopt;
    }
    auto ready_envelope = make_ready_envelope(*change);
    next_ready_ms_ = ready_envelope ? now_ms + ready_again_heartbeats * beat_ms : 0;
    return ready_envelope;
}

// Sends the executed height from members to non-voters, and from a removed member to the members.
void Reconfiguration::send_executed_height() {
    const consensus::Membership& membership = state_.membership;
    std::size_t from = 0, to = state_.has_left() ? state_.quorum.n : 0;
    if (!state_.is_non_voter()) {
        from = state_.quorum.n;
        to = membership.first_learner() + state_.learners().size();
    }
    consensus::Heartbeat beat;
    beat.committed = state_.executed_height;
    for (std::size_t index = from; index < to; ++index) {
        peers_.send(consensus::ReplicaIndex(static_cast<std::uint16_t>(index)), beat);
    }
}

// Returns true if this replica hears a quorum, and is near the height that the quorum had a moment ago. Any message
// counts: a busy primary sends proposals in place of heartbeats.
bool Reconfiguration::keeps_up(std::uint64_t now_ms) {
    std::size_t reachable = state_.is_non_voter() ? 0 : 1;
    for (std::size_t member = 0; member < state_.quorum.n; ++member) {
        reachable += reports_.receives_from(member, now_ms) ? 1 : 0;
    }
    const auto goal = std::exchange(goal_, reports_.view(now_ms).committed);
    return reachable >= state_.quorum.q && goal && !is_far(goal->minus(state_.executed_height.value).value);
}

std::optional<consensus::Envelope> Reconfiguration::make_ready_envelope(const consensus::Proposal& change) {
    const crypto::Signer* key = change.roster.member(key_.public_key()) != nullptr ? &key_ : preparations_.next_key;
    if (key == nullptr || change.roster.member(key->public_key()) == nullptr) {
        return std::nullopt;
    }
    const std::uint64_t until_ms = std::max(state_.wall_ms, state_.executed_hlc.wall_ms()) + ready_for_ms;
    const consensus::Readiness* known = change.readiness(key->public_key());
    if (known != nullptr && known->directory == state_.options.directory &&
        known->until.wall_ms() + ready_renewed_ms > until_ms) {
        return std::nullopt;
    }

    const kvstore::MembersStep ready{
        kvstore::MembersStep::Kind::ready, {}, change.roster.id(), {}, state_.options.directory};
    const consensus::EnvelopeContent content{
        key->public_key(), consensus::SessionId(1),         consensus::Seq(1), 1, consensus::Hlc(until_ms, 0),
        consensus::Seq(0), kvstore::encode_operation(ready)};
    const consensus::ClusterContext& context = state_.membership.context;
    const consensus::Envelope envelope =
        consensus::parse_envelope(
            std::make_shared<const Bytes>(make_envelope(content, context.cluster_id, context.epoch, key)))
            .value();
    peers_.submit({std::nullopt, consensus::Relay{envelope}, {}});
    return envelope;
}

}  // namespace loyal::replica
