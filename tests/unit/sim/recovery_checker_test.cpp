#include "sim/checkers/recovery_checker.h"

#include <gtest/gtest.h>

namespace loyal::sim {
namespace {

class SimRecoveryCheckerTest : public ::testing::Test {
 protected:
    [[nodiscard]] consensus::Vote own_vote(std::uint64_t view, std::uint64_t height) const {
        consensus::Vote vote;
        vote.view = consensus::View(view);
        vote.prep.height = consensus::Height(height);
        vote.voter = self_;
        return vote;
    }
    [[nodiscard]] Finding recovers_with_lock_of(std::uint64_t view) {
        consensus::VotingState voting;
        voting.amnesiac = true;
        checker_.started(voting);
        voting.amnesiac = false;
        voting.lock.view = consensus::LockView(consensus::View(view));
        return checker_.durable(voting);
    }
    [[nodiscard]] Finding falls_behind_for(std::uint64_t checkpoint) {
        consensus::CoreState state;
        state.committed.height = consensus::Height(8);
        EXPECT_FALSE(checker_.stepped(state));
        consensus::Blocks offer;
        offer.checkpoint.emplace().headers.emplace_back().checkpoint = consensus::Height(checkpoint);
        checker_.received(offer, self_, false);
        state.state_lost = "fell behind";
        state.state_loss = consensus::StateLoss::fell_behind;
        return checker_.stepped(state);
    }

    const consensus::ReplicaIndex self_{1};
    RecoveryChecker checker_;
};

TEST_F(SimRecoveryCheckerTest, detects_a_replica_that_ends_recovery_without_a_lock_from_a_view_after_its_lost_votes) {
    checker_.sent(own_vote(5, 1), self_);
    checker_.crashed();
    EXPECT_TRUE(recovers_with_lock_of(5));
    EXPECT_FALSE(recovers_with_lock_of(6));
}

TEST_F(SimRecoveryCheckerTest, detects_a_replica_that_skips_recovery_after_a_peer_shows_it_a_vote_it_has_forgotten) {
    consensus::CoreState state;
    state.entered = consensus::View(2);
    state.prep.height = consensus::Height(7);
    const auto step_after = [&](const consensus::Vote& vote) {
        checker_.received(consensus::Echo{vote, std::nullopt}, self_, true);
        return checker_.stepped(state);
    };
    EXPECT_FALSE(step_after(own_vote(2, 7)));
    EXPECT_FALSE(step_after(own_vote(1, 9)));
    EXPECT_TRUE(step_after(own_vote(2, 8)));
    EXPECT_TRUE(step_after(own_vote(3, 1)));
    state.amnesiac = true;
    EXPECT_FALSE(step_after(own_vote(3, 1)));
}

TEST_F(SimRecoveryCheckerTest, detects_a_replica_that_discards_its_intact_state_although_no_newer_checkpoint_exists) {
    EXPECT_TRUE(falls_behind_for(8));
    EXPECT_FALSE(falls_behind_for(12));
}

}  // namespace
}  // namespace loyal::sim
