// Time of the chain (docs/internals/protocol/time.md) when the replicas' clocks are what they are: a little apart, or
// one of them wrong altogether.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <cstdlib>

#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test {
namespace {

constexpr std::int64_t hour_ms = 3'600'000;
constexpr std::int64_t precision_ms = 250;

// A cluster whose replicas' clocks are off by so many ms each. `wall_ms` of the cluster is real time.
struct OffClocks {
    explicit OffClocks(std::vector<std::int64_t> offsets_ms, const std::vector<std::string>& rules_off = {})
        : cluster(shape_of(rules_off, {})), off_ms(std::move(offsets_ms)), executed(cluster.shape.n, 0) {
        set_clocks();
    }

    void run(std::size_t ticks, const TestCluster::Filter& filter = [](const Packet&) { return true; }) {
        for (std::size_t t = 0; t < ticks; ++t) {
            cluster.wall_ms += cluster.tick_ms;
            set_clocks();
            for (std::size_t i = 0; i < cluster.shape.n; ++i) {
                cluster.tick(i);
            }
            cluster.deliver(filter);
            cut(cluster);
            for (std::size_t i = 0; i < cluster.shape.n; ++i) {
                look_at_executed(i);
            }
        }
    }
    // As a client does that got no answer at once.
    void submit_to_all(const std::string& text, std::uint64_t seq) {
        for (std::size_t i = 0; i < cluster.shape.n; ++i) {
            cluster.submit(i, text, seq);
        }
    }
    [[nodiscard]] bool all_executed(const std::string& text) const {
        for (std::size_t i = 0; i < cluster.shape.n; ++i) {
            if (!cluster.executed_text(i, text)) {
                return false;
            }
        }
        return true;
    }

    TestCluster cluster;
    std::vector<std::int64_t> off_ms;
    std::vector<std::size_t> executed;      // blocks looked at
    std::int64_t ahead_ms = -hour_ms * 24;  // of real time when it was executed: the most of any block
    std::int64_t behind_ms = -hour_ms * 24;
    bool rising = true;

