// A long lease in an idle cluster, with an outage and a primary that forges the marks of gaps (rule H7).
#include "consensus/gap_mark.h"
#include "faults/mutation/script_rules.h"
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

}  // namespace
}  // namespace loyal::sim
