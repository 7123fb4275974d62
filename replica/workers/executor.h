// Executor is the thread that owns the state machine. It executes committed blocks in order, runs admission checks on
// envelopes, and serves reads. Blocks go first. Between them, the principals take turns with their admission checks and
// reads, which therefore see the state of a block that was submitted later. The Scheduler limits how many of them each
// party submits. While the thread is idle, the event loop may run a short task inline (run_here), which is cheaper than
// dispatching it.
//
// Executed changes first accumulate in memory, in a layer called the overlay. Periodically the accumulated changes are
// frozen (made read-only), and a second thread, the writer, flushes them to the state store. StateDriver decides
// when; this class adds the threads and their queues.
//
// If the state turns out to be corrupt, the executor reports StateFailed once and then stops executing, reading and
// writing. An I/O error makes the process exit.
#pragma once

#include <map>
#include <mutex>
#include <thread>
#include <variant>

#include "consensus/messages.h"
#include "crypto/verified.h"
#include "kvstore/operation/quota_use.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/store/store.h"
#include "replica/shares/account.h"
#include "replica/shares/fair_queue.h"
#include "replica/shares/screen_task.h"
#include "replica/state/state_driver.h"
#include "replica/workers/disk_space.h"
#include "replica/workers/durations.h"
#include "replica/workers/inbox.h"
#include "replica/workers/work_queue.h"
#include "wire/client_messages.h"

namespace loyal::replica {

struct ExecuteTask {
    consensus::BlockPtr block;
    kvstore::Changes changes = kvstore::Changes::listed;
};
struct AdmitTask {
    std::uint64_t link = 0;
    crypto::Verified<consensus::Envelope> envelope;
    ChargePtr charge = nullptr;
};
struct ReadTask {
    std::uint64_t link = 0;
    consensus::ClientId client;
    wire::Read request;
    consensus::Height lock;
    ChargePtr charge = nullptr;
    // If true, the read may be given up once it has run for long while a block or an admission check waits. The backup
    // replicas would otherwise blame the primary for a delay that a client has caused there alone (rule T7).
    bool gives_way = false;
    // Expires once the client's connection has closed. The read is then refused without being run.
    std::optional<std::weak_ptr<const void>> connection = std::nullopt;
    std::chrono::steady_clock::time_point queued =
        std::chrono::steady_clock::time_point::max();  // Set by the executor.
};
struct ChangesTask {
    consensus::ClientId client;
    std::uint64_t ticket = 0;
    kvstore::ChangeQuery query;
    ChargePtr charge = nullptr;
};
// An empty task that wakes the executor thread, for example when a flush of the state has finished.
struct WrittenTask {};
using ExecutorTask = std::variant<ExecuteTask, AdmitTask, ScreenTask, ReadTask, ChangesTask, WrittenTask>;

struct AdmitDone {
    std::uint64_t link = 0;
    crypto::Verified<consensus::Envelope> envelope;
    Result<kvstore::AdmissionResult> result;
};
struct ReadDone {
    std::uint64_t link = 0;
    wire::Read request;
    consensus::Height lock;
    Result<kvstore::ReadAnswer> answer;
    ChargePtr charge = nullptr;
    bool is_throttled = false;  // True if the read was refused because of its party's CPU limit, or gave way.
};
struct ChangesDone {
    std::uint64_t ticket = 0;
    Result<kvstore::ChangePage> page;
    kvstore::Revision revision;  // Revision of the state that the changes were read from.
    std::optional<ChangesTask> denied = {};
    std::size_t bytes = 0;  // The size of the page's keys and values.
};
// Reports that the state is corrupt. It is sent only once; later reads fail with Errc::unavailable.
struct StateFailed {
    Error error;
};
using ExecutorResult = std::variant<kvstore::ExecutedBlock, AdmitDone, ReadDone, ChangesDone, StateFailed>;

// Returns how often the calling thread has waited for the disk to read a page of mapped memory.
[[nodiscard]] long count_major_faults();

struct ExecutorOptions {
    // Returns executor options suited to a disk of this size. They limit the amount of unflushed changes, so that a
    // flush easily fits into the space that the replica reserves for when the disk is full.
    [[nodiscard]] static ExecutorOptions for_disk(std::uint64_t total_bytes);

