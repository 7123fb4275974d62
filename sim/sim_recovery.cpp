// The background work of SimReplica. It schedules checkpoints and scrubs, and drives the production StateRecovery, as
// StateKeeper does on loyald's background thread.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "sim/sim_replica.h"

namespace loyal::sim {

namespace {

constexpr TimeUs background_us = 500;  // between two steps of background work
constexpr std::size_t records_a_step = 256;
constexpr int fetch_steps_a_turn = 64;
constexpr TimeUs recovery_poll_us = 10 * ms;

}  // namespace

replica::StateOptions SimReplica::state_options() const {
    replica::StateOptions options{
        context_.state_options, {kvstore::salt_of(context_.membership.context.cluster_id), context_.membership.grid()}};
    options.machine.formats = options.checkpoints.formats = context_.membership.state_formats();
    return options;
}

void SimReplica::start_recovery() {
    replica::RecoveryOptions options{state_options(), context_.membership.context, id_,
                                     context_.membership.first_newcomer()};
    // Shorter than loyald's, like all timers of a scenario.
    options.peers.timeout_min_ms = 100;
    options.peers.timeout_first_ms = 200;
    options.peers.timeout_max_ms = 1'000;
    options.peers.ask_again_ms = 200;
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
    adopt_state();
    if (loss_) {
        lose_state(*loss_);
    }
}

void SimReplica::adopt_state() {
    // The core has these roots in Recovered.
    roots_told_ = state_.checkpoints ? state_.checkpoints->roots() : std::vector<kvstore::StateRoot>();
    recovery_->adopt(state_.generation, state_.store, std::move(state_.checkpoints));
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
    bool more = false;
    if (kvstore::Checkpoints* checkpoints = recovery_->maintained()) {
        const auto worked = checkpoints->work(records_a_step);
        if (!worked && worked.error().code == Errc::disk_full && disk_may_fail()) {
            after(context_.scenario.disk.write_back_us, [this] { background_soon(); });
        } else if (!worked) {
            return state_failed("checkpoint", worked.error());
        } else {
            more = *worked;
            tell_roots();
        }
    } else {
        more = step_recovery();
    }
    if (more) {
        background_soon();
    }
}

void SimReplica::tell_roots() {
    const std::vector<kvstore::StateRoot> roots = recovery_->maintained()->roots();
    for (const kvstore::StateRoot& root : roots) {
        if (std::find(roots_told_.begin(), roots_told_.end(), root) == roots_told_.end()) {
            context_.trace.event("root", id_.value, root.height.value, brief(root.root));
            context_.world.on_root(id_, root);
            post([this, root] { node_->checkpoint_ready(root); });
        }
    }
    roots_told_ = roots;
}

// Scrubs the whole log and state in one go, which also finds corruption in records that no request reads.
void SimReplica::scrub() {
    after(scrub_us, [this] { scrub(); });
    if (disk_touched_ && !paused()) {
        scrub_log();
    }
    kvstore::Checkpoints* checkpoints = up() ? recovery_->maintained() : nullptr;
    // If no disk fault was injected, only a bug in the writer can corrupt data. That persists, so rarer scrubs are
    // enough.
    const bool is_due = disk_touched_ || ++scrubs_ % untouched_scrub_every == 0;
    if (checkpoints != nullptr && !paused() && is_due) {
        for (bool wrapped = false; !wrapped;) {
            const auto step = checkpoints->scrub(records_a_step);
            if (!step) {
                return state_failed("scrub", step.error());
            }
            if (step->damage) {
                return state_failed("scrub", Error{Errc::corrupted, *step->damage});
            }
            wrapped = step->wrapped;
        }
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
    if (!damaged.empty() || log_damage_told_) {
        log_damage_told_ = !damaged.empty();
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
    if (kvstore::Checkpoints* checkpoints = recovery_->maintained()) {
        checkpoints->release_below(stable.checkpoint.height);
        background_soon();
    }
    log_release_.stable(stable.checkpoint.height);
    release_log();
}

std::string SimReplica::log_trouble() const {
    std::string heights;
    for (const consensus::BlockRef& block : log_->damaged_blocks()) {
        heights += fmt::format(" {}", block.height.value);
    }
    return fmt::format("the log of replica {}, which begins at height {}, is corrupt: {}{}", id_.value,
                       log_->first_height().value, heights.empty() ? "holes" : "blocks", heights);
}

// The log may be truncated below a stable checkpoint once the state is durable up to that height (D4).
void SimReplica::release_log() {
    if (state_.machine) {
        log_->release_below(log_release_.below(state_.machine->durable_height(), true, context_.scheduler.now_ms()));
    }
}

// ---- Serving

void SimReplica::serve_state(consensus::ReplicaId to, consensus::StateRequest request) {
    if (!alive_for_call()) {
        return;
    }
    log_release_.asked(to, request.checkpoint, context_.scheduler.now_ms());
    after(context_.scenario.execute_us, [this, to, request = std::move(request)] {
        kvstore::ServedPart part = recovery_->serve(request);
        if (part.error && (part.error->code == Errc::corrupted || !disk_may_fail())) {
            state_failed("checkpoint", *part.error);
        }
        post([this, to, chunk = std::move(part.chunk)] { node_->state_served(to, chunk); });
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

void SimReplica::state_chunk(consensus::ReplicaId from, consensus::StateChunk chunk) {
    if (recovery_->lost()) {
        recovery_->receive(from, chunk, context_.scheduler.now_ms());
        background_soon();
    }
}

void SimReplica::state_chunk_arriving(consensus::ReplicaId from) {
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

void SimReplica::request_part(consensus::ReplicaId peer, consensus::StateRequest request) {
    sent(request, peer.value);
    context_.world.peer_send(id_, {peer}, node_->frame_for(peer, std::move(request)));
}

void SimReplica::peer_dropped(const kvstore::DroppedPeer& dropped) {
    context_.trace.event("drop-peer", id_.value, dropped.peer.value);
    context_.world.on_dropped(id_, dropped.peer, dropped.why);
}

// On a healthy disk the only reason is a complete generation that was left behind.
void SimReplica::retrying(const Error& error) {
    log("state transfer: " + error.message);
    if (error.code != Errc::conflict && !disk_may_fail()) {
        disk_failed("state transfer", error);
    }
}

void SimReplica::progress(const std::string& line, bool /*is_warning*/) {
    log(line);
}

// ---- Installing

void SimReplica::rebuilt(replica::StateRebuilt state) {
    rebuilt_ = std::move(state);
    install_when_idle();
}

// Node::restart requires that the log and the executor owe the node no result.
void SimReplica::install_when_idle() {
    post([this] {
        if (unanswered_persists_ == 0 && undelivered_ == 0 && (loss_ || jobs_.empty())) {
            install();
        } else {
            after(background_us, [this] { install_when_idle(); });
        }
    });
}

void SimReplica::install() {
    context_.trace.event("install", id_.value, rebuilt_->from.checkpoint.height.value);
    jobs_.clear();
    frozen_.reset();
    ++generation_;
    const auto recovered =
        replica::StateRecovery::install(*std::exchange(rebuilt_, std::nullopt), state_, *log_, *this, this);
    if (dying_) {
        return;
    }
    const auto evidence = log_->evidence();
    if (!recovered || !evidence) {
        return disk_failed("cannot install a state", recovered ? evidence.error() : recovered.error());
    }
    loss_.reset();
    adopt_state();
    background_soon();
    context_.world.on_installed(id_, *recovered);
    node_->restart(*recovered, *evidence);
}

// Reacts when the core detects that its state differs from the certified one, or that it has fallen too far behind.
void SimReplica::watch_state(const consensus::CoreState& status) {
    if (!status.state_lost.empty() && !loss_) {
        lose_state({status.state_lost, status.state_loss});
    }
    if (log_->wants_append() && to_sync_.empty() && syncing_.empty() && !append_scheduled_) {
        append_scheduled_ = true;
        after(context_.scenario.disk.write_back_us, [this] { append_nothing(); });
    }
}

void SimReplica::append_nothing() {
    append_scheduled_ = false;
    if (!syncing_.empty() || !to_sync_.empty()) {
        return;  // goes along with what is written anyway
    }
    const auto done = log_->append({});
    if (!done && !(done.error().code == Errc::disk_full && disk_may_fail())) {
        disk_failed("log", done.error());
    }
}

}  // namespace loyal::sim
