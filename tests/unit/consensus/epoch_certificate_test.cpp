// What proves the next epoch (G6), and what of one epoch counts in the next (G2, G7).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/consensus/epochs.h"

namespace loyal::consensus::test {
namespace {

// Neither of a replica's two numbers can be passed for the other, or be converted to it by mistake.
static_assert(!std::is_constructible_v<ReplicaIndex, MemberNumber>);
static_assert(!std::is_constructible_v<MemberNumber, ReplicaIndex>);
static_assert(!std::is_convertible_v<std::uint16_t, MemberNumber>);
static_assert(!std::is_convertible_v<std::uint16_t, ReplicaIndex>);

using testing::HasSubstr;

std::string why_not(const Result<void>& checked) {
    return checked ? "" : checked.error().message;
}

class EpochChangeCertificateCheck : public testing::Test, protected Epochs {
 protected:
    [[nodiscard]] std::string refusal(const EpochCertificate& made) const {
        return why_not(membership.check(made, signatures));
    }

    const Decision good = decision(next());
};

TEST_F(EpochChangeCertificateCheck,
       an_epoch_change_certificate_is_rejected_unless_its_block_ends_the_epoch_with_that_change) {
    EXPECT_EQ(refusal(epoch_certificate(good)), "");
    const std::vector<std::function<void(Header&)>> edits{[](Header& last) { last.flags = flag_empty; },  // r, say
                                                          [](Header& last) { last.body_root = {}; },
                                                          [](Header& last) { last.view = first_view_of(Epoch(1)); },
                                                          [](Header& last) { last.height = Height(); }};
    for (const auto& edit : edits) {
        EXPECT_THAT(refusal(epoch_certificate(good, edit)), HasSubstr("does not end this epoch"));
    }
    EpochCertificate other_directory = epoch_certificate(good);
    other_directory.decision.newcomers.emplace_back();
    EXPECT_THAT(refusal(other_directory), HasSubstr("does not end this epoch"));
}

TEST_F(EpochChangeCertificateCheck, an_epoch_change_needs_a_commit_certificate_for_the_last_block_of_the_epoch) {
    EpochCertificate made = epoch_certificate(good);
    made.commit->votes.pop_back();
    EXPECT_THAT(refusal(made), HasSubstr("without a quorum"));
    made.commit = certificate(membership, CertKind::prepare, View(), made.last);
    EXPECT_THAT(refusal(made), HasSubstr("lacks a commit certificate"));
    made.commit = epoch_certificate(decision(next())).commit;
    EXPECT_THAT(refusal(made), HasSubstr("lacks a commit certificate"));
    made.commit.reset();
    EXPECT_THAT(refusal(made), HasSubstr("lacks a commit certificate"));
}

TEST_F(EpochChangeCertificateCheck,
       a_membership_change_signed_by_the_replicas_is_rejected_without_enough_approver_signatures) {
    const Approval first = good.approvals[0];
    const crypto::PublicKey second = good.approvals[1].key;
    for (const Approval& bad :
         {first, approval(new_key(), good.roster), approval(second, next()), Approval{second, first.signature}}) {
        EXPECT_THAT(refusal(epoch_certificate({good.roster, {first, bad}, {}})), HasSubstr("enough valid approvals"));
    }
    const EpochCertificate unapproved = epoch_certificate({good.roster, {}, {}});
    EXPECT_FALSE(membership.check(unapproved, signatures, {.all = true})) << "where the file asks for approvals";
}

TEST_F(EpochChangeCertificateCheck, rejects_an_invalid_next_configuration) {
    Configuration three = next();
    three.members.pop_back();
    EXPECT_THAT(refusal(epoch_certificate(decision(three))), HasSubstr("number of replicas"));
}

TEST(EpochChangeApprovals,
     if_no_approvals_are_required_a_membership_change_is_trusted_only_after_out_of_band_confirmation) {
    Epochs epochs(FaultModel::byzantine, 0);
    const EpochCertificate made = epochs.epoch_certificate({epochs.next(), {}, {}});
    EXPECT_FALSE(epochs.membership.check(made, epochs.signatures));
    EXPECT_FALSE(epochs.membership.check(made, epochs.signatures, {.roster = epochs.next().id()}));
    EXPECT_TRUE(epochs.membership.check(made, epochs.signatures, {.roster = made.decision.roster.id()}));
    EXPECT_TRUE(epochs.membership.check(made, epochs.signatures, {.all = true}));
}

TEST(EpochChangeApprovals, an_epoch_change_in_crash_mode_needs_approvals_but_no_commit_certificate) {
    Epochs epochs(FaultModel::crash);
    EXPECT_TRUE(epochs.membership.check(epochs.epoch_certificate(epochs.decision(epochs.next())), epochs.signatures));
    EXPECT_FALSE(epochs.membership.check(epochs.epoch_certificate({epochs.next(), {}, {}}), epochs.signatures));
}

TEST(EpochChangeCertificateChain, epoch_changes_are_applied_in_order_up_to_the_first_invalid_one) {
    Epochs epochs, fork;
    Membership known = epochs.membership;
    for (int i = 0; i < 3; ++i) {
        epochs.enter(epochs.next());
    }
    const Membership& newest = epochs.membership;
    EXPECT_FALSE(known.learn(newest.epoch_certificates_from(Epoch(1)), epochs.signatures)) << "a gap";
    EXPECT_TRUE(known.learn(newest.epoch_certificates_from({}, 1), epochs.signatures));
    EXPECT_EQ(known.epoch(), Epoch(1));

    Bytes cut = newest.epoch_certificates_from({});
    cut.pop_back();
    EXPECT_FALSE(known.learn(cut, epochs.signatures));
    EXPECT_EQ(known.epoch(), Epoch(2));
    EXPECT_TRUE(known.learn(newest.epoch_certificates_from({}), epochs.signatures));
    EXPECT_EQ(known.replicas, newest.replicas);

    fork.enter(fork.membership.configuration().successor());
    EXPECT_THAT(why_not(known.learn(fork.membership.epoch_certificates_from({}), epochs.signatures)),
                HasSubstr("ended with a different block"));
}

TEST(MembershipReplicaIndexes, removing_a_member_moves_it_to_the_last_replica_index_and_changes_no_replica_id) {
    Epochs epochs;
    const Membership first = epochs.membership;
    Configuration configuration = first.configuration().successor();
    configuration.members.erase(configuration.members.begin() + 1);
    configuration.members.push_back({configuration.unused_number++, "", epochs.new_key(), {"e", 1, 2, 3}});
    epochs.enter(configuration);
    const Membership& now = epochs.membership;

    std::vector<int> places, numbers;
    for (const crypto::PublicKey& key : first.replicas) {
        places.push_back(now.index_of(key).value);
        numbers.push_back(now.id_of(now.index_of(key)));
    }
    EXPECT_EQ(places, (std::vector{0, 4, 1, 2}));
    EXPECT_EQ(numbers, (std::vector{0, 1, 2, 3}));
    EXPECT_EQ(now.id_of(ReplicaIndex(3)), 4);
    EXPECT_EQ(now.index_of(MemberNumber{4}), ReplicaIndex(3));
    EXPECT_EQ(now.index_of(now.id_of(ReplicaIndex(4))), std::nullopt) << "a removed member";
    EXPECT_EQ(now.index_of(epochs.new_key()).value, now.first_learner());
    EXPECT_EQ(now.in(Epoch()).replicas, first.replicas);
    EXPECT_TRUE(now.in(Epoch()).leavers.empty());
}

// ---- Epoch 1, which began on block 100. Replica 1 leads its second view.

class MessageVerifierInNewEpoch : public testing::Test, protected Epochs {
 protected:
    MessageVerifierInNewEpoch() { enter(next()); }

