// The timeouts follow the time that votes take (protocol rules T6 and T8), and a Byzantine primary cannot train them.
#include <gtest/gtest.h>

#include <map>

#include "tests/unit/consensus/timed_cluster.h"

namespace loyal::consensus::test::slow_votes {
namespace {

const Members everybody{0, 1, 2, 3};

Shape with_turns_of(std::uint64_t tenure_ms, const std::vector<std::string>& rules_off = {}) {
    Shape shape = shape_of(rules_off, {});
    shape.tune = [=](Options& options) { options.tenure_ms = tenure_ms; };
    return shape;
}

// Runs the cluster for `ms`. Each sync of a replica in `slow` takes `sync_ms`, and covers the writes that preceded it.
void run_with_disks(TimedCluster& timed, const Members& slow, std::uint64_t sync_ms, std::uint64_t ms) {
    struct Sync {
        std::uint64_t ends_ms = 0;
        std::size_t writes = 0;
    };
    std::map<std::size_t, Sync> syncs;
    for (const std::size_t replica : slow) {
        timed.cluster.replicas[replica].auto_persist = false;
    }
    const auto advance_disks = [&] {
        for (const std::size_t replica : slow) {
            Sync& sync = syncs[replica];
            if (timed.now_ms() < sync.ends_ms) {
                continue;
            }
            for (; sync.writes > 0; --sync.writes) {
                timed.cluster.persist_one(replica);
            }
            sync.writes = timed.cluster.replicas[replica].unsynced.size();
            sync.ends_ms = sync.writes > 0 ? timed.now_ms() + sync_ms : 0;
        }
        return false;
    };
    (void)timed.run_until(advance_disks, ms);
}

std::uint64_t primaries_deposed(const TimedCluster& timed) {
    std::uint64_t count = 0;
    for (const std::size_t replica : everybody) {
        for (const PeerSuspicion& peer : timed.cluster.status(replica).suspicion) {
            count += peer.deposed;
        }
    }
    return count;
}

TEST(SlowVoteViewTimeouts, disks_that_all_become_slow_cause_no_timeout) {
    for (const std::uint64_t sync_ms : {300UL, 1'000UL}) {
        const auto times_out = [&](const std::vector<std::string>& off) {
            TimedCluster timed(with_turns_of(8'000, off));
            timed.load = {100, 0, everybody};
            timed.run(2'000);
            run_with_disks(timed, everybody, sync_ms, 40'000);
            EXPECT_GE(timed.highest_view(), View(2));
            return primaries_deposed(timed) > 0;
        };
        expect_rule_matters(times_out, {"T8-disk"});
    }
}

// Every quorum needs a slow disk, but the two replicas with fast ones are enough to replace a primary.
TEST(SlowVoteViewTimeouts, replicas_with_fast_disks_stop_timing_out_when_every_quorum_needs_a_slow_disk) {
    const auto keeps_timing_out = [](std::vector<std::string> off) {
        off.emplace_back("T6-keep");  // It covers slow votes too, but only for 30 s of a turn.
        TimedCluster timed(with_turns_of(15'000, off));
        timed.load = {100, 0, everybody};
        run_with_disks(timed, {2, 3}, 1'000, 60'000);
        const std::uint64_t before = primaries_deposed(timed);
        run_with_disks(timed, {2, 3}, 1'000, 60'000);
        return primaries_deposed(timed) > before;
    };
    expect_rule_matters(keeps_timing_out, {"T8-votes"});
}

// The delay is not in any disk, and no other primary confirms it.
TEST(SlowVoteViewTimeouts, a_doubled_timeout_is_kept_while_commits_need_the_extra_time) {
    const auto keeps_timing_out = [](std::vector<std::string> off) {
        off.insert(off.end(), {"T8-votes", "T7"});
        TimedCluster timed(with_turns_of(0, off));
        timed.load = {0, 1, everybody};
        timed.network = [](const Packet& packet) { return std::optional<std::uint64_t>(is<Vote>(packet) ? 700 : 0); };
        timed.run(15'000);
        const View view = timed.highest_view();
        timed.run(15'000);
        return timed.highest_view() > view;
    };
    expect_rule_matters(keeps_timing_out, {"T6-keep"});
}

TEST(SlowVoteViewTimeouts, a_primary_that_delays_votes_cannot_keep_the_timeout_doubled_forever) {
    TimedCluster timed(with_turns_of(0, {"T8-votes", "T7"}));
    timed.load = {0, 1, everybody};
    timed.network = [](const Packet& packet) { return std::optional<std::uint64_t>(is<Vote>(packet) ? 700 : 0); };
    timed.run(15'000);
    const View view = timed.highest_view();
    EXPECT_TRUE(timed.run_until([&] { return timed.highest_view() > view; }, 40'000));
}

TEST(SlowVoteViewTimeouts, the_view_change_timeout_does_not_grow_if_votes_are_slow_under_only_one_primary) {
    TimedCluster timed(with_turns_of(3'000));
    timed.load = {0, 1, everybody};
    timed.network = [](const Packet& packet) {
        const auto* vote = std::get_if<Vote>(&packet.message);
        return std::optional<std::uint64_t>(vote != nullptr && primary_of(vote->view, 4).value == 0 ? 250 : 0);
    };
    const auto is_longer = [&] { return timed.cluster.status(1).progress_timeout_ms > 400; };
    EXPECT_FALSE(timed.run_until(is_longer, 16'000));
    EXPECT_GE(timed.highest_view(), View(4));
}

TEST(SlowVoteViewTimeouts, the_timeouts_shrink_when_the_disks_are_fast_again) {
    TimedCluster timed(with_turns_of(8'000));
    timed.load = {100, 0, everybody};
    run_with_disks(timed, everybody, 300, 20'000);
    EXPECT_GE(timed.cluster.status(1).progress_timeout_ms, 1'800U);
    run_with_disks(timed, everybody, 0, 25'000);
    EXPECT_EQ(timed.cluster.status(1).progress_timeout_ms, 400U);
}

// ---- The turnaround check (T7) grants the allowance only to the samples that a slow sync or vote has held up.

void make_disks_instant(TimedCluster& timed) {
    for (const std::size_t replica : everybody) {
        while (!timed.cluster.replicas[replica].unsynced.empty()) {
            timed.cluster.persist_one(replica);
        }
        timed.cluster.replicas[replica].auto_persist = true;
    }
}

// Every replica needs `sync_ms` for one sync, and its disk is fast for a second afterwards.
void stall_disks_once(TimedCluster& timed, std::uint64_t sync_ms) {
    run_with_disks(timed, everybody, sync_ms, sync_ms);
    make_disks_instant(timed);
    timed.run(1'000);
}

bool is_replaced_for_delay(TimedCluster& timed, View view, std::uint64_t within_ms) {
    return timed.run_until([&] { return timed.highest_view() > view; }, within_ms) &&
           timed.cluster.status(1).last_time_out == "the primary delays requests";
}

void delay_proposals(TimedCluster& timed, std::size_t primary, std::uint64_t delay_ms) {
    timed.network = [=](const Packet& packet) {
        const bool carries_blocks = is<Propose>(packet) || is<Blocks>(packet);
        return std::optional<std::uint64_t>(carries_blocks && packet.from.value == primary ? delay_ms : 0);
    };
}

TEST(SlowVoteTurnaround, an_earlier_slow_sync_does_not_hide_a_primary_that_delays_proposals) {
    TimedCluster timed(with_turns_of(30'000));
    timed.load = {20, 0, everybody};
    timed.run(1'000);
    stall_disks_once(timed, 200);
    ASSERT_TRUE(timed.all_in(View(0)));
    ASSERT_GT(timed.cluster.status(1).progress_timeout_ms, 1'000U) << "the timeouts must still allow for the sync";
    timed.load = {0, 1, everybody};
    delay_proposals(timed, 0, 280);
    EXPECT_TRUE(is_replaced_for_delay(timed, View(0), 2'000));
}

// Replica 3 sends its proposals late to one replica and withholds its own votes.
TEST(SlowVoteTurnaround, an_earlier_slow_sync_does_not_hide_a_primary_that_delays_votes) {
    TimedCluster timed(with_turns_of(12'000));
    timed.load = {20, 0, everybody};
    ASSERT_TRUE(timed.run_until([&] { return timed.all_in(View(3)); }, 37'000));
    stall_disks_once(timed, 200);
    timed.load = {0, 1, everybody};
    timed.network = [](const Packet& packet) -> std::optional<std::uint64_t> {
        if (packet.from.value == 3 && is<Vote>(packet)) {
            return std::nullopt;
        }
        return packet.to.value == 0 && (is<Propose>(packet) || is<Blocks>(packet)) ? 40 : 0;
    };
    EXPECT_TRUE(is_replaced_for_delay(timed, View(3), 9'000));
}

TEST(SlowVoteTurnaround, earlier_slow_votes_do_not_hide_a_primary_that_delays_proposals) {
    TimedCluster timed(with_turns_of(6'000));
    timed.load = {20, 0, everybody};
    for (const View view : {View(1), View(2)}) {
        timed.run(1'000);
        timed.network = [](const Packet& packet) { return std::optional<std::uint64_t>(is<Vote>(packet) ? 300 : 0); };
        timed.run(300);
        timed.network = nullptr;
        ASSERT_TRUE(timed.run_until([&] { return timed.all_in(view); }, 6'000));
    }
    ASSERT_GT(timed.cluster.status(1).progress_timeout_ms, 800U) << "f+1 primaries must have confirmed the slow votes";
    timed.load = {0, 1, everybody};
    delay_proposals(timed, 2, 200);
    EXPECT_TRUE(is_replaced_for_delay(timed, View(2), 2'000));
}

// The mean voting time is short whenever a stall begins. With two slow disks, the other replicas see only slow votes.
TEST(SlowVoteTurnaround, disks_that_stall_again_and_again_do_not_get_a_correct_primary_replaced) {
    for (const Members& slow : {everybody, Members{2, 3}}) {
        TimedCluster timed(with_turns_of(5'000));
        timed.load = {20, 0, everybody};
        const auto stall_for = [&](std::uint64_t ms) {
            for (const std::uint64_t end_ms = timed.now_ms() + ms; timed.now_ms() < end_ms;) {
                run_with_disks(timed, slow, 300, 300);
                run_with_disks(timed, slow, 0, 300);
            }
        };
        stall_for(12'000);
        const std::uint64_t before = primaries_deposed(timed);
        stall_for(20'000);
        EXPECT_EQ(primaries_deposed(timed), before) << slow.size() << " slow disks";
    }
}

// Replica 3 is down, so each stall holds up the votes. Most of them overlap no slow sync of the replica that judges.
TEST(SlowVoteTurnaround, disks_that_stall_one_after_another_do_not_get_a_correct_primary_replaced) {
    const Members up{0, 1, 2};
    for (const std::size_t callers : {2UL, 4UL}) {
        TimedCluster timed(with_turns_of(30'000));
        timed.down = {3};
        timed.load = {0, callers, up};
        timed.network = [](const Packet& packet) { return std::optional<std::uint64_t>(is<Vote>(packet) ? 10 : 0); };
        for (std::size_t stall = 0; stall < 30; ++stall) {
            make_disks_instant(timed);
            timed.run(200);
            run_with_disks(timed, {stall % 3}, 280, 280);
        }
        EXPECT_EQ(timed.highest_view(), View(0)) << callers << " callers";
    }
}

}  // namespace
}  // namespace loyal::consensus::test::slow_votes
