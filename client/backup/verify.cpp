#include "client/backup/verify.h"

#include <optional>
#include <utility>

#include "client/backup/backup_file.h"
#include "client/backup/check_snapshot.h"
#include "client/backup/root_calculator.h"
#include "client/backup/tree_sections.h"
#include "config/epochs.h"
#include "consensus/any_epoch.h"
#include "consensus/verifier.h"
#include "crypto/canonical.h"
#include "crypto/identity.h"

namespace loyal::backup {
namespace {

class Verification {
 public:
    Verification(const std::filesystem::path& path, const OnRecord& on_record, const OnProgress& on_progress,
                 const OnVersion& on_version)
        : path_(path), on_record_(on_record), on_progress_(on_progress), on_version_(on_version) {}

    [[nodiscard]] Result<BackupFacts> run(const Decryption& decryption);

 private:
    [[nodiscard]] std::unexpected<Error> wrong(const std::string& why) const {
        return fail(Errc::corrupted, path_.string() + " cannot be trusted: " + why);
    }
    // Reports the error of a decoder or a check as a fault of the file.
    template <class T>
    [[nodiscard]] Result<T> blame(Result<T> result) const {
        return result ? std::move(result) : Result<T>(wrong(result.error().message));
    }
    [[nodiscard]] Result<Bytes> payload_of(SectionKind kind);
    [[nodiscard]] Result<void> read_cluster();
    [[nodiscard]] Result<void> read_proof();
    [[nodiscard]] Result<void> read_state();
    // These two methods read the sections of one state format, from `section` to the end of the file.
    [[nodiscard]] Result<void> read_linked_state(Section section);
    [[nodiscard]] Result<void> read_tree_state(Section section);
    [[nodiscard]] Result<Section> next_section();
    [[nodiscard]] Result<void> take(const kvstore::StateRecord& record);
    [[nodiscard]] Result<void> check_end(ByteView end, std::uint64_t items, const crypto::Digest& root);

