#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <csignal>

#include "crypto/digest.h"
#include "crypto/identity.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/base/whitespace_variants.h"
#include "tests/unit/crypto/hex.h"

namespace loyal::crypto {
namespace {

using loyal::test::entries_in;
using loyal::test::read_text;
using loyal::test::TemporaryDirectory;
using loyal::test::write_text;
using test::seed_of;

KeyFile sample_key() {
    return {"replica", "3", Identity::from_seed(seed_of(7))};
}

mode_t mode_of(const std::filesystem::path& path) {
    struct stat status{};
    EXPECT_EQ(::stat(path.c_str(), &status), 0);
    return status.st_mode & 07777U;
}

void write_private(const std::filesystem::path& path, const std::string& text) {
    write_text(path, text);
    ASSERT_EQ(::chmod(path.c_str(), 0600), 0);
}

TEST(KeyFile, survives_a_round_trip) {
    const TemporaryDirectory directory;
    const auto path = directory / "replica-3.key";
    ASSERT_TRUE(write_key_file(path, sample_key()));
    const auto key = read_key_file(path);
    ASSERT_TRUE(key) << key.error().message;
    EXPECT_EQ(key->kind, "replica");
    EXPECT_EQ(key->name, "3");
    EXPECT_EQ(key->identity.public_key(), sample_key().identity.public_key());
    EXPECT_EQ(key->identity.sign(view_of("m")), sample_key().identity.sign(view_of("m")));
}

TEST(KeyFile, has_private_file_and_directory_modes_whatever_the_umask) {
    const TemporaryDirectory directory;
    const mode_t before = ::umask(0);
    const auto path = directory / "keys" / "replica-3.key";
    const auto written = write_key_file(path, sample_key());
    ::umask(0277);
    const auto other = write_key_file(directory / "other" / "replica-3.key", sample_key());
    ::umask(before);
    ASSERT_TRUE(written) << written.error().message;
    ASSERT_TRUE(other) << other.error().message;
    EXPECT_EQ(mode_of(path), 0600U);
    EXPECT_EQ(mode_of(path.parent_path()), 0700U);
    EXPECT_EQ(mode_of(directory / "other" / "replica-3.key"), 0600U);
    EXPECT_EQ(entries_in(path.parent_path()), 1U) << "no temporary file may stay";
}

TEST(KeyFile, is_never_overwritten) {
    const TemporaryDirectory directory;
    const auto path = directory / "a.key";
    ASSERT_TRUE(write_key_file(path, sample_key()));
    const std::string before = read_text(path);
    const auto again = write_key_file(path, {"client", "a", Identity::generate()});
    ASSERT_FALSE(again);
    EXPECT_EQ(again.error().code, Errc::conflict);
    EXPECT_EQ(read_text(path), before);
    EXPECT_EQ(entries_in(directory.path()), 1U);
}

TEST(KeyFile, is_not_written_through_a_symbolic_link) {
    const TemporaryDirectory directory;
    std::filesystem::create_symlink(directory / "elsewhere", directory / "a.key");
    const auto written = write_key_file(directory / "a.key", sample_key());
    ASSERT_FALSE(written);
    EXPECT_EQ(written.error().code, Errc::conflict);
    EXPECT_FALSE(std::filesystem::exists(directory / "elsewhere"));
}

TEST(KeyFile, is_not_written_to_a_directory_that_others_can_write) {
    const TemporaryDirectory directory;
    ASSERT_EQ(::chmod(directory.path().c_str(), 0777), 0);
    const auto written = write_key_file(directory / "a.key", sample_key());
    ASSERT_FALSE(written);
    EXPECT_EQ(written.error().code, Errc::permission);
    EXPECT_NE(written.error().message.find("chmod 700"), std::string::npos);
    EXPECT_EQ(entries_in(directory.path()), 0U);
}

TEST(KeyFile, is_written_and_read_on_a_volume_that_is_shared_with_a_group) {
    const TemporaryDirectory directory;
    const auto path = directory / "a.key";
    ASSERT_EQ(::chmod(directory.path().c_str(), 02775), 0);
    ASSERT_TRUE(write_key_file(path, sample_key()));
    EXPECT_EQ(mode_of(path), 0600U);
    ASSERT_EQ(::chmod(path.c_str(), 0660), 0);  // as Kubernetes does at the next mount
    EXPECT_TRUE(read_key_file(path));
    ASSERT_EQ(::chmod(path.c_str(), 0664), 0);
    EXPECT_FALSE(read_key_file(path));
    ASSERT_EQ(::chmod(path.c_str(), 0660), 0);
    ASSERT_EQ(::chmod(directory.path().c_str(), 02755), 0);
    EXPECT_FALSE(read_key_file(path));
}

// The disk refuses in the middle of the write, as a full one does.
TEST(KeyFile, a_failed_write_leaves_no_file_behind) {
    const TemporaryDirectory directory;
    rlimit before{};
    ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &before), 0);
    const auto handler = std::signal(SIGXFSZ, SIG_IGN);
    rlimit tight = before;
    tight.rlim_cur = 50;
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &tight), 0);
    const auto written = write_key_file(directory / "a.key", sample_key());
    ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &before), 0);
    std::signal(SIGXFSZ, handler);
    EXPECT_FALSE(written);
    EXPECT_EQ(entries_in(directory.path()), 0U);
}

