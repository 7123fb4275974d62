// Files that carry their handovers: backups, proofs and evidence, judged by who knows more epochs, or fewer.
#include "consensus/any_epoch.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/backup/restore.h"
#include "client/proof/proof_content.h"
#include "client/proof/verify_proof.h"
#include "config/epochs.h"
#include "consensus/receipt.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/client/backup_world.h"
#include "tests/unit/tested_format.h"

namespace loyal::backup {
namespace {

using consensus::Epoch;
using consensus::Height;
using consensus::Membership;
using consensus::ReplicaIndex;
using consensus::SignDomain;

// Replica N has the key of seed N + 1, as in sample_cluster().
crypto::Identity key_of_seed(unsigned number) {
    std::array<std::uint8_t, 32> seed{};
    seed.fill(static_cast<std::uint8_t>(number));
    return crypto::Identity::from_seed(seed);
}

crypto::Signature signed_by(const Membership& members, ReplicaIndex place, SignDomain domain, ByteView content) {
    return key_of_seed(members.id_of(place) + 1U).sign(consensus::signed_bytes(members.context, domain, content));
}

consensus::Vote vote_of(const Membership& members, std::uint16_t place, consensus::View view,
                        const consensus::BlockRef& block) {
    consensus::Vote vote{view, block, block, ReplicaIndex(place), {}};
    vote.signature = signed_by(members, vote.voter, SignDomain::vote, consensus::vote_content(vote));
    return vote;
}

// The lowest number leaves and a new one comes, so every place is another's. With `converts`, the members stay and the
// state is converted to format 3.
Membership next_epoch(Membership members, std::uint64_t last_height, bool approved = true, bool converts = false) {
    consensus::EpochCertificate epoch_certificate;
    consensus::Configuration& next = epoch_certificate.decision.roster;
    next = members.configuration().successor();
    next.starts_tree = converts;
    if (!converts) {
        next.members.erase(next.members.begin());
        const std::uint16_t number = next.unused_number++;
        next.members.push_back({number, "", key_of_seed(number + 1U).public_key(), {"host", 1, 2, 3}});
    }
    if (const crypto::Identity admin = key_of_seed(102); approved) {
        epoch_certificate.decision.approvals = {
            {admin.public_key(), admin.sign(consensus::approval_bytes(members.context.cluster_id, next.id()))}};
    }
    consensus::Header& last = epoch_certificate.last;
    last.view = consensus::first_view_of(members.epoch());
    last.height = Height(last_height);
    last.flags = consensus::flag_last | consensus::flag_empty;
    last.feature_version = consensus::feature_version_members;
    last.body_root = epoch_certificate.decision.id();
    epoch_certificate.commit = {consensus::CertKind::commit, last.view, last, {}, {}};
    for (std::uint16_t place = 0; place < 3; ++place) {
        epoch_certificate.commit->votes.push_back(
            vote_of(members, place, last.view, {last.height, consensus::header_id(members.context, last)}));
    }
    members.enter(std::make_shared<const consensus::EpochCertificate>(std::move(epoch_certificate)));
    return members;
}

class VerifyAcrossMembershipChanges : public testing::Test {
 protected:
    explicit VerifyAcrossMembershipChanges(consensus::StateFormat format = tested_format())
        : cluster(test::sample_cluster(consensus::FaultModel::byzantine, format)) {}

    [[nodiscard]] Result<Membership> carried(const Membership& known, ByteView epoch_certificates) const {
        return consensus::carried_epoch(known, signatures, epoch_certificates);
    }
    // Signed by the first two places.
    [[nodiscard]] static proof::Proof receipt_in(const Membership& members, std::uint64_t height) {
        proof::SignedReceipt of;
        of.receipt.operation = kvstore::encode_operation(kvstore::Put{bytes_of("k"), bytes_of("v")});
        of.receipt.outcome.height = Height(height);
        of.receipt.leaves = 1;
        for (const ReplicaIndex place : {ReplicaIndex(0), ReplicaIndex(1)}) {
            const Bytes content = consensus::receipt_content(
                {{Height(height), of.receipt.block_id}, kvstore::executed_digest_of(of.receipt).value(), place});
            of.signatures.push_back({place, signed_by(members, place, SignDomain::receipt, content)});
        }
        return {members.context.cluster_id, of, members.epoch_certificates_from({})};
    }
    [[nodiscard]] Result<proof::Proven> check(const Membership& known, const proof::Proof& proof) const {
        return proof::decode_proof(proof::encode_proof(proof)).and_then([&](const proof::Proof& read) {
            return proof::ProofVerifier(config::in_epoch(cluster, known)).check(read);
        });
    }

