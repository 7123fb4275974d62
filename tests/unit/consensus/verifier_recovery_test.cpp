// What the verifier refuses of checkpoints (S4, S6), echoes (A1) and answers to RECOVER (A3), and why.
#include <gtest/gtest.h>

#include "base/limits.h"
#include "tests/unit/consensus/checkpoint_schedules.h"

namespace loyal::consensus::test::verifier_recovery {
namespace {

constexpr std::uint64_t step = checkpoint_step;

class RecoveryMessageVerifier : public ::testing::Test {
 protected:
    RecoveryMessageVerifier() : RecoveryMessageVerifier(FaultModel::byzantine) {}
    explicit RecoveryMessageVerifier(FaultModel model) : cluster(checkpoint_shape({}, {0, 1, 2, 3}, model)) {
        const auto below = [](const char* text, std::uint64_t height) {
            return BlockRef{Height(height), crypto::digest_of("test", view_of(text))};
        };
        at = cluster.block(0, View(0), below("below", step - 1), Hlc(), "at");
        carrier = cluster.block(0, View(0), below("between", 2 * step - 1), Hlc(), "carrier", {},
                                {Height(step), crypto::digest_of("root", {})});
        top = cluster.block(0, View(0), carrier->ref(), carrier->header.hlc, "top");
    }
    [[nodiscard]] std::string why_not(const PeerMessage& message, std::size_t from = 1) const {
        const auto verdict = cluster.verifier->verify(message, ReplicaIndex(static_cast<std::uint16_t>(from)));
        return verdict ? "" : verdict.error().message;
    }
    // The way by which a proof arrives.
    [[nodiscard]] std::string why_not(const CheckpointProof& proof) const {
        Blocks answer;
        answer.checkpoint = proof;
        return why_not(answer);
    }
    [[nodiscard]] Certificate commit_of(const BlockPtr& block) const {
        Certificate made{CertKind::commit, View(0), block->header, {}, {}};
        for (const std::size_t voter : {0UL, 1UL, 2UL}) {
            made.votes.push_back(cluster.vote(voter, View(0), block->ref(), block->ref()));
        }
        return made;
    }
    [[nodiscard]] CheckpointProof proof() const { return {at->header, {carrier->header, top->header}, commit_of(top)}; }
    [[nodiscard]] ViewChange change(std::size_t voter, std::uint64_t view) const {
        return cluster.view_change(voter, View(view), genesis_lock_of(cluster), {View(0), cluster.genesis()});
    }
    [[nodiscard]] NewView new_view() const {
        return cluster.new_view(1, View(1), {change(0, 1), change(1, 1), change(2, 1)}, genesis_lock_of(cluster));
    }

