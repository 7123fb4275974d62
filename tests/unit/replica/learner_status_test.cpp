#include "replica/learner_status.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "tests/unit/consensus/replica_ids.h"

namespace loyal::replica {
namespace {

// Each step adds a problem that takes precedence over all earlier ones.
TEST(LearnerStatusTest, a_learner_with_several_problems_reports_the_one_with_the_highest_priority) {
    Report report;
    report.role = MemberRole::learner;
    report.replicas = 4;
    report.quorum = 3;
    report.peers.statuses.resize(4);
    for (PeerStatus& peer : report.peers.statuses) {
        peer.silent = false;
    }
    report.peers.statuses[3].refused = "one member's settings differ";
    report.change = ChangeReport{"id", 0, {1_id}, "", true};
    const auto field = [&](const char* name) { return nlohmann::json::parse(status_json(report))["learner"][name]; };
    EXPECT_EQ(field("reason"), "ready");
    report.change->waits_for = {0_id, 1_id};
    EXPECT_EQ(field("reason"), "confirming");
    report.change->problem = "replica 1 is not reachable";
    EXPECT_EQ(field("reason"), "address");
    report.change->includes_self = false;
    EXPECT_EQ(field("reason"), "not_added");
    report.peers.committed = consensus::Height(3);
    EXPECT_EQ(field("reason"), "replaying");
    report.core.state_lost = "fell behind";
    report.state.transferring = true;
    report.state.progress.bytes = 700;
    report.state.progress.bytes_left = 300;
    EXPECT_EQ(field("reason"), "copying");
    EXPECT_EQ(field("bytes"), 700);
    EXPECT_EQ(field("bytes_left"), 300);
    report.state.has_no_source = true;
    EXPECT_EQ(field("reason"), "no_checkpoint");
    report.state.error = "permission denied";
    EXPECT_EQ(field("reason"), "transfer_failed");
    report.clock.outside_by_us = report.clock.offset_us = 30'000'000;
    EXPECT_EQ(field("reason"), "clock");
    report.peers.statuses[1].silent = true;
    EXPECT_EQ(field("reason"), "peer_port");
    EXPECT_EQ(field("detail"), "missing: 1, 3");
    report.peers.statuses[2].refused = "a second member's settings differ";
    EXPECT_EQ(field("reason"), "settings");
    report.long_disk_call = LongDiskCall();
    report.long_disk_call->is_pending = true;
    EXPECT_EQ(field("reason"), "slow_disk");
    report.state.missing_bytes = 1;
    EXPECT_EQ(field("reason"), "disk_space");
    report.core.halted = true;
    EXPECT_EQ(field("reason"), "halted");
}

}  // namespace
}  // namespace loyal::replica