    const crypto::Ed25519Verifier signatures{};
    const config::Cluster cluster;
    const Membership first = cluster.membership(), second = next_epoch(first, 100), third = next_epoch(second, 200);
};

TEST_F(VerifyAcrossMembershipChanges,
       a_receipt_verifies_before_and_after_membership_changes_and_lists_its_signers_by_replica_id) {
    for (const Membership* then : {&first, &second, &third}) {
        const std::uint16_t lowest = then->id_of(ReplicaIndex(0));
        const proof::Proof proof = receipt_in(*then, 50);
        EXPECT_EQ(proof::encode_proof(proof)[8], then == &first ? 1 : 2);
        for (const Membership* known : {&first, &second, &third}) {
            const auto proven = check(*known, proof);
            ASSERT_TRUE(proven) << proven.error().message;
            EXPECT_EQ(proven->epoch, then->epoch());
            EXPECT_THAT(proven->signers, testing::ElementsAre(ReplicaIndex(lowest), ReplicaIndex(lowest).next()));
        }
    }
}

TEST_F(VerifyAcrossMembershipChanges, a_receipt_with_missing_or_extra_epoch_change_certificates_is_rejected) {
    proof::Proof proof = receipt_in(second, 150);
    for (const Membership* other : {&first, &third}) {
        proof.handovers = other->epoch_certificates_from({});
        EXPECT_FALSE(check(third, proof));
    }
}

TEST_F(VerifyAcrossMembershipChanges, rejects_a_receipt_for_a_block_after_the_end_of_its_epoch) {
    EXPECT_TRUE(check(second, receipt_in(first, 100)));
    EXPECT_THAT(check(second, receipt_in(first, 101)).error().message, testing::HasSubstr("had ended before"));
}

TEST_F(VerifyAcrossMembershipChanges, rejects_any_changed_byte_in_epoch_change_certificates_even_known_ones) {
    const Bytes good = second.epoch_certificates_from({});
    for (std::size_t at = 0; at < good.size(); at += 3) {
        Bytes changed = good;
        changed[at] ^= 1U;
        EXPECT_FALSE(carried(third, changed)) << at;
    }
    Bytes twice = good;
    twice.insert(twice.end(), good.begin(), good.end());
    EXPECT_FALSE(carried(third, twice));
    EXPECT_FALSE(carried(third, third.epoch_certificates_from(Epoch(1))));
}

TEST_F(VerifyAcrossMembershipChanges, rejects_a_conflicting_or_unapproved_epoch_change) {
    const Bytes other = next_epoch(first, 101).epoch_certificates_from({});
    EXPECT_TRUE(carried(first, other));
    EXPECT_FALSE(carried(second, other));
    const Membership unapproved = next_epoch(first, 100, false);
    EXPECT_FALSE(carried(first, unapproved.epoch_certificates_from({})));
    EXPECT_TRUE(carried(unapproved, unapproved.epoch_certificates_from({})));
}

TEST_F(VerifyAcrossMembershipChanges,
       two_conflicting_votes_prove_equivocation_even_if_their_view_number_belongs_to_another_epoch) {
    for (const Epoch named : {Epoch(0), Epoch(1), Epoch(7)}) {
        const auto vote = [&](const char* block) {
            return vote_of(second, 0, consensus::first_view_of(named), {Height(150), crypto::digest_of(block, {})});
        };
        const consensus::Evidence evidence = consensus::evidence_of_votes(vote("a"), vote("b"), {});
        const auto culprit = consensus::convict(third, signatures, evidence);
        ASSERT_TRUE(culprit) << culprit.error().message;
        EXPECT_EQ(std::tuple(culprit->epoch, culprit->number, culprit->key),
                  std::tuple(Epoch(1), 1, first.replicas[1]));
        EXPECT_FALSE(consensus::convict(first, signatures, evidence));
    }
}

// Replicas 0 to 3, of which 0 is gone when some parts were fetched, and 4 has come.
class ChangingSource final : public Source {
 public:
    ChangingSource(const config::Cluster& cluster, Membership next, std::size_t parts_before = 20)
        : next_(std::move(next)), parts_before_(parts_before) {
        const auto state = std::make_shared<const test::Snapshot>(cluster, 32, test::sample_data(300));
        inner.current.assign(5, state);
        inner.kept = Height(32);
    }
    void checkpoint(ReplicaIndex replica, OnCheckpoint done) override { inner.checkpoint(replica, std::move(done)); }
    void part(ReplicaIndex replica, consensus::StateRequest request, OnPart done) override {
        if (has_changed() && replica.value == 0) {
            return done(fail(Errc::unavailable, "gone"));
        }
        inner.part(replica, std::move(request), std::move(done));
    }
    Result<Height> keep_state() override { return inner.keep_state(); }
    void snapshot(ReplicaIndex replica, Height from, OnCheckpoint done) override {
        inner.snapshot(replica, from, std::move(done));
    }
    std::optional<Membership> later_than(Epoch epoch) override {
        return has_changed() && epoch < next_.epoch() ? std::optional(next_) : std::nullopt;
    }

