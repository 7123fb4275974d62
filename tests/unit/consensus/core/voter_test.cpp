// The Voter on its own: each test puts it in a state that exactly one of its guards refuses. In a cluster most of these
// states need a faulty primary, a damaged log or a slow disk at one particular moment.
#include "consensus/core/voter.h"

#include <gtest/gtest.h>

#include "tests/unit/consensus/epochs.h"
#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test::voter_alone {
namespace {

// Replica 0 of four with a window of 2. Replicas 1 to 3 are a quorum without it.
class ConsensusVoter : public testing::Test {
 protected:
    ConsensusVoter() {
        out.open(effects);
        start_from(voting_start(setup, Recovered()));
    }
    void start_from(const VotingStart& start) { voter.emplace(setup, journal, chain, start); }

    // Returns a block that the chain knows and the voter has not accepted.
    BlockRef known(const BlockRef& parent, View view = View(0), const std::string& text = "block",
                   std::uint8_t flags = flag_none) {
        auto block = std::make_shared<Block>(*keys.block(0, view, parent, Hlc(), text));
        block->header.flags = flags;
        block->id = header_id(setup.context, block->header);
        chain.add(block);
        return block->ref();
    }
    BlockRef accept(const BlockRef& block) {
        voter->accept(chain.tree().find(block.id)->block);
        return block;
    }
    BlockRef accept_next() { return accept(known(voter->head(), voter->entered())); }
    void commit(const BlockRef& block) { ASSERT_FALSE(chain.extend(block).headers.empty()); }
    void enter(View view, const BlockRef& base) { voter->enter({view, {LockView(View(0)), base}, {}, {}, {}, {}}); }
    void sync() { journal.persisted(journal.flush(voter->decided()).value()); }

    [[nodiscard]] MemberIndex member(std::size_t index) const {
        return setup.members.find(ReplicaIndex(static_cast<std::uint16_t>(index))).value();
    }
    void votes(const Members& voters, const BlockRef& prep, const BlockRef& com = {}) {
        for (const std::size_t i : voters) {
            voter->take(member(i), keys.vote(i, voter->entered(), prep, com), true);
        }
    }
    void vote_with_a_bad_signature(std::size_t from, const BlockRef& prep, const BlockRef& com = {}) {
        Vote vote = keys.vote(from, voter->entered(), prep, com);
        vote.signature = {};
        voter->take(member(from), vote, false);
    }

