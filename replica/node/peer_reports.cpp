#include "replica/node/peer_reports.h"

#include <algorithm>
#include <bit>
#include <functional>

namespace loyal::replica {
namespace {

using consensus::Heartbeat;
using consensus::Part;
using consensus::ReplicaIndex;
using consensus::Setting;

// A peer counts as silent after this long without a message. Clock probes are sent once per second in any case.
constexpr std::uint64_t silence_ms_min = 2'500;
constexpr std::uint64_t silence_heartbeats = 40;

// Describes the settings that differ, for example "replica 2 has window 4 and history_revisions 1000, this replica has
// 8 and 100000". Returns an empty string if all settings that both sides report are equal.
std::string difference(consensus::MemberNumber peer, const std::vector<Setting>& ours,
                       const std::vector<Setting>& theirs) {
    std::string there, here;
    for (const Setting& own : ours) {
        const auto peer_setting = std::ranges::find(theirs, own.name, &Setting::name);
        if (peer_setting != theirs.end() && peer_setting->value != own.value) {
            const char* joint = there.empty() ? "" : " and ";
            there += joint + own.name + " " + std::to_string(peer_setting->value);
            here += joint + std::to_string(own.value);
        }
    }
    return there.empty() ? "" : "replica " + std::to_string(peer) + " has " + there + ", this replica has " + here;
}

consensus::PeerParticipation participation_of(const Heartbeat& beat) {
    const bool able = static_cast<Part>(beat.part) != Part::none && beat.promised == beat.entered;
    return {beat.entered, able, beat.hears};
}

}  // namespace

std::vector<Setting> founding_settings(std::uint64_t window, std::uint64_t checkpoint_interval,
                                       std::uint64_t history_revisions) {
    return {{"window", window}, {"checkpoint_interval", checkpoint_interval}, {"history_revisions", history_revisions}};
}

PeerReports::PeerReports(const NodeState& state)
    : state_(state),
      silence_ms_(std::max(silence_ms_min, silence_heartbeats * state.options.core.heartbeat_ms)),
      peers_(state.quorum.n) {}

void PeerReports::link_up(ReplicaIndex peer) {
    peers_.at(peer.value) = {};
    // The quorum is kept through a view change, so it can still have a primary that has crashed and restarted since.
    circle_ &= ~consensus::bit_of(peer.value);
}

std::vector<Setting> PeerReports::settings() const {
    std::vector<Setting> all = state_.options.settings;
    all.insert(all.end(), state_.options.timers.begin(), state_.options.timers.end());
    return all;
}

void PeerReports::compare(ReplicaIndex peer, const std::vector<Setting>& theirs) {
    const consensus::MemberNumber number = state_.membership.id_of(peer);
    Peer& other = peers_[peer.value];
    other.mismatch = difference(number, state_.options.settings, theirs);
    other.unlike = difference(number, state_.options.timers, theirs);
}

// A replica of the previous release that holds its upgrade reports its oldest version until it has committed a newer
// block, for example after it has lost its data. It is accepted, so that it can catch up, if this replica's data
// directory already had the newer version at startup. Otherwise it stays refused even after the others have committed
// that version, until it drops the hold or this replica restarts.
bool PeerReports::is_too_old(const Heartbeat& beat) const {
    const consensus::Options& options = state_.options.core;
    const std::uint8_t oldest = options.oldest_feature_version();
    const std::uint8_t reported = consensus::VersionReport::of(beat.version_report).own;
    const bool may_catch_up = reported >= consensus::feature_version_oldest_of_previous_release &&
                              options.upgrade.directory_version >= oldest;
    return reported < oldest && !may_catch_up;
}

bool PeerReports::take(ReplicaIndex from, const consensus::PeerMessage& message, std::uint64_t now_ms) {
    Peer& peer = peers_.at(from.value);
    peer.received_at_ms = now_ms;
    if (const auto* echo = std::get_if<consensus::Echo>(&message)) {
        if (!echo->settings.empty()) {
            compare(from, echo->settings);
        }
        return true;  // An echo of our own messages is valid regardless of the peer's settings (A1).
    }
    const auto* beat = std::get_if<Heartbeat>(&message);
    if (beat != nullptr && !state_.is_non_voter()) {  // The heartbeats that a non-voter gets hold only a height.
        peer.must_upgrade = is_too_old(*beat);
    }
    if (peer.is_refused()) {
        return false;
    }
    if (beat != nullptr) {
        peer.last_heartbeat = *beat;
        peer.heartbeat_at_ms = now_ms;
    } else if (std::holds_alternative<consensus::Recover>(message)) {
        peer.recover_at_ms = now_ms;
    }
    return true;
}

bool PeerReports::receives_from(std::size_t peer, std::uint64_t now_ms) const {
    return is_recent(peers_[peer].received_at_ms, now_ms) && !peers_[peer].is_refused();
}

bool PeerReports::works(std::size_t peer, std::uint64_t now_ms) const {
    return is_recent(peers_[peer].heartbeat_at_ms, now_ms) && !peers_[peer].is_refused();
}

consensus::Height PeerReports::committed() const {
    std::vector<consensus::Height> heights;
    for (const Peer& peer : peers_) {
        heights.push_back(peer.last_heartbeat.committed);
    }
    std::ranges::sort(heights, std::greater<>());
    return heights[state_.quorum.w - 1];
}

void PeerReports::fill_heartbeat(Heartbeat& own, bool serving, bool refuses_writes, std::uint64_t now_ms) {
    // `part` cannot say that a replica is both full and not voting, and release 0.7.0 would take a new value for
    // voting. The sender's own bit in `hears`, which has no other meaning, therefore says that it is full.
    own.hears = refuses_writes ? consensus::bit_of(state_.self.value) : 0;
    for (std::size_t i = 0; i < peers_.size(); ++i) {
        own.hears |= receives_from(i, now_ms) ? consensus::bit_of(i) : 0;
    }
    const std::uint64_t executed = state_.executed_height.value;
    const bool behind = is_far(std::max(committed().value, executed) - executed);
    const Part part = !serving || behind ? Part::none : refuses_writes ? Part::refuses_writes : Part::full;
    own.part = static_cast<std::uint32_t>(part);
    look(own, now_ms);
}

std::size_t PeerReports::count_full_peers(std::uint64_t now_ms) {
    full_peers_ = 0;
    for (std::size_t i = 0; i < peers_.size(); ++i) {
        const Heartbeat& beat = peers_[i].last_heartbeat;
        const bool is_full =
            static_cast<Part>(beat.part) == Part::refuses_writes || (beat.hears & consensus::bit_of(i)) != 0;
        full_peers_ += is_full && works(i, now_ms) ? 1 : 0;
    }
    return full_peers_;
}

// Every working quorum includes the primary, so a Byzantine primary that does its job but reports itself as unable
// would make all replicas appear cut off. If the others form a quorum without it, they can replace a primary that
// really fails. In that case the primary is assumed to work, whatever it reports.
consensus::ReplicaBits PeerReports::circle_of(const Heartbeat& own, std::uint64_t now_ms) const {
    const consensus::FaultModel model = state_.membership.fault_model;
    std::vector<std::optional<consensus::PeerParticipation>> participations(peers_.size());
    for (std::size_t i = 0; i < peers_.size(); ++i) {
        if (works(i, now_ms)) {
            participations[i] = participation_of(peers_[i].last_heartbeat);
        }
    }
    participations[state_.self.value] = participation_of(own);
    const ReplicaIndex primary = consensus::primary_of(own.entered, peers_.size());
    if (model == consensus::FaultModel::byzantine && primary != state_.self && receives_from(primary.value, now_ms)) {
        std::vector<std::optional<consensus::PeerParticipation>> trusting = participations;
        trusting[primary.value] = consensus::PeerParticipation{own.entered, true, ~consensus::ReplicaBits{0}};
        const consensus::ReplicaBits circle = consensus::working_quorum(model, trusting);
        const int others = std::popcount(circle & ~consensus::bit_of(primary.value));
        if (static_cast<std::size_t>(others) >= state_.quorum.q) {
            return circle;
        }
    }
    return consensus::working_quorum(model, participations);
}

void PeerReports::look(const Heartbeat& own, std::uint64_t now_ms) {
    const consensus::ReplicaBits circle = circle_of(own, now_ms);
    if ((circle & consensus::bit_of(state_.self.value)) != 0) {
        // Just after startup, the heartbeats of a peer may predate its other connections. Replicas would then report
        // different quorums, from which `loyal status` would conclude that writes cannot commit.
        const auto refused = std::ranges::count_if(peers_, &Peer::is_refused);
        const bool is_complete = std::popcount(circle) + refused >= std::ssize(peers_);
        if (circle_ != 0 || is_complete || now_ms >= silence_ms_) {
            circle_ = circle;
        }
        apart_since_ms_.reset();
    } else if (!apart_since_ms_) {
        apart_since_ms_ = now_ms;
    }
}

PeersView PeerReports::view(std::uint64_t now_ms) const {
    PeersView view;
    for (std::size_t i = 0; i < peers_.size(); ++i) {
        const Peer& peer = peers_[i];
        PeerStatus& status = view.statuses.emplace_back();
        status.silent = !peer.is_refused() && !works(i, now_ms);
        status.part = works(i, now_ms) ? static_cast<Part>(peer.last_heartbeat.part) : Part::unknown;
        const consensus::MemberNumber id = state_.membership.id_of(ReplicaIndex(static_cast<std::uint16_t>(i)));
        status.refused = peer.must_upgrade ? "replica " + std::to_string(id) + " reports a feature version below " +
                                                 std::to_string(state_.options.core.oldest_feature_version())
                                           : peer.mismatch;
        status.unlike = peer.unlike;
        status.must_upgrade = peer.must_upgrade;
        status.amnesiac = is_recent(peer.recover_at_ms, now_ms) && status.part != Part::full;
    }
    view.committed = committed();
    view.circle = circle_;
    view.full_peers = full_peers_;
    view.apart_ms = apart_since_ms_ ? std::optional(now_ms - *apart_since_ms_) : std::nullopt;
    return view;
}

}  // namespace loyal::replica
