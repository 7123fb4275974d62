#include "replica/workers/executor.h"

#include <sys/resource.h>

#include <algorithm>
#include <utility>

#include "base/daemon/clocks.h"
#include "base/fast_paths.h"
#include "base/limits.h"
#include "base/thread_name.h"
#include "kvstore/operation/one_of.h"
#include "kvstore/store/disk_calls.h"
#include "replica/disk/fatal_of.h"
#include "replica/workers/write_pace.h"

namespace loyal::replica {
namespace {

// Limits for tasks that run inline on the event loop; such a task costs about as much as a few signature checks.
constexpr std::size_t short_task_bytes = 8U << 10U, short_block_keys = 4, short_answer_bytes = 32U << 10U;
constexpr std::size_t short_admission_bytes = 32U << 10U;  // An admission check only decodes the envelope.
// A short block can still read large values, which shows only in the work units that it has used.
constexpr std::uint64_t short_block_work_units = 128;
// Largest overlay that may be frozen (sorted) inline.
constexpr std::size_t short_freeze_bytes = std::size_t{1} << 20U;
// The event loop checks whether it has waited for the disk whenever it has spent this long in inline tasks.
constexpr std::chrono::milliseconds fault_check_interval{1};
constexpr std::chrono::seconds not_here_for{1};
constexpr std::chrono::milliseconds long_write{100}, look_at_keeper_every{5};
// A backlog of reads or admission checks delays a block by about this long, plus one of them.
constexpr std::chrono::milliseconds requests_slice{1};
constexpr std::chrono::milliseconds copy_quota_use_every{200};
// What it costs to read, hash, encrypt and send a byte of a result.
constexpr CpuTime answer_byte_cost{4};
constexpr std::chrono::milliseconds paced_backlog_max{300};
// A stale read can use only one replica, so the primary finishes a party's long read now and then. Its next ones give
// way for long enough that the backup replicas forget the delay (rule T7).
constexpr std::chrono::milliseconds give_way_min{500};
constexpr int give_way_factor = 8;
// A party's single-key reads do not wait behind its scans.
enum ReadLane : std::uint8_t { lookup_lane, scan_lane, history_lane };

bool is_lookup(const kvstore::Range& range) {
    return !range.end && !range.history && !range.revision && !range.at;
}

// Returns the number of keys that an operation names, or more than short_block_keys if it can touch others too.
struct KeysTouched {
    static constexpr std::size_t any = short_block_keys + 1;
    bool is_metered = false;  // True if the feature version counts work units, which reveal a large result.

    std::size_t operator()(const kvstore::Put&) const { return 1; }
    std::size_t operator()(const kvstore::CompareAndSet&) const { return 1; }
    std::size_t operator()(const kvstore::Delete& erase) const { return erase.end ? any : 1; }
    std::size_t operator()(const kvstore::Range& range) const { return is_metered && is_lookup(range) ? 1 : any; }
    std::size_t operator()(const kvstore::Txn& txn) const {
        std::size_t keys = std::max({of_branch(txn.then), of_branch(txn.otherwise), std::size_t{1}});
        for (const kvstore::Compare& compare : txn.compares) {
            keys += compare.end ? any : 1;
        }
        return is_metered ? keys : any;
    }
    std::size_t operator()(
        const kvstore::OneOf<kvstore::LeaseGrant, kvstore::LeaseRevoke, kvstore::LeaseKeepAlive, kvstore::LockAcquire,
                             kvstore::LockRelease, kvstore::Compact, kvstore::LeaseQuery, kvstore::LockQuery,
                             kvstore::ClientAdd, kvstore::ClientRemove, kvstore::RightGrant, kvstore::RightRevoke,
                             kvstore::ClientQuery, kvstore::SnapshotTake, kvstore::MembersStep, kvstore::MembersQuery,
                             kvstore::UsageQuery, kvstore::RightSuspend, kvstore::GuestLimit, kvstore::ProposalStep,
                             kvstore::ApprovalQuery, kvstore::ProposalQuery, kvstore::ShareQuery,
                             kvstore::PrefixEncryption> auto&) const {
        return any;
    }

