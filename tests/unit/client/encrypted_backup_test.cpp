// Encrypted backups, their temporary files, and the directory of scheduled backups.
#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>

#include "client/backup/backup_directory.h"
#include "client/backup/backup_file.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/client/backup_world.h"

namespace loyal::backup {
namespace {

std::shared_ptr<const crypto::Identity> recipient_key(std::uint8_t number) {
    return std::make_shared<const crypto::Identity>(crypto::Identity::from_seed({number}));
}

class EncryptedBackup : public testing::TestWithParam<consensus::StateFormat> {
 protected:
    // The state has many more leaves and segments than EncryptedScratch keeps in memory.
    Result<TakeReport> take() {
        source.current.assign(
            4, std::make_shared<const test::Snapshot>(cluster, test::interval,
                                                      test::sample_data(1'500, "MARKER" + std::string(600, '.'))));
        options.cluster = cluster;
        options.cluster_text = config::render_cluster(cluster);
        options.path = directory / "backup";
        return take_backup(options, source);
    }
    // Reads the temporary files, which have no names, through this process's descriptors.
    bool has_plaintext_on_disk() const {
        for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
            std::error_code ignored;
            if (std::filesystem::read_symlink(entry, ignored).string().starts_with(directory.path().string())) {
                std::string content(std::size_t{8} << 20U, '\0');
                std::ifstream(entry.path()).read(content.data(), static_cast<std::streamsize>(content.size()));
                if (content.find("MARKER") != std::string::npos || content.find("key-1") != std::string::npos) {
                    return true;
                }
            }
        }
        return false;
    }

    const loyal::test::TemporaryDirectory directory;
    const config::Cluster cluster = test::sample_cluster(consensus::FaultModel::byzantine, GetParam());
    test::MemorySource source{4};
    TakeOptions options;
};
INSTANTIATE_TEST_SUITE_P(Format, EncryptedBackup,
                         testing::Values(consensus::StateFormat::linked_tables, consensus::StateFormat::tree),
                         [](const auto& each) { return std::to_string(static_cast<unsigned>(each.param)); });

TEST_P(EncryptedBackup, verifies_with_the_key_of_each_recipient_and_no_other) {
    options.recipients = {recipient_key(1)->public_key(), recipient_key(2)->public_key()};
    const auto report = take();
    ASSERT_TRUE(report) << report.error().message;
    EXPECT_EQ(report->file_bytes, std::filesystem::file_size(options.path));
    for (const auto& key : {recipient_key(1), recipient_key(2)}) {
        const auto facts = verify_backup(options.path, {}, {}, {}, {key});
        ASSERT_TRUE(facts) << facts.error().message;
        EXPECT_EQ(facts->keys, 1'500U);
        EXPECT_EQ(facts->recipients, options.recipients);
    }
    EXPECT_EQ(verify_backup(options.path, {}, {}, {}, {recipient_key(3)}).error().code, Errc::permission);
    EXPECT_THAT(verify_backup(options.path).error().message, testing::HasSubstr(to_hex(options.recipients[1].bytes)));
}

TEST_P(EncryptedBackup, writes_no_plaintext_to_its_temporary_files) {
    bool found = false;
    options.force = true;
    options.on_progress = [&](const TakeProgress& now) {
        found = found || (now.fraction >= 1 && has_plaintext_on_disk());
    };
    ASSERT_TRUE(take());
    EXPECT_TRUE(found) << "without encryption, the test must find the plaintext";
    found = false;
    options.recipients = {recipient_key(1)->public_key()};
    ASSERT_TRUE(take());
    EXPECT_FALSE(found);
}

TEST(EncryptedBackupFile, is_corrupt_if_it_is_modified_truncated_or_reordered) {
    const loyal::test::TemporaryDirectory directory;
    const auto key = recipient_key(1);
    const Encryption encryption{{key->public_key(), recipient_key(2)->public_key()}};
    Bytes incompressible;
    for (int i = 0; incompressible.size() < 3 * encrypted_chunk_plain_bytes; ++i) {
        const crypto::Digest digest = crypto::digest_of("test", view_of(std::to_string(i)));
        incompressible.insert(incompressible.end(), digest.bytes.begin(), digest.bytes.end());
    }
    const FileHandle output(::creat((directory / "file").c_str(), 0600));
    const auto writer = BackupWriter::create(output.get(), "file", &encryption).value();
    ASSERT_TRUE(writer->add(SectionKind::end, incompressible) && writer->finish());
    const std::string good = loyal::test::read_text(directory / "file");
    const auto read = [&](const std::string& content) {
        loyal::test::write_text(directory / "copy", content);
        return BackupReader::open(directory / "copy", {key}).and_then([](const auto& reader) {
            return reader->next();
        });
    };
    const auto is_corrupt = [&](const std::string& content) {
        const auto section = read(content);
        return !section && section.error().code == Errc::corrupted;
    };
    EXPECT_EQ(read(good).value().payload, incompressible);

    constexpr std::size_t header = 8 + 1 + 2 * 112 + 24 + 32, chunk = encrypted_chunk_plain_bytes + 17;
    for (std::size_t at = 0; at < good.size(); at += at < header + 20 || at + 5'000 > good.size() ? 1 : 4'999) {
        std::string changed = good;
        changed[at] = static_cast<char>(changed[at] ^ 0x40);
        EXPECT_TRUE(is_corrupt(changed)) << "byte " << at;
        EXPECT_TRUE(is_corrupt(good.substr(0, at))) << "cut to " << at;
        at += at >= header + 20 && at + 64 < good.size() ? 61 : 0;
    }
    for (const std::size_t size : {header + chunk, header + 3 * chunk, header + 3 * chunk + 17}) {
        EXPECT_TRUE(is_corrupt(good.substr(0, size))) << "cut to " << size;
    }
    EXPECT_TRUE(is_corrupt(good + '\0'));
    EXPECT_TRUE(is_corrupt(good.substr(0, header + chunk) + good.substr(header + 2 * chunk)));
    EXPECT_TRUE(is_corrupt(good.substr(0, header + chunk) + good.substr(header + 2 * chunk, chunk) +
                           good.substr(header + chunk, chunk) + good.substr(header + 3 * chunk)));
}

TEST(EncryptedBackupFile, backup_encryption_rejects_too_many_recipients_or_an_invalid_recipient_key) {
    const crypto::PublicKey key = recipient_key(1)->public_key();
    EXPECT_TRUE(check_recipients(std::vector(recipients_max, key)));
    EXPECT_FALSE(check_recipients(std::vector(recipients_max + 1, key)));
    EXPECT_FALSE(check_recipients({key, crypto::PublicKey()}));
}

TEST(BackupFileRetention, deletes_only_the_old_backups_of_its_cluster) {
    const loyal::test::TemporaryDirectory temporary;
    const std::set<std::string> foreign = {"notes.lkv", "loyalkv-ffffffff-19700101T000000.000Z.lkv",
                                           "loyalkv-00000000-19700101T000000.000Z.lkv.keep", "other.lkv.partial"};
    for (const std::string& name : foreign) {
        loyal::test::write_text(temporary / name, "x");
    }
    loyal::test::write_text(temporary / "loyalkv-00000000-19700101T000000.000Z.lkv.tmp-0-01234567890123456789", "x");
    const BackupDirectory directory = BackupDirectory::open(temporary.path(), {}).value();
    EXPECT_EQ(loyal::test::entries_in(temporary.path()), foreign.size());
    EXPECT_EQ(BackupDirectory::open(temporary.path(), {}).error().code, Errc::conflict);
    for (const std::uint64_t ms : {1U, 2U, 3'000U, 86'400'000U}) {
        loyal::test::write_text(directory.path_at(ms), "x");
    }
    // The clock was set back, so the newest backup has the earliest name.
    EXPECT_THAT(directory.prune(directory.path_at(1), 2).value(),
                testing::ElementsAre(directory.path_at(2), directory.path_at(3'000)));
    EXPECT_EQ(loyal::test::entries_in(temporary.path()), foreign.size() + 2);
}

}  // namespace
}  // namespace loyal::backup
