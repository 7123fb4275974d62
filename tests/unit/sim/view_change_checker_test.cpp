// Tests of the two checks that take their excuses from Disturbances: needless view changes, and latency.
#include "sim/view_change_checker.h"

#include <gmock/gmock.h>

#include "planned.h"
#include "sim/latency_checker.h"

namespace loyal::sim {
namespace {

// Four replicas with the default timers, except that no timeout exceeds 2 s.
class SimViewChangeAndLatencyChecker : public ::testing::Test {
 protected:
    static Scenario judged_scenario() {
        Scenario scenario;
        scenario.checks_view_changes = true;
        scenario.core.progress_max_ms = 2'000;
        return scenario;
    }
    void pass(TimeUs time) {
        for (const TimeUs end = now_ + time; now_ < end;) {
            now_ += 10 * ms;
            for (Disturbances::Member& member : members_) {
                member.leads = views_.view().value % members_.size() == member.host;
            }
            record_.observe(members_, {}, false, now_);
        }
    }
    void disturb(TimeUs time) {
        record_.injected({0, SimFault{SimFault::Kind::partition}}, {});
        pass(time);
        record_.injected(planned(0, "net", "heal"), {});
    }
    void crash(std::size_t host) {
        record_.crashed(host);
        members_[host].is_able = false;
    }
    void recover(std::uint16_t replica) { views_.sent(consensus::ReplicaIndex(replica), consensus::Recover{1}, now_); }
    // Primary 0 proposes its first block after `idle`, and is replaced after a crash 36 s into its view. It restarts.
    void fail_first_primary(TimeUs idle) {
        pass(idle);
        views_.sent(consensus::ReplicaIndex(0), consensus::Propose{std::make_shared<consensus::Block>(), {}}, now_);
        pass(36 * second - idle);
        crash(0);
        pass(100 * ms);
        EXPECT_EQ(enter(1), "");
        members_[0].is_able = true;
    }
    [[nodiscard]] std::string enter(std::uint64_t view) {
        record_.requested(consensus::View(view));
        return views_.entered(consensus::View(view), now_).value_or("");
    }
    [[nodiscard]] static auto blames(std::uint64_t view) {
        return testing::HasSubstr("correct primary " + std::to_string(view % 4) + " of view " + std::to_string(view));
    }
    // Returns how long an operation that began at `since` may still wait, in ms.
    [[nodiscard]] std::uint64_t patience_ms(TimeUs since) {
        const TimeUs begin = now_;
        while (!latency_.waits(0, since, 0, now_) && now_ < begin + 100 * second) {
            pass(10 * ms);
        }
        return (now_ - begin) / ms;
    }
    [[nodiscard]] static auto between(std::uint64_t least, std::uint64_t most) {
        return testing::AllOf(testing::Ge(least), testing::Le(most));
    }

