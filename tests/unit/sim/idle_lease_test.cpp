// A long lease in an idle cluster, with an outage and a primary that forges the marks of gaps (rule H8), and the
// simulator's check of the bound on leases.
#include "consensus/gap_mark.h"
#include "faults/mutation/script_rules.h"
#include "sim/generator.h"
#include "traitors_world.h"

namespace loyal::sim {
namespace {

// Records when the scripted client's lock was acquired, and when it became free again.
struct LockTimes final : Observer {
    void noted(TimeUs now, const Fact& fact) override {
        if (fact.what == "lock" && fact.numbers.contains("holder")) {
            acquired = acquired.value_or(now);
        } else if (fact.what == "lock" && acquired) {
            freed = freed.value_or(now);
        }
    }
    std::optional<TimeUs> acquired, freed;
};

TEST_F(SimByzantineReplicaTest,
       lease_expiry_is_postponed_by_the_length_of_a_quorum_loss_even_if_the_primary_forges_timestamps) {
    using consensus::GapMark;
    constexpr TimeUs ttl = 150 * second, outage_at = 62 * second, outage = 8 * second;
    for (const GapMark forged : {GapMark::none, GapMark::witnessed, GapMark::skipped}) {
        const std::string rule =
            "[[rule]]\nkind = 'propose'\nadd.block.header.hlc = " + std::to_string(static_cast<int>(forged));
        SCOPED_TRACE(rule);
        Scenario scenario;
        scenario.seed = 1;
        scenario.core.feature_version = consensus::feature_version_lease_time;
        scenario.clocks.assign(scenario.n, {});
        scenario.workload.clients = scenario.workload.people = 1;
        scenario.workload.operations = scenario.workload.last_operations = 0;
        scenario.ending = Ending::stop;
        scenario.faults_end_us = 300 * second;
        scenario.cues.emplace_back(ScriptedOperation{ScriptedOperation::Kind::lock, 0, "job", "", ttl / ms});
        scenario.plan.push_back({60 * second, SimFault{SimFault::Kind::cue}});
        if (forged != GapMark::none) {
            scenario.traitors = {0};
            scenario.plan.push_back(
                planned(61 * second, "fault", "0 " + faults::pack_traitor_file({"marks", rule}).value()));
        }
        // The backup replicas keep receiving the primary's heartbeats, so it still leads after the outage.
        for (const int replica : {1, 2, 3}) {
            scenario.plan.push_back({outage_at, SimFault{SimFault::Kind::one_way, 0, 0, 1U << replica}});
        }
        scenario.plan.push_back(planned(outage_at + outage, "net", "heal"));
        LockTimes times;
        RunOptions options;
        options.observer = &times;
        EXPECT_EQ(run_scenario(scenario, options).failure, "");
        ASSERT_TRUE(times.freed);
        EXPECT_GE(times.freed.value() - times.acquired.value(),
                  ttl + outage);  // The margin covers the 2 s of an outage.
    }
}

// Returns true if one of the first seeds of the mix `leases` fails with this finding, and passes without the edit.
// It runs only the scenarios that `is_relevant` accepts.
bool finds(
    const std::string& finding, const std::function<void(Scenario&)>& edit,
    const std::function<bool(const Scenario&)>& is_relevant = [](const Scenario&) { return true; }) {
    Mix mix;
    mix.kind = MixKind::leases;
    for (std::uint64_t seed = 1; seed <= 2'000; ++seed) {
        Scenario scenario = make_scenario(seed, mix);
        edit(scenario);
        if (is_relevant(scenario) && run_scenario(scenario).failure.find(finding) != std::string::npos) {
            return run_scenario(make_scenario(seed, mix)).passed;
        }
    }
    return false;
}

TEST_F(SimByzantineReplicaTest, the_lease_checker_finds_the_late_leases_of_feature_version_8) {
    EXPECT_TRUE(finds("LATE LEASE", [](Scenario& scenario) {
        scenario.core.feature_version = consensus::feature_version_lease_time;
        scenario.checks_old_leases = true;
    }));
}

TEST_F(SimByzantineReplicaTest, the_lease_checker_finds_a_late_lease_if_wall_clocks_time_it) {
    EXPECT_TRUE(finds("LATE LEASE", [](Scenario& scenario) { scenario.core.rules_off = {"H7-monotonic"}; }));
}

TEST_F(SimByzantineReplicaTest, the_lease_checker_finds_a_late_lease_if_a_primary_may_leave_out_idle_time) {
    const auto withholds_deferred_time = [](const Scenario& scenario) {
        return scenario.traitors_withhold_time && scenario.faults_end_us > 200 * second;
    };
    EXPECT_TRUE(finds(
        "LATE LEASE", [](Scenario& scenario) { scenario.core.rules_off = {"H7-complete"}; }, withholds_deferred_time));
}

// Only the traitor that gets a replica to leave the view turns off the rotation.
TEST_F(SimByzantineReplicaTest, the_lease_checker_finds_a_late_lease_if_a_replica_outside_the_view_reports_zeros) {
    EXPECT_TRUE(finds(
        "LATE LEASE",
        [](Scenario& scenario) {
            scenario.core.rules_off = {"H7-committed", "H7-early", "H7-unknown"};
        },
        [](const Scenario& scenario) { return scenario.core.tenure_ms == 0; }));
}

}  // namespace
}  // namespace loyal::sim
