// The pure rules: what time a client believes, when it believes a read, when an outcome.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>

#include "client/cluster_clock.h"
#include "client/read_quorum.h"
#include "client/sent_envelope.h"
#include "tests/unit/client/scripted_cluster.h"

namespace loyal::client {
namespace {

using namespace test;
using consensus::Quorum;

// ---- Clock

Hlc at(std::uint64_t wall_ms) {
    return Hlc(wall_ms, 0);
}

TEST(ClientClusterTimeEstimate, has_no_estimate_until_f_plus_1_replicas_report_their_time) {
    ClusterClock clock(4, 2);
    clock.report(ReplicaIndex(0), at(1'000), 0);
    EXPECT_FALSE(clock.estimate_ms(0));
    clock.report(ReplicaIndex(1), at(1'100), 0);
    EXPECT_EQ(clock.estimate_ms(0), 1'000U);
}

TEST(ClientClusterTimeEstimate, advances_with_local_time_and_ignores_an_older_report) {
    ClusterClock clock(3, 1);
    clock.report(ReplicaIndex(2), at(1'000), 50);
    EXPECT_EQ(clock.estimate_ms(80), 1'030U);
    clock.report(ReplicaIndex(2), at(900), 90);
    EXPECT_EQ(clock.estimate_ms(90), 1'040U) << "the time of an older block does not turn the clock back";
}

TEST(ClientClusterTimeEstimate,
     the_estimate_moves_back_if_most_replica_clocks_do_but_ignores_byzantine_or_delayed_reports) {
    constexpr std::uint64_t minute = 60'000;
    ClusterClock clock(4, 2);
    const auto welcome = [&](std::uint16_t replicas, std::uint64_t time_ms, std::uint64_t now_ms) {
        for (std::uint16_t i = 0; i < replicas; ++i) {
            clock.welcomed(ReplicaIndex(i), at(time_ms), now_ms);
        }
        return clock.estimate_ms(now_ms);
    };
    clock.at_least(at(10 * minute), 0);
    EXPECT_EQ(welcome(4, 70 * minute, 0), 70 * minute);
    EXPECT_EQ(welcome(1, 10 * minute, 0), 70 * minute);
    EXPECT_EQ(welcome(3, 10 * minute, 0), 10 * minute);
    EXPECT_EQ(welcome(3, 10 * minute, minute), 10 * minute);
    EXPECT_EQ(welcome(3, 11 * minute, 21 * minute), 30 * minute);
}

TEST(ClientClusterTimeEstimate, the_timestamp_of_a_committed_block_raises_or_resets_the_estimate_of_cluster_time) {
    ClusterClock clock(4, 2);
    clock.at_least(at(7'000), 10);
    EXPECT_EQ(clock.estimate_ms(10), 7'000U);
    for (std::uint16_t i = 0; i < 4; ++i) {
        clock.report(ReplicaIndex(i), at(9'000'000), 10);
    }
    clock.restart(at(8'000), 20);
    EXPECT_EQ(clock.estimate_ms(25), 8'005U);
}

constexpr std::uint64_t true_ms = 100'000'000, false_ms = true_ms + 3'600'000;

ClusterClock welcomed_by(std::uint16_t replicas) {
    ClusterClock clock(4, 2);
    for (std::uint16_t i = 0; i < replicas; ++i) {
        clock.welcomed(ReplicaIndex(i), at(true_ms), 0);
    }
    return clock;
}

TEST(ClientClusterTimeEstimate, a_false_timestamp_expires_with_the_next_report_of_its_replica) {
    ClusterClock clock = welcomed_by(4);
    clock.report(ReplicaIndex(1), at(false_ms), 10);
    clock.report(ReplicaIndex(1), at(1'000), 20);  // The newest block of an idle cluster is old.
    clock.report(ReplicaIndex(2), at(false_ms), 30);
    EXPECT_EQ(clock.estimate_ms(30), true_ms + 30);
}

TEST(ClientClusterTimeEstimate, a_time_that_no_other_replica_confirms_expires_even_if_its_replica_is_silent) {
    ClusterClock clock = welcomed_by(3);
    clock.welcomed(ReplicaIndex(3), at(false_ms), 0);
    clock.report(ReplicaIndex(2), at(false_ms), 10'000);
    EXPECT_EQ(clock.estimate_ms(10'000), true_ms + 10'000);
}

TEST(ClientClusterTimeEstimate, after_a_pause_the_first_welcome_survives_an_old_timestamp_until_a_second_confirms_it) {
    constexpr std::uint64_t resumed_ms = true_ms + 3'600'000;
    ClusterClock clock = welcomed_by(4);
    clock.welcomed(ReplicaIndex(0), at(resumed_ms), 10);
    clock.report(ReplicaIndex(0), at(1'000), 20);
    clock.welcomed(ReplicaIndex(1), at(resumed_ms + 20), 30);
    EXPECT_EQ(clock.estimate_ms(30), resumed_ms + 20);
}

TEST(ClientClusterTimeEstimate, a_byzantine_replica_with_a_low_time_cannot_make_a_true_report_expire) {
    ClusterClock clock = welcomed_by(1);
    clock.welcomed(ReplicaIndex(1), at(1'000), 0);
    clock.welcomed(ReplicaIndex(2), at(true_ms + 60'000), 60'000);
    EXPECT_EQ(clock.estimate_ms(60'000), true_ms + 60'000);
}

RC_GTEST_PROP(ClientClusterTimeEstimate, the_estimate_lies_within_the_honest_reports, ()) {
    const auto n = *rc::gen::element<std::size_t>(4, 5, 7, 10);
    const Quorum quorum = Quorum::of(FaultModel::byzantine, n);
    ClusterClock clock(n, quorum.w);
    std::vector<std::uint64_t> honest;
    for (std::uint16_t i = 0; i < n; ++i) {
        const bool lies = i < quorum.fb;
        const auto wall_ms =
            lies ? *rc::gen::inRange<std::uint64_t>(0, 1'000'000) : *rc::gen::inRange<std::uint64_t>(400'000, 500'000);
        clock.report(ReplicaIndex(i), at(wall_ms), 0);
        if (!lies) {
            honest.push_back(wall_ms);
        }
    }
    const std::uint64_t believed = clock.estimate_ms(0).value();
    RC_ASSERT(believed >= *std::min_element(honest.begin(), honest.end()));
    RC_ASSERT(believed <= *std::max_element(honest.begin(), honest.end()));
}

// ---- Reads

crypto::Digest value(std::uint8_t number) {
    return crypto::digest_of("read", ByteView(&number, 1));
}
ReadVote vote(std::uint16_t replica, std::uint8_t result, std::uint64_t executed, std::uint64_t lock) {
    return {ReplicaIndex(replica), value(result), Height(executed), Height(lock)};
}
const Quorum four = Quorum::of(FaultModel::byzantine, 4);

TEST(ClientReadQuorum, accepts_a_quorum_of_equal_responses) {
    EXPECT_EQ(accepted_result({vote(0, 1, 5, 9), vote(1, 1, 5, 9), vote(2, 1, 5, 9)}, four), value(1));
}

TEST(ClientReadQuorum, rejects_fewer_than_a_quorum_of_responses_even_if_they_are_equal) {
    EXPECT_FALSE(accepted_result({vote(0, 1, 9, 9), vote(1, 1, 9, 9)}, four));
}

TEST(ClientReadQuorum, accepts_f_plus_1_equal_responses_that_reach_the_read_index) {
    EXPECT_EQ(accepted_result({vote(0, 2, 10, 10), vote(1, 2, 10, 10), vote(2, 1, 8, 8)}, four), value(2));
}

TEST(ClientReadQuorum, a_byzantine_replica_cannot_block_a_read_by_inflating_its_locked_height) {
    const std::vector<ReadVote> votes = {vote(0, 2, 10, 10), vote(1, 2, 11, 9), vote(2, 1, 8, 8), vote(3, 9, 1, 1'000)};
    EXPECT_EQ(accepted_result(votes, four), value(2));
}

// Pitfall 9, the client's side: a write that one replica has executed and another has locked. Two old answers and a lie
// of the same content are a quorum only if nobody among them had the lock.
TEST(ClientReadQuorum, two_stale_responses_are_not_accepted_if_a_third_replica_has_locked_a_newer_block) {
    // R1 locked height 1 and has not executed it: its honest answer is not possible before it has (R2), so it is
    // silent.
    EXPECT_FALSE(accepted_result({vote(2, 0, 0, 0), vote(3, 0, 0, 0)}, four));
    // Then R1 answers from height 1, and only that is believed together with R0.
    const std::vector<ReadVote> votes = {vote(2, 0, 0, 0), vote(3, 0, 0, 0), vote(1, 1, 1, 1)};
    EXPECT_FALSE(accepted_result(votes, four));
    EXPECT_EQ(accepted_result({vote(2, 0, 0, 0), vote(3, 0, 0, 0), vote(1, 1, 1, 1), vote(0, 1, 1, 1)}, four),
              value(1));
}

TEST(ClientReadQuorum, in_the_crash_model_one_response_that_reaches_the_read_index_suffices) {
    const Quorum three = Quorum::of(FaultModel::crash, 3);
    EXPECT_FALSE(accepted_result({vote(0, 1, 10, 10)}, three));
    EXPECT_EQ(accepted_result({vote(1, 1, 7, 7), vote(0, 2, 10, 10)}, three), value(2));
}

TEST(ClientReadQuorum, a_retried_read_requires_the_highest_block_height_that_f_plus_1_replicas_have_executed) {
    EXPECT_EQ(executed_claim({vote(0, 1, 5, 0), vote(1, 1, 9, 0), vote(2, 1, 1'000, 0)}, four), Height(9));
    EXPECT_EQ(executed_claim({vote(0, 1, 5, 0)}, four), Height(0));
}

// A model of the replicas: a write at height h is finished, so at least q-fb honest replicas have a lock at or above h,
// and whoever answers honestly has executed at least its own lock. Liars say anything. No accepted answer may be from
// before h: results are named after the height class they come from.
RC_GTEST_PROP(ClientReadQuorum, a_read_never_misses_an_acknowledged_write, ()) {
    const auto n = *rc::gen::element<std::size_t>(4, 5, 6, 7);
    const Quorum quorum = Quorum::of(FaultModel::byzantine, n);
    constexpr std::uint64_t finished = 10;
    std::vector<ReadVote> votes;
    for (std::uint16_t i = 0; i < n; ++i) {
        if (!*rc::gen::weightedElement<bool>({{4, true}, {1, false}})) {
            continue;  // no answer from this one
        }
        if (i < quorum.fb) {
            votes.push_back(vote(i, *rc::gen::inRange<std::uint8_t>(0, 2), *rc::gen::inRange<std::uint64_t>(0, 20),
                                 *rc::gen::inRange<std::uint64_t>(0, 20)));
            continue;
        }
        const bool locked = i < quorum.q;  // liars 0..fb-1 and these: a commit quorum
        const auto lock = *rc::gen::inRange<std::uint64_t>(locked ? finished : 0, 14);
        const auto executed = *rc::gen::inRange<std::uint64_t>(lock, 16);
        votes.push_back(vote(i, executed >= finished ? 1 : 0, executed, lock));
    }
    const auto accepted = accepted_result(votes, quorum);
    const bool new_or_nothing = !accepted || *accepted == value(1);
    RC_ASSERT(new_or_nothing);
}

// ---- Outcomes

wire::OutcomeReply word(const kvstore::Outcome& outcome, bool full) {
    wire::OutcomeReply reply{outcome.seq, {}, kvstore::outcome_digest(outcome)};
    if (full) {
        reply.outcome = outcome;
    }
    return reply;
}

TEST(ClientWriteReplyQuorum, a_client_accepts_a_write_result_only_with_f_plus_1_equal_digests_and_one_full_copy) {
    OutcomeVotes votes(4);
    const kvstore::Outcome outcome = ScriptedCluster::outcome(Seq(1));
    votes.add(ReplicaIndex(0), word(outcome, false));
    votes.add(ReplicaIndex(1), word(outcome, false));
    EXPECT_FALSE(votes.agreed(2)) << "nobody has said what it is";
    votes.add(ReplicaIndex(2), word(outcome, true));
    ASSERT_TRUE(votes.agreed(2));
    EXPECT_EQ(votes.agreed(2)->outcome, outcome);
    EXPECT_EQ(members_of(votes.agreed(2)->replicas).size(), 3U);
}

TEST(ClientWriteReplyQuorum, repeated_replies_of_one_replica_count_as_one_vote) {
    OutcomeVotes votes(4);
    for (int i = 0; i < 5; ++i) {
        votes.add(ReplicaIndex(3), word(ScriptedCluster::outcome(Seq(1)), true));
    }
    EXPECT_FALSE(votes.agreed(2));
}

TEST(ClientWriteReplyQuorum, a_client_ignores_a_reply_whose_result_does_not_match_its_digest_or_sequence_number) {
    OutcomeVotes votes(4);
    wire::OutcomeReply forged = word(ScriptedCluster::outcome(Seq(1)), true);
    forged.outcome->revision = kvstore::Revision(666);
    votes.add(ReplicaIndex(0), forged);
    EXPECT_EQ(votes.voters(), 0U);
    wire::OutcomeReply shifted = word(ScriptedCluster::outcome(Seq(2)), true);
    shifted.seq = Seq(1);
    votes.add(ReplicaIndex(0), shifted);
    EXPECT_EQ(votes.voters(), 0U);
}

TEST(ClientWriteReplyQuorum, a_later_reply_of_a_replica_replaces_its_earlier_one) {
    OutcomeVotes votes(4);
    const kvstore::Outcome refused = ScriptedCluster::outcome(Seq(1), kvstore::Status::window);
    const kvstore::Outcome done = ScriptedCluster::outcome(Seq(1));
    votes.add(ReplicaIndex(0), word(refused, true));
    votes.add(ReplicaIndex(0), word(done, true));
    votes.add(ReplicaIndex(1), word(refused, true));
    EXPECT_FALSE(votes.agreed(2));
    votes.add(ReplicaIndex(1), word(done, true));
    EXPECT_EQ(votes.agreed(2)->outcome, done);
}

}  // namespace
}  // namespace loyal::client