    const Members others{1, 2, 3}, everybody{0, 1, 2, 3};
    TestCluster keys{Shape{4, FaultModel::byzantine, 2, {}, everybody}};
    const consensus::Setup setup{Options(), *keys.verifier, *keys.signers[0]};
    const BlockRef genesis = setup.genesis;
    Effects effects;
    Outbox out;
    Journal journal{out, voting_start(setup, Recovered()).durable};
    Chain chain{setup, journal, Recovered()};
    std::optional<Voter> voter;
};

// ---- The head. A VIEW-CHANGE reports it, so it must not move after a promise.

TEST_F(ConsensusVoter, a_replica_does_not_accept_the_starting_block_of_a_view_after_leaving_that_view) {
    enter(View(1), known(genesis));
    voter->promise(View(2));
    EXPECT_FALSE(voter->accept_base());
}

TEST_F(ConsensusVoter, a_replica_moves_its_vote_up_to_a_block_committed_in_its_view_unless_it_has_left_that_view) {
    const BlockRef first = known(genesis);
    commit(first);
    ASSERT_TRUE(voter->follow_commit());
    commit(known(first));
    voter->promise(View(1));
    EXPECT_FALSE(voter->follow_commit());
}

TEST_F(ConsensusVoter, a_replica_does_not_move_its_vote_up_to_a_block_committed_in_another_view) {
    commit(known(genesis, View(1)));
    EXPECT_FALSE(voter->follow_commit());
}

// A faulty primary began view 1 twice, and the others went on from a lower base.
TEST_F(ConsensusVoter, a_replica_does_not_move_its_vote_to_a_committed_block_below_the_starting_block_of_its_view) {
    enter(View(1), known(known(genesis)));
    commit(known(genesis, View(1)));
    EXPECT_FALSE(voter->follow_commit());
}

// ---- Prepared blocks and locks

TEST_F(ConsensusVoter, ignores_prepare_quorums_after_it_has_left_the_view) {
    votes(others, accept_next());
    ASSERT_TRUE(voter->learn_prepared({}));
    votes(others, accept_next());
    voter->promise(View(1));
    EXPECT_FALSE(voter->learn_prepared({}));
}

// Its head is still that of the previous view, and may be on another chain than the base.
TEST_F(ConsensusVoter,
       a_replica_ignores_prepare_quorums_in_a_new_view_until_it_accepts_the_starting_block_of_the_view) {
    const BlockRef old_head = accept_next();
    enter(View(1), genesis);
    votes(others, old_head);
    EXPECT_FALSE(voter->learn_prepared({}));
    EXPECT_FALSE(voter->learn_lock({}));
}

TEST_F(ConsensusVoter, further_prepare_votes_do_not_make_a_replica_lock_an_already_locked_block_again) {
    const BlockRef head = accept_next();
    votes(others, head);
    ASSERT_TRUE(voter->learn_lock({}));
    const BlockPtr held = keys.block(0, View(0), head, Hlc(), "held");
    votes(others, held->ref());
    EXPECT_FALSE(voter->learn_lock({held}));
}

// The others would reject such a certificate, and with it every VIEW-CHANGE of this replica.
TEST_F(ConsensusVoter, a_replica_does_not_lock_a_block_whose_certificate_would_span_more_than_the_pipeline_depth) {
    std::vector<BlockPtr> held{keys.block(0, View(0), accept_next(), Hlc(), "held")};
    while (held.size() <= setup.window) {
        held.push_back(keys.block(0, View(0), held.back()->ref(), Hlc(), "held"));
    }
    votes(others, held.back()->ref());
    EXPECT_FALSE(voter->learn_lock(held));
}

TEST_F(ConsensusVoter, a_replica_does_not_lock_a_block_missing_from_its_log_despite_a_prepare_quorum) {
    const BlockRef lost = keys.block(0, View(0), genesis, Hlc(), "lost")->ref();
    VotingStart start = voting_start(setup, Recovered());
    start.decided.prep.block = lost;
    start_from(start);
    votes(others, lost);
    EXPECT_FALSE(voter->learn_lock({})) << "the chain below the head is unknown";
    start.base.block = lost;
    start_from(start);
    votes(others, lost);
    EXPECT_FALSE(voter->learn_lock({})) << "the head is the base, and its header is unknown";
}

TEST(ConsensusVoterInLaterEpoch, does_not_lock_the_last_block_of_the_previous_epoch) {
    Epochs epochs;
    epochs.enter(epochs.next());
    const MessageVerifier verifier(epochs.membership, epochs.signatures);
    const sim::SimSigner key(0);
    const consensus::Setup setup(Options(), verifier, key);
    const VotingStart start = voting_start(setup, Recovered());
    Outbox out;
    const Journal journal(out, start.durable);
    const Chain chain(setup, journal, Recovered());
    Voter voter(setup, journal, chain, start);
    for (const MemberIndex member : setup.members) {
        voter.take(member, Vote{setup.first_view, setup.genesis, {}, member, {}}, true);
    }
    EXPECT_FALSE(voter.learn_lock({}));
}

// ---- Fast commits

TEST_F(ConsensusVoter, a_fast_path_commit_needs_a_quorum_of_locks_at_most_the_pipeline_depth_below_the_block) {
    const BlockRef locked = accept_next();
    const BlockRef second = accept_next();
    votes(everybody, second);
    votes({0, 1}, second, locked);
    EXPECT_FALSE(voter->learn_unanimous_commit()) << "two locks";
    votes({2}, second, locked);
    EXPECT_EQ(voter->learn_unanimous_commit(), second);
    votes(everybody, accept_next(), locked);
    EXPECT_TRUE(voter->learn_unanimous_commit()) << "W above the locks";
    votes(everybody, accept_next(), locked);
    EXPECT_FALSE(voter->learn_unanimous_commit());
}

// A new view raises its base only above a lock whose rules allow fast commits.
TEST_F(ConsensusVoter, a_fast_path_commit_is_refused_if_the_locked_block_has_a_feature_version_without_fast_commits) {
    keys.shape.feature_version = feature_version_fast_commits - 1;
    const BlockRef locked = accept_next();
    keys.shape.feature_version = feature_version_fast_commits;
    votes(everybody, accept_next(), locked);
    EXPECT_FALSE(voter->learn_unanimous_commit());
}

TEST_F(ConsensusVoter, a_fast_path_commit_is_refused_if_one_replica_voted_for_a_different_fork) {
    const BlockRef locked = accept_next();
    const BlockRef block = accept_next();
    votes({0, 1, 2}, block, locked);
    votes({3}, known(known(locked, View(0), "rival")), locked);
    EXPECT_FALSE(voter->learn_unanimous_commit());
}

TEST_F(ConsensusVoter, the_last_block_of_an_epoch_never_commits_on_the_fast_path) {
    const BlockRef locked = accept_next();
    votes(everybody, accept(known(locked, View(0), "last", flag_last)), locked);
    EXPECT_FALSE(voter->learn_unanimous_commit());
}

// ---- Commit certificates

TEST_F(ConsensusVoter, builds_no_second_commit_certificate_for_a_certified_block) {
    const BlockRef block = accept_next();
    votes(others, block, block);
    ASSERT_TRUE(voter->learn_commit(View(0), {}));
    chain.certify(block);
    EXPECT_FALSE(voter->learn_commit(View(0), {}));
}

TEST_F(ConsensusVoter, commit_votes_for_buffered_descendant_blocks_count_toward_committing_their_ancestor) {
    const BlockRef head = accept_next();
    const BlockPtr first = keys.block(0, View(0), head, Hlc(), "first");
    const BlockPtr second = keys.block(0, View(0), first->ref(), Hlc(), "second");
    const BlockRef rival = keys.block(0, View(0), head, Hlc(), "rival")->ref();
    votes({0}, head, head);
    votes({1}, first->ref(), first->ref());
    votes({2}, rival, rival);
    EXPECT_FALSE(voter->learn_commit(View(0), {first, second}));
    votes({3}, second->ref(), second->ref());
    EXPECT_FALSE(voter->learn_commit(View(0), {first}));
    const auto committed = voter->learn_commit(View(0), {first, second});
    ASSERT_TRUE(committed && committed->certificate);
    EXPECT_EQ(committed->block, head);
    EXPECT_EQ(committed->certificate->path, (std::vector{first->header, second->header}));
    chain.certify(head);
    EXPECT_FALSE(voter->learn_commit(View(0), {first, second}));
}

TEST_F(ConsensusVoter, the_commit_quorum_of_a_block_excludes_votes_for_descendant_blocks_that_are_too_far_ahead) {
    const BlockRef parent = accept_next(), head = accept_next();
    std::vector<BlockPtr> held{keys.block(0, View(0), head, Hlc(), "held")};
    while (held.size() <= setup.window) {
        held.push_back(keys.block(0, View(0), held.back()->ref(), Hlc(), "held"));
    }
    votes({0, 1}, head, head);
    votes({2}, held.back()->ref(), held.back()->ref());
    EXPECT_FALSE(voter->learn_commit(View(0), held));
    votes({3}, parent, parent);
    const auto committed = voter->learn_commit(View(0), held);
    ASSERT_TRUE(committed && committed->certificate);
    EXPECT_EQ(committed->block, parent);
}

TEST_F(ConsensusVoter, puts_no_bad_signature_into_a_commit_certificate) {
    const BlockRef block = accept_next();
    votes({1, 2}, block, block);
    vote_with_a_bad_signature(3, block, block);
    EXPECT_FALSE(voter->learn_commit(View(0), {}));
    EXPECT_TRUE(voter->is_exposed(member(3)));
}

TEST_F(ConsensusVoter, commit_votes_split_across_forks_commit_the_common_ancestor_block_but_yield_no_certificate) {
    const BlockRef block = accept_next();
    const BlockRef one = known(block, View(0), "one"), other = known(block, View(0), "other");
    votes({1}, block, block);
    votes({2}, one, one);
    votes({3}, other, other);
    const auto committed = voter->learn_commit(View(0), {});
    ASSERT_TRUE(committed);
    EXPECT_EQ(committed->block, block);
    EXPECT_FALSE(committed->certificate);
}

TEST_F(ConsensusVoter, unverified_votes_are_dropped_if_their_sender_has_sent_a_bad_signature_before) {
    voter->expose(member(3));
    vote_with_a_bad_signature(3, accept_next());
    EXPECT_TRUE(voter->votes().all().empty());
}

// Its voter would reject the echo and count that against this replica.
TEST_F(ConsensusVoter, a_vote_with_a_bad_signature_is_not_sent_back_to_its_voter_for_disk_rollback_detection) {
    vote_with_a_bad_signature(3, accept_next());
    EXPECT_FALSE(voter->echo(member(3)));
}

// ---- Its own votes

class ConsensusVoterWithDurableBlock : public ConsensusVoter {
 protected:
    ConsensusVoterWithDurableBlock() {
        accept_next();
        sync();
    }
};

TEST_F(ConsensusVoterWithDurableBlock, does_not_vote_when_it_has_halted) {
    chain.halt("test");
    EXPECT_FALSE(voter->next_vote(0));
}

TEST_F(ConsensusVoterWithDurableBlock,
       a_replica_that_lost_its_voting_state_sends_no_vote_until_its_recovery_is_persisted) {
    voter->become_amnesiac();
    EXPECT_FALSE(voter->next_vote(0));
    sync();
    voter->end_amnesia();
    EXPECT_FALSE(voter->next_vote(0));
    sync();
    EXPECT_TRUE(voter->next_vote(0));
}

TEST_F(ConsensusVoterWithDurableBlock, a_replica_sends_no_vote_in_the_old_view_while_it_is_persisting_the_new_view) {
    enter(View(1), genesis);
    EXPECT_FALSE(voter->next_vote(0));
}

TEST_F(ConsensusVoterWithDurableBlock, a_replica_resends_its_vote_periodically_until_it_leaves_the_view) {
    const std::uint64_t interval = setup.resend_ticks();
    ASSERT_TRUE(voter->next_vote(0));
    EXPECT_EQ(voter->resend(interval - 1, interval), nullptr);
    EXPECT_NE(voter->resend(interval, interval), nullptr);
    voter->promise(View(1));
    EXPECT_EQ(voter->resend(2 * interval, interval), nullptr);
}

TEST_F(ConsensusVoterWithDurableBlock, a_replica_stops_resending_its_vote_once_the_block_has_a_commit_certificate) {
    ASSERT_TRUE(voter->next_vote(0));
    commit(voter->head());
    chain.certify(voter->head());
    EXPECT_EQ(voter->resend(setup.resend_ticks(), setup.resend_ticks()), nullptr);
}

}  // namespace
}  // namespace loyal::consensus::test::voter_alone
