// How a primary divides its uplink among the copies of a large proposal (protocol rule W2).
#include "replica/node/quorum_first.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

namespace loyal::replica {
namespace {

// Replica 0 is the primary of four. Its peers are 80 ms away, and vote in the order 3, 1, 2.
class ProposalSendThrottlingTest : public ::testing::Test, protected ProposalQueues {
 protected:
    static constexpr std::size_t megabyte = 1'000'000;
    static constexpr std::uint64_t tenure_ms = 60'000;
    static constexpr std::uint16_t spare = 2;

    ProposalSendThrottlingTest() {
        measure(80'000);
        propose(100);
        vote({3, 1, 2});
        backlog_ = {};
    }
    std::size_t backlog(consensus::ReplicaIndex to, wire::SendClass send_class) override {
        return send_class == wire::SendClass::proposal ? backlog_.at(to.value) : 0;
    }
    void limit_proposals(consensus::ReplicaIndex to, std::optional<std::size_t> bytes) override {
        limits_.at(to.value) = bytes;
    }

    void measure(std::uint64_t round_trip_us) {
        for (std::uint16_t peer = 1; peer < 4; ++peer) {
            policy_.round_trip(consensus::ReplicaIndex(peer), round_trip_us);
        }
    }
    void propose(std::size_t bytes) {
        block_.height = block_.height.next();
        policy_.proposes(view_, block_, bytes);
        for (std::uint16_t peer = 1; peer < 4; ++peer) {
            backlog_.at(peer) += bytes;
        }
    }
    void vote(std::initializer_list<std::uint16_t> peers) {
        for (const std::uint16_t peer : peers) {
            policy_.voted(consensus::ReplicaIndex(peer), block_);
        }
    }
    // Lets `ms` pass, and then gives the peers' backlogs these values.
    void pass(std::uint64_t ms, std::size_t of_1, std::size_t of_2, std::size_t of_3) {
        backlog_ = {0, of_1, of_2, of_3};
        policy_.tick(now_ms_ += ms);
    }
    [[nodiscard]] bool is_limited() const {
        return std::ranges::any_of(limits_, [](const auto& limit) { return limit.has_value(); });
    }
    // Returns true if a large proposal is held now, and lets it leave.
    [[nodiscard]] bool holds(std::size_t bytes = megabyte) {
        propose(bytes);
        policy_.tick(now_ms_ += 10);
        const bool was_limited = is_limited();
        pass(10, 0, 0, 0);
        return was_limited;
    }

    QuorumFirst policy_{{consensus::ReplicaIndex(0), 4, 3, 1'000, tenure_ms}, *this};
    std::array<std::size_t, 4> backlog_{};
    std::array<std::optional<std::size_t>, 4> limits_{};
    consensus::View view_;
    consensus::BlockRef block_;
    std::uint64_t now_ms_ = 0;
};

TEST_F(ProposalSendThrottlingTest,
       sending_a_large_proposal_to_the_slowest_voter_is_throttled_until_another_peer_received_it) {
    propose(megabyte);
    pass(400, 700'000, 950'000, 600'000);
    EXPECT_EQ(limits_, (decltype(limits_){std::nullopt, std::nullopt, 50'000, std::nullopt}));
    propose(1'000);
    pass(10, 701'000, 951'000, 601'000);
    EXPECT_EQ(limits_[spare], 50'000U) << "a proposal behind the large one changes nothing";
    pass(400, 900'000, 800'000, 1'000);
    EXPECT_FALSE(is_limited());
    EXPECT_FALSE(policy_.is_holding());
}

TEST_F(ProposalSendThrottlingTest,
       proposal_throttling_keeps_a_minimum_rate_and_stops_once_the_throttled_peer_is_ahead) {
    propose(megabyte);
    pass(120, megabyte, megabyte, megabyte);
    EXPECT_EQ(limits_[spare], 20'000U);
    pass(120, megabyte, megabyte - 40'000, megabyte);
    EXPECT_FALSE(is_limited());
}

TEST_F(ProposalSendThrottlingTest, proposal_throttling_times_out_and_does_not_restart_while_the_peer_has_a_backlog) {
    propose(3 * megabyte);
    pass(QuorumFirst::hold_ms_max - 10, 2 * megabyte, 3 * megabyte, 2 * megabyte);
    EXPECT_TRUE(is_limited());
    pass(10, 2 * megabyte, 3 * megabyte, 2 * megabyte);
    EXPECT_FALSE(is_limited());
    pass(1'000, 0, 100'000, 0);
    EXPECT_FALSE(holds());
    EXPECT_TRUE(holds());
}

TEST_F(ProposalSendThrottlingTest, proposal_throttling_stops_when_a_quorum_peer_disconnects) {
    propose(megabyte);
    pass(10, megabyte, megabyte, megabyte);
    EXPECT_TRUE(is_limited());
    pass(10, 0, megabyte, megabyte);
    EXPECT_FALSE(is_limited());
}

TEST_F(ProposalSendThrottlingTest, proposals_are_not_throttled_for_small_blocks_or_low_latency_peers) {
    EXPECT_FALSE(holds(QuorumFirst::large_bytes - 1));
    EXPECT_TRUE(holds(QuorumFirst::large_bytes));
    measure(3'000);
    EXPECT_FALSE(holds());
}

TEST_F(ProposalSendThrottlingTest, proposals_are_throttled_to_the_peer_that_did_not_vote_for_the_last_block) {
    propose(100);
    policy_.voted(consensus::ReplicaIndex(3), {block_.height.plus(5), block_.id});
    vote({1, 2, 9});
    propose(megabyte);
    pass(10, megabyte, megabyte, megabyte);
    EXPECT_TRUE(limits_[3]);
    EXPECT_FALSE(limits_[1] || limits_[2]);
}

TEST_F(ProposalSendThrottlingTest,
       proposal_throttling_is_suspended_after_a_quorum_needed_the_vote_of_the_throttled_peer) {
    EXPECT_TRUE(holds());
    vote({3, 1, spare});
    EXPECT_TRUE(holds());
    vote({1, spare, 3});
    EXPECT_FALSE(holds());
    pass(QuorumFirst::pause_ms, 0, 0, 0);
    EXPECT_TRUE(holds());
}

TEST_F(ProposalSendThrottlingTest, proposals_are_not_throttled_shortly_before_a_planned_primary_rotation) {
    pass(tenure_ms - 5'000, 0, 0, 0);
    EXPECT_TRUE(holds());
    pass(1'000, 0, 0, 0);
    EXPECT_FALSE(holds());
}

TEST_F(ProposalSendThrottlingTest, proposals_are_not_throttled_while_the_block_rate_is_high) {
    for (std::uint64_t block = 0; block < 2 * limits::window_default; ++block) {
        EXPECT_FALSE(holds(100));
    }
    EXPECT_FALSE(holds());
    pass(1'000, 0, 0, 0);
    EXPECT_TRUE(holds());
}

TEST_F(ProposalSendThrottlingTest, a_view_change_stops_proposal_throttling_until_new_votes_arrive) {
    propose(megabyte);
    pass(10, megabyte, megabyte, megabyte);
    EXPECT_TRUE(is_limited());
    view_ = view_.plus(4);
    backlog_ = {};
    EXPECT_FALSE(holds());
    vote({1, 2});
    EXPECT_TRUE(holds());
}

}  // namespace
}  // namespace loyal::replica
