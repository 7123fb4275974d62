// Swarms in which erasures take extra checkpoints while replicas crash, lose their disks and change (protocol rule S8).
#include <gtest/gtest.h>

#include "crypto/identity.h"
#include "sim/swarm.h"

namespace loyal::sim {
namespace {

TEST(ErasureSwarm, replicas_recover_from_extra_checkpoints) {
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

}  // namespace
}  // namespace loyal::sim