    [[nodiscard]] static Header block_at(std::uint64_t height, View view) {
        Header header;
        header.view = view;
        header.height = Height(height);
        return header;
    }
    [[nodiscard]] ViewChange view_change(const Membership& in, std::uint16_t voter,
                                         const std::optional<Certificate>& proof = {}) const {
        ViewChange change;
        change.new_view = first_view_of(in.epoch()).next();
        change.voter = ReplicaIndex(voter);
        change.lock = {LockView(), in.first_block()};
        if (proof) {
            change.lock = {LockView(proof->view), {proof->target.height, header_id(in.context, proof->target)}};
        }
        change.last_prep = {first_view_of(in.epoch()), change.lock.block};
        change.certificate = proof;
        change.signature = sign(in, change.voter, SignDomain::view_change, view_change_content(change));
        return change;
    }
    // On the lock of the last one.
    [[nodiscard]] NewView new_view(std::vector<ViewChange> changes) const {
        NewView message{first.next(), changes.back().lock, {}, changes.back().certificate, ReplicaIndex(1), {}};
        changes.back().drop_attachments();
        message.view_changes = std::move(changes);
        message.signature = sign(membership, message.leader, SignDomain::new_view, new_view_content(message));
        return message;
    }
    [[nodiscard]] NewView new_view_on(const std::optional<Certificate>& proof) const {
        return new_view({view_change(membership, 0), view_change(membership, 3), view_change(membership, 1, proof)});
    }
    [[nodiscard]] std::string refusal(PeerMessage message, std::uint16_t from = 1,
                                      const std::vector<std::string>& rules_off = {}) const {
        const MessageVerifier verifier(membership, signatures, rules_off);
        return why_not(verifier.verify(std::move(message), ReplicaIndex(from)).transform([](const auto&) {}));
    }
    [[nodiscard]] Blocks committed(const Membership& in, const Header& header) const {
        return {{header}, certificate(in, CertKind::commit, header.view, header), {}, {}, {}};
    }

