#include <spdlog/spdlog.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "kvstore/state/state_machine.h"
#include "replica/health.h"
#include "replica/replica.h"

namespace loyal::replica {
namespace {

// Committed but not executed for so long: the executor or the disk is stuck.
constexpr std::chrono::seconds stuck_after{5};
constexpr std::int64_t clock_alarm_us = 1'000'000;
constexpr std::chrono::seconds compare_clocks_every{1}, compare_settings_every{1}, take_pace_every{1};

std::uint64_t ms_since(std::chrono::steady_clock::time_point time) {
    const auto passed = std::chrono::steady_clock::now() - time;
    return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(passed).count());
}

}  // namespace

void Replica::watch_progress() {
    const auto now = std::chrono::steady_clock::now();
    const consensus::Height committed = node_.stance().committed.height;
    if (node_.executed_height() != progress_.height || committed <= node_.executed_height()) {
        progress_.height = node_.executed_height();
        progress_.at = now;
    }
    if (committed > progress_.committed) {
        progress_.committed_at = now;
        progress_.committed = committed;
    }
    watch_clock();
    if (now - progress_.settings_compared_at >= compare_settings_every) {
        progress_.settings_compared_at = now;
        watch_settings();
    }
    if (now - progress_.pace_taken_at >= take_pace_every) {
        progress_.pace_taken_at = now;
        pace_.look(workers_.log_writer.durations(), Pace::this_thread(), now);
    }
}

// A peer that changes its mind all the time fills no log.
void Replica::watch_settings() {
    const std::vector<PeerWord> peers = node_.peers_view().words;
    for (std::size_t i = 0; i < peers.size(); ++i) {
        const std::string peer = std::to_string(cluster_.replicas[i].id), &why = peers[i].refused;
        if (why.empty() && !peers[i].silent) {
            settings_refused_.well(peer);
        } else if (!why.empty() && settings_refused_.is_new(peer, why, RefusalNews::Clock::now())) {
            spdlog::warn("event=peer_refused peer={} why=\"{}: make cluster.toml equal\"", peer, why);
        }
    }
}

