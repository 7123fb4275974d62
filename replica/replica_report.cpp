// The monitoring side of Replica: tracks progress, collects the Report, and serves the HTTP endpoints.
#include <algorithm>
#include <ctime>
#include <utility>

#include <fmt/format.h>

#include "base/daemon/clocks.h"
#include "kvstore/operation/principals.h"
#include "kvstore/state/machine/state_machine.h"
#include "replica/health.h"
#include "replica/replica.h"

namespace loyal::replica {
namespace {

// If a committed block is not executed within this time, the executor or the disk is stuck.
constexpr std::chrono::seconds stuck_after{5};
constexpr std::chrono::seconds compare_settings_every{1}, take_pace_every{1};

void report_clones(const PeerTransport& peers, const EpochTransition& transition, Alarms& alarms) {
    const auto now = std::chrono::steady_clock::now();
    std::string text;
    for (consensus::ReplicaIndex peer; peers.entry_of(peer) != nullptr; peer = peer.next()) {
        if (const CloneDetector& clones = peers.clones_of(peer); clones.has_clone(now)) {
            text += fmt::format("{}two processes run with the key of replica {}, at {}", text.empty() ? "" : "; ",
                                transition.id_of(peer), clones.addresses());
        }
    }
    alarms.raise("clone", !text.empty(), text);
}

std::map<consensus::MemberNumber, std::uint64_t> remaining_bans_ms(const PeerTransport& peers) {
    const auto now = PeerBans::Clock::now();
    std::map<consensus::MemberNumber, std::uint64_t> bans;
    for (consensus::ReplicaIndex peer; peers.entry_of(peer) != nullptr; peer = peer.next()) {
        const config::ReplicaEntry& entry = *peers.entry_of(peer);
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(peers.bans().remaining(entry.public_key, now));
        if (left.count() > 0) {
            bans[entry.number()] = static_cast<std::uint64_t>(left.count());
        }
    }
    return bans;
}

}  // namespace

void Replica::watch_progress() {
    const auto now = std::chrono::steady_clock::now();
    const consensus::Height committed = node_.core_state().committed.height;
    if (node_.executed_height() != progress_.height || committed <= node_.executed_height()) {
        progress_.height = node_.executed_height();
        progress_.at = now;
    }
    if (committed > progress_.committed) {
        progress_.committed_at = now;
        progress_.committed = committed;
    }
    clock_monitor_.poll();
    if (forecaster_.is_due(node_.state().wall_ms)) {
        forecaster_.observe(report(), node_.state().wall_ms);
    }
    if (now - progress_.settings_compared_at >= compare_settings_every) {
        progress_.settings_compared_at = now;
        peer_log_.check_settings();
        report_clones(peers_, transition_, alarms_);
        if (node_.state().is_non_voter() && !node_.state().has_left()) {
            peer_log_.learner(learner_status(report()));
        }
    }
    if (now - progress_.pace_taken_at >= take_pace_every) {
        progress_.pace_taken_at = now;
        const ClockView clocks = node_.clock_view();
        for (std::size_t i = 0; i < clocks.peers.size(); ++i) {
            if (const auto& peer = clocks.peers[i]) {
                slowness_.set_round_trip(i, static_cast<std::uint64_t>(std::max<std::int64_t>(peer->round_trip_us, 0)));
            }
        }
        slowness_.look(workers_.log_writer.durations(), SlownessMonitor::main_thread(), now);
    }
}

Throttled Replica::describe(const ThrottleLog::Entry& entry) const {
    const auto& [party, key] = entry.principal;
    const auto lasted = std::chrono::duration_cast<std::chrono::seconds>(entry.last - entry.since);
    Throttled result{"unauthenticated", "", entry.resource, static_cast<std::uint64_t>(lasted.count())};
    if (party.kind == consensus::Party::Kind::member) {
        const config::ReplicaEntry* peer = peers_.entry_of(consensus::ReplicaIndex(party.id.front()));
        result.kind = "replica";
        result.name = peer == nullptr ? "unknown" : std::to_string(peer->id);
    } else if (party.kind == consensus::Party::Kind::client) {
        const kvstore::ClientRecord* record = clients_.clients().find(key);
        const bool is_organization = kvstore::shares_with_organization(record);
        result.kind = is_organization ? "organization" : "client";
        result.name = is_organization     ? record->affiliation->organization
                      : record != nullptr ? record->name
                                          : to_hex(key.bytes);
    }
    return result;
}

Report Replica::report() const {
    Report r = report_of(node_);
    r.id = transition_.id_of(self_);
    for (const config::ReplicaEntry& member : cluster_.replicas) {
        r.numbers.push_back(member.number());
    }
    r.epoch = membership_.epoch().value;
    r.role = node_.state().has_left()       ? MemberRole::removed
             : node_.state().is_non_voter() ? MemberRole::learner
                                            : MemberRole::voter;
    r.change = transition_.report();
    r.window = cluster_.window;
    r.checkpoint_interval = cluster_.checkpoint_interval;
    r.history_revisions = cluster_.history_revisions;
    r.state_format = membership_.state_formats().newest();
    r.timers = cluster_.timers;
    r.timers_agreed = membership_.agreed_timers().has_value();
    r.durable_executed = workers_.executor ? workers_.executor->durable_height() : 0;
    r.fault = experiments_ ? experiments_->in_force() : "none";
    r.uptime_s = std::chrono::duration<double>(std::chrono::steady_clock::now() - host_.started).count();

    r.peer_links = peers_.links_up();
    r.bans_ms = remaining_bans_ms(peers_);
    r.client_links = clients_.connections();
    r.peer_bytes_in = peers_.stats().bytes_in;
    r.peer_bytes_out = peers_.stats().bytes_out;
    r.peer_frames_in = peers_.stats().frames_in;
    r.peer_frames_out = peers_.stats().frames_out;
    r.peer_frames_dropped = peers_.stats().frames_dropped;
    r.client_bytes_in = clients_.stats().bytes_in;
    r.client_bytes_out = clients_.stats().bytes_out;
    r.client_frames_in = clients_.stats().frames_in;
    r.client_frames_out = clients_.stats().frames_out;
    r.connections_refused = peers_.stats().refused + clients_.stats().refused;
    r.links_expelled = peers_.stats().expelled + clients_.stats().expelled;
    r.rejected = rejected_.by_reason();
    r.accusations = evidence_.accusations();
    r.accusations_by = evidence_.accusations_by();
    r.convicted.assign(evidence_.convicted().begin(), evidence_.convicted().end());
    r.conviction_proofs = evidence_.public_proofs();

    r.verify_queue = workers_.pool.waiting();
    r.log_queue = workers_.log_writer.waiting();
    r.executor_queue = workers_.executor ? workers_.executor->waiting() : 0;
    r.outbound_bytes = peers_.outbound_bytes();
    r.waiting_sends = node_.waiting_sends();
    r.waiting_reads = node_.waiting_reads();
    r.watches = node_.watches().size();
    r.watches_behind = node_.watches().behind();
    r.overlay_bytes = workers_.executor ? workers_.executor->overlay_bytes() : 0;
    r.clients_paused = overload_.clients;
    r.peers_paused = overload_.peers;
    for (const ThrottleLog::Entry& entry : scheduler_.throttles().recent()) {
        r.throttled.push_back(describe(entry));
    }
    r.throttle_counts = scheduler_.throttles().counts();
    for (std::size_t kind = 0; kind < Scheduler::kinds; ++kind) {
        r.charged_ns.at(kind) = static_cast<std::uint64_t>(scheduler_.usage(kind).spent_ns.load());
        r.queued_bytes.at(kind) = scheduler_.usage(kind).bytes;
    }
    if (workers_.executor) {
        r.quotas = workers_.executor->quota_use();
        r.lock_idle_ms = workers_.executor->lock_idle_ms();
    }
    r.log_transactions = workers_.log_writer.transactions();
    r.log_persists = workers_.log_writer.persists();
    r.log_durations = &workers_.log_writer.durations();
    r.execute_durations = workers_.executor ? &workers_.executor->execute_durations() : nullptr;
    r.state_durations = workers_.executor ? &workers_.executor->write_durations() : nullptr;
    r.stage_times = &stage_times_;
    r.pace = slowness_.view();
    r.long_disk_call = services_.disk_watchdog().worst();
    clock_monitor_.add_to(r);
    r.verifications = signatures_.count();
    if (experiments_) {
        static_assert(CLOCKS_PER_SEC == 1'000'000, "std::clock() must count microseconds");
        r.experiment = {experiments_->traffic(), experiments_->action_count(),
                        static_cast<std::uint64_t>(std::clock())};
    }
    r.executes = std::chrono::steady_clock::now() - progress_.at < stuck_after;
    r.log_waits = workers_.log_writer.shortage().lasts();
    r.upgrade = {numbers_in(r.core.feature_version.waits_for, cluster_), options_.upgrade.hold,
                 data_.log->feature_version() < consensus::feature_version_newest};
    r.last_commit_ms = progress_.committed_at ? std::optional(ms_since(*progress_.committed_at)) : std::nullopt;
    r.alarms = alarms_.by_name();
    r.state = workers_.background.state();
    r.log_scrubbed = workers_.background.log_scrubbed();
    r.log_scrubs = workers_.background.log_scrubs();
    storage_.add_to(r);
    forecaster_.add_to(r, node_.state().wall_ms);
    return r;
}

HttpAnswer Replica::http_answer(const std::string& path) const {
    if (path == "/metrics") {
        return {200, "text/plain; version=0.0.4", metrics_text(report(), services_.report())};
    }
    if (path == "/health") {
        const Report now = report();
        return {is_healthy(now) ? 200U : 503U, "application/json", health_json(now) + "\n"};
    }
    return {404, "text/plain", "not found; this port serves only /metrics and /health\n"};
}

}  // namespace loyal::replica