    FlushLimits flush = {};
    // If true, the event loop may run short executor tasks itself (run_here). If false, all tasks go to the executor
    // thread.
    bool short_tasks_here = true;
    consensus::CheckpointGrid checkpoints = {};
    // Points to a flag that is true while the background thread (StateKeeper) needs to write to the state store for a
    // checkpoint. The thread that flushes the state checks the flag and lets the background thread go first. May be
    // null.
    const std::atomic<bool>* keeper_works = nullptr;
    // Observer that is notified of every executed block, or null. The caller must already have told it where execution
    // starts, with ExecutionWitness::begins_at().
    ExecutionWitness* witness = nullptr;
    long (*major_faults)() = count_major_faults;  // Tests replace this function to simulate a cold page cache.
};

class Executor final : private ExecutionPort {
 public:
    // All references must outlive this object. No other code may use `machine` until stop() returns.
    Executor(kvstore::StateMachine& machine, kvstore::Store& kv, Inbox<ExecutorResult>& results, DiskSpace& disk_space,
             ExecutorOptions options);
    ~Executor() override;
    Executor(const Executor&) = delete;
    Executor& operator=(const Executor&) = delete;

    void submit(ExecutorTask task);
    // Tries to run a task directly on the event loop instead of the executor thread. This is done only if the task is
    // short, cannot block, and no other task is queued. Returns true if the task ran; its result is then in the result
    // inbox, and no wakeup is sent. If it returns false, the caller must submit() the task.
    [[nodiscard]] bool run_here(ExecutorTask& task);
    // Finishes the queued tasks, flushes the state to disk and syncs it. It does not wait on a full disk: blocks whose
    // changes do not fit are replayed from the log at the next start.
    void stop();
    // Turns the executor's space-saving mode on or off. The mode is used when the disk is nearly full. Normally the old
    // value of an overwritten record is kept so that earlier checkpoints stay readable, but in this mode it is
    // discarded. May be called from any thread.
    void save_disk_space(bool spare) { sparing_.store(spare, std::memory_order_relaxed); }
    // Stops without writing anything more. Used when the state is discarded.
    void abandon();

    // Reports that the event loop has sent or discarded a read result or a page of changes of size `bytes`. The
    // executor serves no reads while too many bytes of results wait for that.
    void answer_taken(std::size_t bytes);

    [[nodiscard]] std::size_t waiting() const { return queue_.size(); }
    [[nodiscard]] std::size_t waiting_blocks() const { return waiting_blocks_.load(std::memory_order_relaxed); }
    // Returns the organizations' use of their quotas. It never waits for the executor, so the result may be a moment
    // old. Only the event loop may call it.
    [[nodiscard]] std::vector<kvstore::QuotaUse> quota_use() const;
    // Returns the lock idle time (kvstore/state/locks.h), which is as recent as the last quota_use().
    [[nodiscard]] std::uint64_t lock_idle_ms() const { return lock_idle_ms_; }
    [[nodiscard]] std::size_t overlay_bytes() const { return overlay_bytes_.load(std::memory_order_relaxed); }
    // Returns the object that tracks whether, and for how long, a full disk has blocked flushing the state. The
    // unflushed blocks are still safe in the log.
    [[nodiscard]] const Shortage& shortage() const { return shortage_; }
    // Returns true if the executor can execute more blocks in memory without waiting for a flush.
    [[nodiscard]] bool holds_more() const {
        return !awaits_writer_.load(std::memory_order_relaxed) && overlay_bytes() < driver_.overlay_bytes_max();
    }
    [[nodiscard]] std::uint64_t durable_height() const { return durable_height_.load(std::memory_order_relaxed); }
    [[nodiscard]] const Durations& write_durations() const { return write_durations_; }
    [[nodiscard]] const Durations& execute_durations() const { return execute_durations_; }

 private:
    // Methods of the ExecutionPort interface.
    [[nodiscard]] std::uint64_t monotonic_us() const override;
    [[nodiscard]] bool is_sparing() const override { return sparing_; }
    [[nodiscard]] bool is_stopping() const override { return stopping_; }
    [[nodiscard]] bool has_failed() const override { return failed_; }
    void start_flush(kvstore::Durability durability) override;
    void state_corrupt(const Error& error) override;
    void exit_with(const Error& error) override;

