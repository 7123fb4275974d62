#include "sim/endurance.h"

#include <gtest/gtest.h>

namespace loyal::sim {
namespace {

using consensus::Height;
using consensus::ReplicaIndex;
using consensus::View;

class SimLivenessCheckerTest : public ::testing::Test {
 protected:
    SimLivenessCheckerTest() {
        status_.entered = status_.promised = View(1);
        status_.primary = ReplicaIndex(1);
    }
    // Another block of view 1 every 10 ms; replicas 0, 1 and 3 vote for each of them, and `also` does.
    void commit(std::uint64_t blocks, std::optional<std::uint16_t> also = {}) {
        for (; blocks > 0; --blocks) {
            now_ += 10 * ms;
            consensus::Block block;
            block.header.view = View(1);
            block.header.height = Height(++height_);
            for (const std::uint16_t voter : {std::uint16_t{0}, std::uint16_t{1}, std::uint16_t{3}}) {
                vote(voter);
            }
            if (also) {
                vote(*also);
            }
            endurance().committed(block, now_);
        }
    }
    void vote(std::uint16_t voter) {
        consensus::Vote vote;
        vote.view = View(1);
        vote.prep.height = Height(height_);
        vote.voter = ReplicaIndex(voter);
        endurance().voted(vote);
    }
    [[nodiscard]] Finding look(std::uint16_t replica) {
        return endurance().step(ReplicaIndex(replica), status_, chain_);
    }
    [[nodiscard]] Endurance& endurance() {
        if (!endurance_) {
            endurance_.emplace(scenario_);
            endurance_->begin(now_);
        }
        return *endurance_;
    }

    Scenario scenario_;
    consensus::Status status_;
    ChainChecker chain_{consensus::BlockRef{}};
    TimeUs now_ = 0;

 private:
    std::uint64_t height_ = 0;
    std::optional<Endurance> endurance_;
};

TEST_F(SimLivenessCheckerTest, the_liveness_checker_reports_a_healthy_replica_that_does_not_vote_while_blocks_commit) {
    commit(50);
    EXPECT_FALSE(look(0));
    EXPECT_FALSE(look(2)) << "half a second is no time";
    commit(200);
    EXPECT_FALSE(look(0));
    ASSERT_TRUE(look(2));
    EXPECT_TRUE(look(2)->starts_with("SILENT"));
    commit(1, 2);
    EXPECT_FALSE(look(2));
}

TEST_F(SimLivenessCheckerTest, the_liveness_checker_does_not_report_missing_votes_while_no_blocks_commit) {
    commit(50);
    now_ += 100 * second;
    commit(1);
    EXPECT_FALSE(look(2));
}

TEST_F(SimLivenessCheckerTest,
       missing_votes_are_not_reported_if_the_replica_is_recovering_or_voted_for_a_conflicting_block) {
    status_.amnesiac = true;
    commit(1'000);
    EXPECT_FALSE(look(2));
    status_.amnesiac = false;
    status_.prep.id = crypto::digest_of("test", view_of("the other block"));
    commit(1'000);
    EXPECT_FALSE(look(2)) << "it voted for the losing side of an equivocation";
    status_.prep.id = {};
    commit(1'000);
    EXPECT_TRUE(look(2));
}

// A lone time-out costs nobody its vote; with the complaints of a traitor it is a promise.
TEST_F(SimLivenessCheckerTest,
       a_replica_stuck_in_a_view_change_is_reported_as_silent_unless_some_replica_is_byzantine) {
    status_.in_view_change = true;
    commit(1'000);
    EXPECT_TRUE(look(2));
    Scenario betrayed;
    betrayed.traitors = {3};
    Endurance other(betrayed);
    other.begin(0);
    for (std::uint64_t height = 1; height <= 1'000; ++height) {
        consensus::Block block;
        block.header.height = Height(height);
        other.committed(block, height * 10 * ms);
    }
    EXPECT_FALSE(other.step(ReplicaIndex(2), status_, chain_));
}

TEST_F(SimLivenessCheckerTest, repeated_view_changes_that_replace_honest_primaries_are_a_liveness_violation) {
    scenario_.traitors = {3};
    endurance().entered(View(1), now_);
    now_ += 100 * second;
    // Who ends its tenure is not deposed, also when that is executed later, and a traitor deserves it.
    endurance().entered(View(2), now_);
    consensus::Block last;
    last.header.view = View(1);
    last.header.flags = consensus::flag_end;
    endurance().committed(last, now_);
    now_ += second;
    EXPECT_FALSE(endurance().primaries(now_));
    EXPECT_EQ(endurance().longest().deposed, 0U);
    Finding finding;
    for (std::uint64_t view = 3; view <= 12 && !finding; ++view) {
        endurance().entered(View(view), now_);
        now_ += second;
        finding = endurance().primaries(now_);
    }
    ASSERT_TRUE(finding);
    EXPECT_TRUE(finding->starts_with("DEPOSED"));
}

TEST_F(SimLivenessCheckerTest, a_replica_that_votes_only_occasionally_is_reported_as_silent) {
    for (int i = 0; i < 20; ++i) {
        commit(10);
        vote(2);
        EXPECT_FALSE(look(2)) << "ten blocks in one vote, as a window allows";
    }
    scenario_.window = 1;
    Endurance other(scenario_);
    other.begin(0);
    Finding finding;
    for (std::uint64_t height = 1; height <= 1'000 && !finding; ++height) {
        consensus::Block block;
        block.header.height = Height(height);
        other.committed(block, height * 5 * ms);
        if (height % 20 == 0) {
            consensus::Vote late;
            late.view = View(1);
            late.prep.height = Height(height);
            late.voter = ReplicaIndex(2);
            other.voted(late);
        }
        finding = other.step(ReplicaIndex(2), status_, chain_);
    }
    ASSERT_TRUE(finding);
    EXPECT_TRUE(finding->starts_with("SILENT"));
}

TEST_F(SimLivenessCheckerTest,
       the_liveness_checker_reports_a_request_that_is_still_pending_long_after_all_faults_ended) {
    scenario_.core.progress_max_ms = 1'000;
    now_ = 50 * second;
    EXPECT_FALSE(endurance().waits(0, 1 * second, 55 * second)) << "before the faults ended it might wait";
    EXPECT_TRUE(endurance().waits(0, 1 * second, 70 * second));
}

}  // namespace
}  // namespace loyal::sim
