#include "replica/node/reconfiguration.h"

#include <gtest/gtest.h>

#include "tests/unit/replica/node/node_world.h"

namespace loyal::replica {
namespace {

// Replica 0 of four, which receives messages from all its peers and is not behind them.
class ReadyRequest : public testing::Test {
 protected:
    ReadyRequest() { cluster_.membership.founders = std::make_shared<const consensus::Configuration>(); }

    // Replaces the approved change with one that moves replica 0 to `host`, and returns the ID of the change.
    crypto::Digest approve_move_to(const std::string& host) {
        consensus::Proposal change;
        change.approved = true;
        change.roster.epoch = consensus::Epoch(1);
        consensus::Member& member = change.roster.members.emplace_back();
        member.key = key().public_key();
        member.address.host = host;
        consensus::Governance governance;
        governance.proposals = {change};
        state_.governance = std::make_shared<const consensus::Governance>(governance);
        return change.roster.id();
    }

    bool is_sent_within_20_heartbeats() {
        for (int beat = 0; beat < 20; ++beat) {
            now_ms_ += state_.options.core.heartbeat_ms;
            for (std::size_t peer = 1; peer < 4; ++peer) {
                consensus::Heartbeat heartbeat;
                heartbeat.version_report = consensus::feature_version_newest;
                EXPECT_TRUE(reports_.take(test::replica(peer), heartbeat, now_ms_));
            }
            if (reconfiguration_.tick(now_ms_, true)) {
                return true;
            }
        }
        return false;
    }

    [[nodiscard]] const crypto::Signer& key() const { return *cluster_.signers[0]; }

    test::Cluster cluster_{4};
    test::Port port_;
    std::unique_ptr<faults::FaultModel> no_fault_;
    NodeState state_{NodeOptions{}, cluster_.membership};
    PeerReports reports_{state_};
    PeerSender peers_{state_, key(), consensus::Recovered{}, no_fault_, port_};
    Reconfiguration reconfiguration_{state_, key(), reports_, peers_};
    std::uint64_t now_ms_ = 0;
};

TEST_F(ReadyRequest, is_not_sent_before_the_change_has_been_checked) {
    const crypto::Digest change = approve_move_to("a.example");
    EXPECT_FALSE(is_sent_within_20_heartbeats());
    reconfiguration_.set({.complete_for = change});
    EXPECT_TRUE(is_sent_within_20_heartbeats());
}

TEST_F(ReadyRequest, is_not_sent_because_an_earlier_change_has_been_checked) {
    reconfiguration_.set({.complete_for = approve_move_to("a.example")});
    ASSERT_TRUE(is_sent_within_20_heartbeats());
    const crypto::Digest change = approve_move_to("b.example");
    EXPECT_FALSE(is_sent_within_20_heartbeats());
    reconfiguration_.set({.complete_for = change});
    EXPECT_TRUE(is_sent_within_20_heartbeats());
}

}  // namespace
}  // namespace loyal::replica
