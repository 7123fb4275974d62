#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/birth.h"
#include "config/cluster.h"
#include "tests/unit/base/temporary_directory.h"

namespace loyal::config {
namespace {

using loyal::test::read_text;
using loyal::test::TemporaryDirectory;
using loyal::test::write_text;
using testing::HasSubstr;

DataDirIdentity sample_birth() {
    return {crypto::digest_of("cluster", view_of("ours")), 2};
}

TEST(DataDirIdentity, a_written_identity_file_passes_the_check) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(write_birth(directory / "d", sample_birth()));
    EXPECT_TRUE(check_birth(directory / "d", sample_birth()));
    EXPECT_TRUE(write_birth(directory.path() / "e", sample_birth()));
}

TEST(DataDirIdentity, the_data_directory_of_a_learner_is_rejected_if_it_was_created_with_another_public_key) {
    const TemporaryDirectory directory;
    DataDirIdentity joined{sample_birth().cluster_id, 0};
    joined.joined_with.bytes.fill(7);
    ASSERT_TRUE(write_birth(directory / "d", joined));
    EXPECT_EQ(read_birth(directory / "d")->joined_with, joined.joined_with);
    EXPECT_TRUE(check_birth(directory / "d", joined));
    EXPECT_EQ(check_birth(directory / "d", {joined.cluster_id, 0}).error().code, Errc::conflict);
    joined.joined_with.bytes.fill(8);
    EXPECT_EQ(check_birth(directory / "d", joined).error().code, Errc::conflict);
}

TEST(DataDirIdentity, a_directory_of_another_cluster_or_replica_is_a_conflict) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(write_birth(directory / "d", sample_birth()));
    const DataDirIdentity others[] = {{crypto::digest_of("cluster", view_of("theirs")), 2},
                                      {sample_birth().cluster_id, 3}};
    for (const auto& other : others) {
        const auto checked = check_birth(directory / "d", other);
        ASSERT_FALSE(checked);
        EXPECT_EQ(checked.error().code, Errc::conflict);
        EXPECT_THAT(checked.error().message, HasSubstr("belongs to another"));
    }
}

TEST(DataDirIdentity, a_missing_directory_or_identity_file_is_not_found) {
    const TemporaryDirectory directory;
    for (const auto& path : {directory / "missing", directory.path()}) {
        const auto checked = check_birth(path, sample_birth());
        ASSERT_FALSE(checked);
        EXPECT_EQ(checked.error().code, Errc::not_found);
        EXPECT_THAT(checked.error().message, HasSubstr("identity file"));
    }
}

TEST(DataDirIdentity, is_written_only_once_and_only_in_an_empty_directory) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(write_birth(directory / "d", sample_birth()));
    const auto again = write_birth(directory / "d", {sample_birth().cluster_id, 3});
    ASSERT_FALSE(again);
    EXPECT_EQ(again.error().code, Errc::conflict);
    EXPECT_TRUE(check_birth(directory / "d", sample_birth()));

    std::filesystem::create_directory(directory / "used");
    write_text(directory / "used" / "data.mdb", "x");
    EXPECT_FALSE(write_birth(directory / "used", sample_birth()));
    write_text(directory / "file", "x");
    EXPECT_FALSE(write_birth(directory / "file", sample_birth()));
    std::filesystem::create_symlink(directory / "nowhere", directory / "link");
    EXPECT_FALSE(write_birth(directory / "link", sample_birth()));
}

TEST(DataDirIdentity, every_changed_byte_and_every_truncation_is_noticed) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(write_birth(directory / "d", sample_birth()));
    const auto path = directory / "d" / "birth";
    const std::string good = read_text(path);
    for (std::size_t i = 0; i < good.size(); ++i) {
        std::string bad = good;
        bad[i] = static_cast<char>(bad[i] ^ 1);
        write_text(path, bad);
        const auto checked = check_birth(directory / "d", sample_birth());
        ASSERT_FALSE(checked) << i;
        EXPECT_EQ(checked.error().code, Errc::corrupted);
        write_text(path, good.substr(0, i));
        EXPECT_FALSE(check_birth(directory / "d", sample_birth())) << i;
    }
    write_text(path, good + "x");
    EXPECT_FALSE(check_birth(directory / "d", sample_birth()));
}

}  // namespace
}  // namespace loyal::config
