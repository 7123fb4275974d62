#include "sim/sim_replica.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/operation/principals.h"
#include "replica/node/serve_committed.h"
#include "sim/devices/sim_file_system.h"

namespace loyal::sim {
namespace {

// Lookups are refused from the end of a conversion until the state machine has switched to the new format.
bool is_conversion_ending(const kvstore::StateMachine& machine, const Error& error) {
    return error.code == Errc::unavailable && machine.is_conversion_due();
}

}  // namespace

using consensus::PeerMessage;
using consensus::ReplicaIndex;
using replica::LinkId;

SimReplica::SimReplica(ReplicaIndex id, const ReplicaContext& context, Cpu& cpu, Random random)
    : id_(id),
      context_(context),
      cpu_(cpu),
      random_(random),
      clock_(context.scenario.clocks.at(id.value).offset_ms, context.scenario.clocks.at(id.value).drift_ppm),
      log_files_(std::make_unique<SimFileSystem>(Random(random.next(), 1), [this] { return free_bytes(); })),
      kv_store_(make_store(Random(random.next(), 2))),
      throttle_random_(random.next(), 3) {}

SimReplica::~SimReplica() = default;

// ---- Process lifecycle

void SimReplica::start() {
    LOYAL_ASSERT(!up(), "the process must not be running when it is started");
    disk_fails_ = false;  // The disk is repaired before a restart.
    log_files_->fail_syncs(false);
    kv_store_->fail_commits({});
    if (!open_data()) {
        return;
    }
    auto recovered = recover_data();
    if (!recovered) {
        return disk_failed("cannot recover", recovered.error());
    }
    check_recovered_log(*recovered);
    if (context_.membership.founders) {
        id_ = replica::replica_index_in(context_.membership, cpu_.public_key(), recovered->voting);
    }
    start_recovery();
    context_.trace.event("start", id_.value, executed().value, recovered->voting.promised.value);
    context_.world.on_recovered(id_, *recovered);
    std::unique_ptr<faults::FaultModel> fault = make_fault();
    if (fault) {
        fault->recovered(*recovered);
    }
    replica::NodeOptions options;
    options.core = context_.scenario.core;
    if (const std::optional<consensus::Timers> agreed = context_.membership.agreed_timers()) {
        consensus::apply_timers(*agreed, options.core);
    }
    options.core.self = id_;
    if (context_.scenario.traitors_withhold_time && is_listed_traitor()) {
        options.core.rules_off.emplace_back("H7-all");
    }
    if (options.core.feature_version == rolling_upgrade_version) {
        options.core.oldest_made = rolling_upgrade_version;
    }
    if (upgraded_) {
        options.core.upgrade.directory_version = options.core.feature_version;
        options.core.feature_version = consensus::feature_version_newest;
    }
    if (const Scenario& scenario = context_.scenario; scenario.compares_settings) {
        options.settings = replica::founding_settings(scenario.window, scenario.checkpoint_interval,
                                                      context_.state_options.history_revisions);
    }
    options.directory = directory_;
    options.read_wait_max_ms = 300;
    replica::NodePort& port = *this;
    node_ = std::make_unique<replica::Node>(options, context_.verifier, cpu_, *recovered, port);
    node_->set_fault(std::move(fault));
    refuse_writes(writes_refused_);
    auto evidence = log_->evidence();
    if (!evidence) {
        return disk_failed("cannot read its evidence", evidence.error());
    }
    node_->remember(*evidence);
    // start() is a step like any other: a process may die in it.
    begin_clock();
    post([this] { node_->start(wall_us() / ms); });
    after(random_.below(context_.scenario.core.tick_ms * ms), [this] { tick(); });
    after(scrub_us, [this] { scrub(); });
    background_soon();
}

void SimReplica::crash() {
    if (!up()) {
        return;
    }
    LOYAL_ASSERT(!handling_, "crash() must not be called during a step");
    interrupt_sync();
    ++incarnation_;
    signatures_before_ = signatures();
    actions_before_ = actions();
    recorder_ = nullptr;
    node_.reset();
    stop_executor();
    supervisor_ = {};
    upkeep_.reset();
    recovery_.reset();
    next_poll_ = 0;
    state_.close();
    log_.reset();
    unanswered_persists_ = 0;
    background_scheduled_ = append_scheduled_ = log_damage_reported_ = recovery_step_scheduled_ = false;
    inbox_.clear();
    requests_.clear();
    to_sync_.clear();
    syncing_.clear();
    links_.clear();
    wake_scheduled_ = executor_scheduled_ = tick_posted_ = dying_ = crash_in_sync_ = full_ = false;
    calls_left_.reset();
    paused_until_ = 0;
    crash_log_disk(random_.one_in(2));
    kv_store_->crash(random_);
    if (next_store_) {
        next_store_->crash(random_);
    }
    context_.trace.event("crash", id_.value);
    context_.world.on_crashed(id_);
    if (std::exchange(ended_itself_, false)) {
        context_.world.on_ended_itself(id_);
    }
}

void SimReplica::pause_until(TimeUs time) {
    if (up()) {
        paused_until_ = std::max(paused_until_, time);
        after(paused_until_ - context_.scheduler.now(), [this] { schedule_wake(); });
    }
}

void SimReplica::resume() {
    if (up() && paused()) {
        paused_until_ = context_.scheduler.now();
        schedule_wake();
    }
}

void SimReplica::behave(const faults::Fault& new_fault) {
    configured_fault_ = new_fault;
    if (up()) {
        node_->set_fault(make_fault());
    }
}

std::unique_ptr<faults::FaultModel> SimReplica::make_fault() {
    actions_before_ = actions();
    recorder_ = nullptr;
    if (id_.value >= context_.membership.replicas.size()) {
        return nullptr;
    }
    faults::FaultContext context{context_.membership,
                                 id_,
                                 cpu_,
                                 context_.scenario.seed ^ id_.value,
                                 context_.traitors_keys,
                                 context_.scenario.core.progress_min_ms,
                                 context_.scenario.core.heartbeat_ms,
                                 context_.client_names,
                                 &context_.verifier,
                                 context_.scenario.mutation_script,
                                 context_.scenario.core.recovery_rotation_ms};
    context.accomplices.erase(id_);
    context.start_timer = [this](std::uint64_t delay_ms) {
        const TimeUs deadline = context_.scheduler.now() + delay_ms * ms;
        const Job expire = [this, deadline] { node_->fault_timer_expired(deadline); };
        // The inbox would add its own random delay.
        after(delay_ms * ms, [this, expire] { paused() ? post(expire) : run_step(expire); });
        return deadline;
    };
    auto made = faults::make_fault(configured_fault_.value_or(faults::Mend{}), context);
    LOYAL_ASSERT(made.has_value(), "the scenario's Byzantine behavior must be valid");
    if (*made == nullptr || !context_.counts_actions) {
        return std::move(*made);
    }
    auto recorder =
        std::make_unique<replica::ActionRecorder>(std::move(*made), std::vector<std::string>(), context_.membership,
                                                  [this] { return context_.scheduler.now_ms(); });
    recorder_ = recorder.get();
    return recorder;
}

std::optional<std::uint64_t> SimReplica::actions() const {
    return recorder_ == nullptr ? actions_before_ : actions_before_.value_or(0) + recorder_->count();
}

void SimReplica::fail_next_sync(bool of_state) {
    disk_fails_ = true;
    if (of_state) {
        kv_store_->fail_commits(Error{Errc::io, "the simulated disk failed"});
    } else {
        log_files_->fail_syncs(true);
    }
}

void SimReplica::disarm() {
    calls_left_.reset();
    crash_in_sync_ = false;
    disk_fails_ = false;
    log_files_->fail_syncs(false);
    kv_store_->fail_commits({});
    ++armed_;
}

void SimReplica::end_faults() {
    if (dying_ && up()) {
        crash();
    }
    disarm();
}

void SimReplica::refuse_writes(bool refuse) {
    writes_refused_ = refuse;
    look_at_disk();
}

std::uint64_t SimReplica::signatures() const {
    return signatures_before_ + (up() ? node_->counters().signatures : 0);
}

crypto::Digest SimReplica::digest() const {
    const auto digests =
        state_.machine ? state_.machine->recent_digests() : decltype(state_.machine->recent_digests())();
    return digests.empty() ? crypto::Digest() : digests.back().second;
}

// World calls this at every poll, so the result is cached until the replica's state changes.
bool SimReplica::holds(const ReferenceModel& model) const {
    if (!state_.machine || state_.machine->revision() != model.revision()) {
        return false;
    }
    const Looked now{state_.machine->revision().value, state_.machine->executed().value, kv_store_->changes(),
                     generation_};
    if (looked_ != now) {
        looked_ = now;
        held_ = holds_all(model);
    }
    return held_;
}

// Compares page by page. The model's pages have no byte limit, so each is cut to as many keys as the replica's has.
bool SimReplica::holds_all(const ReferenceModel& model) const {
    for (kvstore::Range rest{{}, Bytes()};;) {
        const auto page = state_.machine->read(rest)
                              .and_then([](const auto& read) { return kvstore::decode_query_answer(read.result); })
                              .and_then([](const auto& answer) { return kvstore::decode_range_result(answer.result); });
        if (!page) {
            return false;
        }
        kvstore::Range same_keys = rest;
        same_keys.limit = static_cast<std::uint32_t>(page->items.size());
        if (*page != model.read(same_keys, model.revision())) {
            return false;
        }
        if (!page->more) {
            return true;
        }
        rest.begin = kvstore::key_after(page->items.back().key);
    }
}

consensus::Height SimReplica::executed() const {
    return state_.machine ? state_.machine->executed() : consensus::Height();
}

// ---- The replica's clock

void SimReplica::begin_clock() {
    const auto right_us = [this] {
        return SimClock::epoch_ms * 1'000 + static_cast<std::int64_t>(context_.scheduler.now());
    };
    const auto machines_us = [this, right_us] { return right_us() + (context_.wall_off_ms + wall_error_ms_) * 1'000; };
    const bool goes_on = consensus::RuleSet(context_.scenario.core.rules_off).has("H4-kept");
    slewed_.emplace(replica::ClockSource{right_us, machines_us, "the only run"}, goes_on ? clock_kept_ : std::nullopt);
    clock_kept_ = slewed_->record();
}

// Combines the deviation of this machine's simulated clock with that of the process's slewed clock, if it has one.
std::uint64_t SimReplica::wall_us() {
    const TimeUs now = context_.scheduler.now();
    const std::uint64_t own_us = clock_.wall_us(now);
    return slewed_ ? own_us + slewed_->now_us() - (SimClock::epoch_ms * 1'000 + now) : own_us;
}

// The machines' monotonic clocks have unrelated origins, and drift as far as rule H7 assumes.
std::uint64_t SimReplica::unslewed_us() {
    const std::uint64_t percent = is_listed_traitor() ? context_.scenario.traitors_clock_percent : 100;
    return clock_.monotonic_us(context_.scheduler.now()) * percent / 100 + (id_.value + 1U) * (3'600 * second);
}

std::optional<std::int64_t> SimReplica::system_lead_us() {
    return slewed_ && context_.scenario.steps_clocks ? std::optional(slewed_->behind_wall_us()) : std::nullopt;
}

// ---- The event loop

void SimReplica::after(TimeUs delay, Job job) {
    context_.scheduler.after(delay, [this, incarnation = incarnation_, job = std::move(job)] {
        if (incarnation == incarnation_ && up()) {
            job();
        }
    });
}

void SimReplica::post(Job input) {
    inbox_.push_back(std::move(input));
    schedule_wake();
}

void SimReplica::run_step(const Job& step) {
    handling_ = true;
    step();
    handling_ = false;
    if (dying_) {
        crash();
    }
}

void SimReplica::schedule_wake() {
    if (!wake_scheduled_ && !inbox_.empty() && !paused()) {
        wake_scheduled_ = true;
        after(random_.below(context_.scenario.batch_us + 1), [this] { wake(); });
    }
}

void SimReplica::wake() {
    if (const TimeUs busy = cpu_.busy_for(); busy > 0) {
        return after(busy, [this] { wake(); });
    }
    wake_scheduled_ = false;
    if (paused()) {
        return;  // The event loop is woken when the pause ends.
    }
    handling_ = true;
    node_->clock(wall_us() / ms);
    const std::vector<Job> inputs = std::exchange(inbox_, {});
    for (const Job& input : inputs) {
        input();
        if (dying_) {
            break;
        }
    }
    if (!dying_) {
        node_->end_of_batch();
    }
    cpu_.work();
    handling_ = false;
    if (dying_) {
        return crash();
    }
    const consensus::CoreState status = node_->core_state();
    context_.world.on_step(id_, status);
    watch_log();
    if (status.halted && !configured_fault_) {
        context_.world.violation(fmt::format("replica {} halted: {}", id_.value, status.halt_reason));
    }
}

void SimReplica::tick() {
    if (!tick_posted_ && !paused()) {
        tick_posted_ = true;
        post([this] {
            tick_posted_ = false;
            slewed_->ignore_wall(node_->clock_step() == replica::ClockStep::unconfirmed);
            if (!clock_kept_ || slewed_->has_left(*clock_kept_)) {
                clock_kept_ = slewed_->record();
            }
            if (capacity_bytes_) {
                look_at_disk();
            }
            node_->tick();
            if (const TimeUs now = context_.scheduler.now(); now >= next_poll_ && !dying_) {
                next_poll_ = now + context_.scenario.disk.poll_us;
                poll_state();
            }
        });
    }
    after(context_.scenario.core.tick_ms * ms, [this] { tick(); });
}

bool SimReplica::alive_for_call() {
    if (calls_left_ && !dying_) {
        if (*calls_left_ == 0) {
            dying_ = true;
        } else {
            --*calls_left_;
        }
    }
    return !dying_;
}

// ---- Inputs

void SimReplica::receive(ReplicaIndex from, crypto::Verified<PeerMessage> message) {
    post([this, from, message = std::move(message)] { node_->peer_message(from, message); });
}

void SimReplica::receive_proof(consensus::Evidence proof) {
    post([this, proof = std::move(proof)] { node_->refused_peer_message(proof); });
}

void SimReplica::receive(const consensus::Transfer& transfer) {
    post([this, transfer] { node_->peer_transfers(transfer); });
}

void SimReplica::peer_up(ReplicaIndex peer) {
    post([this, peer] { node_->peer_up(peer); });
}

void SimReplica::receive(LinkId link, const consensus::ClientId& client, wire::ClientMessage message) {
    if (!links_.contains(link)) {
        return;
    }
    if (auto* submit = std::get_if<wire::Submit>(&message)) {
        auto verified = context_.verifier.verify_envelope(std::move(submit->envelope), client);
        if (!verified) {
            return context_.world.violation("a correct client's envelope was rejected: " + verified.error().message);
        }
        post([this, link, envelope = std::move(*verified)] { node_->client_envelope(link, envelope); });
    } else if (auto* request = std::get_if<wire::Read>(&message)) {
        post([this, link, client, read = std::move(*request)] { node_->client_read(link, client, read); });
    } else if (auto* watch = std::get_if<wire::Watch>(&message)) {
        post([this, link, client, watch_request = std::move(*watch)] {
            node_->client_watch(link, client, watch_request);
        });
    } else if (const auto* unwatch = std::get_if<wire::Unwatch>(&message)) {
        post([this, link, unwatch_request = *unwatch] { node_->client_unwatch(link, unwatch_request); });
    }
}

void SimReplica::link_up(LinkId link, const consensus::ClientId& client) {
    links_.emplace(link, client);
    post([this, link, client] { node_->client_connected(link, client); });
}

void SimReplica::link_down(LinkId link) {
    if (up() && links_.erase(link) > 0) {
        post([this, link] { node_->client_disconnected(link); });
    }
}

// ---- NodePort: messages

void SimReplica::sent(const PeerMessage& message, std::uint64_t to) {
    std::uint64_t detail = 0;
    if (const auto* vote = std::get_if<consensus::Vote>(&message)) {
        detail = vote->view.value << 40U | vote->prep.height.value << 20U | vote->com.height.value;
    } else if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        detail = brief(propose->block->id);
    } else if (const auto* change = std::get_if<consensus::ViewChange>(&message)) {
        detail = change->new_view.value;
    } else if (const auto* view = std::get_if<consensus::NewView>(&message)) {
        detail = view->view.value;
    }
    context_.trace.event(consensus::name_of(message), id_.value, to, detail);
}

void SimReplica::send(ReplicaIndex to, const replica::OutgoingFrame& frame) {
    if (alive_for_call()) {
        sent(frame.message(), to.value);
        context_.world.peer_send(id_, {to}, frame);
    }
}

void SimReplica::send_each(const std::vector<ReplicaIndex>& to, const replica::OutgoingFrame& frame) {
    // Each receiver costs one I/O call, so a crash can interrupt the broadcast.
    std::vector<ReplicaIndex> reached;
    for (const ReplicaIndex replica : to) {
        if (alive_for_call()) {
            reached.push_back(replica);
        }
    }
    if (!reached.empty()) {
        sent(frame.message(), 100 + reached.size());
        context_.world.peer_send(id_, reached, frame);
    }
}

void SimReplica::to_client(LinkId link, const wire::ReplicaMessage& message) {
    if (alive_for_call()) {
        context_.world.client_send(id_, link, message);
    }
}

// ---- NodePort: the log

void SimReplica::persist(consensus::Persist persist) {
    if (!alive_for_call()) {
        return;
    }
    ++unanswered_persists_;
    to_sync_.push_back(std::move(persist));
    start_sync();
}

void SimReplica::start_sync() {
    if (!syncing_.empty() || to_sync_.empty()) {
        return;
    }
    syncing_ = std::exchange(to_sync_, {});
    const DiskShape& disk = context_.scenario.disk;
    const TimeUs time = (disk.sync_min_us + random_.below(disk.sync_spread_us + 1)) * slow_factor_ + disk_delay_us_ +
                        (handling_ ? cpu_.work() : 0);
    if (std::exchange(crash_in_sync_, false)) {
        after(random_.below(time + 1), [this, armed = armed_] {
            if (armed == armed_) {
                crash();
            }
        });
    }
    after(time, [this] { finish_sync(); });
}

void SimReplica::finish_sync() {
    const auto done = append(syncing_);
    if (!done && done.error().code == Errc::disk_full && disk_may_fail()) {
        return after(context_.scenario.disk.write_back_us, [this] { finish_sync(); });
    }
    if (!done) {
        if (done.error().code == Errc::conflict) {  // No disk fault excuses a second committed chain.
            return context_.world.violation(fmt::format("replica {}: log: {}", id_.value, done.error().message));
        }
        failed_sync_ = std::exchange(syncing_, {});
        return disk_failed("log", done.error());
    }
    ++syncs_;
    context_.world.on_durable(id_, syncing_);
    context_.trace.event("durable", id_.value, syncing_.back().id.value, syncing_.size());
    post([this, id = syncing_.back().id, count = syncing_.size()] {
        unanswered_persists_ -= count;
        node_->persisted(id);
    });
    syncing_.clear();
    if (const auto prepared = prepare_log(); !prepared) {
        return disk_failed("log", prepared.error());
    }
    start_sync();
}

void SimReplica::serve_committed(const consensus::ServeCommitted& request) {
    if (!alive_for_call()) {
        return;
    }
    auto answer = replica::read_committed(*log_, request);
    if (!answer) {
        post([this, to = request.to] { node_->served(to, std::nullopt); });
        return log_unreadable(answer.error());
    }
    after(context_.scenario.execute_us,
          [this, to = request.to, blocks = std::move(*answer), first = log_->first_height()] {
              post([this, to, blocks, first] {
                  node_->log_begins_at(first);
                  node_->served(to, blocks);
              });
          });
}

// ---- NodePort: the executor

void SimReplica::submit(std::deque<Job>& queue, Job job) {
    queue.push_back(std::move(job));
    wake_executor();
}

void SimReplica::wake_executor() {
    if (!std::exchange(executor_scheduled_, true)) {
        after(context_.scenario.execute_us, [this] { run_executor(); });
    }
}

void SimReplica::run_executor() {
    if (paused()) {
        return after(paused_until_ - context_.scheduler.now(), [this] { run_executor(); });
    }
    executor_scheduled_ = false;
    run_step([this] { run_jobs(); });
}

// While the executor waits for a flush, it serves no requests either. The end of the flush wakes it.
void SimReplica::run_jobs() {
    const auto must_wait = [this] {
        return driver_ && (driver_->is_overfull() || (!blocks_.empty() && driver_->awaits_checkpoint()));
    };
    const auto run_next = [](std::deque<Job>& queue) {
        const Job job = std::move(queue.front());
        queue.pop_front();
        job();
    };
    if (must_wait()) {
        settle_flush();
    }
    while (!blocks_.empty() && !must_wait()) {
        run_next(blocks_);
        settle_flush();
    }
    if (must_wait()) {
        return context_.trace.event(driver_->is_overfull() ? "overlay-full" : "awaits-flush", id_.value);
    }
    while (!requests_.empty()) {
        run_next(requests_);
    }
    settle_flush();
    if (const auto due = driver_ ? driver_->next_freeze_us() : std::nullopt;
        due && (!freeze_timer_ || *due < *freeze_timer_)) {
        freeze_timer_ = due;
        after(*due - context_.scheduler.now(), [this, due] {
            if (freeze_timer_ == due) {
                freeze_timer_.reset();
                wake_executor();
            }
        });
    }
}

void SimReplica::settle_flush() {
    if (const auto result = std::exchange(flushed_, std::nullopt)) {
        driver_->flushed(*result);
    }
    if (driver_) {
        driver_->freeze_if_due();
    }
}

// Passes a result of the executor to the node, unless the node restarts first.
void SimReplica::deliver(Job result) {
    post([this, installs = installs_, result = std::move(result)] {
        if (installs == installs_) {
            result();
        }
    });
}

void SimReplica::execute(consensus::BlockPtr block) {
    if (!alive_for_call() || !driver_) {
        return;
    }
    cpu_.charge_block();
    submit(blocks_, [this, block = std::move(block), wanted = node_->watches().wanted()] {
        auto result = driver_->is_halted() ? std::nullopt : driver_->execute(*block, kvstore::Changes::listed, nullptr);
        if (!result) {
            return;
        }
        context_.trace.event("executed", id_.value, block->header.height.value, brief(result->digest));
        context_.world.on_executed(id_, *block, *result);
        if (wanted == kvstore::Changes::left_out) {
            result->changes.reset();  // Only the checkers needed the changes.
        }
        deliver([this, done = std::move(*result)] { node_->executed(done); });
    });
}

void SimReplica::admit(LinkId link, crypto::Verified<consensus::Envelope> envelope) {
    if (!alive_for_call()) {
        return;
    }
    submit(requests_, [this, link, envelope = std::move(envelope)] {
        auto result = driver_ ? driver_->admit(*envelope) : std::unexpected(replica::recovering_error());
        if (!result && driver_ && !has_failed() && !is_conversion_ending(*state_.machine, result.error())) {
            check_explained("admit", result.error());
        }
        deliver([this, link, envelope,
                 done = std::move(result).value_or(
                     kvstore::AdmissionResult{kvstore::Admission::unavailable, {}})]() mutable {
            if (is_throttling() && done.scans && !replica::relayed_by(link) && node_->accepts(done) &&
                throttle_random_.one_in(2)) {
                done.verdict = kvstore::Admission::busy;
                ++throttle_counts_.busy;
                context_.trace.event("busy", id_.value, link);
            }
            node_->admitted(link, envelope, done);
        });
    });
}

void SimReplica::read(LinkId link, wire::Read request, consensus::Height lock) {
    if (!alive_for_call()) {
        return;
    }
    submit(requests_, [this, link, request = std::move(request), lock] {
        const auto client = links_.find(link);
        if (client == links_.end()) {
            return;  // The connection has closed in the meantime.
        }
        auto answer = driver_ ? driver_->read(client->second, request) : std::unexpected(replica::recovering_error());
        if (!answer && answer.error().code != Errc::permission && answer.error().code != Errc::invalid_argument &&
            answer.error().code != Errc::unavailable) {
            check_explained("read", answer.error());
        }
        deliver(
            [this, link, request, lock, answer = std::move(answer)] { node_->read_done(link, request, lock, answer); });
    });
}

void SimReplica::read_changes(LinkId link, std::uint64_t ticket, kvstore::ChangeQuery query) {
    if (!alive_for_call()) {
        return;
    }
    submit(requests_, [this, link, ticket, query = std::move(query)] {
        if (!driver_) {
            return deliver(
                [this, ticket] { node_->changes_read(ticket, std::unexpected(replica::recovering_error()), {}); });
        }
        const auto client = links_.find(link);
        const bool allowed =
            client != links_.end() && state_.machine->may_query(client->second, kvstore::range_of(query));
        Result<kvstore::ChangePage> page =
            allowed ? driver_->changes(query) : fail(Errc::permission, "no permission to read");
        if (!page && page.error().code != Errc::permission && !has_failed() &&
            !is_conversion_ending(*state_.machine, page.error())) {
            check_explained("changes", page.error());
        }
        deliver([this, ticket, page = std::move(page), revision = state_.machine->revision()] {
            node_->changes_read(ticket, page, revision);
        });
    });
}

// Occasionally reports a congested connection, which makes its watches catch up from the stored history.
std::size_t SimReplica::client_backlog(LinkId /*link*/) {
    return random_.one_in(64) ? 2 * limits::watch_backlog_bytes_max : 0;
}

consensus::Principal SimReplica::principal_of(const consensus::ClientId& client) {
    return state_.machine ? kvstore::principal_of(client, state_.machine->clients()->find(client))
                          : consensus::Principal::alone(client);
}

// ---- WatchScheduler. Random draws take the place of the CPU time that loyald measures.

bool SimReplica::is_throttling() const {
    return context_.throttles && context_.scheduler.now() < context_.scenario.faults_end_us;
}

// Periods without debts alternate at random with periods in which three parties out of four are in debt.
bool SimReplica::is_in_debt(const consensus::Principal& principal) {
    if (!is_throttling()) {
        return false;
    }
    if (const TimeUs now = context_.scheduler.now(); now >= debts_end_) {
        debts_end_ = now + throttle_random_.between(1, 500) * ms;
        const std::uint64_t half = throttle_random_.next();
        debtors_ = throttle_random_.one_in(2) ? 0 : half | throttle_random_.next();
        context_.trace.event("debts", id_.value, debts_end_ / ms, debtors_);
    }
    const bool in_debt = ((debtors_ >> (principal.party.id.front() % 64U)) & 1U) != 0;
    throttle_counts_.held += in_debt ? 1 : 0;
    return in_debt;
}

bool SimReplica::may_send_events(LinkId link) {
    const auto client = links_.find(link);
    return !is_throttling() || client == links_.end() || !is_in_debt(principal_of(client->second));
}

bool SimReplica::post(const consensus::Principal& /*principal*/, const std::function<void()>& job) {
    if (!is_throttling()) {
        return false;
    }
    ++throttle_counts_.posted;
    after(throttle_random_.below(30 * ms), [this, job] { post(job); });
    return true;
}

// ---- NodePort: the rest

void SimReplica::accuse(const consensus::Accuse& evidence) {
    if (alive_for_call()) {
        context_.world.on_accused(id_, evidence);
    }
}

void SimReplica::log(const std::string& text) {
    context_.trace.text([&] { return fmt::format("  replica {}: {}", id_.value, text); });
}

}  // namespace loyal::sim
