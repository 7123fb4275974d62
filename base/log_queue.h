// LogQueue writes lines to a file descriptor on a thread of its own, so that a stalled reader or a hung disk never
// blocks the thread that logs. When the queue is full it drops its oldest lines, which keeps the last lines before an
// exit. Dropped lines, and lines whose write failed, are counted, and reported in the output as soon as it accepts
// data again. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

namespace loyal {

class LogQueue {
 public:
    struct Options {
        int descriptor = 2;
        // Returns the line that reports `count` dropped lines.
        std::function<std::string(std::uint64_t count)> gap_line = {};
        std::size_t bytes_max = std::size_t{1} << 20U;
        // The output is stalled when one write has been blocked for this long.
        std::chrono::milliseconds stall{1'500};
    };

    // Starts the thread, with all signals blocked. Throws std::system_error if that fails.
    explicit LogQueue(Options options);
    // Does not wait for the thread, which discards the queue and exits when its current write returns.
    ~LogQueue();
    LogQueue(const LogQueue&) = delete;
    LogQueue& operator=(const LogQueue&) = delete;

    // Queues a line, which must end with a newline. Never waits for the output.
    void push(std::string line);
    // Writes a line on the calling thread, however long that takes, for a caller that accounts for its own losses.
    // Returns 0, or the errno value of the failed write.
    [[nodiscard]] int write_through(std::string_view line);
    // Waits until the queue is empty, before an exit. Returns false when the output is stalled, or after twice the
    // stall time. If the reader is merely slow, all but the last lines are dropped halfway through.
    bool drain();

    [[nodiscard]] bool is_stalled() const;
    [[nodiscard]] std::uint64_t dropped() const;

 private:
    struct State;
    std::shared_ptr<State> state_;
};

}  // namespace loyal
