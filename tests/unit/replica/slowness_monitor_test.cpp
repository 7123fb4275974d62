// What makes a replica slow: told apart, and not told of a short load.
#include "replica/slowness_monitor.h"

#include <gtest/gtest.h>

#include "replica/operations/disk_watchdog.h"

namespace loyal::replica {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr SlownessMonitor::Time start{seconds(100)};

consensus::Vote vote_of(std::uint16_t voter, std::uint64_t height) {
    consensus::Vote vote;
    vote.voter = consensus::ReplicaIndex(voter);
    vote.prep.height = consensus::Height(height);
    return vote;
}

// Looks once a second, from `start` on, after `second(i)` has happened.
template <class Second>
SlownessReport after(unsigned count, SlownessMonitor& pace, Durations& syncs, const Second& second) {
    SlownessMonitor::ThreadTimes loop;
    for (unsigned i = 0; i <= count; ++i) {
        second(i, loop);
        pace.look(syncs, loop, start + seconds(i));
    }
    return pace.view();
}

TEST(SlownessMonitor, a_disk_is_slow_if_most_syncs_exceed_100_ms) {
    SlownessMonitor pace(4, 1);
    Durations syncs;
    const auto slow = [&](unsigned, SlownessMonitor::ThreadTimes&) {
        syncs.add(milliseconds(150));
        syncs.add(milliseconds(150));
        syncs.add(milliseconds(2));
    };
    EXPECT_FALSE(after(9, pace, syncs, slow).slow_disk) << "not for so long yet";
    EXPECT_TRUE(after(11, pace, syncs, slow).slow_disk);
}

TEST(SlownessMonitor, one_long_sync_does_not_mark_the_disk_as_slow) {
    SlownessMonitor pace(4, 1);
    Durations syncs;
    syncs.add(seconds(20));
    const SlownessReport view = after(12, pace, syncs, [&](unsigned, SlownessMonitor::ThreadTimes&) {
        syncs.add(milliseconds(3));
        syncs.add(milliseconds(3));
    });
    EXPECT_FALSE(view.slow_disk);
}

TEST(SlownessMonitor, a_disk_with_long_syncs_is_reported_as_slow_even_if_only_a_few_syncs_complete) {
    SlownessMonitor pace(4, 1);
    Durations syncs;
    const SlownessReport view = after(12, pace, syncs, [&](unsigned i, SlownessMonitor::ThreadTimes&) {
        if (i % 2 == 0) {
            syncs.add(milliseconds(900));
        }
    });
    EXPECT_TRUE(view.slow_disk);
}

TEST(SlowDiskCallMonitor, a_slow_disk_call_is_reported_while_it_is_pending_and_for_ten_seconds_afterwards) {
    LongDiskCalls calls;
    SlownessMonitor::Time now = start;
    const auto run_until = [&](milliseconds end, const std::vector<DiskCall::Pending>& pending) {
        for (; now <= start + end; now += milliseconds(250)) {
            calls.look(pending, now);
        }
        return calls.worst();
    };
    const std::vector<DiskCall::Pending> pending = {{DiskCall::Target::audit_log, start},
                                                    {DiskCall::Target::consensus_log, start}};
    EXPECT_FALSE(run_until(milliseconds(750), pending));
    EXPECT_EQ(long_call_text(run_until(milliseconds(1'500), pending).value()),
              "a write or sync of the consensus log has been pending for 1.5 s");
    EXPECT_FALSE(run_until(milliseconds(11'250), {}).value().is_pending);
    EXPECT_FALSE(run_until(milliseconds(11'500), {}));
}

TEST(SlowDiskCallMonitor, a_call_on_a_file_other_than_the_log_is_reported_only_after_five_seconds) {
    LongDiskCalls calls;
    for (milliseconds age(0); age <= seconds(5); age += milliseconds(250)) {
        calls.look({{DiskCall::Target::data, start}}, start + age);
        EXPECT_EQ(calls.worst().has_value(), age == seconds(5));
    }
}

TEST(SlowDiskCallMonitor, a_pause_of_the_process_is_not_blamed_on_the_disk) {
    LongDiskCalls calls;
    calls.look({{DiskCall::Target::data, start}}, start);
    calls.look({{DiskCall::Target::data, start}}, start + seconds(30));
    EXPECT_FALSE(calls.worst());
}

TEST(DiskCallTracking, nested_disk_calls_are_tracked_as_only_the_outermost_call) {
    {
        const DiskCall outer(DiskCall::Target::consensus_log);
        const DiskCall inner;
        ASSERT_EQ(DiskCall::pending().size(), 1U);
        EXPECT_EQ(DiskCall::pending()[0].target, DiskCall::Target::consensus_log);
    }
    EXPECT_TRUE(DiskCall::pending().empty());
}

constexpr consensus::Height highest{1'000'000};

TEST(SlownessMonitor, a_peer_that_consistently_votes_later_than_the_other_replicas_is_reported_as_slow) {
    SlownessMonitor pace(4, 1);
    Durations syncs;
    std::uint64_t height = 0;
    const SlownessReport view = after(12, pace, syncs, [&](unsigned i, SlownessMonitor::ThreadTimes&) {
        for (int block = 0; block < 5; ++block) {
            ++height;
            const SlownessMonitor::Time now = start + seconds(i);
            pace.voted(vote_of(0, height), highest, now - milliseconds(300));  // one alone may vote ahead
            pace.voted(vote_of(1, height), highest, now);
            pace.voted(vote_of(1, height), highest, now + milliseconds(500));  // again, to commit it
            pace.voted(vote_of(2, height), highest, now + milliseconds(120));
        }
    });
    EXPECT_EQ(view.vote_late_ms[1], 0U);
    EXPECT_EQ(view.vote_late_ms[2], 120U);
    EXPECT_FALSE(view.vote_late_ms[3]) << "it has not voted";
    EXPECT_EQ(view.slow_peers, (std::vector<bool>{false, false, true, false}));
}

TEST(SlownessMonitor, a_distant_peer_is_slow_only_if_its_round_trip_does_not_explain_the_delay) {
    SlownessMonitor pace(5, 1);
    pace.set_round_trip(2, 250'000);
    pace.set_round_trip(3, 250'000);
    Durations syncs;
    const SlownessReport view = after(12, pace, syncs, [&](unsigned i, SlownessMonitor::ThreadTimes&) {
        const SlownessMonitor::Time now = start + seconds(i);
        pace.voted(vote_of(0, i + 1), highest, now);
        pace.voted(vote_of(1, i + 1), highest, now);
        pace.voted(vote_of(2, i + 1), highest, now + milliseconds(260));
        pace.voted(vote_of(3, i + 1), highest, now + milliseconds(400));
    });
    EXPECT_EQ(view.slow_peers, (std::vector<bool>{false, false, false, true, false}));
}

TEST(SlownessMonitor, one_late_vote_does_not_mark_a_peer_as_slow) {
    SlownessMonitor pace(4, 1);
    Durations syncs;
    const SlownessReport view = after(12, pace, syncs, [&](unsigned i, SlownessMonitor::ThreadTimes&) {
        const SlownessMonitor::Time now = start + seconds(i);
        for (const std::uint16_t peer : {std::uint16_t{0}, std::uint16_t{1}}) {
            pace.voted(vote_of(peer, i + 1), highest, now);
        }
        pace.voted(vote_of(2, i + 1), highest, now + (i == 5 ? seconds(12) : seconds(0)));
    });
    EXPECT_GT(view.vote_late_ms[2], 500U);
    EXPECT_FALSE(view.slow_peers[2]);
}

TEST(SlownessMonitor, votes_of_unknown_replicas_or_for_impossible_heights_are_ignored) {
    SlownessMonitor pace(4, 1);
    pace.voted(vote_of(9, 1), highest, start);
    Durations syncs;
    const SlownessReport view = after(12, pace, syncs, [&](unsigned i, SlownessMonitor::ThreadTimes&) {
        pace.voted(vote_of(3, 1'000 + i), consensus::Height(100), start + seconds(i));
    });
    EXPECT_FALSE(view.vote_late_ms[3]);
}

TEST(SlownessMonitor, reports_the_percentages_of_time_that_the_event_loop_ran_and_waited_for_a_cpu) {
    SlownessMonitor pace(4, 1);
    Durations syncs;
    const SlownessReport view = after(12, pace, syncs, [&](unsigned, SlownessMonitor::ThreadTimes& loop) {
        loop.ran_ns += 300'000'000;
        loop.waited_ns += 450'000'000;
    });
    EXPECT_EQ(view.loop_ran_percent, 30U);
    EXPECT_EQ(view.loop_waited_percent, 45U);
}

}  // namespace
}  // namespace loyal::replica