    const Membership before = membership;
    const View first = first_view_of(Epoch(1));
};

using OldEpochViewChangeSchedule4 = MessageVerifierInNewEpoch;

TEST_F(OldEpochViewChangeSchedule4, view_changes_from_the_previous_epoch_start_no_view) {
    EXPECT_EQ(refusal(new_view_on({})), "");
    std::vector<ViewChange> old{view_change(before, 0), view_change(before, 3), view_change(membership, 1)};
    EXPECT_THAT(refusal(new_view(old)), HasSubstr("for another view"));

    for (ViewChange& change : old) {  // the right words under the signatures of the wrong epoch
        change = view_change(membership, change.voter.value);
        change.signature = sign(before, change.voter, SignDomain::view_change, view_change_content(change));
    }
    EXPECT_THAT(refusal(new_view(old)), HasSubstr("bad signature"));
}

TEST_F(OldEpochViewChangeSchedule4, a_new_view_based_on_a_certificate_from_the_previous_epoch_is_rejected) {
    const NewView message = new_view_on(certificate(before, CertKind::prepare, View(), block_at(95, View())));
    EXPECT_THAT(refusal(message), HasSubstr("from an earlier epoch"));
    EXPECT_EQ(refusal(message, 1, {"G2"}), "");
    EXPECT_LT(message.base.block.height, membership.first_block().height);
}

TEST_F(MessageVerifierInNewEpoch, a_view_change_to_the_first_view_of_an_epoch_is_rejected) {
    ViewChange change = view_change(membership, 1);
    change.new_view = first;
    change.last_prep.view = View();
    change.signature = sign(membership, change.voter, SignDomain::view_change, view_change_content(change));
    EXPECT_THAT(refusal(change), HasSubstr("not for a view after"));
}

TEST_F(MessageVerifierInNewEpoch,
       a_new_view_without_any_locked_block_must_start_from_the_last_block_of_the_previous_epoch) {
    const BlockRef invented{Height(101), crypto::digest_of("test", view_of("invented"))};
    NewView message = new_view_on({});
    for (ViewChange& change : message.view_changes) {
        change.last_prep.block = invented;
        change.signature = sign(membership, change.voter, SignDomain::view_change, view_change_content(change));
    }
    message.base.block = invented;
    message.signature = sign(membership, message.leader, SignDomain::new_view, new_view_content(message));
    EXPECT_THAT(refusal(message), HasSubstr("unique highest lock"));
}

using CrossEpochLockSchedule15 = MessageVerifierInNewEpoch;

TEST_F(CrossEpochLockSchedule15, votes_of_a_new_epoch_cannot_lock_the_last_block_of_the_previous_one) {
    const auto proof = [&](const Header& target) { return certificate(membership, CertKind::prepare, first, target); };
    EXPECT_EQ(refusal(view_change(membership, 1, proof(block_at(101, first)))), "");
    for (const Header& target : {membership.handovers.at(0)->last, block_at(100, first), block_at(99, View())}) {
        EXPECT_THAT(refusal(view_change(membership, 1, proof(target))), HasSubstr("before the start of this epoch"));
        EXPECT_THAT(refusal(new_view_on(proof(target))), HasSubstr("before the start of this epoch"));
    }
    ViewChange from_the_origin = view_change(membership, 1);
    from_the_origin.lock.block = before.first_block();
    EXPECT_THAT(refusal(from_the_origin), HasSubstr("genesis lock on the wrong block"));
}

TEST_F(MessageVerifierInNewEpoch, previous_members_can_certify_only_blocks_of_their_own_epoch) {
    EXPECT_EQ(refusal(committed(before, block_at(99, View()))), "");
    EXPECT_EQ(refusal(committed(before, membership.handovers.at(0)->last)), "");
    EXPECT_THAT(refusal(committed(before, block_at(100, View()))), HasSubstr("from an earlier epoch"));
    EXPECT_THAT(refusal(committed(before, block_at(101, View()))), HasSubstr("from an earlier epoch"));
    EXPECT_NE(refusal(committed(before, block_at(101, first))), "");
    EXPECT_NE(refusal(committed(membership, block_at(99, View()))), "");
}

TEST_F(MessageVerifierInNewEpoch, removed_members_may_serve_blocks_learners_may_fetch_them_and_neither_may_vote) {
    constexpr std::uint16_t leaver = 4, newcomer = 5;
    EXPECT_EQ(refusal(committed(before, block_at(99, View())), leaver), "");
    EXPECT_NE(refusal(committed(before, block_at(99, View())), newcomer), "");
    EXPECT_EQ(refusal(Fetch{}, newcomer), "");
    EXPECT_NE(refusal(Fetch{}, leaver), "");
    EXPECT_NE(refusal(Fetch{}, places_max), "");
    EXPECT_EQ(refusal(ClockProbe{}, newcomer), "");
    EXPECT_NE(refusal(ClockProbe{1, 1}, newcomer), "");
    EXPECT_NE(refusal(ClockProbe{}, leaver), "");
    EXPECT_NE(refusal(ClockAnswer{}, newcomer), "");
    for (const std::uint16_t guest : {leaver, newcomer}) {
        for (const PeerMessage& message : std::vector<PeerMessage>{Vote{first, {}, {}, ReplicaIndex(guest), {}},
                                                                   PreVote{}, Recover{}, Echo{}, new_view_on({})}) {
            EXPECT_THAT(refusal(message, guest), HasSubstr("not a replica")) << name_of(message);
        }
    }
}

}  // namespace
}  // namespace loyal::consensus::test
