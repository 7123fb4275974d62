// Backups of a cluster in memory: taken from liars, moved on, damaged in every place.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <fstream>
#include <optional>
#include <random>
#include <thread>

#include "base/files.h"
#include "base/limits.h"
#include "client/backup/backup_file.h"
#include "client/backup/etcd/etcd_state.h"
#include "client/backup/restore.h"
#include "client/backup/root_calculator.h"
#include "client/backup/snapshot_file.h"
#include "client/backup/take.h"
#include "client/backup/verify.h"
#include "crypto/canonical.h"
#include "crypto/random.h"
#include "kvstore/tables/leases.h"
#include "kvstore/tree/tree_entries.h"
#include "tests/unit/base/no_rename_flags.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/client/backup_world.h"

namespace loyal::backup {
namespace {

using consensus::StateFormat;
using loyal::test::entries_in;
using loyal::test::read_text;
using loyal::test::TemporaryDirectory;
using loyal::test::write_text;
using test::interval;
using test::MemorySource;
using test::sample_cluster;
using test::sample_data;
using test::Snapshot;
using testing::Contains;
using testing::HasSubstr;
using testing::IsEmpty;

class BackupWorld : public testing::Test {
 protected:
    explicit BackupWorld(StateFormat format) : cluster(sample_cluster(consensus::FaultModel::byzantine, format)) {}

