#include "base/log_queue.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <thread>

#include "base/files.h"
#include "base/log_rate_limit.h"

namespace loyal {
namespace {

class LoggerQueueTest : public ::testing::Test {
 protected:
    void SetUp() override {
        std::array<int, 2> ends{};
        ASSERT_EQ(::pipe2(ends.data(), O_CLOEXEC), 0);
        reader_ = FileHandle(ends[0]);
        writer_ = FileHandle(ends[1]);
    }
    [[nodiscard]] LogQueue::Options options(std::chrono::milliseconds stall = std::chrono::minutes(1)) const {
        return {writer_.get(), [](std::uint64_t count) { return "gap " + std::to_string(count) + "\n"; }, 100, stall};
    }
    void fill_pipe() {
        const std::string filler(static_cast<std::size_t>(::fcntl(writer_.get(), F_GETPIPE_SZ)), '.');
        ASSERT_EQ(write_all(writer_.get(), view_of(filler)), 0);
    }
    // Returns what arrives up to and including `last`, without the filler.
    std::string read_until(const std::string& last) {
        std::string text;
        std::array<char, 4096> buffer{};
        while (!text.ends_with(last)) {
            const ssize_t got = ::read(reader_.get(), buffer.data(), buffer.size());
            if (got <= 0) {
                break;
            }
            text.append(buffer.data(), static_cast<std::size_t>(got));
        }
        std::erase(text, '.');
        return text;
    }

    FileHandle reader_, writer_;
};

TEST_F(LoggerQueueTest, a_stalled_reader_does_not_block_logging_and_dropped_lines_are_reported) {
    fill_pipe();
    LogQueue queue(options(std::chrono::milliseconds(1)));
    queue.push("first\n");
    while (!queue.is_stalled()) {
        std::this_thread::yield();
    }
    for (int i = 1000; i < 2000; ++i) {
        queue.push("line " + std::to_string(i) + "\n");
    }
    EXPECT_EQ(queue.dropped(), 990U);
    EXPECT_FALSE(queue.drain());
    EXPECT_TRUE(read_until("line 1999\n").starts_with("first\ngap 990\nline 1990\n"));
}

TEST_F(LoggerQueueTest, no_log_line_is_dropped_when_a_non_blocking_output_pipe_is_temporarily_full) {
    fill_pipe();
    ASSERT_EQ(::fcntl(writer_.get(), F_SETFL, O_NONBLOCK), 0);
    LogQueue queue(options(std::chrono::milliseconds(1)));
    queue.push("one\n");
    while (!queue.is_stalled() && queue.dropped() == 0) {
        std::this_thread::yield();
    }
    ASSERT_EQ(queue.dropped(), 0U);
    EXPECT_EQ(read_until("one\n"), "one\n");
}

TEST_F(LoggerQueueTest, logging_resumes_when_the_descriptor_of_a_stalled_pipe_is_redirected) {
    fill_pipe();
    LogQueue queue(options(std::chrono::milliseconds(20)));
    queue.push("one\n");
    while (!queue.is_stalled()) {
        std::this_thread::yield();
    }
    const FileHandle stalled = std::move(reader_), descriptor = std::move(writer_);
    SetUp();
    ::dup2(writer_.get(), descriptor.get());
    EXPECT_EQ(read_until("one\n"), "one\n");
}

TEST_F(LoggerQueueTest, log_lines_lost_to_a_closed_pipe_or_full_disk_are_counted_and_reported_when_output_recovers) {
    const FileHandle working(::dup(writer_.get())), full(::open("/dev/full", O_WRONLY | O_CLOEXEC));
    std::array<int, 2> broken{};
    ASSERT_EQ(::pipe(broken.data()), 0);
    ::close(broken[0]);
    const FileHandle unread(broken[1]);
    LogQueue queue(options());
    for (const int destination : {unread.get(), full.get()}) {
        ::dup2(destination, writer_.get());
        queue.push("lost\n");
        EXPECT_TRUE(queue.drain());
    }
    EXPECT_EQ(queue.write_through("audit\n"), ENOSPC);
    EXPECT_EQ(queue.dropped(), 2U);
    ::dup2(working.get(), writer_.get());
    queue.push("last\n");
    EXPECT_TRUE(queue.drain());
    EXPECT_EQ(read_until("last\n"), "gap 2\nlast\n");
}

TEST(LoggerRateLimit, each_event_type_is_allowed_a_burst_and_then_a_steady_rate) {
    LogRateLimit limit(std::chrono::seconds(1));
    const LogRateLimit::Clock::time_point now;
    int admitted = 0;
    for (int i = 0; i < LogRateLimit::burst + 7; ++i) {
        admitted += limit.admit("event=peer_up peer=1 address=" + std::to_string(i), now) ? 1 : 0;
    }
    EXPECT_EQ(admitted, LogRateLimit::burst);
    EXPECT_EQ(limit.admit("event=peer_up peer=2", now), 0U);
    EXPECT_EQ(limit.admit("event=stopped", now), 0U);
    EXPECT_EQ(limit.admit("event=peer_up peer=1", now + std::chrono::seconds(1)), 7U);
    EXPECT_FALSE(limit.admit("event=peer_up peer=1", now + std::chrono::seconds(1)));
}

}  // namespace
}  // namespace loyal
