// The background work of SimReplica. It paces the production StateUpkeep and StateRecovery, as StateKeeper does in
// loyald, and polls the StateSupervisor, as StorageManager does.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "kvstore/checkpoint/tree_checkpoints.h"
#include "sim/sim_replica.h"

namespace loyal::sim {

namespace {

constexpr TimeUs background_us = 500;  // between two steps of background work
constexpr std::size_t records_a_step = 256;
constexpr int fetch_steps_a_turn = 64;
constexpr TimeUs recovery_poll_us = 10 * ms;

// Keeps the proportions of loyald's limits: flushes are rarer under load, and the overlay holds a few batches.
replica::FlushLimits flush_limits_of(const DiskShape& disk) {
    replica::FlushLimits limits;
    limits.freeze_ms = disk.write_back_us / ms;
    limits.postponed_freeze_ms = 2 * limits.freeze_ms;
    limits.sync_every = disk.write_back_synced ? 1 : limits.sync_every;
    if (disk.write_back_bytes != 0) {
        limits.freeze_bytes = 2 * disk.write_back_bytes;
        limits.bulk_freeze_bytes = (disk.write_back_bytes + 3) / 4;
        limits.overlay_bytes_max = 4 * disk.write_back_bytes;
    }
    return limits;
}

}  // namespace

replica::StateOptions SimReplica::state_options() const {
    replica::StateOptions options{
        context_.state_options, {kvstore::salt_of(context_.membership.context.cluster_id), context_.membership.grid()}};
    options.machine.formats = options.checkpoints.formats = context_.membership.state_formats();
    // Snapshots age by the real clock, so a shorter time would make the trace depend on the speed of the run.
    options.checkpoints.snapshot_rest = options.checkpoints.snapshot_age_max;
    return options;
}

void SimReplica::start_recovery() {
    replica::RecoveryOptions options{state_options(), context_.membership.context, id_,
                                     context_.membership.first_learner()};
    // Shorter than loyald's, like all timers of a scenario.
    options.peers.timeout_min_ms = 100;
    options.peers.timeout_first_ms = 200;
    options.peers.timeout_max_ms = 1'000;
    options.peers.retry_after_ms = 200;
    options.retry_ms = 50;
    // Small enough that the states of a scenario need several transactions, windows and batches.
    options.tree_limits = {.transaction_bytes = 8'000,
                           .window_bytes = 4'000,
                           .window_versions = 64,
                           .version_batch = 64,
                           .parts_per_step = 16};
    options.replay_witness = this;
    replica::StateStorage& storage = *this;
    replica::RecoveryListener& listener = *this;
    recovery_.emplace(std::move(options), *log_, storage, listener);
    replica::UpkeepListener& upkeep_listener = *this;
    upkeep_.emplace(*recovery_, upkeep_listener);
    adopt_state();
}

void SimReplica::adopt_state() {
    if (state_.machine) {
        replica::ExecutionPort& port = *this;
        driver_.emplace(*state_.machine, port, flush_limits_of(context_.scenario.disk));
        wake_executor();  // The replay may have left changes to flush.
    }
    upkeep_->adopt(state_.generation, state_.store, std::move(state_.checkpoints));
}

void SimReplica::stop_executor() {
    driver_.reset();
    flushed_.reset();
    freeze_timer_.reset();
    blocks_.clear();
    executor_failed_ = false;
    ++generation_;
}

// ---- Checkpoints

void SimReplica::background_soon() {
    if (!background_scheduled_) {
        background_scheduled_ = true;
        after(background_us, [this] { background(); });
    }
}

void SimReplica::background() {
    background_scheduled_ = false;
    if (paused()) {
        background_scheduled_ = true;
        return after(paused_until_ - context_.scheduler.now(), [this] { background(); });
    }
    run_step([this] {
        if (recovery_->lost() ? step_recovery() : keep_state()) {
            background_soon();
        }
    });
}

// Returns true if the next step is due now. After a failed step, the scrub's timer tries again.
bool SimReplica::keep_state() {
    if (const auto work = upkeep_->take_checkpoints(records_a_step); work != replica::StateUpkeep::Work::done) {
        return work == replica::StateUpkeep::Work::more;
    }
    // Single records, as in loyald, make a pass span flushes. The timer completes the pass, because runs are short.
    const bool completes_pass = std::exchange(scrub_due_, false);
    for (bool goes_on = true; goes_on;) {
        const auto step = upkeep_->scrub(completes_pass ? records_a_step : 1);
        goes_on = completes_pass && step && !step->wrapped && !step->damage;
    }
    // The log's bytes are not erased here, so its truncated blocks count as erased.
    const consensus::Height truncated(log_->first_height().value - 1);
    const kvstore::Reclaimer::Clock::time_point now{std::chrono::microseconds(context_.scheduler.now())};
    const bool has_more = upkeep_->usable() != nullptr && upkeep_->reclaim(truncated, now);
    if (has_more) {
        context_.trace.event("reclaim", id_.value);
    }
    return has_more;
}

void SimReplica::root_ready(const kvstore::StateRoot& root) {
    context_.trace.event("root", id_.value, root.height.value, brief(root.root));
    context_.world.on_root(id_, root);
    const auto notify_ready = [this, root] { post([this, root] { node_->checkpoint_ready(root); }); };
    const TimeUs lag_us = context_.scenario.disk.root_lag_us * id_.value;
    lag_us == 0 ? notify_ready() : after(lag_us, notify_ready);
}

// Scrubbing also finds corruption in records that no request reads.
void SimReplica::scrub() {
    after(scrub_us, [this] { scrub(); });
    if (disk_touched_ && !paused()) {
        scrub_log();
    }
    // If no disk fault was injected, only a bug in the writer can corrupt data. That persists, so rarer scrubs are
    // enough.
    if (up() && (disk_touched_ || ++scrubs_ % untouched_scrub_every == 0)) {
        scrub_due_ = true;
        background_soon();
    }
}

void SimReplica::scrub_log() {
    std::uint64_t at = 0;
    do {
        const auto step = log_->scrub(at, records_a_step);
        if (!step) {
            return disk_failed("log scrub", step.error());
        }
        at = step->next;
    } while (at != 0);
    const std::vector<consensus::BlockRef> damaged = log_->damaged_blocks();
    if (!damaged.empty() || log_damage_reported_) {
        log_damage_reported_ = !damaged.empty();
        context_.trace.event("log-damaged", id_.value, damaged.size(),
                             damaged.empty() ? 0 : damaged.front().height.value);
        post([this, damaged] { node_->log_damaged(damaged); });
    }
}

void SimReplica::stable(const consensus::Stable& stable) {
    if (!alive_for_call()) {
        return;
    }
    context_.trace.event("stable", id_.value, stable.checkpoint.height.value);
    supervisor_.log_release().stable(stable.checkpoint.height);
    upkeep_->stable(stable.checkpoint.height);
    if (const auto offered = upkeep_->newest_proof(); offered && !log_->checkpoints().has(offered->block.height)) {
        context_.trace.event("offers-extra", id_.value, offered->block.height.value);
        const auto tree = recovery_->servable()->peek_tree(offered->block.height);
        if (!disk_touched_ && (!tree || tree->root.node.digest != offered->root().root)) {
            context_.world.violation(fmt::format("replica {} offers checkpoint {}, but does not have its state (S8)",
                                                 id_.value, offered->block.height.value));
        }
    }
    background_soon();
}

std::string SimReplica::log_trouble() const {
    std::string heights;
    for (const consensus::BlockRef& block : log_->damaged_blocks()) {
        heights += fmt::format(" {}", block.height.value);
    }
    return fmt::format("the log of replica {}, which begins at height {}, has corrupt blocks:{}", id_.value,
                       log_->first_height().value, heights);
}

// ---- Serving

void SimReplica::serve_state(consensus::ReplicaIndex to, consensus::StateRequest request) {
    if (!alive_for_call()) {
        return;
    }
    supervisor_.log_release().request_received(to, request.checkpoint, context_.scheduler.now_ms());
    after(context_.scenario.execute_us, [this, to, request = std::move(request)] {
        post([this, to, chunk = upkeep_->serve(request)] { node_->state_served(to, chunk); });
    });
}

// ---- Fetching

void SimReplica::fetch_state(const consensus::FetchState& target) {
    if (!alive_for_call()) {
        return;
    }
    context_.trace.event("fetch-state", id_.value, target.checkpoint.height.value);
    recovery_->fetch(target, context_.scheduler.now_ms());
    background_soon();
}

void SimReplica::state_chunk(consensus::ReplicaIndex from, consensus::StateChunk chunk) {
    if (recovery_->lost()) {
        recovery_->receive(from, chunk, context_.scheduler.now_ms());
        background_soon();
    }
}

void SimReplica::state_chunk_arriving(consensus::ReplicaIndex from) {
    recovery_->arriving(from, context_.scheduler.now_ms());
}

// Returns true if the next step is due now.
bool SimReplica::step_recovery() {
    int steps_left = fetch_steps_a_turn;
    const auto delay = recovery_->step(context_.scheduler.now_ms(), [&steps_left] { return steps_left-- > 0; });
    if (!delay) {
        disk_failed("state transfer", delay.error());
        return false;
    }
    if (delay->value_or(0) > 0 && !std::exchange(recovery_step_scheduled_, true)) {
        after(recovery_poll_us, [this] {
            recovery_step_scheduled_ = false;
            background_soon();
        });
    }
    return *delay == 0U;
}

void SimReplica::request_part(consensus::ReplicaIndex peer, consensus::StateRequest request) {
    node_->request_state(peer, std::move(request));
}

void SimReplica::peer_dropped(const kvstore::DroppedPeer& dropped) {
    context_.trace.event("drop-peer", id_.value, dropped.peer.value);
    context_.world.on_dropped(id_, dropped.peer, dropped.why);
}

// On a healthy disk, a transfer retries only because a complete generation was left behind (Errc::conflict).
void SimReplica::retrying(const Error& error) {
    log("state transfer: " + error.message);
    if (error.code != Errc::conflict && !is_injected(error)) {
        disk_failed("state transfer", error);
    }
}

void SimReplica::progress(const std::string& line, bool /*is_warning*/) {
    log(line);
}

// ---- Losing a state and installing its replacement

void SimReplica::poll_state() {
    const consensus::CoreState core = node_->core_state();
    const auto followed = supervisor_.follow_core({core.state_lost, core.state_loss}, *this, active_generation_, [&] {
        context_.trace.text(
            [&] { return fmt::format("  replica {} loses its state: {}", id_.value, core.state_lost); });
        stop_executor();
        wake_executor();  // It refuses the requests that waited for a flush.
        state_.machine.reset();
        recovery_->lose(core.state_loss);
    });
    if (!followed) {
        return disk_failed("state", followed.error());
    }
    if (driver_) {
        const bool is_erasing = upkeep_->reclaimer().erasing().has_value();
        const std::uint64_t useful_bytes =
            log_damage_reported_ ? 0 : context_.scenario.log_bytes_min * 32 * (id_.value % 3);
        supervisor_.release_log(
            *log_, {state_.machine->durable_height(), !disk_watch_->refuses_writes(), is_erasing, useful_bytes},
            context_.scheduler.now_ms());
    }
}

void SimReplica::rebuilt(replica::StateRebuilt state) {
    supervisor_.rebuilt(std::move(state));
    install_when_idle();
}

// Node::restart requires that no log write awaits its completion notice. loyald blocks its event loop until then.
void SimReplica::install_when_idle() {
    post([this] {
        poll_state();
        if (auto state = supervisor_.take_rebuilt(unanswered_persists_ > 0)) {
            install(std::move(*state));
        } else {
            after(background_us, [this] { install_when_idle(); });
        }
    });
}

void SimReplica::install(replica::StateRebuilt state) {
    context_.trace.event("install", id_.value, state.from.checkpoint.height.value);
    stop_executor();
    requests_.clear();
    ++installs_;
    const consensus::FetchState fetched = state.from;
    const auto recovered = replica::StateRecovery::install(std::move(state), state_, *log_, *this, this);
    if (dying_) {
        return;
    }
    const auto evidence = log_->evidence();
    if (!recovered || !evidence) {
        return disk_failed("cannot install a state", recovered ? evidence.error() : recovered.error());
    }
    adopt_state();
    background_soon();
    context_.world.on_installed(id_, fetched, *recovered);
    node_->restart(*recovered, *evidence);
}

// Like LogWriter, repeats an append that lacked disk space until it succeeds, even if it is no longer needed.
void SimReplica::watch_log() {
    if ((log_->wants_append() || log_waits_) && to_sync_.empty() && syncing_.empty() && !append_scheduled_) {
        append_scheduled_ = true;
        after(context_.scenario.disk.write_back_us, [this] { append_nothing(); });
    }
}

void SimReplica::append_nothing() {
    append_scheduled_ = false;
    if (!syncing_.empty() || !to_sync_.empty()) {
        return;  // The pending log write does this work too.
    }
    const auto done = append({}).and_then([this] { return prepare_log(); });
    if (!done && !(done.error().code == Errc::disk_full && disk_may_fail())) {
        disk_failed("log", done.error());
    }
}

}  // namespace loyal::sim