    void run();
    void take_task(ExecutorTask& task);
    [[nodiscard]] bool may_serve_reads() const {
        return answer_bytes_.load(std::memory_order_relaxed) <= limits::read_answers_bytes_max;
    }
    void serve(FairQueue<ExecutorTask>& tasks, std::chrono::steady_clock::duration slice);
    [[nodiscard]] Flow flow_of(const ReadTask& task) const;
    void rest_after(const ChargePtr& charge, const Flow& flow, CpuTime took, std::size_t answer_bytes);
    void end_rests(std::chrono::steady_clock::time_point until);
    void refuse_waiting_tasks();
    // Precondition: `machine_mutex_` is held.
    void copy_quota_use() const;
    [[nodiscard]] std::chrono::steady_clock::time_point next_freeze();
    void run_writer();
    void give_way_to_keeper(std::chrono::steady_clock::time_point until) const;
    void slow_down(std::size_t bytes_before);
    [[nodiscard]] Flushed write_frozen(kvstore::Durability durability);
    void handle(ExecuteTask& task);
    void handle(AdmitTask& task);
    void handle(ScreenTask& task);
    void handle(ReadTask& task);
    void handle(ChangesTask& task);
    void handle(WrittenTask&) {}
    void finish(ExecutorResult&& result);
    [[nodiscard]] bool is_short(const ExecuteTask& task) const;
    [[nodiscard]] bool is_short(const AdmitTask& task) const;
    [[nodiscard]] bool is_short(const ScreenTask&) const { return false; }
    [[nodiscard]] bool is_short(const ReadTask& task) const;
    [[nodiscard]] bool is_short(const ChangesTask&) const { return false; }
    [[nodiscard]] bool is_short(const WrittenTask&) const { return false; }
    // Collects the result of the writer's flush, and frees the flushed changes. If `wait` is true, blocks until the
    // flush has finished.
    void drop_written(bool wait);
    void final_write();

    kvstore::StateMachine& machine_;
    kvstore::Store& kv_;
    Inbox<ExecutorResult>& results_;
    DiskSpace& disk_space_;
    ExecutorOptions options_;
    WorkQueue<ExecutorTask> queue_;
    FairQueue<ExecutorTask> admissions_, reads_;  // Only the executor thread uses these queues.
    // The blocked flows of `reads_`, by the time at which they resume. Only the executor thread uses it.
    std::multimap<std::chrono::steady_clock::time_point, Flow> resting_;
    // Number of submitted tasks that an inline task must not overtake: those in `queue_`, and admission checks.
    std::atomic<std::size_t> unfinished_{0};
    std::atomic<std::size_t> waiting_blocks_{0}, waiting_admissions_{0};
    mutable std::mutex quota_mutex_;
    mutable std::vector<kvstore::QuotaUse> quota_use_;  // Guarded by `quota_mutex_`.
    mutable std::atomic<std::uint64_t> lock_idle_ms_ = 0;
    // Guards the state machine and all members below, except atomics and queues. It is held by the executor thread, or
    // by the event loop in run_here().
    mutable std::mutex machine_mutex_;
    StateDriver driver_;
    bool here_ = false;  // True while the event loop is running a task inline.
    // Earliest time at which the event loop may again run an executor task itself. After such a task has blocked the
    // loop on disk I/O or copied a large value, all tasks go to the executor thread until this time.
    std::chrono::steady_clock::time_point not_here_yet_;
    // The event loop's last known count of major page faults, and its time in inline tasks since that count.
    long loop_faults_ = 0;
    std::chrono::steady_clock::duration unchecked_time_{};
    std::chrono::steady_clock::time_point last_block_;
    std::size_t frozen_bytes_ = 0;
    WorkQueue<kvstore::Durability> to_write_;  // Flush requests for the writer thread.
    WorkQueue<Flushed> written_;
    std::atomic<bool> may_thaw_{false};
    std::atomic<bool> awaits_writer_{false};
    std::atomic<bool> stopping_{false};
    std::atomic<bool> failed_{false};  // Set by either thread when the state is found corrupt, and by abandon().
    std::atomic<bool> sparing_{false};
    Shortage shortage_;
    std::atomic<std::size_t> answer_bytes_{0};  // Total size of the read results waiting in the inbox.
    std::atomic<std::size_t> overlay_bytes_{0};
    std::atomic<std::uint64_t> durable_height_{0};
    Durations write_durations_;
    Durations execute_durations_;
    std::thread writer_;
    std::thread thread_;
};

}  // namespace loyal::replica
