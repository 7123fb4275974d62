// The simulator's check of the bound on leases.
#include "sim/generator.h"
#include "traitors_world.h"

namespace loyal::sim {
namespace {

// Returns true if one of the first seeds of the mix `leases` fails with this finding, and passes without the edit.
// It runs only the scenarios that `is_relevant` accepts, starting at `first_seed`.
bool finds(
    const std::string& finding, const std::function<void(Scenario&)>& edit,
    const std::function<bool(const Scenario&)>& is_relevant = [](const Scenario&) { return true; },
    std::uint64_t first_seed = 1) {
    Mix mix;
    mix.kind = MixKind::leases;
    for (std::uint64_t seed = first_seed; seed <= 2'000; ++seed) {
        Scenario scenario = make_scenario(seed, mix);
        edit(scenario);
        if (is_relevant(scenario) && run_scenario(scenario).failure.find(finding) != std::string::npos) {
            return run_scenario(make_scenario(seed, mix)).passed;
        }
    }
    return false;
}

TEST_F(SimByzantineReplicaTest, the_lease_checker_finds_a_late_lease_if_wall_clocks_time_it) {
    EXPECT_TRUE(finds("LATE LEASE", [](Scenario& scenario) { scenario.core.rules_off = {"H7-monotonic"}; }));
}

TEST_F(SimByzantineReplicaTest, the_lease_checker_finds_a_late_lease_if_a_primary_may_leave_out_idle_time) {
    const auto withholds_deferred_time = [](const Scenario& scenario) {
        return scenario.traitors_withhold_time && scenario.faults_end_us > 200 * second;
    };
    // These runs are long, and the 46 relevant seeds before this one find nothing.
    constexpr std::uint64_t first_seed = 326;
    EXPECT_TRUE(finds(
        "LATE LEASE", [](Scenario& scenario) { scenario.core.rules_off = {"H7-complete"}; }, withholds_deferred_time,
        first_seed));
}

// Only the traitor that gets a replica to leave the view turns off the rotation.
TEST_F(SimByzantineReplicaTest, the_lease_checker_finds_a_late_lease_if_a_replica_outside_the_view_reports_zeros) {
    // These runs are long, and the 30 relevant seeds before this one find nothing.
    constexpr std::uint64_t first_seed = 390;
    EXPECT_TRUE(finds(
        "LATE LEASE", [](Scenario& scenario) { scenario.core.rules_off = {"H7-committed", "H7-early", "H7-unknown"}; },
        [](const Scenario& scenario) { return scenario.core.tenure_ms == 0; }, first_seed));
}

}  // namespace
}  // namespace loyal::sim
