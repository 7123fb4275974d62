#include "replica/workers/log_writer.h"

#include <utility>

#include "base/disk_call.h"
#include "base/thread_name.h"
#include "replica/disk/fatal_of.h"

namespace loyal::replica {

namespace {

constexpr std::chrono::milliseconds quick_write{1};
// An inline write wakes no other thread, so the stand-in polls for a blocked one.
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

LogWriter::LogWriter(kvstore::ConsensusLog& log, Inbox<consensus::PersistId>& durable, DiskSpace& disk_space)
    : log_(log), durable_(durable), disk_space_(disk_space), thread_([this] { run(); }) {}

LogWriter::~LogWriter() {
    stop();
}

void LogWriter::stop() {
    {
        const std::lock_guard lock(mutex_);
        stopping_ = true;
    }
    inline_changed_.notify_all();
    disk_space_.wake_waiters();
    queue_.stop();
    if (thread_.joinable()) {
        thread_.join();
    }
    if (stand_in_.joinable()) {
        stand_in_.join();
    }
}

void LogWriter::run() {
    name_this_thread("log");
    while (!queue_.stopped()) {
        std::deque<consensus::Persist> taken = queue_.take();
        if (taken.empty()) {
            continue;
        }
        const std::size_t count = taken.size();
        std::vector<consensus::Persist> group = wait_for_inline_write();
        for (consensus::Persist& one : taken) {
            if (one.id.value != 0) {
                group.push_back(std::move(one));
            }
        }
        const auto begin = std::chrono::steady_clock::now();
        if (append(group)) {
            note_written(group.size(), std::chrono::steady_clock::now() - begin);
            if (!group.empty()) {
                durable_.push(group.back().id);
            }
        }
        const Result<void> prepared =
            on_log_disk([this] { return log_.erase_step().and_then([this] { return log_.prepare(); }); });
        if (!prepared) {
            fail_for_good(prepared.error());
        }
        const std::lock_guard lock(mutex_);
        finished_ += count;
        written_.notify_all();
    }
}

// Keeps queued writes from overtaking a blocked inline write. Returns that write's records if it found the disk full.
std::vector<consensus::Persist> LogWriter::wait_for_inline_write() {
    std::unique_lock lock(mutex_);
    inline_changed_.wait(lock, [this] { return !inline_since_; });
    return std::exchange(unwritten_, {});
}

void LogWriter::note_written(std::size_t persists, std::chrono::steady_clock::duration took) {
    durations_.add(took);
    transactions_.fetch_add(1, std::memory_order_relaxed);
    persists_.fetch_add(persists, std::memory_order_relaxed);
    quick_.store(took <= quick_write, std::memory_order_relaxed);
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

// Returns true if the stand-in has taken over the event loop, after waiting for it to hand the loop back.
bool LogWriter::end_inline(const std::vector<consensus::Persist>& group, bool is_written) {
    std::unique_lock lock(mutex_);
    inline_since_.reset();
    if (!stands_in_) {
        return false;
    }
    if (!is_written) {
        unwritten_ = group;
    } else if (!group.empty()) {
        durable_.push(group.back().id);
    }
    inline_changed_.notify_all();
    inline_changed_.wait(lock, [this] { return !stands_in_; });
    return true;
}

void LogWriter::stand_in_with(std::function<bool()> run_loop_once) {
    const std::lock_guard lock(mutex_);
    run_loop_once_ = std::move(run_loop_once);
    if (!stand_in_.joinable() && !stopping_) {
        stand_in_ = std::thread([this] { stand_in(); });
    }
}

void LogWriter::stand_in() {
    name_this_thread("loop stand-in");
    std::unique_lock lock(mutex_);
    while (!inline_changed_.wait_for(lock, inline_poll_interval, [this] { return stopping_.load(); })) {
        const auto now = std::chrono::steady_clock::now();
        if (!run_loop_once_ || now - inline_since_.value_or(now) < inline_blocked_after) {
            continue;
        }
        stands_in_ = true;
        write({});  // The log thread then completes the blocked write, and flush() waits for it.
        for (bool runs = true; runs && inline_since_;) {
            lock.unlock();
            runs = run_loop_once_();
            lock.lock();
        }
        inline_changed_.wait(lock, [this] { return !inline_since_; });
        stands_in_ = false;
        inline_changed_.notify_all();
    }
}

void LogWriter::flush() {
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
        disk_space_.wait([this] { return stopping_.load(); });
    }
}

}  // namespace loyal::replica
