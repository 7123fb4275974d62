#include "replica/workers/log_writer.h"

#include <utility>

#include "base/disk_call.h"
#include "base/thread_name.h"
#include "replica/disk/fatal_of.h"

namespace loyal::replica {

namespace {

constexpr std::chrono::milliseconds quick_write{1};
// An inline write does not wake the log thread, so that thread polls for a blocked one.
constexpr std::chrono::milliseconds inline_poll_interval{250}, inline_blocked_after{100};

[[noreturn]] void fail_for_good(const Error& error) {
    fatal(fatal_code_of(error.code),
          "cannot write the consensus log, so this replica must stop voting: " + error.message);
}

template <class Work>
Result<void> on_log_disk(const Work& work) {
    const DiskCall call(DiskCall::Target::consensus_log);
    return work();
}

}  // namespace

LogWriter::LogWriter(kvstore::ConsensusLog& log, Inbox<consensus::PersistId>& durable, DiskSpace& room)
    : log_(log), durable_(durable), room_(room), thread_([this] { run(); }) {}

LogWriter::~LogWriter() {
    stop();
}

void LogWriter::stop() {
    stopping_ = true;
    room_.tell();
    queue_.stop();
    if (thread_.joinable()) {
        thread_.join();
    }
}

void LogWriter::run() {
    name_this_thread("log");
    for (std::int64_t idle_polls = 0; !queue_.stopped();) {
        std::deque<consensus::Persist> taken =
            queue_.take_until(std::chrono::steady_clock::now() + inline_poll_interval);
        if (!taken.empty()) {
            idle_polls = 0;
            write_taken(std::move(taken));
            continue;
        }
        stand_in_if_blocked();
        if (++idle_polls == rest_before_giving_back / inline_poll_interval) {
            give_back_memory();
        }
    }
}

void LogWriter::write_taken(std::deque<consensus::Persist> taken) {
    std::vector<consensus::Persist> group;
    for (consensus::Persist& one : taken) {
        if (one.id.value != 0) {
            group.push_back(std::move(one));
        }
    }
    write_group(group);
    finish(taken.size());
}

void LogWriter::write_group(const std::vector<consensus::Persist>& group) {
    const auto begin = std::chrono::steady_clock::now();
    if (append(group)) {
        note_written(group.size(), std::chrono::steady_clock::now() - begin);
        if (!group.empty()) {
            durable_.push(group.back().id);
        }
    }
}

// Prepares the log for its next append, and counts `count` writes as finished.
void LogWriter::finish(std::size_t count) {
    const Result<void> prepared =
        on_log_disk([this] { return log_.erase_step().and_then([this] { return log_.prepare(); }); });
    if (!prepared) {
        fail_for_good(prepared.error());
    }
    const std::lock_guard lock(mutex_);
    finished_ += count;
    written_.notify_all();
}

void LogWriter::note_written(std::size_t persists, std::chrono::steady_clock::duration took) {
    durations_.add(took);
    transactions_.fetch_add(1, std::memory_order_relaxed);
    persists_.fetch_add(persists, std::memory_order_relaxed);
    quick_.store(took <= quick_write, std::memory_order_relaxed);
}

// The result is reliable only on the thread that runs the event loop.
bool LogWriter::is_idle() {
    const std::lock_guard lock(mutex_);
    return finished_ == submitted_;
}

LogWriter::Inline LogWriter::write_here(const std::vector<consensus::Persist>& group) {
    if (!quick_.load(std::memory_order_relaxed) || !begin_inline()) {
        return Inline::refused;
    }
    const auto begin = std::chrono::steady_clock::now();
    const Result<void> written = on_log_disk([&] { return log_.append(group); });
    if (written) {
        note_written(group.size(), std::chrono::steady_clock::now() - begin);
    } else if (written.error().code != Errc::disk_full) {  // The log thread can wait for disk space.
        fail_for_good(written.error());
    }
    if (end_inline(group, written.has_value())) {
        return Inline::deferred;
    }
    return written ? Inline::written : Inline::refused;
}

// If the log thread has been given work in the meantime, it prepares the log itself after that write.
void LogWriter::prepare_here() {
    if (!begin_inline()) {
        return;
    }
    if (const Result<void> prepared = on_log_disk([this] { return log_.prepare(); }); !prepared) {
        fail_for_good(prepared.error());
    }
    end_inline({}, true);
}

// Returns false if the log is in use.
bool LogWriter::begin_inline() {
    const std::lock_guard lock(mutex_);
    if (finished_ != submitted_ || stands_in_) {
        return false;
    }
    inline_since_ = std::chrono::steady_clock::now();
    return true;
}

// Returns true if the log thread has taken over the event loop, after waiting for it to hand the loop back.
bool LogWriter::end_inline(const std::vector<consensus::Persist>& group, bool is_written) {
    std::unique_lock lock(mutex_);
    inline_since_.reset();
    if (!stands_in_) {
        return false;
    }
    if (!is_written) {
        unfinished_ = group;
    } else if (!group.empty()) {
        durable_.push(group.back().id);
    }
    written_.notify_all();
    written_.wait(lock, [this] { return !stands_in_; });
    return true;
}

void LogWriter::stand_in_with(std::function<bool()> run_loop_once) {
    const std::lock_guard lock(mutex_);
    run_loop_once_ = std::move(run_loop_once);
}

// New writes stay in the queue while this thread runs the loop, so they cannot overtake the blocked one.
void LogWriter::stand_in_if_blocked() {
    std::unique_lock lock(mutex_);
    if (!run_loop_once_ || !inline_since_ || std::chrono::steady_clock::now() - *inline_since_ < inline_blocked_after) {
        return;
    }
    stands_in_ = true;
    unfinished_.emplace();
    ++submitted_;
    for (bool runs = true; runs && inline_since_;) {
        lock.unlock();
        runs = run_loop_once_();
        lock.lock();
    }
    written_.wait(lock, [this] { return !inline_since_; });
    stands_in_ = false;
    written_.notify_all();
    lock.unlock();
    finish_inline();
}

// Waits for the blocked inline write to return, and repeats it if the disk was full.
void LogWriter::finish_inline() {
    std::unique_lock lock(mutex_);
    written_.wait(lock, [this] { return !inline_since_ || !unfinished_; });
    const auto group = std::exchange(unfinished_, std::nullopt);
    lock.unlock();
    if (!group) {
        return;  // flush() has finished it.
    }
    if (!group->empty()) {
        write_group(*group);
    }
    finish(1);
}

void LogWriter::flush() {
    if (std::this_thread::get_id() == thread_.get_id()) {  // The log thread runs the loop, and cannot wait for itself.
        finish_inline();
        while (!is_idle()) {
            write_taken(queue_.take());
        }
        return;
    }
    std::unique_lock lock(mutex_);
    written_.wait(lock, [this] { return finished_ == submitted_; });
}

// Returns false if the disk was still full at shutdown. No message that depends on the unwritten records was sent.
bool LogWriter::append(const std::vector<consensus::Persist>& group) {
    for (;;) {
        const Result<void> written = on_log_disk([&] { return log_.append(group); });
        if (written) {
            shortage_.ends();
            return true;
        }
        if (written.error().code != Errc::disk_full) {
            fail_for_good(written.error());
        }
        shortage_.goes_on();
        if (stopping_) {
            return false;
        }
        room_.wait([this] { return stopping_.load(); });
    }
}

}  // namespace loyal::replica