    test::MemorySource inner{5};

 private:
    [[nodiscard]] bool has_changed() const { return inner.parts > parts_before_; }
    Membership next_;
    std::size_t parts_before_;
};

TakeOptions options_for(const config::Cluster& cluster, const std::filesystem::path& path) {
    TakeOptions options;
    options.cluster = cluster;
    options.cluster_text = config::render_cluster(cluster);
    options.path = path;
    options.patience_ms = 5'000;
    return options;
}

TEST_F(VerifyAcrossMembershipChanges, a_backup_download_that_spans_a_membership_change_completes_and_verifies) {
    const loyal::test::TemporaryDirectory directory;
    ChangingSource source(cluster, second);
    const TakeOptions options = options_for(cluster, directory / "backup");
    const auto taken = take_backup(options, source);
    ASSERT_TRUE(taken) << taken.error().message;
    EXPECT_GT(source.inner.asked[ReplicaIndex(4)], 0U);
    const auto facts = verify_backup(options.path);
    ASSERT_TRUE(facts) << facts.error().message;
    EXPECT_EQ(facts->keys, 300U);
    EXPECT_EQ(facts->signers().epoch(), Epoch(0));
    EXPECT_TRUE(check_is_of(*facts, config::in_epoch(cluster, third)));
    EXPECT_FALSE(check_is_of(*facts, config::in_epoch(cluster, next_epoch(first, 31))));
}

TEST_F(VerifyAcrossMembershipChanges,
       a_backup_download_in_the_merkle_tree_state_format_completes_across_a_membership_change) {
    const loyal::test::TemporaryDirectory directory;
    const config::Cluster tree = test::sample_cluster(consensus::FaultModel::byzantine, consensus::StateFormat::tree);
    ChangingSource source(tree, next_epoch(tree.membership(), 100), 3);
    const auto taken = take_backup(options_for(tree, directory / "backup"), source);
    ASSERT_TRUE(taken) << taken.error().message;
    EXPECT_GT(source.inner.asked[ReplicaIndex(4)], 0U);
    EXPECT_EQ(verify_backup(directory / "backup").value().keys, 300U);
}

// The client learns of the conversion during the fetch.
class BackupDuringFormatUpgrade : public VerifyAcrossMembershipChanges {
 protected:
    BackupDuringFormatUpgrade() : VerifyAcrossMembershipChanges(consensus::StateFormat::linked_tables) {}

    BackupFacts take() {
        const auto taken = take_backup(options_for(cluster, directory / "backup"), source);
        EXPECT_TRUE(taken) << taken.error().message;
        EXPECT_EQ(loyal::test::entries_in(directory.path()), 1U);
        return verify_backup(directory / "backup").value();
    }

    const loyal::test::TemporaryDirectory directory;
    const Membership converted = next_epoch(first, 100, true, true);
    ChangingSource source{cluster, converted, 0};
};

TEST_F(BackupDuringFormatUpgrade,
       a_backup_during_a_state_format_upgrade_uses_the_old_format_if_replicas_still_serve_it) {
    const BackupFacts facts = take();
    EXPECT_EQ(facts.format, consensus::StateFormat::linked_tables);
    EXPECT_EQ(facts.keys, 300U);
}

TEST_F(BackupDuringFormatUpgrade, a_backup_restarts_in_the_upgraded_state_format_if_replicas_discard_the_old_snapshot) {
    source.inner.before_part = [this](std::size_t answered) {
        if (answered == 50) {
            const config::Cluster now = config::in_epoch(cluster, converted);
            source.inner.current.assign(5, std::make_shared<const test::Snapshot>(now, 110, test::sample_data(310)));
            source.inner.kept = Height(110);
        }
    };
    const BackupFacts facts = take();
    EXPECT_EQ(facts.format, consensus::StateFormat::tree);
    EXPECT_EQ(facts.keys, 310U);
}

TEST_F(VerifyAcrossMembershipChanges, restoring_a_backup_does_not_copy_the_membership_of_the_old_cluster) {
    EXPECT_EQ(restored_record({kvstore::StateTable::meta, bytes_of(kvstore::governance_key), {1, 2}}, 5).value(),
              std::nullopt);
}

}  // namespace
}  // namespace loyal::backup
