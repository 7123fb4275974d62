// Tests of the check that penalties, extensions and retries end after the faults.
#include "sim/calm_tail.h"

#include <gmock/gmock.h>

#include "crypto/identity.h"
#include "sim/generator.h"
#include "sim/world.h"
#include "tests/unit/sim/planned.h"

namespace loyal::sim {
namespace {

class SimPostFaultCheckerTest : public ::testing::Test {
 protected:
    SimPostFaultCheckerTest() { crypto::initialize(); }
    // Plays turns of ten seconds until the tail is over or has a finding.
    [[nodiscard]] std::string outcome() const {
        const Scenario scenario;
        CalmTail tail(scenario, {}, 0);
        consensus::Header header;
        header.flags = flags_;
        for (TimeUs now = 0;; now += 10 * second, header.view = header.view.next()) {
            for (const Finding& finding :
                 {tail.committed(header, now), tail.sent(0, message_, now), tail.sampled(0, status_, now)}) {
                if (finding) {
                    return *finding;
                }
            }
            if (tail.is_over(now)) {
                return "over in view " + std::to_string(header.view.value);
            }
        }
    }
    [[nodiscard]] static Scenario with_tail() {
        Mix mix;
        mix.kind = MixKind::calm_tail;
        mix.timing = Timing::synchronous;
        mix.failures = Failures::byzantine;
        Scenario scenario = make_scenario(1, mix);
        scenario.core.adaptive = true;
        scenario.traitors.clear();
        return scenario;
    }

    decltype(consensus::Header::flags) flags_ = consensus::flag_end;
    consensus::PeerMessage message_ = consensus::Heartbeat{};
    consensus::Status status_;
};

TEST_F(SimPostFaultCheckerTest,
       the_post_fault_stability_check_passes_once_every_replica_has_served_normally_as_primary) {
    EXPECT_EQ(outcome(), "over in view 5");
}

TEST_F(SimPostFaultCheckerTest, detects_views_that_keep_ending_early_after_faults_end) {
    flags_ = 0;
    EXPECT_THAT(outcome(), testing::HasSubstr("view 19 was cut short"));
}

TEST_F(SimPostFaultCheckerTest, detects_a_replica_that_keeps_resending_a_block_fetch_after_all_faults_have_ended) {
    message_ = consensus::Fetch{};
    EXPECT_THAT(outcome(), testing::HasSubstr("replica 0 still repeats"));
}

TEST_F(SimPostFaultCheckerTest,
       detects_a_replica_that_still_suspects_a_former_primary_long_after_all_faults_have_ended) {
    status_.suspicion.emplace_back().on_trial = true;
    EXPECT_THAT(outcome(), testing::ContainsRegex("68 views .* still penalizes"));
}

TEST_F(SimPostFaultCheckerTest, detects_a_timeout_that_stays_raised_after_faults_end) {
    status_.progress_timeout_ms = 800;
    EXPECT_THAT(outcome(), testing::ContainsRegex("50000 ms .* progress timeout"));
}

TEST_F(SimPostFaultCheckerTest, the_primary_rotation_interval_returns_to_normal_after_several_disk_replacements) {
    using Kind = faults::Machine::Kind;
    Scenario scenario = with_tail();
    scenario.n = 4;
    scenario.plan.clear();
    scenario.faults_end_us = 12 * second;
    scenario.workload = {};
    scenario.workload.operations = 60;
    scenario.workload.think_us = 200 * ms;
    TimeUs at = 500 * ms;
    for (std::uint16_t id = 3; id > 0; --id, at += 3'500 * ms) {
        for (const Kind kind : {Kind::kill, Kind::lose_disk, Kind::start}) {
            at += 10 * ms;
            scenario.plan.push_back({at, faults::Order{{faults::Who::Role::ids, {id}}, faults::Machine{kind}}});
        }
    }
    EXPECT_EQ(run_scenario(scenario).failure, "");
    scenario.core.rules_off = {"L4-once"};
    EXPECT_THAT(run_scenario(scenario).failure, testing::ContainsRegex("AFTEREFFECT.*cut short"));
}

}  // namespace
}  // namespace loyal::sim