    [[nodiscard]] std::size_t of_branch(const std::vector<kvstore::TxnOperation>& branch) const {
        std::size_t keys = 0;
        for (const kvstore::TxnOperation& step : branch) {
            keys += std::visit(*this, step);
        }
        return keys;
    }
};

bool touches_few_keys(const consensus::Block& block) {
    std::size_t keys = 0;
    for (const consensus::Envelope& envelope : block.envelopes) {
        if (keys + envelope.count > short_block_keys) {
            return false;
        }
        const auto operations = kvstore::decode_operations(envelope.operations, envelope.count);
        if (!operations) {
            return false;
        }
        for (const kvstore::EncodedOperation& each : *operations) {
            keys += std::visit(KeysTouched{block.header.feature_version >= consensus::feature_version_block_budget},
                               each.operation);
        }
    }
    return keys <= short_block_keys;
}

std::chrono::steady_clock::time_point steady_time_of(std::uint64_t monotonic_us) {
    return std::chrono::steady_clock::time_point(std::chrono::microseconds(monotonic_us));
}

std::size_t bytes_in(const kvstore::ChangePage& page) {
    std::size_t bytes = 0;
    for (const kvstore::Change& change : page.changes) {
        bytes += change.key.size() + change.now.value.size() + (change.previous ? change.previous->value.size() : 0);
    }
    return bytes;
}

ChargePtr charge_of(const ExecutorTask& task) {
    return std::visit(
        [](const auto& one) -> ChargePtr {
            if constexpr (requires { one.charge; }) {
                return one.charge;
            } else {
                return nullptr;
            }
        },
        task);
}

}  // namespace

long count_major_faults() {
    rusage usage{};
    ::getrusage(RUSAGE_THREAD, &usage);
    return usage.ru_majflt;
}

ExecutorOptions ExecutorOptions::for_disk(std::uint64_t total_bytes) {
    constexpr std::uint64_t parts = 256;
    ExecutorOptions options;
    options.short_tasks_here = takes(FastPath::work_on_loop);
    options.flush.freeze_bytes = std::max<std::uint64_t>(total_bytes / parts, 256U << 10U);
    return options;
}

Executor::Executor(kvstore::StateMachine& machine, kvstore::Store& kv, Inbox<ExecutorResult>& results,
                   DiskSpace& disk_space, ExecutorOptions options)
    : machine_(machine),
      kv_(kv),
      results_(results),
      disk_space_(disk_space),
      options_(options),
      driver_(machine, *this, options.flush),
      durable_height_(machine.durable_height().value),
      writer_([this] { run_writer(); }),
      thread_([this] { run(); }) {}

Executor::~Executor() {
    stop();
}

void Executor::submit(ExecutorTask task) {
    unfinished_.fetch_add(1, std::memory_order_relaxed);
    waiting_blocks_.fetch_add(std::holds_alternative<ExecuteTask>(task) ? 1 : 0, std::memory_order_relaxed);
    waiting_admissions_.fetch_add(std::holds_alternative<AdmitTask>(task) ? 1 : 0, std::memory_order_relaxed);
    queue_.push(std::move(task));
}

void Executor::answer_taken(std::size_t bytes) {
    const std::size_t before = answer_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
    if (before > limits::read_answers_bytes_max && before - bytes <= limits::read_answers_bytes_max) {
        submit(WrittenTask{});
    }
}

std::vector<kvstore::QuotaUse> Executor::quota_use() const {
    if (const std::unique_lock machine(machine_mutex_, std::try_to_lock); machine) {
        copy_quota_use();
    }
    const std::lock_guard lock(quota_mutex_);
    return quota_use_;
}

void Executor::copy_quota_use() const {
    lock_idle_ms_ = machine_.lock_idle_ms();
    std::vector<kvstore::QuotaUse> use = machine_.quota_use();
    const std::lock_guard lock(quota_mutex_);
    quota_use_ = std::move(use);
}

void Executor::stop() {
    stopping_ = true;
    disk_space_.wake_waiters();
    queue_.stop();
    if (thread_.joinable()) {
        thread_.join();
    }
    to_write_.stop();
    if (writer_.joinable()) {
        writer_.join();
    }
}

void Executor::abandon() {
    failed_ = true;
    stop();
}

std::uint64_t Executor::monotonic_us() const {
    return loyal::monotonic_us();
}

void Executor::state_corrupt(const Error& error) {
    if (!failed_.exchange(true)) {
        disk_space_.wake_waiters();
        results_.push(StateFailed{error});
    }
}

void Executor::exit_with(const Error& error) {
    fatal(fatal_code_of(error.code), error.message);
}

// Blocks overtake the history reads of watches too. WatchHub needs only that results arrive in the order in which they
// were produced.
void Executor::run() {
    name_this_thread("executor");
    std::chrono::steady_clock::time_point next_quota_copy;
    while (!queue_.stopped()) {
        end_rests(std::chrono::steady_clock::now());
        const bool is_idle = !admissions_.has_ready() && !(reads_.has_ready() && may_serve_reads());
        const auto deadline = is_idle ? next_freeze() : std::chrono::steady_clock::now();
        std::deque<ExecutorTask> tasks =
            queue_.take_until(resting_.empty() ? deadline : std::min(deadline, resting_.begin()->first));
        const std::lock_guard machine(machine_mutex_);
        const auto begin = std::chrono::steady_clock::now();
        for (ExecutorTask& task : tasks) {
            take_task(task);
        }
        // Requests get as much time as the blocks took, so that a steady load of blocks cannot starve them.
        const auto slice =
            std::max<std::chrono::steady_clock::duration>(requests_slice, std::chrono::steady_clock::now() - begin);
        serve(admissions_, slice);
        serve(reads_, slice);
        drop_written(false);
        driver_.freeze_if_due();
        if (begin >= next_quota_copy) {
            next_quota_copy = begin + copy_quota_use_every;
            copy_quota_use();
        }
    }
    const std::lock_guard machine(machine_mutex_);
    refuse_waiting_tasks();
    final_write();
}

// A read may be answered from a later state than the one it waited for, so blocks can overtake it.
void Executor::take_task(ExecutorTask& task) {
    const consensus::Principal principal = principal_of(charge_of(task));
    if (std::holds_alternative<AdmitTask>(task) || std::holds_alternative<ScreenTask>(task)) {
        return admissions_.push({principal}, std::move(task));
    }
    if (auto* read = std::get_if<ReadTask>(&task)) {
        read->queued = std::chrono::steady_clock::now();
        const Flow flow = flow_of(*read);
        reads_.push(flow, std::move(task));
    } else if (std::holds_alternative<ChangesTask>(task)) {
        reads_.push({principal, history_lane}, std::move(task));
    } else if (auto* block = std::get_if<ExecuteTask>(&task)) {
        handle(*block);
        waiting_blocks_.fetch_sub(1, std::memory_order_relaxed);
    }
    unfinished_.fetch_sub(1, std::memory_order_release);
}

// The queue counts elapsed time, because a read that waits for the disk holds up the others too. The slice's CPU time
// is divided among the accounts in proportion to it.
void Executor::serve(FairQueue<ExecutorTask>& tasks, std::chrono::steady_clock::duration slice) {
    const bool are_reads = &tasks == &reads_;
    if (!tasks.has_ready()) {
        return;
    }
    const CpuTime cpu_before = thread_cpu_time();
    const auto begin = std::chrono::steady_clock::now();
    auto now = begin;
    std::vector<std::pair<std::shared_ptr<Account>, CpuTime>> elapsed;
    while (tasks.has_ready() && now < begin + slice && (!are_reads || may_serve_reads())) {
        auto [flow, task] = tasks.pop();
        if (const ChargePtr charge = charge_of(task);
            elapsed.empty() || !charge || elapsed.back().first != charge->payer().account) {
            elapsed.emplace_back(charge ? charge->payer().account : nullptr, CpuTime());
        }
        std::visit([this](auto& one) { handle(one); }, task);
        waiting_admissions_.fetch_sub(std::holds_alternative<AdmitTask>(task) ? 1 : 0, std::memory_order_relaxed);
        unfinished_.fetch_sub(are_reads ? 0 : 1, std::memory_order_release);
        const auto before = std::exchange(now, std::chrono::steady_clock::now());
        tasks.charge(flow, now - before);
        elapsed.back().second += now - before;
    }
    const double cpu_share = std::chrono::duration<double>(thread_cpu_time() - cpu_before) / (now - begin + CpuTime(1));
    for (const auto& [account, time] : elapsed) {
        if (account) {
            account->spend(std::chrono::duration_cast<CpuTime>(time * cpu_share));
        }
    }
}

Flow Executor::flow_of(const ReadTask& task) const {
    return {principal_of(task.charge), is_short(task) ? lookup_lane : scan_lane};
}

// The size of a result is unknown until it is read, so a party can queue far more work than it has reserved. Its CPU
// limit therefore applies to that backlog too, and the part that has waited for long is refused.
void Executor::rest_after(const ChargePtr& charge, const Flow& flow, CpuTime took, std::size_t answer_bytes) {
    if (!charge || here_) {
        return;
    }
    Account& account = *charge->payer().account;
    CpuTime rest = took >= long_work && account.has_rivals ? took * long_work_rests : CpuTime();
    if (const double pace = account.worker_pace; pace < 1 && answer_bytes > short_answer_bytes) {
        const auto paced = answer_byte_cost * (static_cast<double>(answer_bytes) / pace);
        rest = std::max(rest, std::chrono::duration_cast<CpuTime>(paced));
        account.reads_refused_before = std::chrono::steady_clock::now() - paced_backlog_max;
    }
    if (rest > CpuTime()) {
        reads_.block(flow, true);
        resting_.emplace(std::chrono::steady_clock::now() + rest, flow);
    }
}

void Executor::end_rests(std::chrono::steady_clock::time_point until) {
    while (!resting_.empty() && resting_.begin()->first <= until) {
        reads_.block(resting_.extract(resting_.begin()).mapped(), false);
    }
}

void Executor::refuse_waiting_tasks() {
    end_rests(std::chrono::steady_clock::time_point::max());
    const char* why = "this replica is shutting down; try again";
    for (FairQueue<ExecutorTask>* tasks : {&admissions_, &reads_}) {
        while (tasks->has_ready()) {
            ExecutorTask task = tasks->pop().value;
            if (auto* read = std::get_if<ReadTask>(&task)) {
                finish(ReadDone{read->link, std::move(read->request), read->lock, fail(Errc::unavailable, why)});
            } else if (auto* admission = std::get_if<AdmitTask>(&task)) {
                finish(AdmitDone{admission->link, std::move(admission->envelope), fail(Errc::unavailable, why)});
            } else if (const auto* changes = std::get_if<ChangesTask>(&task)) {
                finish(ChangesDone{changes->ticket, fail(Errc::unavailable, why), {}});
            }
        }
    }
}

std::chrono::steady_clock::time_point Executor::next_freeze() {
    const std::lock_guard machine(machine_mutex_);
    const std::optional<std::uint64_t> due_us = driver_.next_freeze_us();
    return due_us ? steady_time_of(*due_us) : std::chrono::steady_clock::time_point::max();
}

bool Executor::run_here(ExecutorTask& task) {
    if (!options_.short_tasks_here || unfinished_.load(std::memory_order_acquire) > 0) {
        return false;
    }
    std::unique_lock machine(machine_mutex_, std::try_to_lock);
    const auto begin = std::chrono::steady_clock::now();
    if (!machine || driver_.is_halted() || begin < not_here_yet_ ||
        !std::visit([this](const auto& one) { return is_short(one); }, task)) {
        return false;
    }
    const bool was_written = machine_.overlay_bytes() == 0;
    here_ = true;
    std::visit([this](auto& one) { handle(one); }, task);
    here_ = false;
    const auto end = std::chrono::steady_clock::now();
    // The time alone does not show that a task is too slow for the loop, because the loop may have been preempted.
    unchecked_time_ += end - begin;
    if (unchecked_time_ > fault_check_interval) {
        if (const long faults = options_.major_faults(); std::exchange(loop_faults_, faults) != faults) {
            not_here_yet_ = end + not_here_for;
        }
        unchecked_time_ = {};
    }
    const bool is_to_write = was_written && machine_.overlay_bytes() > 0;
    machine.unlock();
    if (is_to_write) {
        submit(WrittenTask{});  // Wakes the executor thread, which is sleeping without a deadline.
    }
    return true;
}

// A block is short only if it touches a few keys. Even a small transaction can read the whole state, and a
// lease expiry or a compaction can delete thousands of records.
bool Executor::is_short(const ExecuteTask& task) const {
    const consensus::Block& block = *task.block;
    if (block.body->size() > short_task_bytes || machine_.freeze_due() ||
        machine_.overlay_bytes() >= driver_.overlay_bytes_max() / 2 || machine_.has_work_behind(block.header.hlc) ||
        (machine_.overlay_bytes() > short_freeze_bytes && driver_.is_freeze_due())) {
        return false;
    }
    return touches_few_keys(block);
}

bool Executor::is_short(const AdmitTask& task) const {
    return task.envelope->bytes.size() <= short_admission_bytes;
}

bool Executor::is_short(const ReadTask& task) const {
    const auto* range = std::get_if<kvstore::Range>(&task.request.query);
    return range != nullptr && is_lookup(*range);
}

void Executor::finish(ExecutorResult&& result) {
    if (here_) {
        results_.put(std::move(result));
    } else {
        results_.push(std::move(result));
    }
}

void Executor::handle(ExecuteTask& task) {
    while (driver_.awaits_checkpoint()) {
        drop_written(true);
        driver_.freeze_if_due();
    }
    if (driver_.is_halted()) {
        return;  // The block stays in the log.
    }
    const auto begin = std::chrono::steady_clock::now();
    const std::size_t bytes_before = machine_.overlay_bytes();
    std::optional<kvstore::ExecutedBlock> executed = driver_.execute(*task.block, task.changes, options_.witness);
    if (!executed) {
        return;
    }
    execute_durations_.add(std::chrono::steady_clock::now() - begin);
    std::uint64_t work_units = 0;
    for (const kvstore::Replies& replies : executed->replies) {
        work_units += replies.work_units;
    }
    if (here_ && work_units > short_block_work_units) {
        not_here_yet_ = std::chrono::steady_clock::now() + not_here_for;
    }
    finish(std::move(*executed));
    may_thaw_ = machine_.may_thaw();
    overlay_bytes_.store(machine_.overlay_bytes(), std::memory_order_relaxed);
    slow_down(bytes_before);
    drop_written(false);
    driver_.freeze_if_due();
    while (driver_.is_overfull()) {
        drop_written(true);  // the disk is slower than the cluster: execution waits
        driver_.freeze_if_due();
    }
}

// Does not throttle while the writer waits for disk space, because one of the next blocks may be the compaction that
// frees it.
void Executor::slow_down(std::size_t bytes_before) {
    if (!driver_.is_flushing() || here_ || stopping_ || written_.size() > 0 || shortage_.is_there()) {
        return;
    }
    const std::size_t bytes = machine_.overlay_bytes();
    const BlocksLeft left{bytes - std::min(bytes, bytes_before), bytes - std::min(bytes, frozen_bytes_),
                          driver_.overlay_bytes_max(), machine_.executed().value, options_.checkpoints};
    const auto writing_for = std::chrono::steady_clock::now() - steady_time_of(driver_.last_freeze_us());
    std::this_thread::sleep_until(last_block_ + block_spacing(writing_for, left));
    last_block_ = std::chrono::steady_clock::now();
}

void Executor::handle(AdmitTask& task) {
    Result<kvstore::AdmissionResult> result = driver_.admit(*task.envelope);
    finish(AdmitDone{task.link, std::move(task.envelope), std::move(result)});
}

// An error marks nothing, so the envelope's real admission check reports it. What does not fit one slice is left to a
// later task.
void Executor::handle(ScreenTask& task) {
    const auto end = std::chrono::steady_clock::now() + requests_slice;
    for (const std::shared_ptr<ScreenedEnvelope>& each : task.envelopes) {
        if (failed_ || std::chrono::steady_clock::now() > end) {
            return;
        }
        const Result<kvstore::AdmissionResult> result = machine_.admit(each->envelope);
        each->is_obsolete = result && result->verdict != kvstore::Admission::admit;
    }
}

void Executor::handle(ReadTask& task) {
    if (task.connection && task.connection->expired()) {
        return finish(ReadDone{task.link, std::move(task.request), task.lock,
                               fail(Errc::unavailable, "the client's connection has closed")});
    }
    if (!here_ && task.charge && task.queued < task.charge->payer().account->reads_refused_before) {
        const char* why = "this client or its organization has too many large reads queued; try again";
        return finish(ReadDone{task.link, std::move(task.request), task.lock, fail(Errc::unavailable, why),
                               std::move(task.charge), true});
    }
    const bool is_timed = !is_short(task);  // Reading the CPU clock is a system call.
    const CpuTime began = is_timed ? thread_cpu_time() : CpuTime();
    const auto took = [is_timed, began] { return is_timed ? thread_cpu_time() - began : CpuTime(); };
    const auto delays_writes = [&] {
        return task.gives_way && task.charge && waiting_blocks_ + waiting_admissions_ > 0 && took() >= long_work;
    };
    bool gave_way = false;
    const auto must_give_way = [&] {
        gave_way = delays_writes() &&
                   std::chrono::steady_clock::now() < task.charge->payer().account->reads_give_way_until.load();
        return gave_way;
    };
    Result<kvstore::ReadAnswer> answer = driver_.read(task.client, task.request, std::cref(must_give_way));
    if (!gave_way && delays_writes()) {
        task.charge->payer().account->reads_give_way_until =
            std::chrono::steady_clock::now() + give_way_min + give_way_factor * took();
    }
    const std::size_t bytes = answer ? answer->result.size() : 0;
    answer_bytes_.fetch_add(bytes, std::memory_order_relaxed);
    const std::size_t full_bytes = answer ? bytes + answer->withheld_bytes : 0;
    if (here_ && full_bytes > short_answer_bytes) {
        not_here_yet_ = std::chrono::steady_clock::now() + not_here_for;
    }
    rest_after(task.charge, flow_of(task), took(), full_bytes);
    finish(
        ReadDone{task.link, std::move(task.request), task.lock, std::move(answer), std::move(task.charge), gave_way});
}

void Executor::handle(ChangesTask& task) {
    if (!machine_.may_query(task.client, range_of(task.query))) {
        finish(ChangesDone{
            task.ticket, fail(Errc::permission, "this client does not have permission to read these keys"), {}, task});
        return;
    }
    const CpuTime began = thread_cpu_time();
    Result<kvstore::ChangePage> page = driver_.changes(task.query);
    const std::size_t bytes = page ? bytes_in(*page) : 0;
    answer_bytes_.fetch_add(bytes, std::memory_order_relaxed);
    rest_after(task.charge, {principal_of(task.charge), history_lane}, thread_cpu_time() - began, bytes);
    finish(ChangesDone{task.ticket, std::move(page), machine_.revision(), std::nullopt, bytes});
}

void Executor::start_flush(kvstore::Durability durability) {
    frozen_bytes_ = machine_.overlay_bytes();
    to_write_.push(durability);
}

void Executor::drop_written(bool wait) {
    if (!driver_.is_flushing() || (!wait && written_.size() == 0)) {
        return;
    }
    awaits_writer_ = wait;
    const std::deque<Flushed> written = written_.take();
    awaits_writer_ = false;
    if (written.empty()) {
        return;
    }
    may_thaw_ = false;
    driver_.flushed(written.back());
    overlay_bytes_.store(machine_.overlay_bytes(), std::memory_order_relaxed);
    durable_height_.store(machine_.durable_height().value, std::memory_order_relaxed);
}

void Executor::run_writer() {
    name_this_thread("state writer");
    if (takes(FastPath::paced_state)) {
        kvstore::pace_writes();
    }
    std::chrono::steady_clock::time_point keepers_turn_ends;
    while (!to_write_.stopped()) {
        for (const kvstore::Durability durability : to_write_.take()) {
            give_way_to_keeper(keepers_turn_ends);
            const auto begin = std::chrono::steady_clock::now();
            const Flushed done = write_frozen(durability);
            const auto took = std::chrono::steady_clock::now() - begin;
            write_durations_.add(took);
            keepers_turn_ends = took < long_write ? begin : begin + 2 * took;
            written_.push(done);
            submit(WrittenTask{});
        }
    }
}

// The store allows only one writer at a time. If the StateKeeper got just one short step between two long flushes, a
// checkpoint's root would not be ready when it is due, and the cluster would stall. So the keeper gets as much time as
// the last flush took.
void Executor::give_way_to_keeper(std::chrono::steady_clock::time_point until) const {
    while (options_.keeper_works != nullptr && *options_.keeper_works && !stopping_ &&
           std::chrono::steady_clock::now() < until) {
        std::this_thread::sleep_for(look_at_keeper_every);
    }
}

Flushed Executor::write_frozen(kvstore::Durability durability) {
    for (bool is_retry = false;; is_retry = true) {
        const Flushed done = driver_.flush(durability, is_retry);
        if (done == Flushed::whole) {
            shortage_.ends();
        }
        if (done != Flushed::no_space) {
            return done;
        }
        shortage_.goes_on();
        if (may_thaw_) {
            return done;
        }
        disk_space_.wait([this] { return stopping_ || failed_; });
    }
}

void Executor::final_write() {
    while (driver_.is_flushing()) {
        drop_written(true);
    }
    if (failed_) {
        return;
    }
    if (!driver_.is_halted() && machine_.freeze()) {
        if (write_frozen(kvstore::Durability::synced) != Flushed::whole) {
            return;
        }
        machine_.drop_frozen();
    }
    if (const Result<void> synced = kv_.sync(); !synced) {
        driver_.state_failed("cannot sync the state store", synced.error());
    }
    durable_height_.store(machine_.durable_height().value, std::memory_order_relaxed);
}

}  // namespace loyal::replica