    Scenario scenario_ = judged_scenario();
    Disturbances record_{scenario_};
    ViewChangeChecker views_{scenario_, record_};
    LatencyChecker latency_{scenario_, record_};
    std::vector<Disturbances::Member> members_{{0}, {1}, {2}, {3}};
    TimeUs now_ = 0;
};

TEST_F(SimViewChangeAndLatencyChecker, a_view_change_is_a_violation_if_only_a_backup_or_a_client_is_faulty) {
    record_.injected({0, SimFault{SimFault::Kind::hostile_episode}}, {0});
    record_.injected(planned(0, "pause", "2 700ms"), {2});
    crash(2);
    pass(100 * ms);
    EXPECT_EQ(enter(0), "");
    EXPECT_THAT(enter(1), blames(0));
}

TEST_F(SimViewChangeAndLatencyChecker, replacing_a_correct_primary_is_a_violation_even_right_after_a_byzantine_one) {
    members_[0].is_byzantine = true;
    pass(100 * ms);
    EXPECT_THAT(enter(2), blames(1));
}

TEST_F(SimViewChangeAndLatencyChecker, a_view_change_for_a_scheduled_primary_rotation_is_not_reported_as_a_violation) {
    auto last = std::make_shared<consensus::Block>();
    last->header.flags = consensus::flag_end;
    views_.sent(consensus::ReplicaIndex(0), consensus::Propose{last, {}}, now_);
    EXPECT_EQ(enter(1), "");
    EXPECT_THAT(enter(2), blames(1));
}

TEST_F(SimViewChangeAndLatencyChecker, a_transient_fault_justifies_view_changes_only_for_the_views_that_overlap_it) {
    disturb(second);
    EXPECT_EQ(enter(3), "");
    pass(second);
    EXPECT_EQ(enter(4), "");
    EXPECT_THAT(enter(5), blames(4));
}

TEST_F(SimViewChangeAndLatencyChecker, a_view_change_long_after_a_transient_fault_is_a_violation) {
    disturb(second);
    pass(5 * second);
    EXPECT_THAT(enter(1), blames(0));
}

TEST_F(SimViewChangeAndLatencyChecker, a_view_change_requested_during_a_transient_fault_may_complete_later) {
    disturb(second);
    views_.requested(consensus::View(1), now_);
    pass(5 * second);
    EXPECT_EQ(enter(1), "");
}

TEST_F(SimViewChangeAndLatencyChecker, crashes_excuse_view_changes_only_until_the_replicas_are_back) {
    crash(2);
    crash(3);
    pass(second);
    EXPECT_EQ(enter(1), "");
    members_[2].is_able = members_[3].is_able = true;
    pass(second);
    EXPECT_EQ(enter(2), "");
    EXPECT_THAT(enter(3), blames(2));
}

TEST_F(SimViewChangeAndLatencyChecker,
       the_checker_treats_a_replica_as_faulty_after_state_transfer_until_it_enters_a_new_view) {
    record_.crashed(2);
    record_.installed(2, consensus::View());
    pass(10 * second);
    EXPECT_TRUE(record_.had_faulty_replica(now_));
    members_[2].entered = members_[2].promised = consensus::View(1);
    pass(second);
    EXPECT_FALSE(record_.had_faulty_replica(now_));
}

TEST_F(SimViewChangeAndLatencyChecker,
       replacing_a_correct_primary_too_early_is_a_violation_even_while_a_replica_recovers) {
    pass(10 * second);
    recover(3);
    EXPECT_EQ(enter(1), "");
    pass(second);
    recover(3);
    EXPECT_THAT(enter(2), blames(1));
}

TEST_F(SimViewChangeAndLatencyChecker, the_checker_tolerates_view_changes_for_a_recovering_replica_for_only_2n_views) {
    pass(10 * second);
    recover(3);
    for (std::uint64_t view = 1; view <= 8; ++view) {
        EXPECT_EQ(enter(view), "");
        pass(10 * second);
    }
    EXPECT_THAT(enter(9), blames(8));
}

TEST_F(SimViewChangeAndLatencyChecker, a_turn_that_began_late_in_its_view_and_is_cut_short_excuses_one_short_round) {
    fail_first_primary(10 * second);
    for (std::uint64_t view = 2; view <= 5; ++view) {
        pass(10 * second);
        EXPECT_EQ(enter(view), "");
    }
    pass(10 * second);
    EXPECT_THAT(enter(6), blames(5));
}

TEST_F(SimViewChangeAndLatencyChecker, a_primary_that_fails_after_a_full_turn_excuses_no_short_turn) {
    fail_first_primary(0);
    pass(10 * second);
    EXPECT_THAT(enter(2), blames(1));
}

TEST_F(SimViewChangeAndLatencyChecker, the_latency_bound_on_a_healthy_cluster_allows_for_one_retry) {
    EXPECT_THAT(patience_ms(0), between(400, 600));
}

TEST_F(SimViewChangeAndLatencyChecker, a_slow_write_extends_the_latency_bound_only_for_a_request_that_may_be_lost) {
    const auto patience_after_loss_ms = [this] {
        const TimeUs since = now_;
        disturb(100 * ms);
        return patience_ms(since);
    };
    const std::uint64_t first_ms = patience_after_loss_ms();  // This operation is the slow write.
    pass(10 * second);
    EXPECT_THAT(patience_ms(now_), between(400, 600));
    EXPECT_THAT(patience_after_loss_ms() - first_ms, between(2'700, 3'000));
}

TEST_F(SimViewChangeAndLatencyChecker, a_faulty_primary_extends_the_latency_bound_only_for_operations_during_its_view) {
    members_[0].is_byzantine = true;
    EXPECT_THAT(patience_ms(0), between(3'500, 4'000)) << "five timeouts of 500 ms, and three retries";
    EXPECT_EQ(enter(1), "");
    pass(second);
    EXPECT_THAT(patience_ms(now_), between(1'200, 1'400));
}

TEST_F(SimViewChangeAndLatencyChecker,
       the_checker_expects_the_view_timeout_to_grow_with_view_changes_and_reset_after_commits) {
    record_.requested(consensus::View(1));
    EXPECT_EQ(record_.timeout_us(), second);
    record_.requested(consensus::View(3));
    EXPECT_EQ(record_.timeout_us(), 2 * second);
    for (TimeUs at = second; at <= 3 * second; at += 100 * ms) {
        record_.committed({}, at);
    }
    EXPECT_EQ(record_.timeout_us(), 500 * ms);
}

TEST_F(SimViewChangeAndLatencyChecker,
       the_checker_measures_the_allowed_request_latency_from_the_end_of_a_transient_fault) {
    disturb(50 * second);
    EXPECT_THAT(patience_ms(0), between(7'000, 8'000)) << "two timeouts of 2 s, and the client's backoff";
    EXPECT_THAT(patience_ms(now_), between(400, 600));
}

}  // namespace
}  // namespace loyal::sim
