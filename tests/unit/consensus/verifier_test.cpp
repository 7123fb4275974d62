// Every reason for which the verifier refuses a message, and that nothing else about the message was wrong.
#include <gtest/gtest.h>

#include "base/limits.h"
#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test {
namespace {

class ConsensusMessageVerifier : public ::testing::Test {
 protected:
    ConsensusMessageVerifier() {
        for (const std::string text : {"1", "2", "3"}) {
            const BlockRef parent = chain.empty() ? cluster.genesis() : chain.back()->ref();
            chain.push_back(cluster.block(0, View(0), parent, chain.empty() ? Hlc() : chain.back()->header.hlc, text));
        }
    }
    [[nodiscard]] std::string why_not(const PeerMessage& message, std::size_t from) const {
        const auto verdict = cluster.verifier->verify(message, ReplicaIndex(static_cast<std::uint16_t>(from)));
        return verdict ? "" : verdict.error().message;
    }
    template <class Message>
    [[nodiscard]] Message verified(const Message& message, std::uint16_t from) const {
        return std::get<Message>(*cluster.verifier->verify(message, ReplicaIndex(from)).value());
    }
    [[nodiscard]] std::string why_not(const Certificate& certificate) const {
        const auto verdict = cluster.verifier->check_certificate(certificate);
        return verdict ? "" : verdict.error().message;
    }
    // For block 1, one vote on it, two on block 3.
    [[nodiscard]] Certificate certificate(CertKind kind = CertKind::prepare) const {
        const BlockRef com = kind == CertKind::commit ? chain[0]->ref() : BlockRef{};
        const BlockRef com3 = kind == CertKind::commit ? chain[2]->ref() : BlockRef{};
        return {kind,
                View(0),
                chain[0]->header,
                {chain[1]->header, chain[2]->header},
                {cluster.vote(0, View(0), chain[2]->ref(), com3), cluster.vote(1, View(0), chain[2]->ref(), com3),
                 cluster.vote(2, View(0), chain[0]->ref(), com)}};
    }
    [[nodiscard]] ViewChange change(std::size_t voter, std::uint64_t view) const {
        return cluster.view_change(voter, View(view), {LockView(View(0)), chain[0]->ref()}, {View(0), chain[2]->ref()},
                                   certificate());
    }
    [[nodiscard]] NewView new_view() const {
        NewView message = cluster.new_view(1, View(1), {change(0, 1), change(1, 1), change(2, 1)},
                                           {LockView(View(0)), chain[2]->ref()}, certificate());
        message.headers = {chain[1]->header, chain[2]->header};  // all reported a vote for block 3
        return message;
    }
    [[nodiscard]] NewView signed_again(NewView message) const {
        std::vector<Header> headers = std::move(message.headers);
        message = cluster.new_view(message.leader.value, message.view, message.view_changes, message.base,
                                   message.certificate);
        message.headers = std::move(headers);
        return message;
    }