    [[nodiscard]] bool is_tree() const { return cluster.first_state_format() == StateFormat::tree; }
    // Returns true once during a fetch: in format 2 after `linked_parts` responses, and in format 3 when all nodes and
    // some of the versions have been sent.
    [[nodiscard]] bool is_midway(std::size_t answered, std::size_t linked_parts) {
        return (is_tree() ? source.version_requests == 2 : answered == linked_parts) &&
               !std::exchange(was_midway, true);
    }
    // The values of the flavour "new " replace the others, and so have later revisions.
    void everybody_has(std::uint64_t height, std::size_t keys, const std::string& flavour = "") {
        const auto snapshot = std::make_shared<const Snapshot>(cluster, height, sample_data(keys, flavour),
                                                               flavour == "new " ? 10'000 : 0);
        for (auto& each : source.current) {
            each = snapshot;
        }
    }
    [[nodiscard]] TakeOptions options() const {
        TakeOptions options;
        options.cluster = cluster;
        options.cluster_text = config::render_cluster(cluster);
        options.path = directory / "backup";
        options.patience_ms = 3'000;
        return options;
    }
    [[nodiscard]] std::filesystem::path path() const { return directory / "backup"; }
    void expect_backup_of(std::uint64_t height, std::size_t keys, const std::string& flavour = "") const {
        std::map<std::string, std::string> found;
        const auto on_record = [&](const BackupFacts&, const kvstore::StateRecord& record) {
            if (record.table == kvstore::StateTable::keys && !is_tree()) {
                found[string_of(record.key)] = string_of(kvstore::decode_key_record(record.content)->value);
            }
            return Result<void>();
        };
        const auto facts = verify_backup(path(), on_record, {}, [&](ByteView encoded) {
            return kvstore::decode_version(encoded).transform(
                [&](const kvstore::Version& version) { found[string_of(version.key)] = string_of(version.now.value); });
        });
        ASSERT_TRUE(facts) << facts.error().message;
        EXPECT_EQ(facts->meta.height, consensus::Height(height));
        EXPECT_EQ(facts->keys, keys);
        EXPECT_EQ(facts->cluster.cluster_id, cluster.cluster_id);
        EXPECT_EQ(found, sample_data(keys, flavour));
        EXPECT_EQ(facts->format, cluster.first_state_format());
        std::size_t value_bytes = 0;
        for (const auto& [key, value] : found) {
            value_bytes += value.size();
        }
        EXPECT_EQ(facts->value_bytes, value_bytes);
    }

    const TemporaryDirectory directory;
    config::Cluster cluster;
    MemorySource source{4};
    bool was_midway = false;
};

class SnapshotBackup : public testing::WithParamInterface<StateFormat>, public BackupWorld {
 protected:
    SnapshotBackup() : BackupWorld(GetParam()) {}
};
INSTANTIATE_TEST_SUITE_P(Format, SnapshotBackup, testing::Values(StateFormat::linked_tables, StateFormat::tree),
                         [](const auto& each) { return std::to_string(static_cast<unsigned>(each.param)); });

class BackupRestoreContents : public BackupWorld {
 protected:
    BackupRestoreContents() : BackupWorld(StateFormat::linked_tables) {}
};

TEST_P(SnapshotBackup, holds_every_record_and_verifies) {
    everybody_has(interval, 500);
    const auto report = take_backup(options(), source);
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_EQ(report->root, source.current[0]->proof().root());
    EXPECT_EQ(report->records, is_tree() ? 502U + 500 + 600 : 502U) << "format 3 also has a history and versions here";
    EXPECT_THAT(report->notes, IsEmpty());
    expect_backup_of(interval, 500);
    const auto facts = verify_backup(path());
    EXPECT_TRUE(facts->proved_by_signatures());
    EXPECT_EQ(facts->meta.revision, kvstore::Revision(500));
    EXPECT_EQ(facts->sessions, 1U);
    EXPECT_EQ(entries_in(directory.path()), 1U) << "the temporary files are gone";
    EXPECT_EQ(source.asked.size(), 4U) << "all replicas share the work";
}

// What was acknowledged before is in the state that is asked for, whatever the newest checkpoint is.
TEST_P(SnapshotBackup, stops_without_a_file_if_it_is_canceled_during_or_after_the_download) {
    everybody_has(interval, 300);
    for (const double fraction : {0.0, 1.0}) {
        std::stop_source stop;
        TakeOptions canceled = options();
        canceled.stop = stop.get_token();
        canceled.on_progress = [&](const TakeProgress& now) {
            (void)(now.fraction >= fraction && stop.request_stop());
        };
        const auto report = take_backup(canceled, source);
        ASSERT_FALSE(report);
        EXPECT_THAT(report.error().message, HasSubstr("canceled"));
        EXPECT_TRUE(std::filesystem::is_empty(directory.path()));
    }
}

TEST_P(SnapshotBackup, a_snapshot_stream_sends_no_bytes_unless_the_backup_file_verifies) {
    everybody_has(interval, 300);
    std::string sent;
    const auto send = [&](const SnapshotChunk& chunk) {
        sent += text_of(chunk.bytes);
        return Result<void>();
    };
    TakeOptions unverifiable = options();
    unverifiable.cluster_text = "not a cluster";
    EXPECT_FALSE(send_snapshot_file(unverifiable, source, send));
    EXPECT_THAT(sent, IsEmpty());

    ASSERT_TRUE(send_snapshot_file(options(), source, send));
    EXPECT_EQ(sent.size() % 512, 32U);
    loyal::test::write_text(path(), sent);
    expect_backup_of(interval, 300);
}

TEST_P(SnapshotBackup, contains_a_newly_taken_snapshot_that_f_plus_1_replicas_signed) {
    everybody_has(interval, 10);
    source.on_keep = [this] { everybody_has(interval + 7, 300); };
    source.kept = consensus::Height(interval + 7);
    source.spoil_word = [](consensus::ReplicaIndex replica, kvstore::SnapshotProof& proof) {
        if (replica.value == 0) {
            proof.root = crypto::digest_of("false", {});
        }
    };
    const auto report = take_backup(options(), source);
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_TRUE(report->is_current);
    EXPECT_EQ(report->time, source.current[0]->proof().block.hlc);
    EXPECT_THAT(report->notes, Contains(HasSubstr("replica 0 sent a signature that does not verify")));
    expect_backup_of(interval + 7, 300);
    const auto facts = verify_backup(path());
    EXPECT_TRUE(facts->proved_by_signatures());
    EXPECT_EQ(facts->signatures(), 2U) << "one of f+1 is honest";
    EXPECT_EQ(facts->root(), report->root);
}

TEST_P(SnapshotBackup, fails_if_only_one_replica_signs_the_snapshot) {
    source.kept = consensus::Height(interval + 7);
    source.current[2] = std::make_shared<const Snapshot>(cluster, interval + 7, sample_data(10));
    TakeOptions impatient = options();
    impatient.patience_ms = 200;
    const auto report = take_backup(impatient, source);
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::unavailable);
    EXPECT_EQ(entries_in(directory.path()), 0U);
}

// Each takes longer than the patience; the first one is ready at once, or lies.
TEST_P(SnapshotBackup, does_not_time_out_while_f_plus_1_replicas_make_progress) {
    source.kept = consensus::Height(interval + 7);
    std::uint32_t asked = 0;
    source.looked_at = [&](consensus::ReplicaIndex replica) {
        if (replica.value == 3 && ++asked == 30) {
            everybody_has(interval + 7, 10);
        }
        return replica.value == 0 ? kvstore::buckets : 100 * asked;
    };
    TakeOptions impatient = options();
    impatient.patience_ms = 200;
    const auto report = take_backup(impatient, source);
    ASSERT_TRUE(report) << report.error().message;
    expect_backup_of(interval + 7, 10);
}

TEST_P(SnapshotBackup, times_out_if_only_one_replica_reports_progress) {
    source.kept = consensus::Height(interval + 7);
    std::uint32_t asked = 0;
    source.looked_at = [&](consensus::ReplicaIndex replica) {
        return replica.value == 2 ? std::min(++asked, 100U) : 0;
    };
    TakeOptions impatient = options();
    impatient.patience_ms = 200;
    const auto report = take_backup(impatient, source);
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::unavailable);
    EXPECT_LT(asked, 50U);
}

TEST_P(SnapshotBackup, restarts_its_timeout_when_it_switches_to_a_newer_snapshot) {
    everybody_has(interval + 7, 2'000, "old ");
    source.kept = consensus::Height(interval + 7);
    TakeOptions impatient = options();
    impatient.patience_ms = 300;
    std::size_t asked = 0;
    source.on_keep = [&] {
        if (++asked == 2) {
            std::this_thread::sleep_for(std::chrono::milliseconds(2 * impatient.patience_ms));
            source.kept = consensus::Height(interval + 9);
            everybody_has(interval + 9, 2'100, "new ");
        }
    };
    source.before_part = [this](std::size_t answered) {
        if (is_midway(answered, 400)) {
            everybody_has(interval + 6, 10);
        }
    };
    const auto report = take_backup(impatient, source);
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_EQ(asked, 2U);
    expect_backup_of(interval + 9, 2'100, "new ");
}

TEST_P(SnapshotBackup, fails_immediately_if_the_cluster_takes_no_checkpoints) {
    cluster.checkpoint_interval = 0;
    source.kept = consensus::Height(interval + 7);
    source.on_keep = [] { FAIL(); };
    const auto report = take_backup(options(), source);
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::not_found);
    EXPECT_THAT(report.error().message, HasSubstr("checkpoint_interval = 0"));
}

TEST_P(SnapshotBackup, switches_to_the_snapshot_that_another_backup_requested) {
    everybody_has(interval + 7, 2'000, "old ");
    source.kept = consensus::Height(interval + 7);
    std::size_t asked = 0;
    source.on_keep = [&asked] { ++asked; };
    source.before_part = [this](std::size_t answered) {
        if (is_midway(answered, 400)) {
            everybody_has(interval + 9, 2'100, "new ");
        }
    };
    const auto report = take_backup(options(), source);
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_EQ(asked, 1U);
    expect_backup_of(interval + 9, 2'100, "new ");
}

TEST_P(SnapshotBackup, the_checkpoint_option_downloads_the_last_checkpoint_instead_of_taking_a_new_snapshot) {
    everybody_has(interval, 10);
    source.on_keep = [] { FAIL(); };
    TakeOptions as_it_is = options();
    as_it_is.checkpoint = true;
    const auto report = take_backup(as_it_is, source);
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_FALSE(report->is_current);
    expect_backup_of(interval, 10);
}

TEST_P(SnapshotBackup, works_on_a_file_system_without_rename_flags) {
    everybody_has(interval, 20);
    const loyal::test::NoRenameFlags as_on_nfs;
    const auto report = take_backup(options(), source);
    ASSERT_TRUE(report) << report.error().message;
    expect_backup_of(interval, 20);
    EXPECT_EQ(entries_in(directory.path()), 1U) << "the temporary files are gone";
}

TEST_P(SnapshotBackup, succeeds_despite_byzantine_replicas_and_names_them) {
    everybody_has(interval, 500);
    source.spoil = [](consensus::ReplicaIndex replica, const consensus::StateRequest&, consensus::StateChunk& chunk) {
        if (replica.value == 2 && chunk.content && !chunk.content->empty()) {
            Bytes content = *chunk.content;
            content.back() ^= 1U;
            chunk.content = std::make_shared<const Bytes>(std::move(content));
        }
    };
    const auto report = take_backup(options(), source);
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_THAT(report->notes, Contains(HasSubstr("replica 2 is faulty: it ")));
    expect_backup_of(interval, 500);
}

TEST_P(SnapshotBackup, succeeds_despite_unreachable_replicas) {
    everybody_has(interval, 200);
    source.unreachable[consensus::ReplicaIndex(1)] = Error{Errc::unavailable, "connection refused"};
    source.unreachable[consensus::ReplicaIndex(3)] = Error{Errc::unavailable, "connection refused"};
    const auto report = take_backup(options(), source);
    ASSERT_TRUE(report) << report.error().message;
    expect_backup_of(interval, 200);
}

TEST_P(SnapshotBackup, takes_the_newest_certificate_that_verifies) {
    everybody_has(interval, 10);
    source.current[1] = std::make_shared<const Snapshot>(cluster, 2 * interval, sample_data(20));
    source.current[2] = std::make_shared<const Snapshot>(cluster, 3 * interval, sample_data(30));
    source.spoil_proof = [](consensus::ReplicaIndex replica, consensus::CheckpointProof& proof) {
        if (replica.value == 2) {
            proof.headers[0].checkpoint_root = crypto::digest_of("false", {});
        }
    };
    const auto report = take_backup(options(), source);
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_THAT(report->notes, Contains(HasSubstr("replica 2 sent a certificate that does not verify")));
    expect_backup_of(2 * interval, 20);
}

TEST_P(SnapshotBackup, waits_for_the_certificate_of_a_checkpoint_that_is_due) {
    everybody_has(interval, 10);
    source.withheld_proofs = 2 * source.current.size();
    const auto report = take_backup(options(), source);
    ASSERT_TRUE(report) << report.error().message;
    expect_backup_of(interval, 10);
}

TEST_P(SnapshotBackup, switches_to_a_newer_checkpoint_if_the_replicas_discard_the_first) {
    everybody_has(interval, 2'000, "old ");
    source.before_part = [this](std::size_t answered) {
        if (is_midway(answered, 400)) {
            everybody_has(4 * interval, 2'100, "new ");
        }
    };
    const auto report = take_backup(options(), source);
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_THAT(report->notes, Contains(HasSubstr("advanced from checkpoint 64 to 256")));
    expect_backup_of(4 * interval, 2'100, "new ");
}

TEST_P(SnapshotBackup, fails_before_the_first_checkpoint_and_reports_how_many_more_blocks_are_needed) {
    const auto report = take_backup(options(), source);
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::not_found);
    EXPECT_THAT(report.error().message, HasSubstr("10 more blocks"));
    EXPECT_EQ(entries_in(directory.path()), 0U);
}

TEST_P(SnapshotBackup, reports_a_permission_error_if_all_replicas_deny_it) {
    for (std::uint16_t id = 0; id < 4; ++id) {
        source.unreachable[consensus::ReplicaIndex(id)] = Error{Errc::permission, "only a client with the admin right"};
    }
    const auto report = take_backup(options(), source);
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::permission);
}

// Replica 0 denies every request twice, and repeats its denial of the previous poll. The other replicas have the
// snapshot from the third poll on.
class RepeatedDenials final : public Source {
 public:
    explicit RepeatedDenials(MemorySource& honest) : honest_(honest) {}
    void checkpoint(consensus::ReplicaIndex replica, OnCheckpoint done) override {
        honest_.checkpoint(replica, std::move(done));
    }
    void part(consensus::ReplicaIndex replica, consensus::StateRequest request, OnPart done) override {
        honest_.part(replica, std::move(request), std::move(done));
    }
    Result<consensus::Height> keep_state() override { return honest_.keep_state(); }
    void snapshot(consensus::ReplicaIndex replica, consensus::Height from, OnCheckpoint done) override {
        if (replica.value != 0) {
            return honest_.snapshot(replica, polls_ < 3 ? from.next() : from, std::move(done));
        }
        ++polls_;
        for (const OnCheckpoint& each : {earlier_, done, done}) {
            if (each) {
                each(fail(Errc::permission, "denied"));
            }
        }
        earlier_ = std::move(done);
    }

 private:
    MemorySource& honest_;
    OnCheckpoint earlier_;
    int polls_ = 0;
};

TEST_P(SnapshotBackup, repeated_denials_from_one_replica_do_not_fail_the_backup) {
    everybody_has(interval + 7, 10);
    source.kept = consensus::Height(interval + 7);
    RepeatedDenials denials(source);
    const auto report = take_backup(options(), denials);
    ASSERT_TRUE(report) << report.error().message;
    expect_backup_of(interval + 7, 10);
}

TEST_P(SnapshotBackup, times_out_without_a_file_if_the_replicas_stop_responding) {
    everybody_has(interval, 100);
    source.before_part = [this](std::size_t answered) {
        if (is_midway(answered, 50)) {
            for (std::uint16_t id = 0; id < 4; ++id) {
                source.unreachable[consensus::ReplicaIndex(id)] = Error{Errc::unavailable, "connection refused"};
            }
        }
    };
    TakeOptions impatient = options();
    impatient.patience_ms = 200;
    const auto report = take_backup(impatient, source);
    ASSERT_FALSE(report);
    EXPECT_EQ(report.error().code, Errc::unavailable);
    EXPECT_EQ(entries_in(directory.path()), 0U);
}

TEST_P(SnapshotBackup, overwrites_a_file_only_with_force) {
    everybody_has(interval, 10);
    write_text(path(), "mine");
    const auto refused = take_backup(options(), source);
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().code, Errc::conflict);
    EXPECT_EQ(read_text(path()), "mine");
    TakeOptions forced = options();
    forced.force = true;
    ASSERT_TRUE(take_backup(forced, source));
    expect_backup_of(interval, 10);
}

TEST_P(SnapshotBackup, never_overwrites_a_fifo_or_a_symlink_to_a_file_descriptor) {
    namespace fs = std::filesystem;
    everybody_has(interval, 10);
    write_text(directory / "file", "mine");
    const FileHandle redirected(::open((directory / "file").c_str(), O_WRONLY | O_CLOEXEC));
    fs::create_symlink("/proc/self/fd/" + std::to_string(redirected.get()), directory / "stdout");
    fs::create_symlink("stdout", directory / "link");
    ASSERT_EQ(::mkfifo((directory / "pipe").c_str(), 0600), 0);
    TakeOptions forced = options();
    forced.force = true;
    for (const char* name : {"stdout", "link", "pipe"}) {
        forced.path = directory / name;
        EXPECT_FALSE(take_backup(forced, source)) << name;
        EXPECT_FALSE(fs::is_regular_file(fs::symlink_status(forced.path))) << name;
    }
    fs::create_symlink("file", forced.path = directory / "latest");
    EXPECT_TRUE(take_backup(forced, source)) << "a link to a regular file is replaced";
}

TEST_P(SnapshotBackup, deletes_the_temporary_file_of_a_killed_backup_before_the_download_and_no_other_file) {
    everybody_has(interval, 10);
    write_text(directory / "backup.spool", "mine");
    write_text(directory / "backup.partial", "mine");
    write_text(directory / "backup.tmp-0-01234567890123456789", "LKVBACK1 of a backup that was killed");
    source.before_part = [this](std::size_t) { EXPECT_EQ(entries_in(directory.path()), 2U); };
    ASSERT_TRUE(take_backup(options(), source));
    EXPECT_EQ(read_text(directory / "backup.spool"), "mine");
    EXPECT_EQ(read_text(directory / "backup.partial"), "mine");
    EXPECT_EQ(entries_in(directory.path()), 3U);
}

TEST_P(SnapshotBackup, of_the_crash_model_verifies_as_intact_but_unsigned) {
    cluster = sample_cluster(consensus::FaultModel::crash, GetParam());
    everybody_has(interval, 10);
    ASSERT_TRUE(take_backup(options(), source));
    const auto facts = verify_backup(path());
    ASSERT_TRUE(facts) << facts.error().message;
    EXPECT_FALSE(facts->proved_by_signatures());
}

TEST_P(SnapshotBackup, with_any_flipped_byte_is_refused) {
    everybody_has(interval, 60);
    ASSERT_TRUE(take_backup(options(), source));
    const std::string good = read_text(path());
    const auto damaged = directory / "damaged";
    for (std::size_t at = 0; at < good.size(); at += at < 64 || at + 64 > good.size() ? 1 : 97) {
        std::string bad = good;
        bad[at] = static_cast<char>(bad[at] ^ 0x20);
        write_text(damaged, bad);
        EXPECT_FALSE(verify_backup(damaged)) << "byte " << at << " of " << good.size();
    }
}

TEST_P(SnapshotBackup, truncated_or_extended_is_refused) {
    everybody_has(interval, 60);
    ASSERT_TRUE(take_backup(options(), source));
    const std::string good = read_text(path());
    const auto damaged = directory / "damaged";
    for (std::size_t size = 0; size < good.size(); size += size < 64 || size + 64 > good.size() ? 1 : 53) {
        write_text(damaged, good.substr(0, size));
        EXPECT_FALSE(verify_backup(damaged)) << "cut to " << size << " of " << good.size();
    }
    write_text(damaged, good + '\0');
    EXPECT_FALSE(verify_backup(damaged));
    write_text(damaged, good + good);
    EXPECT_FALSE(verify_backup(damaged));
}

// ---- Files that are whole but lie: the checksum is right, the content is not.

struct Forged {
    std::optional<std::string> cluster_text;
    std::optional<consensus::CheckpointProof> proof;
    std::function<void(std::vector<kvstore::StateRecord>&)> records;
    std::optional<kvstore::SnapshotProof> snapshot{};  // instead of the certificate
};

class ForgedBackupFile : public BackupRestoreContents {
 protected:
    // Why it is refused; empty: it is not.
    std::string refusal_of(const Forged& forged) {
        const auto snapshot = std::make_shared<const Snapshot>(cluster, interval, sample_data(20));
        const FileHandle file(::creat(path().c_str(), 0600));
        auto writer = BackupWriter::create(file.get(), path());
        EXPECT_TRUE((*writer)->add(SectionKind::cluster,
                                   view_of(forged.cluster_text.value_or(config::render_cluster(cluster)))));
        if (forged.snapshot) {
            EXPECT_TRUE((*writer)->add(SectionKind::snapshot, kvstore::encode_snapshot_proof(*forged.snapshot)));
        } else {
            EXPECT_TRUE((*writer)->add(SectionKind::proof,
                                       consensus::encode_checkpoint_proof(forged.proof.value_or(snapshot->proof()))));
        }
        std::vector<kvstore::StateRecord> records;
        for (const auto& [name, record] : snapshot->records()) {
            records.push_back(record);
        }
        if (forged.records) {
            forged.records(records);
        }
        EXPECT_TRUE((*writer)->add(SectionKind::records, kvstore::encode_records(records)));
        crypto::CanonicalWriter end;
        end.number(static_cast<std::uint64_t>(records.size()));
        EXPECT_TRUE((*writer)->add(SectionKind::end, end.view()));
        EXPECT_TRUE((*writer)->finish());
        const auto facts = verify_backup(path());
        return facts ? "" : facts.error().message;
    }
};

TEST_F(ForgedBackupFile, an_unmodified_backup_is_accepted) {
    EXPECT_EQ(refusal_of({}), "");
}

TEST_F(ForgedBackupFile, missing_modified_or_reordered_records_are_rejected) {
    EXPECT_THAT(refusal_of({{}, {}, [](auto& records) { records.pop_back(); }}), HasSubstr("do not match"));
    EXPECT_THAT(refusal_of({{}, {}, [](auto& records) { records[3].content.back() ^= 1U; }}),
                HasSubstr("do not match"));
    EXPECT_THAT(refusal_of({{}, {}, [](auto& records) { std::swap(records[3], records[4]); }}),
                HasSubstr("out of order"));
    EXPECT_THAT(refusal_of({{}, {}, [](auto& records) { records.insert(records.begin(), records.front()); }}),
                HasSubstr("out of order"));
}

TEST_F(ForgedBackupFile, a_mismatched_or_incomplete_checkpoint_certificate_is_rejected) {
    const Snapshot other(cluster, interval, sample_data(21));
    EXPECT_THAT(refusal_of({{}, other.proof(), {}}), HasSubstr("do not match"));
    consensus::CheckpointProof unsigned_proof = other.proof();
    unsigned_proof.commit->votes.pop_back();
    EXPECT_THAT(refusal_of({{}, unsigned_proof, {}}), HasSubstr("certificate is not valid for cluster"));
    consensus::CheckpointProof block = Snapshot(cluster, interval, sample_data(20)).proof();
    block.block.view = consensus::View(9);
    EXPECT_THAT(refusal_of({{}, block, {}}), HasSubstr("different blocks"));
}

TEST_F(ForgedBackupFile, with_invalid_snapshot_signatures_is_refused) {
    const auto said = [](const Snapshot& state, std::vector<std::uint16_t> replicas) {
        kvstore::SnapshotProof proof = state.word_of(consensus::ReplicaIndex(replicas.front()));
        for (std::size_t i = 1; i < replicas.size(); ++i) {
            proof.words.push_back(state.word_of(consensus::ReplicaIndex(replicas[i])).words.front());
        }
        return proof;
    };
    const Snapshot state(cluster, interval, sample_data(20));
    const Snapshot other(cluster, interval, sample_data(21));
    EXPECT_EQ(refusal_of({{}, {}, {}, said(state, {1, 3})}), "");
    EXPECT_THAT(refusal_of({{}, {}, {}, said(state, {1})}), HasSubstr("2 are needed"));
    EXPECT_THAT(refusal_of({{}, {}, {}, said(state, {1, 1})}), HasSubstr("its certificate"));
    EXPECT_THAT(refusal_of({{}, {}, {}, said(other, {1, 3})}), HasSubstr("do not match"));
    kvstore::SnapshotProof mixed = said(state, {1, 3});
    mixed.words.back() = other.word_of(consensus::ReplicaIndex(3)).words.front();
    EXPECT_THAT(refusal_of({{}, {}, {}, mixed}), HasSubstr("replica 3"));
}

TEST_F(ForgedBackupFile, of_a_cluster_with_other_keys_is_refused) {
    config::Cluster other = cluster;
    std::swap(other.replicas[0].public_key, other.replicas[3].public_key);
    other.cluster_id = config::compute_cluster_id(other);
    EXPECT_THAT(refusal_of({config::render_cluster(other), {}, {}}), HasSubstr("certificate is not valid for cluster"));
    EXPECT_THAT(refusal_of({"[cluster]\n", {}, {}}), HasSubstr("cluster file"));
}

class ForgedMerkleTreeBackup : public BackupWorld {
 protected:
    using Records = std::vector<kvstore::StateRecord>;
    using Versions = std::vector<Bytes>;
    using Sections = std::vector<Section>;
    ForgedMerkleTreeBackup() : BackupWorld(StateFormat::tree) {}

    // Returns the sections of a backup whose state has been altered by `forge`.
    Sections sections_of(const std::function<void(Records&, Versions&)>& forge) {
        Records records = snapshot.tree_records();
        Versions versions = snapshot.versions();
        forge(records, versions);
        crypto::CanonicalWriter record_bytes, version_bytes, end;
        for (const kvstore::StateRecord& record : records) {
            record_bytes.number(static_cast<std::uint8_t>(record.table)).sized(record.key).sized(record.content);
        }
        for (const Bytes& version : versions) {
            version_bytes.sized(version);
        }
        end.number(static_cast<std::uint64_t>(records.size() + versions.size()));
        return {{SectionKind::cluster, bytes_of(config::render_cluster(cluster))},
                {SectionKind::proof, consensus::encode_checkpoint_proof(snapshot.proof())},
                {SectionKind::tree_records, record_bytes.take()},
                {SectionKind::versions, version_bytes.take()},
                {SectionKind::end, end.take()}};
    }
    Sections untouched() {
        return sections_of([](Records&, Versions&) {});
    }
    // Returns the reason why a file of these sections is refused, or an empty string if it is accepted.
    std::string refusal_of(const Sections& sections) {
        const FileHandle file(::creat(path().c_str(), 0600));
        auto writer = BackupWriter::create(file.get(), path());
        for (const Section& section : sections) {
            EXPECT_TRUE((*writer)->add(section.kind, section.payload));
        }
        EXPECT_TRUE((*writer)->finish());
        const auto facts = verify_backup(path());
        EXPECT_TRUE(facts || facts.error().code == Errc::corrupted);
        return facts ? "" : facts.error().message;
    }
    std::string refusal_after(const std::function<void(Records&, Versions&)>& forge) {
        return refusal_of(sections_of(forge));
    }

    const Snapshot snapshot{cluster, interval, sample_data(20)};
};

TEST_F(ForgedMerkleTreeBackup, an_unmodified_backup_is_accepted) {
    EXPECT_EQ(refusal_of(untouched()), "");
}

TEST_F(ForgedMerkleTreeBackup, missing_modified_or_reordered_records_are_rejected) {
    EXPECT_THAT(refusal_after([](Records& all, Versions&) { std::swap(all[3], all[4]); }), HasSubstr("out of order"));
    EXPECT_THAT(refusal_after([](Records& all, Versions&) { all[3].content.front() = 0; }),
                HasSubstr("certified root"));
    // Each of these leaves the records and the versions consistent with each other.
    const auto hide_key = [](Records& records, Versions& versions) {
        records.erase(records.begin());
        versions.erase(versions.begin());
    };
    EXPECT_THAT(refusal_after(hide_key), HasSubstr("certified root"));
    const auto change_value = [](Records& records, Versions& versions) {
        versions[0].back() ^= 1U;
        records[0].content =
            kvstore::encode_key_entry({{{kvstore::Revision(1), 0}, kvstore::version_digest(versions[0])}, true});
    };
    EXPECT_THAT(refusal_after(change_value), HasSubstr("certified root"));
}

TEST_F(ForgedMerkleTreeBackup, missing_modified_or_reordered_key_versions_are_rejected) {
    const auto mismatch = HasSubstr("versions of the state do not match");
    for (std::size_t i = 0; i < snapshot.versions().size(); ++i) {
        const auto at = static_cast<std::ptrdiff_t>(i);
        EXPECT_THAT(refusal_after([&](Records&, Versions& all) { all.erase(all.begin() + at); }), mismatch) << i;
        EXPECT_THAT(refusal_after([&](Records&, Versions& all) { all[i].back() ^= 1U; }), mismatch) << i;
    }
    const Snapshot later(cluster, interval, sample_data(1), 20);
    EXPECT_THAT(refusal_after([&](Records&, Versions& all) { all.push_back(later.versions().front()); }), mismatch);
    EXPECT_THAT(refusal_after([](Records&, Versions& all) { std::swap(all[3], all[4]); }), HasSubstr("out of order"));
    EXPECT_THAT(refusal_after([](Records&, Versions& all) { all.push_back(all.back()); }), HasSubstr("out of order"));
    EXPECT_THAT(refusal_after([](Records&, Versions& all) { all[3].resize(10); }), HasSubstr("malformed version"));
}

TEST_F(ForgedMerkleTreeBackup, missing_extra_or_reordered_file_sections_are_rejected) {
    Sections swapped = untouched(), mixed = untouched(), late = untouched(), without_versions = untouched();
    std::swap(swapped[2], swapped[3]);
    EXPECT_THAT(refusal_of(swapped), HasSubstr("not in order"));
    mixed.insert(mixed.begin() + 3, Section{SectionKind::records, {0}});
    EXPECT_THAT(refusal_of(mixed), HasSubstr("not in order"));
    late.insert(late.begin() + 4, late[2]);
    EXPECT_THAT(refusal_of(late), HasSubstr("records and versions of the state are out of order"));
    without_versions.erase(without_versions.begin() + 3);
    EXPECT_THAT(refusal_of(without_versions), HasSubstr("missing"));
}

// The checksum is correct, so that the mutations reach the decoders.
TEST_F(ForgedMerkleTreeBackup, with_any_mutation_of_its_state_is_refused) {
    std::mt19937 random(29);
    const Sections good = untouched();
    for (int round = 0; round < 600; ++round) {
        Sections sections = good;
        Bytes& payload = sections[2 + random() % 2].payload;
        const std::size_t at = random() % payload.size();
        switch (round % 3) {
            case 0: payload[at] ^= static_cast<std::uint8_t>(1U << (random() % 8)); break;
            case 1: payload.resize(at); break;
            default: payload.erase(payload.begin() + static_cast<std::ptrdiff_t>(at)); break;
        }
        EXPECT_NE(refusal_of(sections), "") << "round " << round;
    }
}

class MerkleTreeBackup : public BackupWorld {
 protected:
    MerkleTreeBackup() : BackupWorld(StateFormat::tree) {}
};

TEST_F(MerkleTreeBackup, a_backup_with_keys_and_values_of_the_maximum_size_verifies) {
    std::map<std::string, std::string> data;
    for (const char letter : {'a', 'b', 'c', 'd'}) {
        data[std::string(limits::tree_key_bytes_max, letter)] = std::string(limits::value_bytes_max, letter);
    }
    source.current.assign(4, std::make_shared<const Snapshot>(cluster, interval, data));
    const auto report = take_backup(options(), source);
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_EQ(verify_backup(path()).value().value_bytes, 4 * limits::value_bytes_max);
}

// Large sections are written in the background, where this stream fails.
TEST_F(MerkleTreeBackup, a_failed_write_of_a_large_section_is_reported_by_the_next_call) {
    std::array<int, 2> ends{};
    ASSERT_EQ(::pipe2(ends.data(), O_CLOEXEC | O_NONBLOCK), 0);
    const FileHandle unread(ends[0]), stream(ends[1]);
    Bytes payload(section_bytes_max);
    crypto::fill_random(payload);
    const auto writer = BackupWriter::create(stream.get(), path()).value();
    ASSERT_TRUE(writer->add(SectionKind::versions, payload));
    const auto next = writer->add(SectionKind::end, view_of("end"));
    ASSERT_FALSE(next);
    EXPECT_THAT(next.error().message, HasSubstr("cannot write"));
}

TEST_F(MerkleTreeBackup, no_temporary_file_is_visible_in_the_target_directory_during_the_download) {
    everybody_has(interval, 100);
    source.before_part = [this](std::size_t) { EXPECT_EQ(entries_in(directory.path()), 0U); };
    EXPECT_TRUE(take_backup(options(), source));
}

// ---- What comes along

TEST_F(BackupRestoreContents, a_restore_keeps_the_keys_drops_the_client_sessions_and_bumps_the_revision) {
    everybody_has(interval, 5);
    std::size_t keys = 0, sessions = 0, metas = 0;
    for (const auto& [name, record] : source.current[0]->records()) {
        const auto restored = restored_record(record, 1'000);
        ASSERT_TRUE(restored);
        switch (record.table) {
            case kvstore::StateTable::keys:
                ++keys;
                EXPECT_EQ(*restored, record) << "value, revisions and timestamp stay";
                break;
            case kvstore::StateTable::history:
            case kvstore::StateTable::leases:
            case kvstore::StateTable::lease_items:
            case kvstore::StateTable::locks: EXPECT_EQ(*restored, record); break;
            case kvstore::StateTable::clients: EXPECT_FALSE(*restored) << "the new cluster has its own"; break;
            case kvstore::StateTable::sessions:
                ++sessions;
                EXPECT_FALSE(*restored);
                break;
            case kvstore::StateTable::meta: {
                ++metas;
                const auto before = kvstore::decode_meta(record.content);
                const auto after = kvstore::decode_meta((*restored)->content);
                ASSERT_TRUE(after) << after.error().message;
                EXPECT_EQ(after->height, consensus::Height(0));
                EXPECT_TRUE(after->block.is_zero());
                EXPECT_EQ(after->revision, before->revision.plus(1'000)) << "the old cluster went on";
                EXPECT_EQ(after->restored.last, before->revision);
                EXPECT_EQ(after->leases_granted, before->leases_granted + 1'000);
                EXPECT_EQ(after->hlc, before->hlc);
                break;
            }
        }
    }
    EXPECT_EQ(keys, 5U);
    EXPECT_EQ(sessions, 1U);
    EXPECT_EQ(metas, 1U);
}

TEST(RestoreRecordRewriting, restoring_a_backup_bumps_the_fencing_token_of_a_held_lock) {
    kvstore::LockReport lock{7, {{kvstore::LeaseId(3), {}, {}}}};
    const auto restored =
        restored_record({kvstore::StateTable::locks, bytes_of("lock"), kvstore::encode_lock_report(lock)}, 1'000);
    lock.token += 1'000;
    EXPECT_EQ((*restored)->content, kvstore::encode_lock_report(lock));
}

TEST(RestoreRecordRewriting, a_restore_keeps_per_client_quota_usage_only_if_it_also_keeps_the_client_accounts) {
    const auto item_of = [](std::uint64_t lease) {
        const Bytes key = kvstore::lease_item_key(kvstore::LeaseId(lease), kvstore::LeaseItem::key, bytes_of("a"));
        return kvstore::StateRecord{kvstore::StateTable::lease_items, key, bytes_of(lease == 0 ? "guest" : "")};
    };
    EXPECT_TRUE(restored_record(item_of(0), 1'000, true).value().has_value());
    EXPECT_FALSE(restored_record(item_of(0), 1'000, false).value().has_value());
    EXPECT_TRUE(restored_record(item_of(3), 1'000, false).value().has_value());
}

// Otherwise there would be two gaps between its revisions.
TEST(RestoreRecordRewriting,
     restoring_an_already_restored_cluster_compacts_the_revisions_from_before_the_first_restore) {
    kvstore::StateMeta meta;
    meta.revision = kvstore::Revision(5'005);
    meta.hlc = consensus::Hlc(2'000, 0);
    meta.restored = {kvstore::Revision(4), kvstore::Revision(5'004), consensus::Hlc(1'000, 0), 5'000};
    meta.digests.emplace_back();
    const auto restored =
        restored_record({kvstore::StateTable::meta, bytes_of(kvstore::meta_key), kvstore::encode_meta(meta)}, 1'000);
    const auto after = kvstore::decode_meta((*restored)->content);
    ASSERT_TRUE(after);
    EXPECT_EQ(after->compacted, kvstore::Revision(5'004));
    EXPECT_EQ(after->compacted_at, consensus::Hlc(1'000, 0));
    EXPECT_EQ(after->restored,
              (kvstore::RestoredFrom{kvstore::Revision(5'005), kvstore::Revision(6'005), meta.hlc, 6'000}));
}

TEST(RestoreRevisionBump, the_revision_bump_of_an_etcd_import_grows_with_the_date_and_fits_14_digits_until_year_2100) {
    constexpr std::uint64_t day_ms = 86'400'000, in_2026 = 20'454 * day_ms, in_2028 = 21'184 * day_ms;
    constexpr std::uint64_t in_2101 = 47'847 * day_ms, trillion = 1'000'000'000'000;
    for (std::uint64_t now_ms = in_2026; now_ms <= in_2101; now_ms += day_ms) {
        const std::uint64_t skipped = numbers_to_skip_from_etcd(now_ms, 0);
        const std::uint64_t released = trillion + (now_ms - in_2026) * 1'000;
        ASSERT_LT(skipped, 99 * trillion) << now_ms;
        ASSERT_TRUE(now_ms > in_2028 || skipped == released) << now_ms;
        ASSERT_GE(numbers_to_skip_from_etcd(now_ms + day_ms, 0), skipped + 15 * day_ms) << now_ms;
        ASSERT_EQ(numbers_to_skip_from_etcd(now_ms, released), released + trillion) << now_ms;
        ASSERT_GE(numbers_to_skip_from_etcd(now_ms, 1), skipped) << now_ms;
    }
    EXPECT_EQ(numbers_to_skip_from_etcd(1, 0), trillion);
}

TEST(RestoreRevisionBump, a_restore_skips_a_million_revisions_per_second_of_backup_age) {
    for (const std::uint64_t seconds : {0U, 1U, 86'400U, 31'536'000U, 315'360'000U}) {
        EXPECT_GT(numbers_to_skip(seconds * 1'000), seconds * 1'000'000 + 100'000'000) << seconds;
        EXPECT_LT(numbers_to_skip(seconds * 1'000), std::uint64_t{1} << 50U) << "JSON's numbers end at 2^53";
    }
}

}  // namespace
}  // namespace loyal::backup
