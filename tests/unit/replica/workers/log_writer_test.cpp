#include "replica/workers/log_writer.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/disk_call.h"
#include "base/fatal.h"
#include "tests/unit/replica/workers/test_log.h"
#include "tests/unit/replica/workers/waiter.h"

namespace loyal::replica {
namespace {

using consensus::PersistId;
using test::TestLog;
using test::Waiter;

const Error no_space{Errc::disk_full, "no space left"};

TEST(WalWriterTest, queued_writes_share_a_transaction_and_are_acknowledged_in_order) {
    Waiter waiter;
    Inbox<PersistId> durable(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    log.hold(true);
    LogWriter writer(*log, durable, room);
    for (std::uint64_t id = 1; id <= 20; ++id) {
        writer.write({PersistId(id), {}});
    }
    log.hold(false);
    std::vector<PersistId> got;
    while (got.empty() || got.back().value < 20) {
        const auto more = waiter.collect(durable, 1);
        ASSERT_FALSE(more.empty());
        got.insert(got.end(), more.begin(), more.end());
    }
    writer.stop();
    EXPECT_TRUE(std::is_sorted(got.begin(), got.end()));
    EXPECT_LE(log.writes(), 3) << "group commit";
    EXPECT_EQ(writer.persists(), 20U);
    EXPECT_EQ(writer.transactions(), static_cast<std::uint64_t>(log.writes()));
}

TEST(WalWriterTest, all_queued_records_are_written_before_the_writer_stops) {
    Waiter waiter;
    Inbox<PersistId> durable(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    LogWriter writer(*log, durable, room);
    for (std::uint64_t id = 1; id <= 100; ++id) {
        writer.write({PersistId(id), {}});
    }
    writer.stop();
    EXPECT_EQ(writer.persists(), 100U);
}

// Nothing of the transaction is there, so nothing was promised: when there is room it is written as if for the first
// time.
TEST(WalWriterTest, a_write_to_a_full_disk_waits_for_space_and_is_not_acknowledged_meanwhile) {
    Waiter waiter;
    Inbox<PersistId> durable(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    log.refuse_writes(no_space);
    LogWriter writer(*log, durable, room);
    const auto begin = std::chrono::steady_clock::now();
    writer.write({PersistId(1), {}});
    while (!writer.waits_for_disk_space()) {
        std::this_thread::yield();
    }
    while (!room.awaited()) {
        std::this_thread::yield();
    }
    EXPECT_TRUE(durable.take().empty());
    if (writer.shortage().lasts()) {
        EXPECT_GE(std::chrono::steady_clock::now() - begin, Shortage::long_after) << "the reserve may still help";
    }
    std::this_thread::sleep_for(Shortage::long_after);
    room.wake_waiters();  // in vain
    EXPECT_TRUE(writer.shortage().lasts());
    log.refuse_writes({});
    room.wake_waiters();
    const auto got = waiter.collect(durable, 1);
    ASSERT_EQ(got.size(), 1U);
    EXPECT_EQ(got[0].value, 1U);
    EXPECT_EQ(log.writes(), 1);
    EXPECT_FALSE(writer.waits_for_disk_space());
    log.refuse_writes(no_space);
    writer.write({PersistId(2), {}});
    while (!writer.waits_for_disk_space()) {
        std::this_thread::yield();
    }
    writer.stop();
    EXPECT_EQ(log.writes(), 1) << "an orderly stop does not wait for a full disk";
    EXPECT_TRUE(durable.take().empty());
}

TEST(WalWriterTest, flush_waits_for_all_writes_and_an_empty_write_is_not_acknowledged) {
    Waiter waiter;
    Inbox<PersistId> durable(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    LogWriter writer(*log, durable, room);
    writer.flush();
    for (std::uint64_t id = 1; id <= 50; ++id) {
        writer.write({PersistId(id), {}});
    }
    writer.write({});
    writer.flush();
    EXPECT_EQ(writer.persists(), 50U);
    const auto ids = durable.take();
    ASSERT_FALSE(ids.empty());
    EXPECT_EQ(ids.back().value, 50U);
}

// Whoever flushed appends to the log itself, and that takes one writing thread.
TEST(WalWriterTest, preparing_the_log_for_the_next_write_delays_flush_but_not_acknowledgements) {
    Waiter waiter;
    Inbox<PersistId> durable(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    log.prepare_for(std::chrono::milliseconds(200));
    LogWriter writer(*log, durable, room);
    {
        const std::lock_guard closed(log.prepare_gate);
        writer.write({PersistId(1), {}});
        EXPECT_EQ(waiter.collect(durable, 1).size(), 1U);
        EXPECT_EQ(log.prepared(), 0);
    }
    writer.flush();
    EXPECT_EQ(log.prepared(), 1);
}

// To hand over one short write and to be told takes as long as the write.
TEST(WalWriterTest, writes_run_on_the_calling_thread_only_while_the_queue_is_empty_and_the_disk_is_fast) {
    Waiter waiter;
    Inbox<PersistId> durable(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    LogWriter writer(*log, durable, room);
    ASSERT_EQ(writer.write_here({{PersistId(1), {}}}), LogWriter::Inline::written);
    EXPECT_EQ(log.writes(), 1);
    EXPECT_EQ(writer.persists(), 1U);
    EXPECT_EQ(log.prepared(), 0);
    writer.prepare_here();
    EXPECT_EQ(log.prepared(), 1);
    EXPECT_TRUE(durable.take().empty()) << "the caller knows";

    log.refuse_writes(no_space);
    EXPECT_EQ(writer.write_here({{PersistId(2), {}}}), LogWriter::Inline::refused) << "the thread can wait for room";
    log.refuse_writes({});
    log.hold(true);
    writer.write({PersistId(2), {}});
    EXPECT_EQ(writer.write_here({{PersistId(3), {}}}), LogWriter::Inline::refused) << "it would overtake another one";
    writer.prepare_here();
    EXPECT_EQ(log.prepared(), 1) << "the thread has the log";
    while (DiskCall::pending().empty()) {  // The delay counts only once the thread has begun the write.
        std::this_thread::yield();
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
    log.hold(false);
    writer.flush();
    EXPECT_EQ(writer.write_here({{PersistId(3), {}}}), LogWriter::Inline::refused) << "the disk was slow just now";
    writer.write({PersistId(3), {}});
    writer.flush();
    EXPECT_EQ(writer.persists(), 3U);
}

TEST(WalWriterTest, another_thread_runs_the_event_loop_while_an_inline_write_is_blocked) {
    for (const bool flushes : {false, true}) {
        Waiter waiter;
        Inbox<PersistId> durable(waiter.wake_signal);
        TestLog log;
        DiskSpace room;
        LogWriter writer(*log, durable, room);
        int turns = 0;
        writer.stand_in_with([&] {
            if (++turns == 1) {
                EXPECT_EQ(writer.write_here({{PersistId(2), {}}}), LogWriter::Inline::refused);
                writer.write({PersistId(2), {}});
                return true;
            }
            EXPECT_TRUE(durable.empty());
            EXPECT_EQ(DiskCall::pending().size(), 1U);
            log.hold(false);
            if (flushes) {
                writer.flush();
                EXPECT_EQ(writer.persists(), 2U);
            }
            return false;
        });
        log.hold(true);
        EXPECT_EQ(writer.write_here({{PersistId(1), {}}}), LogWriter::Inline::deferred);
        EXPECT_EQ(turns, 2);
        writer.flush();
        EXPECT_EQ(durable.take(), (std::vector{PersistId(1), PersistId(2)}));
    }
}

TEST(WalWriterTest, a_blocked_inline_write_that_finds_the_disk_full_is_repeated_before_later_writes) {
    Waiter waiter;
    Inbox<PersistId> durable(waiter.wake_signal);
    TestLog log;
    DiskSpace room;
    LogWriter writer(*log, durable, room);
    writer.stand_in_with([&] {
        writer.write({PersistId(2), {}});
        log.hold(false);
        return false;
    });
    log.hold(true);
    log.refuse_writes(no_space);
    EXPECT_EQ(writer.write_here({{PersistId(1), {}}}), LogWriter::Inline::deferred);
    EXPECT_TRUE(durable.empty());
    while (!room.awaited()) {
        std::this_thread::yield();
    }
    log.refuse_writes({});
    room.wake_waiters();
    writer.flush();
    EXPECT_EQ(writer.persists(), 2U);
    const std::vector<PersistId> ids = durable.take();  // The two may share a sync.
    ASSERT_FALSE(ids.empty());
    EXPECT_EQ(ids.back(), PersistId(2));
}

TEST(WalWriterDeathTest, the_process_exits_with_a_fatal_io_error_if_a_log_write_fails) {
    ::testing::FLAGS_gtest_death_test_style = "threadsafe";
    EXPECT_EXIT(
        {
            WakeSignal wake_signal([] {});
            Inbox<PersistId> durable(wake_signal);
            TestLog log;
            log.refuse_writes(Error{Errc::io, "input/output error"});
            DiskSpace room;
            LogWriter writer(*log, durable, room);
            writer.write({PersistId(1), {}});
            writer.stop();
        },
        ::testing::ExitedWithCode(static_cast<int>(FatalCode::io)), "fatal: io");
}

}  // namespace
}  // namespace loyal::replica