void Replica::watch_clock() {
    const auto now = std::chrono::steady_clock::now();
    const std::int64_t behind_us = clock_.behind_wall_us();
    const auto now_us = std::chrono::duration_cast<std::chrono::microseconds>(now.time_since_epoch()).count();
    if (const auto step_us = clock_steps_.observe(behind_us, static_cast<std::uint64_t>(now_us))) {
        spdlog::warn("event=clock_step by_ms={}", *step_us / 1'000);
    }
    if (behind_us > clock_alarm_us || behind_us < -clock_alarm_us) {
        alarms_.set("clock_step", "the wall clock is " + std::to_string(std::abs(behind_us) / 1'000'000) + " s " +
                                      (behind_us > 0 ? "ahead of" : "behind") +
                                      " this replica's clock, which moves toward it by 20 ms a second");
    } else {
        alarms_.clear("clock_step");
    }
    if (now - progress_.clocks_compared_at < compare_clocks_every) {
        return;
    }
    progress_.clocks_compared_at = now;
    keep_clock();
    const std::int64_t ahead_us = cluster_ahead_us();
    alarms_.raise(
        "time_ahead", ahead_us > clock_alarm_us,
        "the cluster's time is " + std::to_string(ahead_us / 1'000'000) +
            " s ahead of this machine's clock, as after clocks that were ahead have been put right: writes go "
            "on, with timestamps that are ahead until the clocks have caught up");
    const std::string precision = std::to_string(cluster_.timers.precision_ms) + " ms";
    alarms_.raise("clock", is_clock_off(),
                  "this replica's clock differs from the others' by more than half of precision_ms (" + precision +
                      "): check its time service, then start this replica again");
    alarms_.raise(
        "clocks", node_.clock_view().verdict == ClockVerdict::scattered,
        "the replicas' clocks differ by more than precision_ms (" + precision + "): check their time services");
}

// At all of PRECISION, this replica's word is refused (rule H2). Where no majority agrees, w others that are with this
// machine's wall clock are enough: one of them is right.
bool Replica::is_clock_off() const {
    const std::int64_t off_us = static_cast<std::int64_t>(cluster_.timers.precision_ms) * 1'000 / 2;
    const ClockView view = node_.clock_view();
    if (view.verdict != ClockVerdict::scattered) {
        return view.outside_by_us > off_us;
    }
    const std::int64_t wall_us = clock_.slewed().behind_wall_us();
    const auto with_wall = std::count_if(view.peers.begin(), view.peers.end(), [&](const auto& peer) {
        return peer && std::abs(peer->offset_us - wall_us) <= off_us;
    });
    return std::abs(wall_us) > 2 * off_us && static_cast<std::size_t>(with_wall) >= membership_.quorum().w;
}

std::int64_t Replica::cluster_ahead_us() const {
    return time_ahead_us(node_.standing().executed_hlc.wall_ms(), clock_.slewed().record(), is_clock_off());
}

// The next process goes on with this clock, unless the others' clocks speak against it: then a restart with a wall
// clock that was put right is the remedy.
void Replica::keep_clock() {
    const SlewedClock& clock = clock_.slewed();
    if (is_clock_off()) {
        clock_kept_.reset();
    } else if (!clock_kept_ || clock.has_left(*clock_kept_)) {
        clock_kept_ = clock.record();
    } else {
        return;
    }
    workers_.background.clock_record().keep(clock_kept_);
}

Report Replica::report() const {
    Report r;
    r.id = transition_.number_of(self_);
    for (const config::ReplicaEntry& member : cluster_.replicas) {
        r.numbers.push_back(member.id);
    }
    r.epoch = membership_.epoch().value;
    r.guest = node_.standing().has_left() ? "leaver" : node_.standing().is_guest() ? "newcomer" : "";
    r.change = transition_.report();
    r.window = cluster_.window;
    r.checkpoint_interval = cluster_.checkpoint_interval;
    r.history_revisions = cluster_.history_revisions;
    r.old_clients = node_.old_clients();
    r.core = node_.status();
    r.node = node_.counters();
    r.executed = node_.executed_height().value;
    r.executed_digest = node_.standing().executed_digest.hex();
    for (const auto& [height, digest] : node_.standing().recent_states) {
        r.recent_digests.emplace_back(height.value, digest.hex());
    }
    r.durable_executed = workers_.executor ? workers_.executor->durable_height() : 0;
    r.fault = experiments_ ? experiments_->in_force() : "none";
    r.uptime_s = std::chrono::duration<double>(std::chrono::steady_clock::now() - host_.started).count();
    r.replicas = membership_.replicas.size();
    r.quorum = membership_.quorum().q;

    r.peer_links = peers_.links_up();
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
    r.log_bytes = disk_use_.log_bytes;
    r.db_bytes = disk_use_.kv_bytes;
    r.disk_free_bytes = disk_use_.free_bytes;
    r.disk_held_bytes = disk_use_.held_bytes;
    r.log_transactions = workers_.log_writer.transactions();
    r.log_persists = workers_.log_writer.persists();
    r.log_durations = &workers_.log_writer.durations();
    r.execute_durations = workers_.executor ? &workers_.executor->execute_durations() : nullptr;
    r.state_durations = workers_.executor ? &workers_.executor->write_durations() : nullptr;
    r.stage_times = &stage_times_;
    r.pace = pace_.view();
    r.clock_behind_wall_s = static_cast<double>(clock_.behind_wall_us()) * 1e-6;
    r.clock_steps = clock_steps_.count();
    r.time_ahead_s = static_cast<double>(cluster_ahead_us()) * 1e-6;
    r.clock = node_.clock_view();
    r.verifications = signatures_.count();
    r.executes = std::chrono::steady_clock::now() - progress_.at < stuck_after;
    r.refuses_writes = disk_watch_.refuses_writes() || workers_.log_writer.waits_for_room();
    r.log_waits = workers_.log_writer.shortage().lasts();
    r.peers = node_.peers_view();
    r.upgrade = {numbers_in(r.core.rules.waits_for, cluster_), options_.upgrade.hold,
                 data_.log->rules() < consensus::execution_rules_newest, data_.earlier_log};
    r.last_commit_ms = progress_.committed_at ? std::optional(ms_since(*progress_.committed_at)) : std::nullopt;
    r.oldest_request_ms = node_.core().oldest_request_ms();
    r.alarms = alarms_.by_name();
    r.state = workers_.background.state();
    r.state_repairs = recovery_.installed;
    r.log_scrubbed = workers_.background.log_scrubbed();
    r.log_scrubs = workers_.background.log_scrubs();
    r.log_blocks_damaged = disk_use_.log_damaged.size();
    r.log_blocks_repaired = disk_use_.log_repairs.blocks;
    r.log_records_mended = disk_use_.log_repairs.records;
    return r;
}

HttpAnswer Replica::http_answer(const std::string& path) const {
    if (path == "/metrics") {
        return {200, "text/plain; version=0.0.4", metrics_text(report(), operations_.report())};
    }
    if (path == "/health") {
        const Report now = report();
        return {is_healthy(now) ? 200U : 503U, "application/json", health_json(now) + "\n"};
    }
    return {404, "text/plain", "only /metrics and /health are here\n"};
}

}  // namespace loyal::replica