    TestCluster cluster{Shape{4, FaultModel::byzantine, 8, {}, {0, 1, 2, 3}, 10}};
    std::vector<BlockPtr> chain;
};

TEST_F(ConsensusMessageVerifier,
       a_vote_is_rejected_if_it_names_another_sender_or_commits_a_block_that_it_does_not_prepare) {
    Vote vote = cluster.vote(1, View(0), chain[1]->ref(), chain[0]->ref());
    EXPECT_EQ(why_not(vote, 1), "");
    EXPECT_EQ(why_not(vote, 2), "vote names a different voter than its sender");
    EXPECT_EQ(why_not(vote, 9), "sender is not a replica of this cluster");
    vote.view = View(1);
    EXPECT_EQ(why_not(vote, 1), "") << "the link tells whose it is; who shows it to others checks it (N9)";
    EXPECT_EQ(why_not(Echo{vote, {}}, 2), "bad signature on a vote");
    EXPECT_EQ(why_not(cluster.vote(1, View(0), chain[0]->ref(), chain[1]->ref()), 1),
              "vote commits a block that it does not prepare");
    const BlockPtr sibling = cluster.block(0, View(0), cluster.genesis(), Hlc(), "sibling");
    EXPECT_EQ(why_not(cluster.vote(1, View(0), chain[0]->ref(), sibling->ref()), 1),
              "vote commits a block that it does not prepare");
}

TEST_F(ConsensusMessageVerifier, a_signature_for_one_message_type_is_invalid_for_another) {
    Vote vote = cluster.vote(1, View(0), chain[1]->ref());
    for (const SignDomain domain : {SignDomain::propose, SignDomain::view_change, SignDomain::new_view,
                                    SignDomain::submit, SignDomain::receipt, SignDomain::hello}) {
        vote.signature = cluster.signers[1]->sign(signed_bytes(cluster.membership.context, domain, vote_content(vote)));
        EXPECT_EQ(why_not(Echo{vote, {}}, 2), "bad signature on a vote");
    }
}

TEST_F(ConsensusMessageVerifier, a_proposal_must_come_from_the_primary_and_have_valid_signatures) {
    EXPECT_EQ(why_not(Propose{chain[0], Height()}, 0), "");
    EXPECT_EQ(why_not(Propose{chain[0], Height()}, 1), "proposal from a replica that is not the primary of its view");
    auto forged = std::make_shared<Block>(*chain[0]);
    forged->signature.bytes[0] ^= 1U;
    EXPECT_EQ(why_not(Propose{forged, Height()}, 0), "bad signature on a proposal");
    auto unsigned_envelope = std::make_shared<Block>(*chain[0]);
    unsigned_envelope->envelopes[0].signature.bytes[0] ^= 1U;
    EXPECT_EQ(why_not(Propose{unsigned_envelope, Height()}, 0), "bad signature on an envelope");
}

TEST_F(ConsensusMessageVerifier, a_block_with_a_duplicate_envelope_is_rejected_from_feature_version_1) {
    const auto with_twins = [&](std::uint8_t feature_version) {
        auto block = std::make_shared<Block>(*chain[0]);
        block->envelopes.push_back(block->envelopes[0]);
        block->header.feature_version = feature_version;
        block->id = header_id(cluster.membership.context, block->header);
        block->signature =
            cluster.signers[0]->sign(signed_bytes(cluster.membership.context, SignDomain::propose, block->id.view()));
        return block;
    };
    EXPECT_EQ(why_not(Propose{with_twins(1), Height()}, 0), "block with the same envelope twice");
    EXPECT_EQ(why_not(Propose{with_twins(0), Height()}, 0), "") << "of an earlier release";
    const MessageVerifier lax(cluster.membership, cluster.signatures, {"N3-equal"});
    EXPECT_TRUE(lax.verify(Propose{with_twins(1), Height()}, ReplicaIndex(0)));
}

TEST_F(ConsensusMessageVerifier, an_envelope_must_be_validly_signed_and_belong_to_the_client_of_the_connection) {
    const Envelope good = cluster.envelope("x");
    EXPECT_TRUE(cluster.verifier->verify_envelope(good, good.client).has_value());
    ClientId other = good.client;
    other.bytes[0] ^= 1U;
    EXPECT_EQ(cluster.verifier->verify_envelope(good, other).error().message,
              "envelope belongs to a different client than the connection");
    EXPECT_EQ(why_not(Relay{good}, 2), "");
    Envelope forged = good;
    forged.signature.bytes[0] ^= 1U;
    EXPECT_EQ(why_not(Relay{forged}, 2), "bad signature on an envelope");
}

TEST_F(ConsensusMessageVerifier, malformed_certificates_and_those_without_a_quorum_are_rejected) {
    EXPECT_EQ(why_not(certificate()), "");
    EXPECT_EQ(why_not(certificate(CertKind::commit)), "");
    Certificate broken = certificate();
    broken.votes.pop_back();
    EXPECT_EQ(why_not(broken), "certificate without a quorum");
    broken = certificate();
    broken.votes[2] = broken.votes[1];
    EXPECT_EQ(why_not(broken), "certificate has a vote from another view, or a duplicate voter");
    broken = certificate();
    broken.votes[0] = cluster.vote(0, View(1), chain[2]->ref());
    EXPECT_EQ(why_not(broken), "certificate has a vote from another view, or a duplicate voter");
    broken = certificate();
    broken.votes[0].voter = ReplicaIndex(4);
    EXPECT_EQ(why_not(broken), "vote from an unknown replica");
    broken = certificate();
    broken.votes[0].signature.bytes[0] ^= 1U;
    EXPECT_EQ(why_not(broken), "bad signature on a vote");
    broken = certificate();
    broken.path.pop_back();
    EXPECT_EQ(why_not(broken), "certificate has a vote for a height outside its path");
    broken = certificate();
    std::swap(broken.path[0], broken.path[1]);
    EXPECT_EQ(why_not(broken), "certificate path is not hash-linked");
    broken = certificate();
    broken.target = cluster.block(0, View(0), cluster.genesis(), Hlc(), "sibling")->header;
    EXPECT_EQ(why_not(broken), "certificate path is not hash-linked");
    broken = certificate();
    const BlockPtr sibling = cluster.block(0, View(0), chain[1]->ref(), Hlc(), "sibling");
    broken.votes[0] = cluster.vote(0, View(0), sibling->ref());
    EXPECT_EQ(why_not(broken), "certificate has a vote for another chain");
    broken = certificate();
    broken.path.resize(9);
    EXPECT_EQ(why_not(broken), "certificate path is longer than the window");
    broken = certificate(CertKind::commit);
    broken.votes[2] = cluster.vote(2, View(0), chain[0]->ref());  // prepares, does not commit
    EXPECT_EQ(why_not(broken), "certificate has a vote for a height outside its path");
    broken = certificate();
    broken.target.height = Height(0);
    EXPECT_EQ(why_not(broken), "certificate is for a block from before the start of this epoch");
    broken = certificate();
    broken.votes.resize(5, broken.votes[0]);
    EXPECT_EQ(why_not(broken), "certificate has more votes than the cluster has replicas");
}

TEST_F(ConsensusMessageVerifier, a_quorum_certificate_with_an_inconsistent_block_height_or_view_is_rejected) {
    const auto of = [&](const Header& target, std::vector<Header> path) {
        Certificate made{CertKind::prepare, View(0), target, std::move(path), {}};
        for (std::size_t voter = 0; voter < 3; ++voter) {
            made.votes.push_back(
                cluster.vote(voter, View(0), {target.height, header_id(cluster.membership.context, target)}));
        }
        return made;
    };
    Header edited = chain[1]->header;
    EXPECT_EQ(why_not(of(chain[0]->header, {edited})), "");
    edited.height = Height(7);
    EXPECT_EQ(why_not(of(chain[0]->header, {edited})), "certificate path is not hash-linked");
    edited.view = View(1);
    EXPECT_EQ(why_not(of(edited, {})), "certificate is for a block from a later view");
}

TEST_F(ConsensusMessageVerifier, a_signature_of_an_unknown_replica_is_rejected) {
    EXPECT_FALSE(cluster.verifier->signature_ok(ReplicaIndex(4), SignDomain::vote, {}, {}));
}

// Votes of view 1 for block 3, a block of view 0 that is the base of view 1, certify block 3 and nothing below.
TEST_F(ConsensusMessageVerifier, a_prepare_certificate_for_a_block_below_the_starting_block_of_its_view_is_rejected) {
    std::vector<Vote> votes;
    for (std::size_t voter = 0; voter < 3; ++voter) {
        votes.push_back(cluster.vote(voter, View(1), chain[2]->ref(), chain[2]->ref()));
    }
    EXPECT_EQ(why_not(Certificate{CertKind::prepare, View(1), chain[2]->header, {}, votes}), "");
    EXPECT_EQ(why_not(Certificate{CertKind::prepare, View(1), chain[1]->header, {chain[2]->header}, votes}),
              "prepare certificate is for a block below its view's base block");
    EXPECT_EQ(why_not(Certificate{CertKind::commit, View(1), chain[1]->header, {chain[2]->header}, votes}), "")
        << "what is committed is committed with all below it";
    const BlockPtr next = cluster.block(1, View(1), chain[2]->ref(), chain[2]->header.hlc, "next");
    votes.clear();
    for (std::size_t voter = 0; voter < 3; ++voter) {
        votes.push_back(cluster.vote(voter, View(1), next->ref()));
    }
    EXPECT_EQ(why_not(Certificate{CertKind::prepare, View(1), chain[2]->header, {next->header}, votes}), "")
        << "the base itself, through a block of the view";
    EXPECT_EQ(
        why_not(Certificate{CertKind::prepare, View(1), chain[1]->header, {chain[2]->header, next->header}, votes}),
        "prepare certificate is for a block below its view's base block");
}

TEST_F(ConsensusMessageVerifier, a_view_change_needs_the_signature_of_its_sender_and_a_proven_lock) {
    EXPECT_EQ(why_not(change(1, 1), 1), "");
    EXPECT_EQ(why_not(change(1, 1), 2), "view change names a different voter than its sender");
    ViewChange broken = change(1, 1);
    broken.signature.bytes[0] ^= 1U;
    EXPECT_EQ(why_not(broken, 1), "bad signature on a view change");
    broken = change(1, 1);
    broken.certificate.reset();
    EXPECT_EQ(why_not(broken, 1), "certificate that does not prove its lock");
    EXPECT_EQ(why_not(cluster.view_change(1, View(1), {LockView(View(0)), chain[1]->ref()}, {View(0), chain[2]->ref()},
                                          certificate()),
                      1),
              "certificate that does not prove its lock");
    EXPECT_EQ(why_not(cluster.view_change(1, View(1), {LockView(View(0)), {Height(7), chain[0]->id}},
                                          {View(0), chain[2]->ref()}, certificate()),
                      1),
              "certificate that does not prove its lock");
    EXPECT_EQ(why_not(cluster.view_change(1, View(1), {LockView(View(0)), chain[0]->ref()}, {View(0), chain[2]->ref()},
                                          certificate(CertKind::commit)),
                      1),
              "certificate that does not prove its lock");
    const std::string not_earlier = "view change is not for a view after its lock, its last vote and the epoch's start";
    EXPECT_EQ(why_not(cluster.view_change(1, View(1), {LockView(View(1)), chain[0]->ref()}, {View(0), chain[2]->ref()},
                                          certificate()),
                      1),
              not_earlier);
    EXPECT_EQ(why_not(cluster.view_change(1, View(0), genesis_lock_of(cluster), {View(0), cluster.genesis()}), 1),
              not_earlier);
    EXPECT_EQ(why_not(cluster.view_change(1, View(2), genesis_lock_of(cluster), {View(2), cluster.genesis()}), 1),
              not_earlier);
    EXPECT_EQ(why_not(cluster.view_change(1, View(1), {LockView(), chain[0]->ref()}, {View(0), chain[2]->ref()}), 1),
              "view change has a genesis lock on the wrong block");
    EXPECT_EQ(
        why_not(cluster.view_change(1, View(1), genesis_lock_of(cluster), {View(0), chain[2]->ref()}, certificate()),
                1),
        "certificate for a lock that needs none");
}

TEST_F(ConsensusMessageVerifier, a_lock_from_a_later_view_than_its_certificate_is_rejected) {
    const Lock inflated{LockView(View(1)), chain[0]->ref()};
    EXPECT_EQ(why_not(cluster.view_change(1, View(2), inflated, {View(1), chain[2]->ref()}, certificate()), 1),
              "certificate that does not prove its lock");
}

TEST_F(ConsensusMessageVerifier,
       a_view_change_is_rejected_if_its_block_headers_do_not_lead_to_the_last_vote_of_its_sender) {
    const std::string elsewhere = "view change has headers that are not the chain of its last vote";
    const auto reporting = [&](const BlockRef& vote, std::vector<Header> headers) {
        ViewChange made = cluster.view_change(1, View(1), genesis_lock_of(cluster), {View(0), vote});
        made.headers = std::move(headers);
        return made;
    };
    EXPECT_EQ(why_not(reporting(chain[1]->ref(), {chain[1]->header, chain[0]->header}), 1), "");
    EXPECT_EQ(why_not(reporting({Height(7), chain[1]->id}, {chain[1]->header}), 1), elsewhere);
    EXPECT_EQ(why_not(reporting({Height(2), chain[0]->id}, {chain[1]->header}), 1), elsewhere);
    EXPECT_EQ(why_not(reporting(chain[1]->ref(), std::vector<Header>(2 * cluster.shape.window + 1)), 1),
              "view change with too many headers");
}

TEST_F(ConsensusMessageVerifier,
       a_new_view_must_start_at_the_highest_locked_block_if_that_block_predates_the_fast_commit_feature) {
    cluster.shape.feature_version = feature_version_fast_commits - 1;
    chain[0] = cluster.block(0, View(0), cluster.genesis(), Hlc(), "old");
    for (const std::size_t i : {1UL, 2UL}) {
        chain[i] = cluster.block(0, View(0), chain[i - 1]->ref(), chain[i - 1]->header.hlc, "old");
    }
    NewView message = new_view();
    EXPECT_EQ(why_not(message, 1), "new view's base block is not proven by a certificate");
    message.base.block = chain[0]->ref();
    EXPECT_EQ(why_not(signed_again(message), 1), "");
}

TEST_F(ConsensusMessageVerifier, any_peer_may_forward_a_valid_new_view_and_invalid_ones_are_rejected) {
    EXPECT_EQ(why_not(new_view(), 1), "");
    EXPECT_EQ(why_not(new_view(), 3), "") << "anybody may hand it on";
    NewView broken = new_view();
    broken.leader = ReplicaIndex(2);
    EXPECT_EQ(why_not(signed_again(broken), 2), "new view is not from the primary of its view");
    broken = new_view();
    broken.view_changes.pop_back();
    EXPECT_EQ(why_not(signed_again(broken), 1), "new view without a quorum of view changes");
    const std::string bad_set = "new view has a view change for another view, or a duplicate voter";
    broken = new_view();
    broken.view_changes[2] = broken.view_changes[1];
    EXPECT_EQ(why_not(signed_again(broken), 1), bad_set);
    broken = new_view();
    broken.view_changes[2] = change(2, 2);
    EXPECT_EQ(why_not(signed_again(broken), 1), bad_set);
    broken = new_view();
    broken.view_changes[2].voter = ReplicaIndex(4);
    EXPECT_EQ(why_not(signed_again(broken), 1), "view change from an unknown replica");
    broken = new_view();
    broken.view_changes[2].signature.bytes[0] ^= 1U;
    EXPECT_EQ(why_not(signed_again(broken), 1), "bad signature on a view change");
    broken = new_view();
    broken.base = genesis_lock_of(cluster);
    EXPECT_EQ(why_not(signed_again(broken), 1), "new view's base block does not follow from a unique highest lock");
    broken = new_view();
    broken.base.block = chain[0]->ref();  // where the certificate ends
    EXPECT_EQ(why_not(signed_again(broken), 1), "new view's base block does not follow from its view changes");
    broken = new_view();
    broken.headers.pop_back();
    EXPECT_EQ(why_not(signed_again(broken), 1), "new view's base block does not follow from its view changes");
    broken = new_view();
    broken.headers.resize(4 * 2 * 8 + 1, broken.headers.front());
    EXPECT_EQ(why_not(signed_again(broken), 1), "new view with too many headers");
    broken = new_view();
    broken.certificate.reset();
    EXPECT_EQ(why_not(signed_again(broken), 1), "certificate that does not prove its lock");
    broken = new_view();
    broken.certificate->votes.pop_back();
    EXPECT_EQ(why_not(signed_again(broken), 1), "certificate without a quorum");
    broken = new_view();
    broken.signature.bytes[0] ^= 1U;
    EXPECT_EQ(why_not(broken, 1), "bad signature on a new view");
    broken = new_view();
    broken.view_changes.resize(5, broken.view_changes[0]);
    EXPECT_EQ(why_not(signed_again(broken), 1), "new view with too many view changes");
    NewView from_genesis = new_view();
    from_genesis.base = genesis_lock_of(cluster);
    for (ViewChange& each : from_genesis.view_changes) {
        each = cluster.view_change(each.voter.value, View(1), genesis_lock_of(cluster), {View(0), cluster.genesis()});
    }
    EXPECT_EQ(why_not(signed_again(from_genesis), 1), "certificate for a lock that needs none");
    from_genesis.certificate.reset();
    EXPECT_TRUE(verified(signed_again(from_genesis), 1).headers.empty()) << "nothing needs them";
}

TEST_F(ConsensusMessageVerifier, a_verified_message_has_no_field_that_was_not_checked) {
    NewView padded = new_view();
    padded.headers.push_back(cluster.block(0, View(0), cluster.genesis(), Hlc(), "unrelated")->header);
    padded.view_changes[0].certificate = Certificate();
    padded.view_changes[0].headers.resize(1);
    const NewView kept = verified(padded, 1);
    EXPECT_EQ(kept.headers, new_view().headers);
    EXPECT_FALSE(kept.view_changes[0].has_attachments());

    EXPECT_TRUE(verified(Fetch{Fetch::What::committed, Height(7), {chain[0]->id}}, 1).ids.empty());
    EXPECT_EQ(verified(Fetch{Fetch::What::by_id, Height(7), {chain[0]->id}}, 1).from, Height());
}

// A replica stores a fetched block and later sends it on by itself, where only the signature vouches for it.
TEST_F(ConsensusMessageVerifier, a_committed_block_needs_the_signature_of_its_primary) {
    auto forged = std::make_shared<Block>(*chain[0]);
    forged->signature.bytes[0] ^= 1U;
    const Blocks answer{{chain[0]->header}, certificate(CertKind::commit), {forged}, {}, {}};
    EXPECT_EQ(why_not(answer, 2), "fetched block lacks its primary's signature");
}

TEST_F(ConsensusMessageVerifier,
       a_committed_block_of_an_old_feature_version_is_accepted_despite_a_bad_primary_signature) {
    cluster.shape.feature_version = feature_version_members;
    auto forged = std::make_shared<Block>(*cluster.block(0, View(0), cluster.genesis(), Hlc(), "old"));
    forged->signature.bytes[0] ^= 1U;
    Certificate commit{CertKind::commit, View(0), forged->header, {}, {}};
    for (std::size_t voter = 0; voter < 3; ++voter) {
        commit.votes.push_back(cluster.vote(voter, View(0), forged->ref(), forged->ref()));
    }
    EXPECT_TRUE(verified(Blocks{{forged->header}, commit, {forged}, {}, {}}, 2).blocks.at(0)->signature.is_zero());
    EXPECT_EQ(why_not(Blocks{{}, {}, {forged}, {}, {}}, 2), "fetched block lacks its primary's signature");
}

// Every replica reports a vote above the genesis lock. No certificate shows where these votes belong, so the base
// cannot be raised, neither to the reported block nor to another one.
TEST_F(ConsensusMessageVerifier,
       a_new_view_must_start_from_the_genesis_block_if_no_view_change_reports_a_locked_block) {
    std::vector<ViewChange> changes;
    for (std::size_t voter = 0; voter < 3; ++voter) {
        changes.push_back(cluster.view_change(voter, View(1), genesis_lock_of(cluster), {View(0), chain[0]->ref()}));
    }
    EXPECT_EQ(why_not(cluster.new_view(1, View(1), changes, genesis_lock_of(cluster)), 1), "");
    const BlockPtr invented = cluster.block(1, View(1), cluster.genesis(), Hlc(), "invented");
    for (const BlockRef& base : {invented->ref(), chain[0]->ref()}) {
        const NewView message = cluster.new_view(1, View(1), changes, {LockView(), base});
        EXPECT_EQ(why_not(message, 1), "new view's base block does not follow from a unique highest lock");
        const auto evidence = evidence_in_refused(*cluster.verifier, message);
        ASSERT_TRUE(evidence);
        EXPECT_EQ(evidence->kind, EvidenceKind::bad_new_view);
    }
}

TEST_F(ConsensusMessageVerifier, a_commit_certificate_needs_the_headers_that_it_certifies) {
    Blocks answer;
    answer.commit = certificate(CertKind::commit);
    answer.commit->votes[0].voter = ReplicaIndex(4);
    EXPECT_EQ(why_not(answer, 2), "fetch response has an unneeded commit certificate");
}

TEST_F(ConsensusMessageVerifier, malformed_or_oversized_fetch_requests_and_responses_are_rejected) {
    const auto answer = [&] {
        Blocks blocks;
        blocks.headers = {chain[0]->header};
        blocks.commit = certificate(CertKind::commit);
        blocks.blocks = chain;
        return blocks;
    };
    EXPECT_EQ(why_not(answer(), 2), "");
    Blocks broken = answer();
    broken.commit.reset();
    EXPECT_EQ(why_not(broken, 2), "fetched headers without their commit certificate");
    broken = answer();
    broken.commit->kind = CertKind::prepare;
    EXPECT_EQ(why_not(broken, 2), "fetched headers without their commit certificate");
    broken = answer();
    broken.commit->votes.pop_back();
    EXPECT_EQ(why_not(broken, 2), "certificate without a quorum");
    broken = answer();
    broken.headers = {chain[0]->header, chain[2]->header};
    EXPECT_EQ(why_not(broken, 2), "fetched headers are not hash-linked");
    broken = answer();
    auto forged = std::make_shared<Block>(*chain[1]);
    forged->signature.bytes[0] ^= 1U;
    broken.blocks = {forged};
    EXPECT_EQ(why_not(broken, 2), "fetched block lacks its primary's signature");
    broken = answer();
    broken.prepare = certificate(CertKind::commit);
    EXPECT_EQ(why_not(broken, 2), "fetched blocks with a bad prepare certificate");
    broken = answer();
    broken.headers.resize(limits::fetch_blocks_max + 1);
    EXPECT_EQ(why_not(broken, 2), "too many blocks");
    broken = answer();
    broken.blocks.resize(2 * limits::fetch_blocks_max + 1, chain[0]);
    EXPECT_EQ(why_not(broken, 2), "too many blocks");
    broken = answer();
    broken.prepare = certificate();
    broken.prepare->votes.pop_back();
    EXPECT_EQ(why_not(broken, 2), "fetched blocks with a bad prepare certificate");
    broken = answer();
    broken.headers = {chain[0]->header, chain[1]->header};
    EXPECT_EQ(why_not(broken, 2), "fetched headers without their commit certificate");
    broken.headers[0] = cluster.block(0, View(0), cluster.genesis(), Hlc(), "sibling")->header;
    EXPECT_EQ(why_not(broken, 2), "fetched headers are not hash-linked");
    broken.headers[0] = chain[0]->header;
    broken.headers[1].height = Height(7);
    EXPECT_EQ(why_not(broken, 2), "fetched headers are not hash-linked");
    StateRequest records;
    records.names.resize(limits::state_names_max + 1);
    EXPECT_EQ(why_not(records, 2), "request for too many records");
    Fetch greedy{Fetch::What::by_id, Height(), {}};
    greedy.ids.resize(2 * limits::window_max);
    EXPECT_EQ(why_not(greedy, 2), "");
    greedy.ids.resize(2 * limits::window_max + 1);
    EXPECT_EQ(why_not(greedy, 2), "fetch requests too many blocks");
}

}  // namespace
}  // namespace loyal::consensus::test
