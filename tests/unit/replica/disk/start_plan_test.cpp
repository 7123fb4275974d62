// Starts on the directories that real volumes provide, and after interrupted starts.
#include "replica/disk/start_plan.h"

#include <gtest/gtest.h>
#include <sys/stat.h>

#include "config/data_directory.h"
#include "config/directory_feature_version.h"
#include "replica/disk/data_directory.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/base/unprivileged.h"
#include "tests/unit/config/sample_cluster.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

class DataDirectoryStartupTest : public ::testing::Test {
 protected:
    [[nodiscard]] StartResult<std::vector<std::string>> prepare(StartMode mode) const {
        return prepare_data_directory(cluster_, birth_, data_, mode);
    }
    [[nodiscard]] bool opens_as_amnesiac() const {
        const auto opened = open_data_directory(cluster_, birth_, data_);
        EXPECT_TRUE(opened) << opened.error().message;
        return opened && opened->recovered.voting.amnesiac;
    }
    void expect_refusal(StartMode mode, FatalCode code, const std::string& words) const {
        const auto plan = plan_start(cluster_, birth_, data_, mode);
        ASSERT_FALSE(plan) << words;
        EXPECT_EQ(plan.error().code, code) << plan.error().message;
        EXPECT_NE(plan.error().message.find(words), std::string::npos) << plan.error().message;
    }

    loyal::test::TemporaryDirectory directory_;
    loyal::test::Unprivileged user_{directory_.path()};
    fs::path data_ = directory_ / "volume";
    config::Cluster cluster_ = config::test::sample_cluster();
    config::DataDirIdentity birth_{cluster_.cluster_id, 0};
};

TEST_F(DataDirectoryStartupTest, startup_needs_no_read_access_to_the_parent_directory_or_lost_and_found) {
    for (const StartMode mode : {StartMode::init, StartMode::member, StartMode::learner}) {
        fs::create_directory(data_);
        fs::permissions(data_, fs::perms(02770));
        for (const char* name : {"lost+found", ".snapshot", ".zfs"}) {
            fs::create_directory(data_ / name);
            fs::permissions(data_ / name, fs::perms::none);
        }
        loyal::test::write_text(data_ / "aquota.user", "");
        fs::permissions(directory_.path(), fs::perms(0100));
        const auto prepared = prepare(mode);
        EXPECT_TRUE(prepared) << prepared.error().message;
        EXPECT_EQ(opens_as_amnesiac(), mode == StartMode::member);
        EXPECT_TRUE(config::remove_data_directory(data_));
        fs::permissions(directory_.path(), fs::perms(0700));
        for (const char* name : {"lost+found", ".snapshot", ".zfs", "aquota.user"}) {
            EXPECT_TRUE(fs::remove(data_ / name)) << name;
        }
        ASSERT_TRUE(fs::remove(data_));
    }
}

TEST_F(DataDirectoryStartupTest, initializing_a_data_directory_can_be_repeated_until_the_replica_first_starts) {
    fs::create_directory(data_);
    loyal::test::write_text(data_ / "birth.tmp-7-0", "loyal-bi");
    ASSERT_TRUE(prepare(StartMode::init));
    EXPECT_EQ(loyal::test::entries_in(data_), 1U);
    EXPECT_TRUE(prepare(StartMode::init));
    EXPECT_FALSE(prepare_data_directory(cluster_, {cluster_.cluster_id, 1}, data_, StartMode::init));
    EXPECT_FALSE(opens_as_amnesiac());
    expect_refusal(StartMode::init, FatalCode::data_foreign, "start without --init");
}

TEST_F(DataDirectoryStartupTest, init_refuses_a_data_directory_with_files_left_by_an_earlier_replica_start) {
    for (const char* trace : {"lock", "opened", "nonce"}) {
        fs::create_directory(data_);
        loyal::test::write_text(data_ / "birth.tmp-7-0", "");
        loyal::test::write_text(data_ / trace, "");
        expect_refusal(StartMode::init, FatalCode::data_foreign, "not empty");
        EXPECT_TRUE(opens_as_amnesiac());
        fs::remove_all(data_);
    }
    // Only in format 2 is the feature version a trace: a directory of format 3 has one from the beginning.
    cluster_ = config::test::sample_cluster(4, consensus::StateFormat::linked_tables);
    birth_.cluster_id = cluster_.cluster_id;
    ASSERT_TRUE(prepare(StartMode::init));
    ASSERT_TRUE(config::raise_directory_feature_version(data_, 1));
    expect_refusal(StartMode::init, FatalCode::data_foreign, "not empty");
}

