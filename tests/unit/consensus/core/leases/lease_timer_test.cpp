// The elapsed time that blocks state for leases (rule H7).
#include <gtest/gtest.h>

#include "consensus/core/leases/lease_timer.h"
#include "consensus/elapsed_time.h"
#include "tests/unit/consensus/timed_cluster.h"

namespace loyal::consensus::test {
namespace {

constexpr std::uint64_t short_wait_ms = 1'000, long_wait_ms = 30'000;

// A cluster whose state needs a block after each `wait_ms`. Its first block stands for the grant of a lease.
struct LeaseCluster : TimedCluster {
    static Shape shape_for(std::uint64_t wait_ms, std::vector<std::string> off, FaultModel model, bool withholds) {
        Shape shape;
        shape.rules_off = std::move(off);
        shape.fault_model = model;
        shape.n = model == FaultModel::crash ? 3 : 4;
        shape.wait_ms = wait_ms;
        shape.tune = [withholds](Options& options) {
            options.tenure_ms = 0;
            if (withholds && options.self == ReplicaIndex(0)) {
                options.rules_off.emplace_back("H7-all");
            }
        };
        return shape;
    }
    explicit LeaseCluster(std::uint64_t wait_ms, std::vector<std::string> rules_off = {},
                          FaultModel model = FaultModel::byzantine, bool first_primary_withholds = false)
        : LeaseCluster(shape_for(wait_ms, std::move(rules_off), model, first_primary_withholds), 3'000) {}
    LeaseCluster(const Shape& shape, std::uint64_t warm_up_ms) : TimedCluster(shape), granted_ms(warm_up_ms) {
        run(warm_up_ms);
        cluster.submit(0, "grant");
        run(0);
    }
    [[nodiscard]] const std::map<Height, BlockPtr>& blocks() const { return cluster.replicas[1].executed_ever; }
    [[nodiscard]] std::uint64_t age_ms() const { return now_ms() - granted_ms; }
    [[nodiscard]] std::uint64_t counted_ms() const {
        std::uint64_t sum = 0;
        Hlc parent = blocks().begin()->second->header.hlc;
        for (const auto& [height, block] : blocks()) {
            sum += stated_elapsed_ms(std::exchange(parent, block->header.hlc), block->header.hlc);
        }
        return sum;
    }
    void run_until_next_block() {
        const std::size_t before = blocks().size();
        ASSERT_TRUE(run_until([&] { return blocks().size() > before; }, 2 * long_wait_ms));
    }
    void lose(const std::function<bool(const Packet&)>& is_lost, std::uint64_t for_ms) {
        network = [&](const Packet& packet) {
            return is_lost(packet) ? std::nullopt : std::optional<std::uint64_t>(0);
        };
        run(for_ms);
        network = nullptr;
    }
    // Runs while replica 3 falsifies its heartbeats, and no packet from `cut_from` reaches replica 2.
    using Lie = std::function<void(Heartbeat&, std::size_t to)>;
    void run_beside(const Lie& lie, std::uint64_t for_ms, const Members& cut_from = {}) {
        std::vector<Packet> reports;
        network = [&](const Packet& each) -> std::optional<std::uint64_t> {
            if (each.from.value == 3 && is<Heartbeat>(each)) {
                reports.push_back(each);
                return std::nullopt;
            }
            const bool is_cut = cut_from.contains(each.from.value) && each.to.value == 2;
            return is_cut ? std::nullopt : std::optional<std::uint64_t>(0);
        };
        (void)run_until(
            [&] {
                for (Packet& each : std::exchange(reports, {})) {
                    lie(std::get<Heartbeat>(each.message), each.to.value);
                    cluster.inject(3, each.to.value, each.message);
                }
                return false;
            },
            for_ms);
        network = nullptr;
    }
    // Replica 2 misses the primary's heartbeats, and replica 3 supports its complaint. Nobody follows it.
    void let_replica_2_leave_the_view() {
        network = [](const Packet& each) {
            return each.from.value == 0 && each.to.value == 2 ? std::nullopt : std::optional<std::uint64_t>(0);
        };
        EXPECT_TRUE(run_until(
            [&] {
                cluster.inject(3, 2, PreVote{View(1)});
                return cluster.status(2).in_view_change;
            },
            5'000));
        network = nullptr;
    }
    // Writes every 6 s while replica 2 is outside the view. Returns true if the time counts and the primary stays.
    bool keeps_time_beside(const Lie& lie) {
        let_replica_2_leave_the_view();
        for (std::uint64_t seq = 2; seq < 6; ++seq) {
            cluster.submit(0, "write", seq);
            run_beside(lie, 6'000);
        }
        cluster.submit(0, "write", 6);
        run_beside(lie, 100);
        EXPECT_LE(counted_ms(), age_ms() + 250);
        return counted_ms() + 600 >= age_ms() && cluster.status(0).promised == View(0);
    }
    // Sends the backup replicas a second block in the name of replica 0, and returns true if they commit it.
    bool commits_statement(std::uint64_t elapsed_ms) {
        const BlockPtr parent = blocks().rbegin()->second;
        const BlockPtr plain = cluster.block(0, View(0), parent->ref(), parent->header.hlc, "forged");
        Header header = plain->header;
        header.hlc = timestamp_stating(parent->header.hlc, cluster.wall_ms, elapsed_ms);
        const ClusterContext& context = cluster.membership.context;
        const Bytes content = signed_bytes(context, SignDomain::propose, header_id(context, header).view());
        const BlockPtr block = *make_block(context, header, cluster.signers[0]->sign(content), plain->body);
        down = {0};
        for (const std::size_t to : {1U, 2U, 3U}) {
            EXPECT_TRUE(cluster.inject(0, to, Propose{block, Height()}));
        }
        run(50);
        return blocks().rbegin()->second->id == block->id;
    }

    std::uint64_t granted_ms;
};

TEST(ElapsedTimeEncoding, every_statement_is_decoded_whether_the_timestamps_advance_or_stand_still) {
    for (const int counter : {0, 1, 40'000, 65'534, 65'535}) {
        const Hlc parent(5'000, static_cast<std::uint16_t>(counter));
        for (const std::uint64_t wall_ms : {0U, 5'000U, 5'001U, 900'000U}) {
            for (std::uint64_t elapsed_ms = 0; elapsed_ms <= elapsed_ms_max; elapsed_ms += elapsed_unit_ms) {
                const Hlc time = timestamp_stating(parent, wall_ms, elapsed_ms + elapsed_unit_ms - 1);
                ASSERT_GT(time, parent);
                ASSERT_EQ(stated_elapsed_ms(parent, time), elapsed_ms);
                ASSERT_LE(time.wall_ms(), std::max<std::uint64_t>(wall_ms, 5'001));
                ASSERT_TRUE(wall_ms > 5'000 || only_counts_on(parent, time, feature_version_elapsed_time));
            }
        }
    }
    EXPECT_FALSE(only_counts_on(Hlc(5'000, 0), Hlc(5'001, 1), feature_version_elapsed_time));
}

TEST(ConsensusLeaseTimer, lease_time_follows_real_time_whatever_the_wall_clocks_do) {
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        for (const std::uint64_t wait_ms : {short_wait_ms, long_wait_ms}) {
            LeaseCluster timed(wait_ms, {}, model);
            for (const std::int64_t by_ms : {3'600'000, -7'200'000, 900, 3'599'000}) {
                timed.cluster.set_wall_clocks_by(by_ms);
                timed.run(15'000);
            }
            timed.run_until_next_block();
            EXPECT_LE(timed.counted_ms(), timed.age_ms() + 250);
            EXPECT_GE(timed.counted_ms(), timed.age_ms() - 60);
            EXPECT_LE(timed.blocks().size(), 2 + 61'000 / wait_ms);
            EXPECT_TRUE(timed.all_in(View(0)));
        }
    }
}

TEST(ConsensusLeaseTimer, idle_time_counts_even_if_the_primary_fails) {
    for (const FaultModel model : {FaultModel::byzantine, FaultModel::crash}) {
        LeaseCluster timed(long_wait_ms, {}, model);
        timed.run(20'000);
        timed.down = {0};
        timed.run_until_next_block();
        EXPECT_GE(timed.counted_ms(), timed.age_ms() - 50);
        EXPECT_LT(timed.age_ms(), 23'000U) << "A new primary does not defer its first block.";
    }
}

TEST(ConsensusLeaseTimer, an_outage_uses_up_at_most_two_seconds_and_the_time_before_it_counts) {
    for (const bool only_votes : {false, true}) {
        LeaseCluster timed(long_wait_ms);
        timed.run(15'000);
        for (std::size_t replica = 0; only_votes && replica < 4; ++replica) {
            timed.cluster.submit(replica, "keep-alive", 2);
        }
        timed.lose([&](const Packet& each) { return !only_votes || is<Vote>(each); }, 10'000);
        timed.run_until_next_block();
        EXPECT_LE(timed.counted_ms(), timed.age_ms() - 8'000);
        EXPECT_GE(timed.counted_ms(), 15'000U);
    }
}

TEST(ConsensusLeaseTimer, a_primary_cannot_state_time_that_has_not_passed) {
    for (const bool checks : {true, false}) {
        LeaseCluster timed(long_wait_ms, checks ? std::vector<std::string>{} : std::vector<std::string>{"H7-credit"});
        ASSERT_TRUE(timed.commits_statement(500)) << "The credit from before the grant, which the margin covers.";
        EXPECT_EQ(timed.commits_statement(200), !checks);
    }
}

TEST(ConsensusLeaseTimer, a_primary_cannot_state_an_outage_that_the_backup_replicas_observed) {
    for (const bool checks : {true, false}) {
        LeaseCluster timed(long_wait_ms, checks ? std::vector<std::string>{} : std::vector<std::string>{"H7"});
        timed.network = [](const Packet& each) {  // The primary's own blocks would end the gap.
            return is<Heartbeat>(each) ? std::optional<std::uint64_t>(0) : std::nullopt;
        };
        for (int round = 0; round < 2; ++round) {
            (void)timed.run_until(
                [&] {
                    for (const auto& replica : timed.cluster.replicas) {
                        replica.core->report_outage();
                    }
                    return false;
                },
                2'000);
            timed.cluster.replicas[0].auto_persist = false;
            timed.run(300);
        }
        timed.network = nullptr;
        EXPECT_EQ(timed.commits_statement(4'000), !checks);
    }
}

TEST(ConsensusLeaseTimer, a_primary_cannot_leave_out_idle_time_that_a_quorum_has_witnessed) {
    for (const std::uint64_t stated_ms : {0U, 14'000U, 19'000U}) {
        LeaseCluster timed(long_wait_ms);
        timed.run(20'000);
        EXPECT_EQ(timed.commits_statement(stated_ms), stated_ms == 19'000);
    }
}

TEST(ConsensusLeaseTimer, a_primary_that_states_no_time_in_a_busy_cluster_is_replaced) {
    LeaseCluster timed(short_wait_ms, {}, FaultModel::byzantine, true);
    timed.load = {.every_ms = 20, .to = {0}};
    ASSERT_TRUE(timed.run_until([&] { return timed.counted_ms() > 0; }, 6'000));
    EXPECT_EQ(timed.cluster.status(2).last_time_out, "the primary withholds lease time");
}

// A backup replica's LeaseTimer on its own, which receives a block every 100 ms.
class BusyBackup {
 public:
    BusyBackup() { receive(0, false); }

    // Returns true if the replica complains about the primary after this block.
    bool receive(std::uint64_t stated_ms, bool is_timed) {
        timer_.begin_reading(now_ms_ += 100);
        timer_.accepted(stated_ms, is_timed);
        head_.height = head_.height.next();
        timer_.follow(head_, head_);
        timer_.committed();
        timer_.tick(false, false);
        return timer_.is_time_withheld();
    }

 private:
    LeaseTimer timer_{{Quorum::of(FaultModel::byzantine, 4), false, 50, {}}, [](const BlockRef&) { return nullptr; }};
    BlockRef head_;
    std::uint64_t now_ms_ = 0;
};

TEST(ConsensusLeaseTimer, a_block_that_is_not_timed_makes_up_for_earlier_blocks_but_not_for_later_ones) {
    BusyBackup backup;
    for (int i = 0; i < 200; ++i) {
        ASSERT_FALSE(backup.receive(0, true));
        ASSERT_FALSE(backup.receive(300, false));
    }
    int blocks = 1;
    while (!backup.receive(0, true) && blocks < 200) {
        ++blocks;
    }
    EXPECT_EQ(blocks, 51) << "the complaint must follow 5 s of withheld time";
}

// Replica 3 would otherwise refuse the whole gap, and the others any less.
TEST(ConsensusLeaseTimer, restarted_replicas_learn_the_idle_time_from_their_peers) {
    for (const bool adopts : {true, false}) {
        LeaseCluster timed(long_wait_ms, adopts ? std::vector<std::string>{} : std::vector<std::string>{"H7-adopt"});
        for (const std::size_t replica : {2U, 3U}) {
            timed.run(10'000);
            timed.cluster.restart(replica);
        }
        timed.run_until_next_block();
        EXPECT_EQ(timed.counted_ms() >= timed.age_ms() - 50, adopts);
        EXPECT_TRUE(timed.all_in(View(0)));
    }
}

// Replica 3 is down, so each block needs the votes of the restarted ones.
TEST(ConsensusLeaseTimer, restarted_replicas_do_not_keep_holding_blocks_for_lack_of_credit) {
    for (const Members& restarted : {Members{2}, Members{1, 2}}) {
        LeaseCluster timed(short_wait_ms);
        timed.down = {3};
        timed.run(1'300);
        for (const std::size_t replica : restarted) {
            timed.cluster.restart(replica);
        }
        timed.load = {.every_ms = 20, .to = {0}};
        timed.run(2'000);
        for (int round = 0; round < 50; ++round) {
            timed.run(10);
            ASSERT_EQ(timed.cluster.status(0).committed.height, timed.cluster.status(0).prep.height);
        }
        EXPECT_TRUE(timed.all_in(View(0)));
    }
}

TEST(ConsensusLeaseTimer, false_reports_of_one_replica_change_neither_the_lease_time_nor_the_number_of_blocks) {
    for (const std::uint32_t lie : {0U, UINT32_MAX}) {
        LeaseCluster timed(long_wait_ms);
        timed.down = {3};
        (void)timed.run_until(
            [&] {
                Heartbeat beat{View(0), View(0), timed.blocks().rbegin()->first, timed.blocks().rbegin()->first};
                beat.credit_ms = beat.witnessed_ms = beat.is_stalled = lie;
                for (const std::size_t to : {0U, 1U, 2U}) {
                    timed.cluster.inject(3, to, beat);
                }
                return false;
            },
            2 * long_wait_ms + 100);
        EXPECT_EQ(timed.blocks().size(), 3U);
        EXPECT_NEAR(static_cast<double>(timed.counted_ms()), 2 * long_wait_ms - 250, 250);
    }
}

TEST(ConsensusLeaseTimer, a_report_of_witnessed_time_without_credit_does_not_stop_restarted_replicas) {
    LeaseCluster timed(long_wait_ms);
    timed.run(20'000);
    timed.down = {3};
    timed.cluster.restart(1);
    timed.cluster.restart(2);
    Heartbeat beat{View(0), View(0), Height(1), Height(1)};
    beat.witnessed_ms = 20'000;
    for (const std::size_t to : {0U, 1U, 2U}) {
        timed.cluster.inject(3, to, beat);
    }
    timed.run(1'000);
    timed.cluster.submit(0, "write", 2);
    EXPECT_TRUE(timed.run_until([&] { return timed.cluster.executed_text(1, "write"); }, 1'000));
}

void report_no_witnessed_time(Heartbeat& beat, std::size_t) {
    beat.witnessed_ms = 0;
}

TEST(ConsensusLeaseTimer, no_false_report_slows_lease_time_while_a_correct_replica_is_outside_the_view) {
    for (const std::uint32_t credit_max : {0U, 1U, UINT32_MAX}) {
        for (const std::uint32_t witnessed_max : {0U, UINT32_MAX}) {
            for (const Members& sees_stall : {Members{}, Members{0}, Members{1}, Members{0, 1, 2}}) {
                const auto lie = [&](Heartbeat& beat, std::size_t to) {
                    beat.credit_ms = std::min(beat.credit_ms, credit_max);
                    beat.witnessed_ms = std::min(beat.witnessed_ms, witnessed_max);
                    beat.is_stalled = sees_stall.contains(to) ? 1 : 0;
                };
                EXPECT_TRUE(LeaseCluster(long_wait_ms).keeps_time_beside(lie))
                    << credit_max << " " << witnessed_max << " " << ::testing::PrintToString(sees_stall);
            }
        }
    }
    EXPECT_FALSE(LeaseCluster(long_wait_ms, {"H7-committed", "H7-early"}).keeps_time_beside(report_no_witnessed_time));
}

TEST(ConsensusLeaseTimer, the_reports_of_a_replica_outside_the_view_let_the_primary_defer_its_blocks) {
    for (const bool reports : {true, false}) {
        LeaseCluster timed(long_wait_ms,
                           reports ? std::vector<std::string>{} : std::vector<std::string>{"H7-committed"});
        EXPECT_TRUE(timed.keeps_time_beside(report_no_witnessed_time));
        EXPECT_EQ(timed.blocks().size() < 10, reports) << timed.blocks().size();
    }
}

// Replica 2 is stalled because it is outside the view, so replica 1 sees no working quorum, while the primary does.
TEST(ConsensusLeaseTimer, the_primary_defers_no_block_while_only_the_backup_replicas_stop_witnessing_time) {
    const auto lie = [](Heartbeat& beat, std::size_t to) {
        beat.witnessed_ms = 0;
        beat.is_stalled = to == 1 ? 1 : 0;
    };
    EXPECT_TRUE(LeaseCluster(long_wait_ms).keeps_time_beside(lie));
    EXPECT_FALSE(LeaseCluster(long_wait_ms, {"H7-early"}).keeps_time_beside(lie));
}

// Replica 2 hears only one correct peer at first, so it cannot adopt any figures.
TEST(ConsensusLeaseTimer, a_restart_beside_a_false_report_loses_no_idle_time) {
    const auto lie = [](Heartbeat& beat, std::size_t) { beat.credit_ms = beat.witnessed_ms = 1; };
    for (const bool waits : {true, false}) {
        LeaseCluster timed(long_wait_ms, waits ? std::vector<std::string>{} : std::vector<std::string>{"H7-unknown"});
        timed.run_beside(lie, 20'000);
        timed.cluster.restart(2);
        timed.run_beside(lie, 300, Members{1});
        timed.cluster.submit(0, "write", 2);
        timed.run_beside(lie, 600);
        ASSERT_EQ(timed.blocks().size(), 2U);
        EXPECT_EQ(timed.counted_ms() >= 20'000, waits);
    }
}

TEST(ConsensusLeaseTimer, a_replica_reports_its_credit_after_a_restart_with_uncommitted_blocks_and_a_long_catch_up) {
    Header header;
    header.feature_version = feature_version_elapsed_time;
    LeaseTimer timer({Quorum::of(FaultModel::byzantine, 4), false, 50, {}}, [&](const BlockRef&) { return &header; });
    const auto credit_at = [&](std::uint64_t now_ms, std::uint64_t committed) {
        timer.begin_reading(now_ms);
        timer.follow({Height(committed + 2), {}}, {Height(committed), {}});
        Heartbeat beat;
        beat.committed = Height(committed);
        timer.add_report(beat);
        return beat.credit_ms;
    };
    EXPECT_EQ(credit_at(0, 10), 0U);
    EXPECT_EQ(credit_at(1'000, 10), 0U) << "Its peers may still report more.";
    EXPECT_EQ(credit_at(1'600, 10), 1'600U);
    EXPECT_EQ(credit_at(1'800, 500), 1'800U);
    EXPECT_EQ(credit_at(3'000, 1'000), 2'000U) << "No more credit survives a block.";
}

TEST(ConsensusLeaseTimer, rare_heartbeats_do_not_slow_lease_time) {
    Shape shape = LeaseCluster::shape_for(long_wait_ms, {}, FaultModel::byzantine, false);
    shape.tune = [](Options& options) {
        options.heartbeat_ms = 2'000;
        options.progress_min_ms = 8'000;
    };
    LeaseCluster timed(shape, 10'000);
    for (std::uint64_t seq = 2; seq < 9; ++seq) {
        timed.run(3'000);
        timed.cluster.submit(0, "write", seq);
    }
    timed.run(0);
    EXPECT_GE(timed.counted_ms(), timed.age_ms() - 50);
}

TEST(ConsensusLeaseTimer, most_of_the_time_between_recurring_outages_counts) {
    LeaseCluster timed(long_wait_ms);
    for (int round = 0; round < 8; ++round) {
        timed.lose([](const Packet&) { return true; }, 2'000);
        timed.run(5'000);
    }
    timed.run_until_next_block();
    EXPECT_GE(timed.counted_ms(), timed.age_ms() - std::uint64_t{8} * 3'000);
}

// The primary is heard, but reports a stall, and another replica is stalled by a proposal that never ends.
TEST(ConsensusLeaseTimer, a_primary_that_defers_its_block_while_hardly_any_time_is_witnessed_is_replaced) {
    for (const bool pauses : {false, true}) {
        LeaseCluster timed(long_wait_ms);
        timed.down = {0};
        Heartbeat beat{View(0), View(0), Height(1), Height(1)};
        EXPECT_TRUE(timed.run_until(
            [&] {
                beat.is_stalled = pauses && timed.age_ms() % 2'000 < 50 ? 0 : 1;
                for (const std::size_t to : {1U, 2U, 3U}) {
                    timed.cluster.inject(0, to, beat);
                }
                timed.cluster.transfer(0, 3);
                return timed.blocks().size() > 1;
            },
            8'000))
            << pauses;
    }
}

// Replicas 2 and 3 adopt the figures of the others, for which each block is older.
TEST(ConsensusLeaseTimer, blocks_that_reach_some_replicas_late_do_not_get_a_correct_primary_replaced) {
    LeaseCluster timed(short_wait_ms);
    timed.network = [](const Packet& each) {
        return std::optional<std::uint64_t>((is<Propose>(each) || is<Blocks>(each)) && each.to.value >= 2 ? 150 : 0);
    };
    timed.load = {.every_ms = 500, .to = {0}};
    timed.run(60'000);
    EXPECT_TRUE(timed.all_in(View(0)));
}

}  // namespace
}  // namespace loyal::consensus::test