    TestCluster cluster;
    BlockPtr at;
    BlockPtr carrier;
    BlockPtr top;
};

class CrashModeRecoveryVerifier : public RecoveryMessageVerifier {
 protected:
    CrashModeRecoveryVerifier() : RecoveryMessageVerifier(FaultModel::crash) {}
};

constexpr const char* not_carried = "checkpoint height is invalid or does not match the proof's first header";
constexpr const char* not_linked = "checkpoint proof's headers are not hash-linked";
constexpr const char* not_certified = "checkpoint without its commit certificate";

TEST_F(RecoveryMessageVerifier, a_valid_checkpoint_proof_is_accepted) {
    EXPECT_EQ(why_not(proof()), "");
    EXPECT_EQ(proof().root(), (StateRoot{Height(step), crypto::digest_of("root", {})}));
    CheckpointProof alone = proof();
    alone.headers.pop_back();
    alone.commit = commit_of(carrier);
    EXPECT_EQ(why_not(alone), "");
}

TEST_F(RecoveryMessageVerifier, a_checkpoint_proof_for_the_wrong_height_is_rejected) {
    CheckpointProof wrong = proof();
    wrong.block.height = Height(step + 1);
    EXPECT_EQ(why_not(wrong), not_carried);
    wrong = proof();
    wrong.block.height = Height(2 * step);  // in step, but it is the root of another height
    EXPECT_EQ(why_not(wrong), not_carried);
    wrong = proof();
    wrong.block.height = Height(0);
    EXPECT_EQ(why_not(wrong), not_carried);
    // A carrier that is not one interval above, although a quorum certified it.
    const BlockPtr far = cluster.block(0, View(0), {Height(3 * step - 1), {}}, Hlc(), "far", {},
                                       {Height(step), crypto::digest_of("root", {})});
    EXPECT_EQ(why_not(CheckpointProof{at->header, {far->header}, commit_of(far)}), not_carried);
    // A certified carrier at the right distance that names genesis, a height between checkpoints, or another one.
    const auto carried = [&](std::uint64_t block, std::uint64_t named, std::uint64_t height) {
        const BlockPtr made = cluster.block(0, View(0), {Height(height - 1), {}}, Hlc(), "", {}, {Height(named), {}});
        Header header = at->header;
        header.height = Height(block);
        return CheckpointProof{header, {made->header}, commit_of(made)};
    };
    EXPECT_EQ(why_not(carried(step, step, 2 * step)), "");
    EXPECT_EQ(why_not(carried(0, 0, step)), not_carried);
    EXPECT_EQ(why_not(carried(step + 1, step + 1, 2 * step)), not_carried);
    EXPECT_EQ(why_not(carried(step, 0, 2 * step)), not_carried);
    // A certified header that carries nothing.
    EXPECT_EQ(why_not(CheckpointProof{at->header, {top->header}, commit_of(top)}), not_carried);
}

TEST_F(CrashModeRecoveryVerifier, an_off_interval_checkpoint_proof_needs_a_valid_height_and_feature_version) {
    Shape shape = checkpoint_shape({}, {0, 1, 2}, FaultModel::crash);
    shape.checkpoint_interval = 200;
    const TestCluster wide(shape);
    const auto is_accepted = [&](std::uint64_t checkpoint, std::uint64_t carrier_height, std::uint8_t version) {
        CheckpointProof made{at->header, {carrier->header}, {}};
        made.block.height = made.headers[0].checkpoint = Height(checkpoint);
        made.headers[0].height = Height(carrier_height);
        made.headers[0].feature_version = version;
        return wide.verifier->check_checkpoint(made).has_value();
    };
    EXPECT_TRUE(is_accepted(201, 233, feature_version_newest));
    EXPECT_TRUE(is_accepted(367, 399, feature_version_newest));
    EXPECT_FALSE(is_accepted(368, 400, feature_version_newest)) << "its carrier would be a regular checkpoint";
    EXPECT_FALSE(is_accepted(201, 234, feature_version_newest));
    EXPECT_FALSE(is_accepted(200, 232, feature_version_newest)) << "a regular checkpoint takes a whole interval";
    EXPECT_FALSE(is_accepted(201, 233, feature_version_extra_checkpoints - 1));
}

TEST_F(RecoveryMessageVerifier, a_checkpoint_proof_with_no_block_headers_or_too_many_is_rejected) {
    CheckpointProof wrong = proof();
    wrong.headers.clear();
    EXPECT_EQ(why_not(wrong), "checkpoint proof has no headers or too many");
    wrong = proof();
    wrong.headers.resize(limits::fetch_blocks_max + 1, top->header);
    EXPECT_EQ(why_not(wrong), "checkpoint proof has no headers or too many");
    Shape without = checkpoint_shape({}, {0, 1, 2, 3});
    without.checkpoint_interval = 0;
    const TestCluster other(without);
    Blocks answer;
    answer.checkpoint = proof();
    EXPECT_FALSE(other.verifier->verify(answer, ReplicaIndex(1)).has_value());
}

TEST_F(RecoveryMessageVerifier, a_checkpoint_proof_with_unchained_headers_is_rejected) {
    CheckpointProof wrong = proof();
    wrong.headers[0].checkpoint_root.bytes[0] ^= 1U;  // a root that nobody certified
    EXPECT_EQ(why_not(wrong), not_linked);
    const BlockPtr stranger = cluster.block(0, View(0), top->ref(), top->header.hlc, "stranger");
    EXPECT_EQ(why_not(CheckpointProof{at->header, {carrier->header, stranger->header}, commit_of(stranger)}),
              not_linked);
    const BlockPtr higher = cluster.block(0, View(0), {top->header.height, carrier->id}, Hlc(), "skips a height");
    EXPECT_EQ(why_not(CheckpointProof{at->header, {carrier->header, higher->header}, commit_of(higher)}), not_linked);
}

TEST_F(RecoveryMessageVerifier, a_checkpoint_proof_without_its_certificate_is_rejected) {
    CheckpointProof wrong = proof();
    wrong.commit.reset();
    EXPECT_EQ(why_not(wrong), not_certified);
    wrong = proof();
    wrong.commit = commit_of(carrier);  // of another target than the last header
    EXPECT_EQ(why_not(wrong), not_certified);
    wrong = proof();
    wrong.commit->kind = CertKind::prepare;
    EXPECT_EQ(why_not(wrong), not_certified);
    wrong = proof();
    wrong.commit->votes.pop_back();
    EXPECT_EQ(why_not(wrong), "certificate without a quorum");
    wrong = proof();
    wrong.commit->votes[1].signature.bytes[3] ^= 1U;
    EXPECT_EQ(why_not(wrong), "bad signature on a vote");
    wrong = proof();
    wrong.commit->votes[2] = cluster.vote(2, View(0), top->ref());  // prepared, not committed
    EXPECT_EQ(why_not(wrong), "certificate has a vote for a height outside its path");
}

TEST_F(RecoveryMessageVerifier, a_fetch_response_with_both_a_checkpoint_and_blocks_is_rejected) {
    Blocks answer;
    answer.checkpoint = proof();
    answer.blocks.push_back(top);
    EXPECT_EQ(why_not(answer), "fetch response has both a checkpoint and blocks");
    answer.blocks.clear();
    answer.headers.push_back(top->header);
    answer.commit = commit_of(top);
    EXPECT_EQ(why_not(answer), "fetch response has both a checkpoint and blocks");
}

TEST_F(CrashModeRecoveryVerifier, checkpoints_carry_no_certificate) {
    CheckpointProof word = proof();
    EXPECT_EQ(why_not(word), "checkpoint with a certificate in the crash fault model");
    word.commit.reset();
    EXPECT_EQ(why_not(word), "");
    word.block.height = Height(step + 1);
    EXPECT_EQ(why_not(word), not_carried);
}

// Nothing verifies signatures in this fault model, so a certificate would reach the core and the log unchecked.
TEST_F(CrashModeRecoveryVerifier, fetched_blocks_carry_no_certificate) {
    Blocks answer{{top->header}, {}, {top}, {}, {}};
    EXPECT_EQ(why_not(answer), "");
    answer.commit = commit_of(top);
    EXPECT_EQ(why_not(answer), "fetch response has an unneeded commit certificate");
    answer.prepare = std::exchange(answer.commit, std::nullopt);
    answer.prepare->kind = CertKind::prepare;
    EXPECT_EQ(why_not(answer), "fetched blocks with a bad prepare certificate");
}

TEST_F(RecoveryMessageVerifier, votes_and_view_changes_sent_back_for_disk_rollback_detection_need_valid_signatures) {
    EXPECT_EQ(why_not(Echo{}), "");
    const Echo good{cluster.vote(2, View(0), top->ref(), carrier->ref()), change(2, 3)};
    EXPECT_EQ(why_not(good), "");
    Echo wrong = good;
    wrong.vote->signature.bytes[0] ^= 1U;
    EXPECT_EQ(why_not(wrong), "bad signature on a vote");
    wrong = good;
    wrong.vote->voter = ReplicaIndex(9);
    EXPECT_EQ(why_not(wrong), "vote from an unknown replica");
    wrong = good;
    wrong.vote->voter = ReplicaIndex(1);  // in another's name
    EXPECT_EQ(why_not(wrong), "bad signature on a vote");
    wrong = good;
    wrong.view_change->new_view = View(4);
    EXPECT_EQ(why_not(wrong), "bad signature on a view change");
    wrong = good;
    wrong.view_change->certificate = commit_of(top);
    EXPECT_FALSE(
        std::get<Echo>(*cluster.verifier->verify(wrong, ReplicaIndex(1)).value()).view_change->has_attachments());
    wrong = good;
    wrong.view_change->voter = ReplicaIndex(9);
    EXPECT_EQ(why_not(wrong), "view change from an unknown replica");
}

TEST_F(RecoveryMessageVerifier,
       a_response_to_a_recovering_replica_is_rejected_unless_it_proves_the_view_that_it_claims) {
    EXPECT_EQ(why_not(RecoverAck{7, View(0), {}, {}}), "") << "view 0 needs no proof";
    EXPECT_EQ(why_not(RecoverAck{7, View(1), new_view(), {}}), "");
    EXPECT_EQ(why_not(RecoverAck{7, View(3), {}, {change(0, 3), change(2, 4)}}), "") << "fb+1 that are there or beyond";

    constexpr const char* another = "recover ack has an invalid proof for its view";
    EXPECT_EQ(why_not(RecoverAck{7, View(1), {}, {}}), "recover ack without a proof");
    EXPECT_EQ(why_not(RecoverAck{7, View(2), new_view(), {}}), another);
    EXPECT_EQ(why_not(RecoverAck{7, View(1), new_view(), {change(0, 1), change(1, 1)}}), another);
    EXPECT_EQ(why_not(RecoverAck{7, View(3), {}, {change(0, 3), change(2, 2)}}), another);
    EXPECT_EQ(why_not(RecoverAck{7, View(3), {}, {change(0, 3), change(0, 3)}}), another);
    EXPECT_EQ(why_not(RecoverAck{7, View(3), {}, {change(0, 3)}}), "recover ack has the wrong number of view changes");
    EXPECT_EQ(why_not(RecoverAck{7, View(3), {}, {change(0, 3), change(1, 3), change(2, 3)}}),
              "recover ack has the wrong number of view changes");
    RecoverAck wrong{7, View(3), {}, {change(0, 3), change(2, 3)}};
    wrong.view_changes[1].signature.bytes[0] ^= 1U;
    EXPECT_EQ(why_not(wrong), "bad signature on a view change");
    wrong.view_changes[1] = change(2, 3);
    wrong.view_changes[1].certificate = commit_of(top);
    const auto kept = cluster.verifier->verify(wrong, ReplicaIndex(1)).value();
    EXPECT_FALSE(std::get<RecoverAck>(*kept).view_changes[1].has_attachments());
    wrong.view_changes[1] = change(2, 3);
    wrong.view_changes[1].voter = ReplicaIndex(40);
    EXPECT_EQ(why_not(wrong), "view change from an unknown replica");
    RecoverAck forged{7, View(1), new_view(), {}};
    forged.new_view->signature.bytes[0] ^= 1U;
    EXPECT_EQ(why_not(forged), "bad signature on a new view");
}

}  // namespace
}  // namespace loyal::consensus::test::verifier_recovery