TEST(KeyFile, is_refused_when_the_group_may_write_or_others_have_any_access) {
    const TemporaryDirectory directory;
    const auto path = directory / "a.key";
    ASSERT_TRUE(write_key_file(path, sample_key()));
    for (const mode_t mode : {0660U, 0604U, 0620U, 0602U, 0444U, 0601U, 0644U, 0666U}) {
        ASSERT_EQ(::chmod(path.c_str(), mode), 0);
        const auto key = read_key_file(path);
        ASSERT_FALSE(key) << std::oct << mode;
        EXPECT_EQ(key.error().code, Errc::permission);
        EXPECT_NE(key.error().message.find("chmod 600"), std::string::npos) << key.error().message;
    }
    ASSERT_EQ(::chmod(path.c_str(), 0400), 0);
    EXPECT_TRUE(read_key_file(path));
}

TEST(KeyFile, is_read_from_a_kubernetes_secret) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(write_key_file(directory / "..2026/a.key", sample_key()));
    std::filesystem::create_directory_symlink("..2026", directory / "..data");
    std::filesystem::create_symlink("..data/a.key", directory / "a.key");
    for (const mode_t mode : {0400U, 0440U, 0640U, 0644U}) {
        ASSERT_EQ(::chmod((directory / "a.key").c_str(), mode), 0);
        EXPECT_EQ(read_key_file(directory / "a.key").has_value(), mode != 0644U) << std::oct << mode;
    }
}

TEST(KeyFile, the_error_names_a_path_that_is_missing_or_not_a_file) {
    const TemporaryDirectory temporary;
    const auto missing = read_key_file(temporary / "a.key");
    ASSERT_FALSE(missing);
    EXPECT_EQ(missing.error().code, Errc::not_found);
    EXPECT_NE(missing.error().message.find("a.key"), std::string::npos);
    const auto directory = read_key_file(temporary.path());
    ASSERT_FALSE(directory);
    EXPECT_EQ(directory.error().code, Errc::invalid_argument);
    ASSERT_EQ(::mkfifo((temporary / "pipe").c_str(), 0600), 0);
    EXPECT_FALSE(read_key_file(temporary / "pipe")) << "and does not wait for a writer";
}

TEST(KeyFile, every_changed_byte_is_noticed) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(write_key_file(directory / "a.key", sample_key()));
    const std::string good = read_text(directory / "a.key");
    for (std::size_t i = 0; i < good.size(); ++i) {
        std::string bad = good;
        bad[i] = static_cast<char>(bad[i] ^ 1);
        write_private(directory / "b.key", bad);
        const auto key = read_key_file(directory / "b.key");
        ASSERT_FALSE(key) << i;
        EXPECT_EQ(key.error().code, Errc::corrupted);
    }
}

TEST(KeyFile, changes_of_whitespace_do_not_matter) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(write_key_file(directory / "a.key", sample_key()));
    for (const std::string& variant : loyal::test::whitespace_variants(read_text(directory / "a.key"))) {
        write_private(directory / "b.key", variant);
        const auto key = read_key_file(directory / "b.key");
        ASSERT_TRUE(key) << variant;
        EXPECT_EQ(key->identity.public_key(), sample_key().identity.public_key());
    }
}

TEST(KeyFile, every_truncation_and_any_addition_is_noticed) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(write_key_file(directory / "a.key", sample_key()));
    const std::string good = read_text(directory / "a.key");
    for (std::size_t size = 0; size + 1 < good.size(); ++size) {
        write_private(directory / "b.key", good.substr(0, size));
        EXPECT_FALSE(read_key_file(directory / "b.key")) << size;
    }
    for (const auto* addition : {"x", ":", "name: 4\n"}) {
        write_private(directory / "b.key", good + addition);
        EXPECT_FALSE(read_key_file(directory / "b.key")) << addition;
    }
    write_private(directory / "b.key", std::string(1 << 20, 'x'));
    EXPECT_FALSE(read_key_file(directory / "b.key"));
}

// Somebody edits the file and mends the checksum: the two keys still do not belong together.
TEST(KeyFile, is_rejected_if_its_public_key_does_not_match_its_private_key) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(write_key_file(directory / "a.key", sample_key()));
    std::string text = read_text(directory / "a.key");
    const std::string other = to_base64(Identity::from_seed(seed_of(8)).public_key().bytes);
    text.replace(text.find("public: ") + 8, other.size(), other);
    const auto body = text.substr(0, text.find("checksum: "));
    write_private(directory / "b.key", body + "checksum: " + digest_of("keyfile", view_of(body)).hex() + "\n");
    const auto key = read_key_file(directory / "b.key");
    ASSERT_FALSE(key);
    EXPECT_NE(key.error().message.find("does not belong"), std::string::npos) << key.error().message;
}

TEST(KeyFile, a_key_name_cannot_escape_its_directory) {
    const TemporaryDirectory directory;
    for (const auto* name : {"", ".", "..", "../x", "a/b", "-x", ".x", "a b", "a\n", "\xC3\xA4"}) {
        EXPECT_FALSE(is_valid_key_name(name)) << name;
        const auto written = write_key_file(directory / "a.key", {"client", name, Identity::from_seed(seed_of(1))});
        ASSERT_FALSE(written) << name;
        EXPECT_EQ(written.error().code, Errc::invalid_argument);
    }
    EXPECT_FALSE(is_valid_key_name(std::string(65, 'a')));
    EXPECT_TRUE(is_valid_key_name(std::string(64, 'a')));
    EXPECT_TRUE(is_valid_key_name("web-1.example_2"));
    EXPECT_FALSE(write_key_file(directory / "a.key", {"admin", "x", Identity::from_seed(seed_of(1))}));
}

}  // namespace
}  // namespace loyal::crypto
