// Primaries earn their turns (T7, L3, L4): a slow, distant or failing primary is replaced quickly and then rarely
// leads, and neither clients nor Byzantine replicas can turn that against correct primaries.
#include "consensus/core/ranking.h"

#include <gtest/gtest.h>

#include <array>

#include "tests/unit/consensus/timed_cluster.h"

namespace loyal::consensus::test::ranking {
namespace {

const Members everybody{0, 1, 2, 3};

Shape with_turns_of(std::uint64_t tenure_ms, const std::vector<std::string>& off = {}) {
    Shape shape = shape_of(off, {});
    shape.tune = [tenure_ms](Options& options) { options.tenure_ms = tenure_ms; };
    return shape;
}

// Replica `slow` delays its proposals, and hides them from peers that would fetch them.
void delay_proposals(TimedCluster& timed, std::size_t slow, std::uint64_t delay_ms) {
    timed.network = [=](const Packet& packet) {
        const bool carries_blocks = is<Propose>(packet) || is<Blocks>(packet);
        return std::optional<std::uint64_t>(carries_blocks && packet.from.value == slow ? delay_ms : 0);
    };
}

// Runs the cluster, and returns how long each replica was the primary as replica 1 sees it.
std::array<std::uint64_t, 4> time_led_ms(TimedCluster& timed, std::uint64_t ms,
                                         const std::function<void()>& each_tick = {}) {
    std::array<std::uint64_t, 4> led{};
    timed.run_until(
        [&] {
            led.at(timed.cluster.replicas[1].core->state().primary.value) += timed.cluster.tick_ms;
            if (each_tick) {
                each_tick();
            }
            timed.cluster.injected.clear();
            return false;
        },
        ms);
    return led;
}

TEST(SlowPrimaryDetection, the_first_primary_is_replaced_within_two_seconds_if_it_delays_requests) {
    for (const std::uint64_t delay_ms : {20UL, 150UL, 360UL}) {
        expect_rule_matters(
            [&](const std::vector<std::string>& off) {
                TimedCluster timed(shape_of(off, {}));
                timed.load = {0, 1, everybody};
                delay_proposals(timed, 0, delay_ms);
                const bool replaced = timed.run_until([&] { return timed.highest_view() > View(0); }, 2'000);
                EXPECT_TRUE(!replaced || timed.cluster.status(1).last_time_out == "the primary delays requests");
                return !replaced;
            },
            {"T7"});
    }
}

TEST(SlowPrimaryDetection, a_primary_that_delays_proposals_by_only_10_ms_is_replaced_after_three_to_six_seconds) {
    TimedCluster timed(shape_of({}, {}));
    timed.load = {0, 1, everybody};
    delay_proposals(timed, 0, 10);
    EXPECT_FALSE(timed.run_until([&] { return timed.highest_view() > View(0); }, 3'000));
    EXPECT_TRUE(timed.run_until([&] { return timed.highest_view() > View(0); }, 3'000));
}

TEST(SlowPrimaryDetection, occasional_pauses_do_not_replace_a_primary) {
    TimedCluster timed(shape_of({}, {}));
    timed.load = {0, 1, everybody};
    for (int pause = 0; pause < 8; ++pause) {
        delay_proposals(timed, 0, 300);
        timed.run(20);
        delay_proposals(timed, 0, 0);
        timed.run(2'500);
    }
    EXPECT_EQ(timed.highest_view(), View(0));
}

// The rivals of these tests are in session 1. A real primary would reject their relays, so the network drops them. The
// delay of the other relays stands for the time that the rivals took.
void delay_relays_behind_rivals(TimedCluster& timed, std::uint64_t delay_ms) {
    timed.network = [delay_ms](const Packet& packet) -> std::optional<std::uint64_t> {
        const auto* relay = std::get_if<Relay>(&packet.message);
        if (relay != nullptr && relay->envelope.session == SessionId(1)) {
            return std::nullopt;
        }
        return relay != nullptr ? delay_ms : 0;
    };
}

void submit_to_backups(TimedCluster& timed, const std::string& text, std::uint64_t seq, std::uint64_t session) {
    const Envelope envelope = timed.cluster.envelope(text, seq, session);
    for (const std::size_t backup : {1UL, 2UL, 3UL}) {
        timed.cluster.submit(backup, envelope);
    }
}

// The sample is taken only if the rivals leave one of the 16 places for open samples.
TEST(SlowPrimaryDetection, the_primary_is_not_replaced_for_delay_that_a_client_causes_by_sending_conflicting_requests) {
    const auto is_replaced = [](std::uint64_t rivals, std::uint64_t delay_ms, std::uint64_t slowdown_percent) {
        TimedCluster timed(shape_of({}, {}));
        for (const auto& replica : timed.cluster.replicas) {
            replica.core->host_slowdown(slowdown_percent);
        }
        delay_relays_behind_rivals(timed, delay_ms);
        for (std::uint64_t round = 0; round < 20 && timed.highest_view() == View(0); ++round) {
            for (std::uint64_t i = 1; i <= rivals; ++i) {
                submit_to_backups(timed, "B", round * rivals + i, 1);
            }
            timed.run(100);
            submit_to_backups(timed, "sample", round + 1, 2);
            for (std::uint64_t i = 1; i <= rivals; ++i) {
                timed.cluster.submit(0, "A", round * rivals + i, 1);
            }
            timed.run(100);
        }
        return timed.highest_view() > View(0);
    };
    EXPECT_TRUE(is_replaced(0, 20, 100));
    EXPECT_FALSE(is_replaced(12, 20, 100));
    EXPECT_TRUE(is_replaced(12, 80, 100));
    EXPECT_FALSE(is_replaced(12, 80, 800)) << "a slow host takes longer for the same rivals";
    EXPECT_TRUE(is_replaced(0, 20, UINT64_MAX)) << "the host's slowness counts only up to a limit";
}

TEST(SlowPrimaryDetection,
     the_primary_is_not_replaced_when_a_backup_forwards_requests_behind_a_large_obsolete_request) {
    const auto is_replaced = [](std::size_t rival_bytes) {
        TimedCluster timed(shape_of({}, {}));
        timed.cluster.probe_bytes_per_ms = 1'250;
        timed.cluster.relays_queued = [rival_bytes](std::size_t) { return rival_bytes; };
        delay_relays_behind_rivals(timed, 50);
        for (std::uint64_t seq = 1; seq <= 20 && timed.highest_view() == View(0); ++seq) {
            submit_to_backups(timed, std::string(rival_bytes, 'B'), seq, 1);
            timed.run(100);
            timed.cluster.submit(0, "A", seq, 1);
            timed.run(10);
            submit_to_backups(timed, "sample", seq, 2);
            timed.run(90);
        }
        return timed.highest_view() > View(0);
    };
    EXPECT_TRUE(is_replaced(1));
    EXPECT_FALSE(is_replaced(40'000));
}

// No round trip has been measured here, so only the voting time shows that the whole network is slow.
TEST(SlowPrimaryDetection, a_slow_network_is_not_blamed_on_the_primary) {
    TimedCluster timed(shape_of({}, {}));
    timed.load = {0, 4, everybody};
    timed.network = [](const Packet&) { return std::optional<std::uint64_t>(30); };
    timed.run(20'000);
    EXPECT_EQ(timed.highest_view(), View(0));
}

// Replica 3 sends its proposals late to one replica and withholds its own votes. The other two see a quick turnaround
// and a long voting time, as on a slow network. Only the comparison with the other primaries exposes it.
TEST(SlowPrimaryDetection, a_primary_that_makes_voting_slower_than_other_primaries_do_is_replaced) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TimedCluster timed(with_turns_of(10'000, off));
            timed.load = {20, 0, everybody};
            EXPECT_TRUE(timed.run_until([&] { return timed.all_in(View(3)); }, 31'000));
            timed.load = {0, 1, everybody};
            timed.network = [](const Packet& packet) -> std::optional<std::uint64_t> {
                if (packet.from.value == 3 && is<Vote>(packet)) {
                    return std::nullopt;
                }
                return packet.to.value == 0 && (is<Propose>(packet) || is<Blocks>(packet)) ? 40 : 0;
            };
            return !timed.run_until([&] { return timed.highest_view() > View(3); }, 9'000);
        },
        {"T7"});
}

TEST(PrimaryRanking, a_slow_primary_is_retried_with_exponential_backoff_and_leads_again_once_it_is_fast) {
    TimedCluster timed(with_turns_of(2'000));
    timed.load = {50, 0, everybody};
    delay_proposals(timed, 0, 100);
    std::set<std::uint64_t> its_views;
    const auto led = time_led_ms(timed, 52'000, [&] {
        const CoreState state = timed.cluster.replicas[1].core->state();
        if (state.primary.value == 0 && timed.cluster.replicas[1].executed.size() > 0 &&
            timed.cluster.replicas[1].executed.back()->header.view == state.entered) {
            its_views.insert(state.entered.value);
        }
    });
    EXPECT_EQ(its_views, (std::set<std::uint64_t>{0, 4, 12, 28}));
    EXPECT_LT(led[0], 3'500U);
    EXPECT_TRUE(timed.cluster.status(1).suspicion[0].on_trial);
    EXPECT_TRUE(timed.cluster.status(1).suspicion[0].passed_over);
    EXPECT_EQ(timed.cluster.status(1).suspicion[2].deposed, 0U);
    EXPECT_EQ(timed.cluster.status(1).progress_timeout_ms, 400U) << "a skipped view must not lengthen the timeouts";

    delay_proposals(timed, 0, 0);
    ASSERT_TRUE(timed.run_until([&] { return timed.all_in(View(60)); }, 60'000));
    EXPECT_GE(time_led_ms(timed, 9'000)[0], 2'500U);
    EXPECT_FALSE(timed.cluster.status(1).suspicion[0].on_trial);
}

TEST(PrimaryRanking, a_replica_with_high_network_latency_is_skipped_as_primary_until_its_latency_drops) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TimedCluster timed(with_turns_of(1'000, off));
            timed.load = {50, 0, everybody};
            timed.place([](std::size_t a, std::size_t b) { return a == 3 || b == 3 ? 120 : 10; });
            const bool led = time_led_ms(timed, 10'000)[3] > 0;
            timed.place([](std::size_t, std::size_t) { return 10; });
            EXPECT_GT(time_led_ms(timed, 6'000)[3], 0U);
            return led;
        },
        {"L3"});
}

// Replica 0 takes part normally, and sends RECOVER to `told` shortly before each other turn may be cut short, or
// only each `period`-th.
std::uint64_t percent_led_with_recover(const std::vector<std::string>& off, const Members& told,
                                       std::uint64_t period = 1) {
    Shape shape = shape_of(off, {});
    shape.tune = [](Options& options) {
        options.tenure_ms = 6'000;
        options.recovery_rotation_ms = 2'000;
    };
    TimedCluster timed(shape);
    timed.load = {250, 0, everybody};
    // Replica 0 starts its own views late, so that its RECOVER has expired by then.
    timed.network = [](const Packet& packet) {
        return std::optional<std::uint64_t>(packet.from.value == 0 && is<NewView>(packet) ? 150 : 0);
    };
    EXPECT_TRUE(timed.run_until([&] { return timed.all_in(View(1)); }, 7'000));
    const std::uint64_t run_ms = period == 1 ? 24'000 : 36'000;
    std::map<View, std::uint64_t> entered_ms;
    const auto led = time_led_ms(timed, run_ms, [&] {
        const View view = timed.cluster.replicas[1].core->state().entered;
        if (view.value % 4 == 0 || (view.value - 1) % period != 0 ||
            timed.now_ms() - entered_ms.try_emplace(view, timed.now_ms()).first->second != 1'500) {
            return;
        }
        for (const std::size_t replica : told) {
            timed.cluster.inject(0, replica, Recover{1});
            timed.cluster.inject(0, replica, PreVote{view.next()});
        }
    });
    return led[0] * 100 / run_ms;
}

TEST(PrimaryRanking, a_replica_gains_no_time_as_primary_by_sending_false_recovery_requests) {
    EXPECT_GE(percent_led_with_recover({"L4"}, {1, 2, 3}), 40U);
    EXPECT_LE(percent_led_with_recover({}, {1, 2, 3}), 1U);
    EXPECT_LE(percent_led_with_recover({}, {2, 3}), 30U);
    EXPECT_LE(percent_led_with_recover({}, {2}), 30U);
    EXPECT_LE(percent_led_with_recover({}, {2, 3}, 5), 26U) << "its turn must not be the first full one";
}

// Replica 0 leads well, but never ends its turn, so that the others replace it while its view is working.
TEST(PrimaryRanking, a_primary_gains_no_larger_share_of_time_by_ignoring_its_rotation_deadline) {
    Shape shape = shape_of({}, {});
    shape.tune = [](Options& options) {
        options.tenure_ms = options.self.value == 0 ? 600'000 : 9'000;
        options.recovery_rotation_ms = 2'000;
    };
    TimedCluster timed(shape);
    timed.load = {250, 0, everybody};
    EXPECT_LE(time_led_ms(timed, 74'000)[0], 74'000U * 28 / 100);
}

// Two replicas restart in a short round, and so would begin their own rounds at another view than the others did.
TEST(PrimaryRanking, rapid_primary_rotation_triggered_by_a_recovering_replica_stops_even_if_other_replicas_restart) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            Shape shape = shape_of(off, {});
            shape.tune = [](Options& options) { options.recovery_rotation_ms = 1'000; };
            TimedCluster timed(shape);
            timed.load = {200, 0, everybody};
            timed.run(2'000);
            for (const std::size_t replica : {0UL, 1UL, 2UL}) {
                timed.cluster.inject(3, replica, Recover{1});
            }
            EXPECT_TRUE(timed.run_until([&] { return timed.all_in(View(2)); }, 3'000));
            for (const std::size_t replica : {0UL, 1UL}) {
                timed.cluster.crash(replica);
                timed.cluster.restart(replica);
            }
            return timed.run_until([&] { return timed.highest_view() > View(18); }, 28'000);
        },
        {"L4-once"});
}

// Returns a cluster whose blocks take `block_ms` to arrive, and whose views a recovery may end after a second.
TimedCluster with_blocks_that_take(std::uint64_t block_ms, const std::vector<std::string>& off) {
    Shape shape = shape_of(off, {});
    shape.tune = [](Options& options) {
        options.adaptive = false;
        options.tenure_ms = 0;
        options.progress_min_ms = 5'000;
        options.message_delay_ms = 2'000;
        options.recovery_rotation_ms = 1'000;
    };
    TimedCluster timed(shape);
    timed.network = [block_ms](const Packet& packet) {
        return std::optional<std::uint64_t>(is<Propose>(packet) || is<Blocks>(packet) ? block_ms : 0);
    };
    return timed;
}

// Replica 3 sends RECOVER on every tick. Returns true as soon as `done` does.
bool run_with_recover(TimedCluster& timed, const std::function<bool()>& done, std::uint64_t ms) {
    return timed.run_until(
        [&] {
            for (const std::size_t replica : {0UL, 1UL, 2UL}) {
                timed.cluster.inject(3, replica, Recover{1});
            }
            return done();
        },
        ms);
}

TEST(PrimaryRotationInRecovery, while_a_peer_recovers_primaries_get_longer_turns_so_that_a_slow_block_can_commit) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            TimedCluster timed = with_blocks_that_take(1'500, off);
            for (const std::size_t replica : everybody) {
                timed.cluster.submit(replica, "slow");
            }
            const bool commits = run_with_recover(timed, [&] { return timed.executed_envelopes(1) > 0; }, 10'000);
            EXPECT_EQ(timed.cluster.status(1).progress_timeout_ms, 5'000U);
            return !commits;
        },
        {"A4-longer"});
}

TEST(PrimaryRotationInRecovery, while_a_peer_recovers_the_primary_keeps_rotating_quickly_if_blocks_commit_in_time) {
    TimedCluster timed = with_blocks_that_take(100, {});
    timed.load = {50, 0, everybody};
    EXPECT_TRUE(run_with_recover(timed, [&] { return timed.highest_view() >= View(7); }, 6'500));
}

TEST(PrimaryRotationInRecovery, a_replica_recovers_from_disk_loss_even_if_every_block_is_slow_to_commit) {
    TimedCluster timed = with_blocks_that_take(1'500, {});
    timed.load = {500, 0, everybody};
    timed.run(2'000);
    timed.cluster.lose_disk(3);
    EXPECT_TRUE(timed.run_until([&] { return !timed.cluster.replicas[3].core->state().amnesiac; }, 30'000));
}

TEST(PrimaryRanking, pre_votes_from_a_single_replica_cannot_cause_a_primary_to_be_skipped) {
    TimedCluster timed(with_turns_of(1'000));
    timed.load = {100, 0, everybody};
    const auto led = time_led_ms(timed, 9'000, [&] {
        for (const std::size_t replica : {1UL, 2UL, 3UL}) {
            timed.cluster.inject(0, replica, PreVote{View(1'000)});
        }
    });
    for (const std::uint64_t ms : led) {
        EXPECT_GE(ms, 2'000U);
    }
}

class PrimaryRankingUnit : public ::testing::Test {
 protected:
    static Shape seven() {
        Shape shape;
        shape.n = 7;
        return shape;
    }
    TestCluster keys{seven()};
    consensus::Setup setup{Options{}, *keys.verifier, *keys.signers[0]};
    Distances distances{setup};
    Ranking ranking{setup, distances};
};

TEST_F(PrimaryRankingUnit, views_cut_short_lengthen_the_minimum_time_as_primary_equally_for_all_replicas_up_to_a_cap) {
    ranking.interrupted(View(0), 4'999);
    EXPECT_EQ(ranking.least_view_ms(View(1)), 10'000U);
    std::array<std::uint64_t, 7> led_ms{};
    std::uint64_t longest_ms = 0;
    for (View view(7); view.value < 70; view = view.next()) {
        const std::uint64_t ms = ranking.least_view_ms(view);
        led_ms.at(view.value % 7) += ms;
        longest_ms = std::max(longest_ms, ms);
        if (view.value < 30 || (view.value < 60 && view.value % 7 == 2)) {
            ranking.interrupted(view, ms);
        }
    }
    EXPECT_EQ(std::count(led_ms.begin(), led_ms.end(), led_ms[0]), 7);
    EXPECT_EQ(longest_ms / 1'000, 67U);
    EXPECT_EQ(ranking.least_view_ms(View(70)), 10'000U);
}

TEST_F(PrimaryRankingUnit, primary_rotation_skips_at_most_f_failing_replicas_and_at_most_f_views_between_commits) {
    for (ReplicaIndex peer(1); peer.value < 7; peer = peer.next()) {
        for (int failures = 0; failures < (peer.value < 3 ? 5 : 3); ++failures) {
            ranking.failed(peer, View(0));
        }
    }
    std::vector<std::uint64_t> passed_over, skipped;
    for (View view; view.value < 14; view = view.next()) {
        ranking.promised(view, 100);
        if (ranking.passes_over(view)) {
            passed_over.push_back(view.value);
        }
        if (ranking.wants_to_skip(view, 0)) {
            skipped.push_back(view.value);
        }
    }
    EXPECT_EQ(passed_over, (std::vector<std::uint64_t>{1, 2, 8, 9}));
    EXPECT_EQ(skipped, (std::vector<std::uint64_t>{1, 2})) << "nothing was committed in between";
}

}  // namespace
}  // namespace loyal::consensus::test::ranking
