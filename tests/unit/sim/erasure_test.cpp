// Swarms in which erasures take extra checkpoints while replicas crash, lose their disks and change (protocol rule S8).
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "crypto/identity.h"
#include "sim/generator.h"
#include "sim/swarm.h"
#include "sim/world.h"

namespace loyal::sim {
namespace {

TEST(SimDataWipeRandomRuns, random_runs_with_data_erasure_and_disk_faults_pass_and_cover_off_interval_checkpoints) {
    crypto::initialize();
    SwarmOptions options;
    options.seeds = 24;
    options.mix.kind = MixKind::erasure;
    options.mix.disk_faults = true;
    const SwarmReport report = run_swarm(options);
    for (const SwarmFailure& failure : report.failures) {
        ADD_FAILURE() << "seed " << failure.seed << ": " << failure.reason;
    }
    EXPECT_GE(report.totals.extra_checkpoints, 10U);
    EXPECT_GE(report.totals.installs, 10U);
}

// A swarm is evidence only for the decisions of StateDriver, StateUpkeep and StateSupervisor that its seeds reach.
TEST(SimDataWipeRandomRuns, random_runs_cover_every_flush_repair_and_install_path_of_the_state_store) {
    crypto::initialize();
    std::set<std::string> missing{"flush-synced", "flush-lazy", "awaits-flush", "overlay-full", "flush-waits",
                                  "thaw",         "root",       "reclaim",      "install",      "repair-in-place",
                                  "offers-extra"};
    RunOptions options;
    options.trace = [&](const std::string& line) {
        const std::size_t name = line.find("ms  ") + 4;
        missing.erase(line.substr(name, line.find(' ', name) - name));
    };
    Mix mix;
    mix.kind = MixKind::erasure;
    mix.disk_faults = true;
    for (std::uint64_t seed = 1; seed <= 500 && !missing.empty(); ++seed) {
        Scenario scenario = make_scenario(seed, mix);
        // A thaw needs a compaction while a flush waits for disk space, which few seeds reach by chance.
        if (missing == std::set<std::string>{"thaw"}) {
            scenario.log_bytes_min = 0;
            scenario.erases_often = false;
            scenario.plan.clear();
            for (std::uint16_t replica = 0; replica < scenario.n; ++replica) {
                scenario.plan.push_back({0, SimFault{SimFault::Kind::bad_disk, replica, 0, trouble_full, 1}});
            }
        }
        const RunResult result = run_scenario(scenario, options);
        ASSERT_TRUE(result.passed) << "seed " << seed << ": " << result.failure;
    }
    EXPECT_EQ(missing, std::set<std::string>());
}

}  // namespace
}  // namespace loyal::sim