TEST_F(DataDirectoryStartupTest, a_dangling_data_directory_symlink_is_refused_and_the_error_names_its_target) {
    fs::create_directory_symlink(directory_ / "unmounted", data_);
    for (const StartMode mode : {StartMode::init, StartMode::member, StartMode::learner}) {
        expect_refusal(mode, FatalCode::data_foreign, "unmounted, which does not exist");
    }
}

TEST_F(DataDirectoryStartupTest, missing_permissions_are_found_before_anything_is_written) {
    if (!user_.is_unprivileged()) {
        GTEST_SKIP() << "root cannot become another user here";
    }
    const auto expect_denial = [&](const fs::path& path, StartMode mode, const std::string& words) {
        const fs::perms before = fs::status(path).permissions();
        fs::permissions(path, fs::perms::owner_write, fs::perm_options::remove);
        expect_refusal(mode, FatalCode::system, words);
        fs::permissions(path, before);
    };
    expect_denial(directory_.path(), StartMode::init, "cannot create");
    ASSERT_TRUE(prepare(StartMode::init));
    ASSERT_FALSE(opens_as_amnesiac());
    for (const fs::path& path : {data_, data_ / "lock", data_ / "log/records.1", data_ / "state.1/data.mdb"}) {
        expect_denial(path, StartMode::member, "cannot write to " + path.string());
    }
}

TEST_F(DataDirectoryStartupTest, a_state_in_another_lmdb_format_is_refused_and_kept) {
    ASSERT_TRUE(prepare(StartMode::init));
    ASSERT_FALSE(opens_as_amnesiac());
    std::string next_format(8'192, '\0');
    for (const std::size_t page : {0U, 4'096U}) {
        next_format.replace(page + 24, 5, "\xde\xc0\xef\xbe\x03");
    }
    loyal::test::write_text(data_ / "state.1/data.mdb", next_format);
    expect_refusal(StartMode::member, FatalCode::data_foreign, "incompatible LMDB");
    EXPECT_FALSE(open_data_directory(cluster_, birth_, data_));
    EXPECT_TRUE(loyal::test::read_text(data_ / "state.1/data.mdb") == next_format);
}

TEST_F(DataDirectoryStartupTest, a_start_removes_only_its_own_temporary_files) {
    ASSERT_TRUE(prepare(StartMode::init));
    for (const char* name : {"running.tmp-1-3", "state.lost.tmp-1-0", "notes.tmp-1-0"}) {
        loyal::test::write_text(data_ / name, "");
    }
    ASSERT_FALSE(opens_as_amnesiac());
    EXPECT_FALSE(fs::exists(data_ / "running.tmp-1-3"));
    EXPECT_FALSE(fs::exists(data_ / "state.lost.tmp-1-0"));
    EXPECT_TRUE(fs::exists(data_ / "notes.tmp-1-0"));
}

TEST_F(DataDirectoryStartupTest,
       recovery_from_a_lost_identity_file_moves_symlinked_data_aside_within_its_own_file_system) {
    const fs::path disk = fs::temp_directory_path() / (directory_.path().filename().string() + "-disk");
    struct stat here{}, there{};
    ASSERT_EQ(::stat(directory_.path().c_str(), &here) | ::stat(disk.parent_path().c_str(), &there), 0);
    if (here.st_dev == there.st_dev) {
        GTEST_SKIP() << "needs two file systems";
    }
    ASSERT_TRUE(prepare(StartMode::init));
    for (const char* name : {"log", "state.1"}) {
        fs::create_directories(disk / name);
        fs::create_directory_symlink(disk / name, data_ / name);
    }
    EXPECT_FALSE(opens_as_amnesiac());
    for (const char* aside : {"damaged.1", "damaged.2"}) {
        fs::remove(data_ / "birth");
        EXPECT_TRUE(opens_as_amnesiac());
        EXPECT_TRUE(fs::exists(disk / "log" / aside / "records.1"));
    }
    EXPECT_TRUE(config::remove_state_directory(data_ / "state.1"));
    EXPECT_TRUE(fs::exists(disk / "state.1/damaged.1/data.mdb"));
    fs::remove_all(disk);
    expect_refusal(StartMode::member, FatalCode::data_foreign, "which does not exist");
}

}  // namespace
}  // namespace loyal::replica
