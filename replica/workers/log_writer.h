// LogWriter is the thread that writes the consensus log (the WAL). It writes all queued Persist requests in one synced
// transaction (group commit) and reports the ID of the last one.
//
// If the disk is full, the transaction writes nothing and is retried when there is space; the messages that depend on
// it are held back until then. Any other failure makes the process exit, because the contents of the disk are then
// unknown: fsync may report an error only once (docs/internals/storage.md).
//
// While the disk is fast and the queue is empty, the event loop does short writes inline (write_here), because the
// round trip to this thread takes as long as the sync. If such a write blocks, a second thread (the stand-in) runs
// the event loop until the write returns, so that a replica with a hung disk can still report it. The loop therefore
// must not rely on thread identity or thread-local state from one handler to the next.
#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "base/sync/condition_variable.h"
#include "consensus/input_effect.h"
#include "kvstore/log/consensus_log.h"
#include "replica/workers/disk_space.h"
#include "replica/workers/durations.h"
#include "replica/workers/inbox.h"
#include "replica/workers/work_queue.h"

namespace loyal::replica {

class LogWriter {
 public:
    // All references must outlive this object.
    LogWriter(kvstore::ConsensusLog& log, Inbox<consensus::PersistId>& durable, DiskSpace& disk_space);
    ~LogWriter();
    LogWriter(const LogWriter&) = delete;
    LogWriter& operator=(const LogWriter&) = delete;

    // Queues log records for writing. write() and flush() must be called from the event loop.
    //
    // `persist` may be empty. An empty request only lets the log thread continue an unfinished truncation of the log
    // (ConsensusLog::release_below), and its completion is not reported.
    void write(consensus::Persist persist) {
        ++submitted_;
        queue_.push(std::move(persist));
    }
    enum class Inline : std::uint8_t {
        refused,   // The disk is slow or full, or other writes are pending. The caller must use write().
        written,   // The records are durable, and no completion notice is sent.
        deferred,  // The write blocked, and the event loop has run meanwhile. It completes like a call of write().
    };
    // Writes and syncs the log records in `group` on the event loop's thread instead of the log thread.
    [[nodiscard]] Inline write_here(const std::vector<consensus::Persist>& group);
    // Sets the function that the stand-in calls repeatedly while write_here() or prepare_here() is blocked, so those
    // two must be called only between the loop's handlers. The function returns false once the loop has stopped.
    void stand_in_with(std::function<bool()> run_loop_once);
    // Prepares the log for its next append. Call it after each write_here(), once the messages that waited for that
    // write have been sent.
    void prepare_here();
    // Blocks until all queued writes are durable and their completion has been posted to the event loop's inbox. The
    // log thread then does not touch the log until the next write(), so the caller may append to the log directly.
    void flush();
    // Writes the queued records, as far as they fit on the disk, and stops the thread.
    void stop();
    // Returns true while a log write is blocked because the disk is full.
    [[nodiscard]] bool waits_for_disk_space() const { return shortage_.is_there(); }
    [[nodiscard]] const Shortage& shortage() const { return shortage_; }
    [[nodiscard]] std::size_t waiting() const { return queue_.size(); }
    [[nodiscard]] const Durations& durations() const { return durations_; }
    [[nodiscard]] std::uint64_t transactions() const { return transactions_.load(std::memory_order_relaxed); }
    [[nodiscard]] std::uint64_t persists() const { return persists_.load(std::memory_order_relaxed); }

 private:
    void run();
    [[nodiscard]] bool append(const std::vector<consensus::Persist>& group);
    [[nodiscard]] std::vector<consensus::Persist> wait_for_inline_write();
    [[nodiscard]] bool begin_inline();
    bool end_inline(const std::vector<consensus::Persist>& group, bool is_written);
    void stand_in();
    void note_written(std::size_t persists, std::chrono::steady_clock::duration took);

    kvstore::ConsensusLog& log_;
    Inbox<consensus::PersistId>& durable_;
    DiskSpace& disk_space_;
    WorkQueue<consensus::Persist> queue_;
    Durations durations_;
    std::atomic<std::uint64_t> transactions_{0};
    std::atomic<std::uint64_t> persists_{0};
    // True if the last log write was fast enough that the event loop may do the next one itself.
    std::atomic<bool> quick_{true};
    std::uint64_t submitted_ = 0;  // Number of calls to write(). Used only by the thread that runs the event loop.
    std::mutex mutex_;
    ConditionVariable written_, inline_changed_;
    std::uint64_t finished_ = 0;  // Number of queued log writes that have finished. Guarded by `mutex_`.
    // The next four fields are guarded by `mutex_`.
    std::function<bool()> run_loop_once_;
    std::optional<std::chrono::steady_clock::time_point> inline_since_;  // Set during an inline write.
    bool stands_in_ = false;                                             // True while the stand-in runs the event loop.
    std::vector<consensus::Persist> unwritten_;  // The records of a blocked inline write that found the disk full.
    Shortage shortage_;
    std::atomic<bool> stopping_{false};
    std::thread thread_, stand_in_;
};

}  // namespace loyal::replica
