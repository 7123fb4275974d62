#include "base/log_queue.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <climits>
#include <deque>
#include <mutex>
#include <thread>
#include <utility>

#include "base/signals.h"
#include "base/sync/condition_variable.h"
#include "base/thread_name.h"

namespace loyal {
namespace {

constexpr std::size_t last_lines_kept = 16;
constexpr std::chrono::seconds gap_line_retry{1};
constexpr std::chrono::milliseconds drain_poll{20};
constexpr int writable_poll_ms = 200;

}  // namespace

struct LogQueue::State {
    using Clock = std::chrono::steady_clock;

    explicit State(Options chosen) : options(std::move(chosen)) {}

    // Waits until the output accepts data, and returns how many of `wanted` bytes it takes without blocking. A blocked
    // write() would stay with a stalled pipe, whereas each poll() notices that the descriptor has been redirected.
    [[nodiscard]] std::size_t await_writable(std::size_t wanted) const {
        pollfd writable{options.descriptor, POLLOUT, 0};
        while (::poll(&writable, 1, writable_poll_ms) == 0) {
        }
        struct stat file{};
        const bool is_whole = wanted <= PIPE_BUF || (::fstat(options.descriptor, &file) == 0 && S_ISREG(file.st_mode));
        return is_whole ? wanted : PIPE_BUF;
    }

    // Precondition: `output` is held.
    int write_fully(std::string_view text) {
        while (!text.empty()) {
            const ssize_t written = ::write(options.descriptor, text.data(), await_writable(text.size()));
            if (written > 0) {
                is_within_line = text[static_cast<std::size_t>(written) - 1] != '\n';
                text.remove_prefix(static_cast<std::size_t>(written));
            } else if (written == 0 || (errno != EINTR && errno != EAGAIN)) {  // The descriptor may be non-blocking.
                return written == 0 ? EIO : errno;
            }
        }
        return 0;
    }

    // One write per line keeps lines whole in a pipe that several processes share.
    int write_line(std::string_view line) {
        const std::lock_guard lock(output);
        writing_since = Clock::now();
        int error = is_within_line ? write_fully("\n") : 0;
        error = error != 0 ? error : write_fully(line);
        writing_since = Clock::time_point::max();
        return error;
    }

    // Precondition for these two: `mutex` is held.
    std::string pop() {
        std::string line = std::move(lines.front());
        lines.pop_front();
        bytes -= line.size();
        return line;
    }
    void drop_oldest() {
        (void)pop();
        ++dropped;
    }

    void run() {
        name_this_thread("log");
        std::uint64_t reported = 0;
        const auto has_work = [this] { return closed || !lines.empty(); };
        std::unique_lock lock(mutex);
        for (;;) {
            if (dropped == reported) {
                queued.wait(lock, has_work);
            } else {
                queued.wait_for(lock, gap_line_retry, has_work);
            }
            if (closed) {
                return;
            }
            const std::uint64_t gap = dropped - reported;
            const std::string line = lines.empty() ? std::string() : pop();
            is_busy = true;
            lock.unlock();
            if (gap > 0 && write_line(options.gap_line(gap)) == 0) {
                reported += gap;
            }
            if (!line.empty() && write_line(line) != 0) {
                ++dropped;
            }
            lock.lock();
            is_busy = false;
            written_all.notify_all();
        }
    }

    const Options options;
    std::atomic<std::uint64_t> dropped{0};
    std::atomic<Clock::time_point> writing_since{Clock::time_point::max()};

    std::mutex output;            // Held during a write.
    bool is_within_line = false;  // True if a write failed in the middle of a line.

    std::mutex mutex;  // Guards the fields below. Never held during a write.
    ConditionVariable queued, written_all;
    std::deque<std::string> lines;
    std::size_t bytes = 0;
    bool is_busy = false, closed = false;
};

LogQueue::LogQueue(Options options) : state_(std::make_shared<State>(std::move(options))) {
    // The thread inherits the mask. It must not take a signal that another thread waits for, nor die of SIGPIPE.
    const BlockedSignals blocked;
    std::thread([state = state_] { state->run(); }).detach();
}

LogQueue::~LogQueue() {
    const std::lock_guard lock(state_->mutex);
    state_->closed = true;
    state_->queued.notify_one();
}

void LogQueue::push(std::string line) {
    const std::lock_guard lock(state_->mutex);
    while (!state_->lines.empty() && state_->bytes + line.size() > state_->options.bytes_max) {
        state_->drop_oldest();
    }
    state_->bytes += line.size();
    state_->lines.push_back(std::move(line));
    state_->queued.notify_one();
}

int LogQueue::write_through(std::string_view line) {
    return state_->write_line(line);
}

bool LogQueue::drain() {
    const State::Clock::time_point begun = State::Clock::now();
    std::unique_lock lock(state_->mutex);
    while (state_->is_busy || !state_->lines.empty()) {
        const auto waited = State::Clock::now() - begun;
        if (is_stalled() || waited >= 2 * state_->options.stall) {
            return false;
        }
        while (waited >= state_->options.stall && state_->lines.size() > last_lines_kept) {
            state_->drop_oldest();
        }
        state_->written_all.wait_for(lock, drain_poll);
    }
    return true;
}

bool LogQueue::is_stalled() const {
    return state_->writing_since.load() <= State::Clock::now() - state_->options.stall;
}

std::uint64_t LogQueue::dropped() const {
    return state_->dropped;
}

}  // namespace loyal