    const std::filesystem::path& path_;
    const OnRecord& on_record_;
    const OnProgress& on_progress_;
    const OnVersion& on_version_;
    std::unique_ptr<BackupReader> reader_;
    std::optional<kvstore::StateMeta> meta_;
    BackupFacts facts_;
};

Result<Bytes> Verification::payload_of(SectionKind kind) {
    auto section = TRY(reader_->next());
    if (section.kind != kind) {
        return wrong("its sections are not in order");
    }
    return std::move(section.payload);
}

Result<void> Verification::read_cluster() {
    const auto text = TRY(payload_of(SectionKind::cluster));
    auto cluster = config::parse_cluster(text_of(text), path_);
    if (!cluster) {
        return wrong("its cluster file is invalid: " + cluster.error().message);
    }
    facts_.cluster = cluster->founded();
    return {};
}

Result<void> Verification::read_proof() {
    auto section = TRY(reader_->next());
    consensus::Membership membership = facts_.cluster.membership();
    const crypto::Ed25519Verifier signatures;
    while (section.kind == SectionKind::epoch_certificates) {
        const consensus::Epoch before = membership.epoch();
        // These certificates are trusted as much as the embedded cluster file. check_is_of() verifies them in full.
        if (const auto learnt = membership.learn(section.payload, signatures, {.all = true}); !learnt) {
            return wrong("its epoch-change certificates are invalid: " + learnt.error().message);
        }
        if (membership.epoch_certificates_from(before) != section.payload) {
            return wrong("there must be exactly one epoch-change certificate per epoch");
        }
        section = TRY(reader_->next());
    }
    facts_.cluster = config::in_epoch(facts_.cluster, membership);
    const consensus::MessageVerifier verifier(membership, signatures);
    Result<void> checked;
    if (section.kind == SectionKind::proof) {
        auto proof = consensus::decode_checkpoint_proof(section.payload);
        if (!proof) {
            return wrong("its certificate is malformed: " + proof.error().message);
        }
        checked = verifier.check_checkpoint(*proof);
        facts_.proof = std::move(*proof);
    } else if (section.kind == SectionKind::snapshot) {
        auto proof = kvstore::decode_snapshot_proof(section.payload);
        if (!proof) {
            return wrong("its certificate is malformed: " + proof.error().message);
        }
        checked = check_snapshot(verifier, *proof, membership.quorum().w);
        facts_.proof.block = proof->block;
        facts_.snapshot = std::move(*proof);
    } else {
        return wrong("its sections are not in order");
    }
    if (!checked) {
        return fail(Errc::unauthentic, path_.string() + ": its certificate is not valid for cluster " +
                                           facts_.cluster.cluster_id.short_hex() + ": " + checked.error().message);
    }
    return {};
}

Result<void> Verification::take(const kvstore::StateRecord& record) {
    facts_.sessions += record.table == kvstore::StateTable::sessions ? 1U : 0U;
    if (record.table == kvstore::StateTable::meta && text_of(record.key) != kvstore::governance_key &&
        text_of(record.key) != kvstore::ledger_key) {
        auto decoded = kvstore::decode_meta(record.content);
        if (!decoded || text_of(record.key) != kvstore::meta_key) {
            return wrong("the state's metadata record is invalid");
        }
        meta_ = std::move(*decoded);
    }
    return on_record_ ? on_record_(facts_, record) : Result<void>();
}

Result<Section> Verification::next_section() {
    if (on_progress_) {
        on_progress_(reader_->fraction());
    }
    return reader_->next();
}

// The sections determine the format, not the cluster file: an older release runs any cluster in format 2. The two
// formats hash with different tags, so a root of one format cannot be passed off as the other's.
Result<void> Verification::read_state() {
    Section first = TRY(reader_->next());
    if (first.kind != SectionKind::tree_records) {
        facts_.format = consensus::StateFormat::linked_tables;
        return read_linked_state(std::move(first));
    }
    facts_.format = consensus::StateFormat::tree;
    return read_tree_state(std::move(first));
}

Result<void> Verification::read_linked_state(Section section) {
    RootCalculator root(kvstore::salt_of(facts_.cluster.salt_id()));
    while (section.kind != SectionKind::end) {
        if (section.kind != SectionKind::records) {
            return wrong("its sections are not in order");
        }
        const auto records = TRY(blame(kvstore::decode_records(section.payload)));
        for (const kvstore::StateRecord& record : records) {
            TRY(blame(root.add(record)));
            if (record.table == kvstore::StateTable::keys) {
                const kvstore::KeyView view = TRY(blame(kvstore::decode_key_record(record.content)));
                facts_.keys += view.deleted() ? 0U : 1U;
                facts_.value_bytes += view.value.size();
            }
            TRY(take(record));
        }
        section = TRY(next_section());
    }
    return check_end(section.payload, root.records(), root.finish());
}

Result<void> Verification::read_tree_state(Section section) {
    TreeChecker checker;
    Result<void> taken;  // The errors of the callbacks are not the file's fault.
    const auto add_record = [&](const kvstore::StateRecord& record) {
        return checker.add_record(record).and_then([&] { return taken = take(record); });
    };
    const auto add_version = [&](ByteView encoded) {
        return checker.add_version(encoded).and_then(
            [&] { return on_version_ ? taken = on_version_(encoded) : taken; });
    };
    while (section.kind != SectionKind::end) {
        const Result<void> read = read_tree_section(section, {add_record, add_version});
        TRY(taken ? blame(read) : taken);
        section = TRY(next_section());
    }
    const kvstore::NodeRef root = TRY(blame(checker.finish_records()));
    TRY(check_end(section.payload, checker.items(), root.digest));
    facts_.keys = root.keys;
    facts_.value_bytes = checker.value_bytes();
    return blame(checker.check_versions());
}

Result<void> Verification::check_end(ByteView end, std::uint64_t items, const crypto::Digest& root) {
    crypto::CanonicalReader in(end);
    if (in.number<std::uint64_t>() != items || !in.finish()) {
        return wrong("records are missing");
    }
    if (root != facts_.root().root) {
        return wrong("its records do not match the certified root");
    }
    // The signed state records which block was executed last.
    const crypto::Digest block = consensus::header_id(facts_.cluster.membership().context, facts_.proof.block);
    if (!meta_ || meta_->height != facts_.proof.block.height || meta_->block != block) {
        return wrong("its certificate and its state refer to different blocks");
    }
    facts_.meta = *meta_;
    facts_.checksum = reader_->checksum();
    return {};
}

Result<BackupFacts> Verification::run(const Decryption& decryption) {
    reader_ = TRY(BackupReader::open(path_, decryption));
    facts_.recipients = reader_->recipients();
    facts_.file_bytes = reader_->bytes();
    return read_cluster()
        .and_then([this] { return read_proof(); })
        .and_then([this] { return read_state(); })
        .transform([this] { return std::move(facts_); });
}

}  // namespace

Result<BackupFacts> verify_backup(const std::filesystem::path& path, const OnRecord& on_record,
                                  const OnProgress& on_progress, const OnVersion& on_version,
                                  const Decryption& decryption) {
    return Verification(path, on_record, on_progress, on_version).run(decryption);
}

Result<void> check_is_of(const BackupFacts& facts, const config::Cluster& cluster) {
    if (facts.cluster.cluster_id != cluster.cluster_id) {
        return fail(Errc::unauthentic, "the backup belongs to cluster " + facts.cluster.cluster_id.hex() +
                                           ", not to cluster " + cluster.cluster_id.hex());
    }
    const consensus::Membership known = cluster.membership();
    TRY(consensus::carried_epoch(known, crypto::Ed25519Verifier(),
                                 facts.cluster.membership().epoch_certificates_from({})));
    return consensus::check_within(known, facts.signers().epoch(), facts.proof.block.height);
}

}  // namespace loyal::backup