 private:
    void set_clocks() {
        for (std::size_t i = 0; i < cluster.shape.n; ++i) {
            cluster.set_clock(i, static_cast<std::uint64_t>(static_cast<std::int64_t>(cluster.wall_ms) + off_ms[i]));
        }
    }
    void look_at_executed(std::size_t i) {
        const std::vector<BlockPtr>& blocks = cluster.replicas[i].executed;
        for (; executed[i] < blocks.size(); ++executed[i]) {
            const Hlc hlc = blocks[executed[i]]->header.hlc;
            const auto lead_ms = static_cast<std::int64_t>(hlc.wall_ms()) - static_cast<std::int64_t>(cluster.wall_ms);
            ahead_ms = std::max(ahead_ms, lead_ms);
            behind_ms = std::max(behind_ms, -lead_ms);
            rising = rising && (executed[i] == 0 || blocks[executed[i] - 1]->header.hlc < hlc);
        }
    }
};

// Any two clocks are within PRECISION; primaries come and go.
RC_GTEST_PROP(HybridLogicalClockProperty, timestamps_rise_with_the_sequence_and_stay_near_real_time, ()) {
    const auto offsets = *rc::gen::container<std::vector<std::int64_t>>(
        4, rc::gen::inRange<std::int64_t>(-precision_ms / 2, precision_ms / 2 + 1));
    const auto cut_off = *rc::gen::container<std::vector<std::size_t>>(6, rc::gen::inRange<std::size_t>(0, 5));
    OffClocks world(offsets);
    std::uint64_t seq = 0;
    for (const std::size_t alone : cut_off) {  // 4: nobody
        const auto filter = [alone](const Packet& packet) {
            return packet.from.value != alone && packet.to.value != alone;
        };
        for (int i = 0; i < 3; ++i) {
            ++seq;
            world.submit_to_all("w" + std::to_string(seq), seq);
            world.run(20, filter);
        }
    }
    world.run(600);
    for (std::uint64_t s = 1; s <= seq; ++s) {
        RC_ASSERT(world.all_executed("w" + std::to_string(s)));
    }
    RC_ASSERT(world.rising);
    RC_ASSERT(world.ahead_ms <= precision_ms / 2);
    world.cluster.check_agreement();
}

TEST(ConsensusWithWrongClock, a_wrong_clock_on_a_backup_does_not_affect_the_cluster) {
    for (const std::int64_t off : {-hour_ms, -2'000L, 2'000L, hour_ms}) {
        OffClocks world({0, 0, off, 0});
        for (std::uint64_t seq = 1; seq <= 10; ++seq) {
            world.submit_to_all("w" + std::to_string(seq), seq);
            world.run(5);
        }
        world.run(50);
        for (std::uint64_t seq = 1; seq <= 10; ++seq) {
            EXPECT_TRUE(world.all_executed("w" + std::to_string(seq))) << seq << ", off by " << off;
        }
        EXPECT_EQ(world.cluster.status(0).entered, View(0)) << "the primary stays, off by " << off;
        EXPECT_LE(world.ahead_ms, precision_ms);
        EXPECT_LE(world.behind_ms, 1'000) << "off by " << off;
        EXPECT_TRUE(world.rising);
    }
}

TEST(ConsensusWithWrongClock, a_wrong_clock_on_the_primary_only_gets_it_replaced) {
    for (const std::int64_t off : {-hour_ms, -2'000L, 2'000L, hour_ms}) {
        OffClocks world({off, 0, 0, 0});
        world.submit_to_all("first", 1);
        world.run(400);
        world.submit_to_all("second", 2);
        world.run(400);
        EXPECT_TRUE(world.all_executed("first")) << "off by " << off;
        EXPECT_TRUE(world.all_executed("second")) << "off by " << off;
        EXPECT_GT(world.cluster.status(1).entered, View(0)) << "off by " << off;
        // Not even for a moment was the chain's time that of the wrong clock (H2).
        EXPECT_LE(world.ahead_ms, precision_ms) << "off by " << off;
        EXPECT_LE(world.behind_ms, 2 * precision_ms + 1'000) << "off by " << off;
        EXPECT_TRUE(world.rising);
        world.cluster.check_agreement();
    }
}

TEST(ConsensusWithWrongClock, a_clock_jump_on_the_primary_does_not_move_the_block_timestamps) {
    for (const std::int64_t jump : {-hour_ms, hour_ms}) {
        OffClocks world({0, 0, 0, 0});
        world.submit_to_all("before", 1);
        world.run(20);
        ASSERT_TRUE(world.all_executed("before"));
        world.off_ms[0] = jump;
        world.run(1);
        world.submit_to_all("after", 2);
        world.run(400);
        EXPECT_TRUE(world.all_executed("after")) << jump;
        EXPECT_LE(world.ahead_ms, precision_ms) << jump;
        EXPECT_TRUE(world.rising) << jump;
    }
    // It is the check of proposals that keeps it from that.
    OffClocks unchecked({hour_ms, 0, 0, 0}, {"H2"});
    unchecked.submit_to_all("first", 1);
    unchecked.run(20);
    EXPECT_GT(unchecked.ahead_ms, hour_ms - 1'000);
}

// Depending on the clocks and on the lost messages, the block from the future is only proposed, or is accepted, locked
// or committed.
TEST(ConsensusClockCorrection,
     commits_resume_after_fast_clocks_are_corrected_in_any_consensus_phase_of_a_future_dated_block) {
    for (std::size_t fast = 1; fast <= 4; ++fast) {
        for (std::size_t delivered = 0; delivered <= 30; delivered += 5) {
            OffClocks world({0, 0, 0, 0});
            world.submit_to_all("before", 1);
            world.run(5);
            std::fill_n(world.off_ms.begin(), fast, hour_ms);
            world.run(1);
            world.submit_to_all("during", 2);
            std::size_t sent = 0;
            world.run(5, [&](const Packet&) { return sent++ < delivered; });
            world.off_ms.assign(4, 0);
            world.run(1);
            world.submit_to_all("after", 3);
            const auto without_2 = [](const Packet& packet) { return packet.from.value != 2 && packet.to.value != 2; };
            for (int tick = 0; tick < 1'000 && !world.cluster.executed_text(3, "after"); ++tick) {
                world.run(1, without_2);
            }
            EXPECT_TRUE(world.cluster.executed_text(3, "after")) << fast << " fast, " << delivered << " delivered";
            EXPECT_TRUE(world.rising);
            world.cluster.check_agreement();
        }
    }
}

// All machines were five minutes ahead, and are right when the replicas start again.
TEST(ConsensusClockCorrection, after_all_clocks_are_set_back_writes_continue_and_block_timestamps_never_go_backwards) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            constexpr std::int64_t ahead_ms = 300'000;
            OffClocks world(std::vector<std::int64_t>(4, ahead_ms), off);
            world.submit_to_all("before", 1);
            world.run(20);
            EXPECT_TRUE(world.all_executed("before"));
            const Hlc newest = world.cluster.replicas[0].executed.back()->header.hlc;
            for (std::size_t i = 0; i < 4; ++i) {
                world.cluster.crash(i);
            }
            world.off_ms.assign(4, 0);
            for (std::size_t i = 0; i < 4; ++i) {
                world.cluster.restart(i);
            }
            world.submit_to_all("after", 2);
            world.run(400);
            if (!world.all_executed("after")) {
                return true;
            }
            const Hlc after = world.cluster.replicas[0].executed.back()->header.hlc;
            EXPECT_GT(after, newest);
            EXPECT_EQ(after.wall_ms(), newest.wall_ms());
            world.cluster.wall_ms += ahead_ms;
            world.submit_to_all("later", 3);
            world.run(200);
            EXPECT_TRUE(world.all_executed("later"));
            EXPECT_GT(world.cluster.replicas[0].executed.back()->header.hlc.wall_ms(), newest.wall_ms());
            return false;
        },
        {"H1-parent"});
}

}  // namespace
}  // namespace loyal::consensus::test
