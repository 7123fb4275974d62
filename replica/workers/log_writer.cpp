#include "replica/workers/log_writer.h"

#include <utility>

#include "base/thread_name.h"
#include "replica/disk/fatal_of.h"

namespace loyal::replica {

namespace {

constexpr std::chrono::milliseconds quick_write{1};

[[noreturn]] void fail_for_good(const Error& error) {
    fatal(fatal_code_of(error.code),
          "cannot write the consensus log, so this replica must stop voting: " + error.message);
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
    while (!queue_.stopped()) {
        std::deque<consensus::Persist> taken = queue_.take();
        if (taken.empty()) {
            continue;
        }
        const std::size_t count = taken.size();
        std::vector<consensus::Persist> group;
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
        const Result<void> prepared = log_.erase_step().and_then([this] { return log_.prepare(); });
        if (!prepared) {
            fail_for_good(prepared.error());
        }
        const std::lock_guard lock(mutex_);
        finished_ += count;
        written_.notify_all();
    }
}

void LogWriter::note_written(std::size_t persists, std::chrono::steady_clock::duration took) {
    durations_.add(took);
    transactions_.fetch_add(1, std::memory_order_relaxed);
    persists_.fetch_add(persists, std::memory_order_relaxed);
    quick_.store(took <= quick_write, std::memory_order_relaxed);
}

// The result is reliable only on the thread that calls write().
bool LogWriter::is_idle() {
    const std::lock_guard lock(mutex_);
    return finished_ == submitted_;
}

bool LogWriter::write_here(const std::vector<consensus::Persist>& group) {
    if (!quick_.load(std::memory_order_relaxed)) {
        return false;
    }
    if (!is_idle()) {
        return false;
    }
    const auto begin = std::chrono::steady_clock::now();
    if (const Result<void> written = log_.append(group); !written) {
        if (written.error().code == Errc::disk_full) {
            return false;  // the thread can wait for room
        }
        fail_for_good(written.error());
    }
    note_written(group.size(), std::chrono::steady_clock::now() - begin);
    return true;
}

// If the log thread has been given work in the meantime, it prepares the log itself after that write.
void LogWriter::prepare_here() {
    if (!is_idle()) {
        return;
    }
    if (const Result<void> prepared = log_.prepare(); !prepared) {
        fail_for_good(prepared.error());
    }
}

void LogWriter::flush() {
    std::unique_lock lock(mutex_);
    written_.wait(lock, [this] { return finished_ == submitted_; });
}

// Returns false if the disk was still full at shutdown. No message that depends on the unwritten records was sent.
bool LogWriter::append(const std::vector<consensus::Persist>& group) {
    for (;;) {
        const Result<void> written = log_.append(group);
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
