#include "replica/disk/data_directory.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <set>

#include <unistd.h>

#include "base/files.h"
#include "config/directory_feature_version.h"
#include "consensus/membership.h"
#include "kvstore/format2/checkpoint_tables.h"
#include "kvstore/log/frame_format.h"
#include "kvstore/log/log_takeover.h"
#include "kvstore/store/disk_calls.h"
#include "kvstore/store/lmdb_store.h"
#include "kvstore/tree/tree_roots.h"
#include "tests/unit/base/temporary_directory.h"
#include "tests/unit/config/sample_cluster.h"
#include "tests/unit/kvstore/store_log_writer.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

ssize_t write_without_room_for_a_log(int file, const void* bytes, std::size_t size, off_t at) {
    if (size == 64U << 10U) {  // of the zeros that a file of the log is filled with
        errno = ENOSPC;
        return -1;
    }
    return ::pwrite64(file, bytes, size, at);
}
ssize_t write_zeros_only(int file, const void* bytes, std::size_t size, off_t at) {
    if (!kvstore::is_all_zeros({static_cast<const std::uint8_t*>(bytes), size})) {
        errno = EIO;
        return -1;
    }
    return ::pwrite64(file, bytes, size, at);
}

class DataDirectoryTest : public ::testing::Test {
 protected:
    [[nodiscard]] fs::path data() const { return directory_ / "replica-0"; }
    [[nodiscard]] StartResult<std::vector<std::string>> initialize(const fs::path& path) const {
        return prepare_data_directory(cluster_, {cluster_.cluster_id, 0}, path, StartMode::init);
    }
    void create() {
        const auto made = initialize(data());
        ASSERT_TRUE(made) << made.error().message;
    }
    [[nodiscard]] StartError failure(std::uint16_t id = 0) {
        auto opened = open_data_directory(cluster_, {cluster_.cluster_id, id}, data());
        return opened ? StartError{FatalCode::internal, "it opened"} : opened.error();
    }

    test::TemporaryDirectory directory_;
    config::Cluster cluster_ = config::test::sample_cluster();
};

TEST_F(DataDirectoryTest, a_new_directory_opens_as_a_new_replica) {
    create();
    auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(opened) << opened.error().message;
    EXPECT_TRUE(opened->recovered.fresh);
    EXPECT_FALSE(opened->crashed_before);
    EXPECT_EQ(opened->state.machine->executed().value, 0U);
}

TEST_F(DataDirectoryTest, a_path_may_be_relative_and_end_with_a_slash) {
    const fs::path before = fs::current_path();
    fs::current_path(directory_.path());
    for (const char* path : {"data", "more/"}) {
        const auto made = initialize(path);
        EXPECT_TRUE(made) << made.error().message;
        const auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, path);
        EXPECT_TRUE(opened) << opened.error().message;
    }
    for (const char* path : {"lost", "gone/"}) {  // made anew
        const auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, path);
        EXPECT_TRUE(opened) << opened.error().message;
    }
    fs::current_path(before);
}

TEST_F(DataDirectoryTest, a_changed_checkpoint_interval_is_a_config_error_that_names_both_values) {
    create();
    const std::uint64_t begun_with = cluster_.checkpoint_interval;
    {
        const auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(opened) << opened.error().message;
        auto txn = opened->state.store->begin_write();
        ASSERT_TRUE(txn);
        if (tests_format_2()) {
            kvstore::CheckpointProgress progress;
            progress.interval = begun_with;
            progress.kept.push_back({});
            ASSERT_TRUE(kvstore::write_progress(**txn, progress));
        } else {
            kvstore::TreeRoots roots;
            roots.first_interval = begun_with;
            ASSERT_TRUE(kvstore::write_tree_roots(**txn, roots));
        }
        ASSERT_TRUE((*txn)->commit(kvstore::Durability::synced));
    }
    EXPECT_TRUE(check_state_settings(cluster_, data()));
    cluster_.checkpoint_interval = 2 * begun_with;
    EXPECT_FALSE(check_state_settings(cluster_, data())) << "--check predicts it";
    const StartError error = failure();
    EXPECT_EQ(error.code, FatalCode::config) << "a supervisor waits for the operator";
    EXPECT_NE(error.message.find("set it back to " + std::to_string(begun_with)), std::string::npos) << error.message;
    cluster_.checkpoint_interval = begun_with;
    EXPECT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data())) << "nothing was lost";
}

// "Never started as new": it is made anew, for a replica that may have forgotten votes.
TEST_F(DataDirectoryTest, a_missing_directory_is_recreated_and_the_replica_is_amnesiac) {
    {
        auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(opened) << opened.error().message;
        EXPECT_TRUE(opened->recovered.voting.amnesiac);
        EXPECT_FALSE(opened->recovered.fresh);
        EXPECT_FALSE(opened->warnings.empty());
        EXPECT_EQ(opened->log->feature_version(), consensus::feature_version_newest);
    }
    auto again = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(again) << again.error().message;
    EXPECT_TRUE(again->recovered.voting.amnesiac) << "and it does not forget that";
}

// A directory as release 0.1.0 leaves it: no feature version, and a log in LMDB.
class LmdbLogDirectoryTest : public DataDirectoryTest {
 protected:
    void SetUp() override {
        cluster_ = config::test::sample_cluster(4, consensus::StateFormat::linked_tables);
        ASSERT_TRUE(config::write_birth(data(), {cluster_.cluster_id, 0}));
        voting_.promised = voting_.entered = consensus::View(7);
        voting_.prep.block = voting_.lock.block = consensus::genesis_block(cluster_.membership().context);
        const auto store = *kvstore::LmdbStore::open({data() / "log", kvstore::StoreLogRecords::tables(), false});
        const auto log = *kvstore::test::open_log_in(*store, cluster_.membership().context);
        consensus::Persist persist;
        persist.records = {voting_};
        ASSERT_TRUE(log->append({persist}));
        ASSERT_TRUE(write_new_file(data() / "opened", {}, 0600));
    }
    void expect_converted(std::uint8_t feature_version, bool has_lost_votes = false) {
        const auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(opened) << opened.error().message;
        EXPECT_EQ(opened->recovered.voting.amnesiac, has_lost_votes);
        EXPECT_TRUE(has_lost_votes || opened->recovered.voting == voting_);
        EXPECT_FALSE(kvstore::has_released_log(data() / "log"));
        EXPECT_EQ(opened->log->feature_version(), feature_version);
        EXPECT_EQ(config::read_directory_feature_version(data()).value(), feature_version);
    }
    [[nodiscard]] std::map<fs::path, std::string> files() const {
        std::map<fs::path, std::string> found;
        for (const auto& entry : fs::recursive_directory_iterator(data())) {
            found[entry.path()] = entry.is_regular_file() ? test::read_text(entry.path()) : "";
        }
        return found;
    }

    consensus::VotingState voting_;
};

TEST_F(LmdbLogDirectoryTest, the_first_start_converts_the_log_and_records_feature_version_5) {
    expect_converted(5);
    expect_converted(5);
}

TEST_F(LmdbLogDirectoryTest, a_directory_in_which_a_later_release_kept_the_log_keeps_its_feature_version) {
    ASSERT_TRUE(config::raise_directory_feature_version(data(), 8));
    expect_converted(8);
}

TEST_F(LmdbLogDirectoryTest, a_corrupt_log_leaves_feature_version_5) {
    test::write_text(data() / "log" / "data.mdb", std::string(16'384, 'x'));
    expect_converted(5, true);
}

TEST_F(LmdbLogDirectoryTest, a_lost_log_leaves_feature_version_5) {
    fs::remove_all(data() / "log");
    expect_converted(5, true);
}

TEST_F(LmdbLogDirectoryTest, too_little_disk_space_is_found_without_changing_the_directory) {
    const auto before = files();
    const auto checked = check_conversion_space(cluster_, data(), 1U << 20U);
    ASSERT_FALSE(checked);
    EXPECT_EQ(checked.error().code, FatalCode::disk_full);
    EXPECT_NE(checked.error().message.find("needs 5 MiB"), std::string::npos) << checked.error().message;
    EXPECT_TRUE(check_conversion_space(cluster_, data(), 5U << 20U));
    EXPECT_TRUE(files() == before);
}

TEST_F(LmdbLogDirectoryTest, the_next_start_completes_a_conversion_that_failed) {
    for (const auto& [write, code] : {std::pair(&write_without_room_for_a_log, FatalCode::disk_full),
                                      std::pair(&write_zeros_only, FatalCode::io)}) {
        kvstore::write_instead = write;
        const StartError error = failure();
        kvstore::write_instead = nullptr;
        EXPECT_EQ(error.code, code) << error.message;
        EXPECT_TRUE(kvstore::has_released_log(data() / "log"));
        EXPECT_EQ(config::read_directory_feature_version(data()).value(), 5) << "it is recorded before the copy";
    }
    expect_converted(5);
}

TEST_F(DataDirectoryTest, a_new_directory_gets_the_newest_feature_version_and_one_from_a_later_release_is_refused) {
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    EXPECT_FALSE(kvstore::has_released_log(data() / "log"));
    EXPECT_EQ(config::read_directory_feature_version(data()).value(), consensus::feature_version_newest);
    ASSERT_TRUE(config::raise_directory_feature_version(data(), consensus::feature_version_newest + 1));
    const StartError error = failure();
    EXPECT_EQ(error.code, FatalCode::data_foreign);
    EXPECT_NE(error.message.find("later release"), std::string::npos) << error.message;
}

// The power fails between the first file of the new log and the record in it that says what was lost.
TEST_F(DataDirectoryTest, a_replica_stays_amnesiac_if_recreating_its_log_is_interrupted) {
    kvstore::write_instead = write_zeros_only;
    const StartError error = failure();
    kvstore::write_instead = nullptr;
    EXPECT_EQ(error.code, FatalCode::io) << error.message;
    EXPECT_TRUE(fs::exists(data() / "log" / "records.1"));
    const auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(opened) << opened.error().message;
    EXPECT_TRUE(opened->recovered.voting.amnesiac);
}

TEST_F(DataDirectoryTest, a_replica_stays_amnesiac_if_recreating_its_directory_is_interrupted) {
    create();
    fs::remove_all(data());
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    fs::remove_all(data() / "log");  // as if power had failed before the log was opened
    auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(opened);
    EXPECT_TRUE(opened->recovered.voting.amnesiac);
}

TEST_F(DataDirectoryTest, a_directory_without_an_identity_file_is_moved_aside) {
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    fs::remove(data() / "birth");
    for (const char* aside : {"damaged.1", "damaged.2"}) {
        const auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(opened) << opened.error().message;
        EXPECT_TRUE(opened->recovered.voting.amnesiac);
        EXPECT_NE(opened->warnings.at(0).find((data() / aside).string()), std::string::npos) << opened->warnings[0];
        fs::remove(data() / "birth");
    }
    EXPECT_TRUE(fs::exists(data() / "damaged.1" / "log" / "records.1")) << "the second loss does not delete it";
    EXPECT_TRUE(fs::exists(data() / "damaged.2" / "log" / "records.1"));
}

// ---- Files that loyald did not create

void put_file(const fs::path& path) {
    fs::create_directories(path.parent_path());
    test::write_text(path, "not loyald's");
}

std::set<fs::path> tree_of(const fs::path& root) {
    return {fs::recursive_directory_iterator(root), fs::recursive_directory_iterator()};
}

TEST_F(DataDirectoryTest, a_directory_with_foreign_content_is_refused_and_left_unchanged) {
    const config::DataDirIdentity birth{cluster_.cluster_id, 0};
    for (const char* file : {"monday.lkv", "replica-3/birth", "log/syslog", "state.1/notes", "state/notes", "state.x",
                             "birth.tmp-mine", "damaged.1/notes", "lost+found"}) {
        SCOPED_TRACE(file);
        put_file(data() / file);
        const std::set<fs::path> before = tree_of(directory_.path());
        const StartError error = failure();
        EXPECT_EQ(error.code, FatalCode::data_foreign);
        EXPECT_NE(error.message.find("contains " + fs::path(file).begin()->string()), std::string::npos)
            << error.message;
        const auto joined = open_learner_directory(cluster_, birth, data());
        EXPECT_TRUE(!joined && joined.error().code == FatalCode::data_foreign);
        EXPECT_FALSE(initialize(data()));
        EXPECT_EQ(tree_of(directory_.path()), before);
        fs::remove_all(data());
    }
}

TEST_F(DataDirectoryTest, a_file_in_the_place_of_the_directory_is_refused) {
    put_file(data());
    EXPECT_EQ(failure().code, FatalCode::data_foreign);
    EXPECT_EQ(tree_of(directory_.path()), std::set{data()});
}

TEST_F(DataDirectoryTest, recovery_does_not_modify_sibling_directories) {
    put_file(directory_ / "replica-0.damaged" / "birth");
    put_file(directory_ / "replica-0.new" / "birth");
    put_file(data() / "opened");
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    EXPECT_EQ(test::read_text(directory_ / "replica-0.damaged" / "birth"), "not loyald's");
    EXPECT_EQ(test::read_text(directory_ / "replica-0.new" / "birth"), "not loyald's");
}

TEST_F(DataDirectoryTest, a_symlink_to_a_freshly_formatted_disk_is_followed_and_not_replaced) {
    const fs::path disk = directory_ / "disk";
    fs::create_directory_symlink(disk, data());
    for (const bool initialized : {true, false}) {
        fs::remove_all(disk);
        put_file(disk / "lost+found" / "#12");
        if (initialized) {
            create();
        }
        const auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(opened) << opened.error().message;
        EXPECT_NE(opened->recovered.voting.amnesiac, initialized);
        EXPECT_TRUE(fs::is_symlink(data()));
        EXPECT_TRUE(fs::exists(disk / "birth"));
        EXPECT_TRUE(fs::exists(disk / "lost+found" / "#12"));
    }
}

TEST_F(DataDirectoryTest, a_directory_in_use_is_refused_and_keeps_its_log_even_if_its_identity_file_is_missing) {
    create();
    const auto running = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(running);
    fs::remove(data() / "birth");
    EXPECT_EQ(failure().code, FatalCode::data_in_use);
    EXPECT_TRUE(fs::exists(data() / "log" / "records.1"));
}

TEST_F(DataDirectoryTest, foreign_files_in_an_initialized_directory_stay_where_they_are) {
    const config::DataDirIdentity birth{cluster_.cluster_id, 0};
    create();
    ASSERT_TRUE(open_data_directory(cluster_, birth, data()));
    fs::copy(data() / "state.1", data() / "state.7");
    fs::remove_all(data() / "log");  // so a joining replica sets everything aside
    const std::set<fs::path> foreign{data() / "audit.jsonl", data() / "state.1" / "notes",
                                     data() / "state.7" / "notes"};
    std::ranges::for_each(foreign, put_file);
    const auto joined = open_learner_directory(cluster_, birth, data());
    ASSERT_TRUE(joined) << joined.error().message;
    EXPECT_FALSE(joined->recovered.voting.amnesiac);
    EXPECT_TRUE(fs::exists(data() / "damaged.1" / "state.1" / "data.mdb"));
    EXPECT_TRUE(std::ranges::includes(tree_of(data()), foreign));
}

TEST_F(DataDirectoryTest, a_corrupt_legacy_log_is_moved_aside_and_the_state_is_kept) {
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    test::write_text(data() / "log" / "data.mdb", std::string(16'384, 'x'));
    put_file(data() / "log.damaged" / "data.mdb");
    const auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(opened) << opened.error().message;
    EXPECT_TRUE(opened->recovered.voting.amnesiac);
    EXPECT_EQ(opened->recovered.state_lost, "");
    EXPECT_TRUE(fs::exists(data() / "damaged.1" / "log" / "data.mdb"));
    EXPECT_TRUE(fs::exists(data() / "log.damaged" / "data.mdb"));
}

// ---- Lost logs

TEST_F(DataDirectoryTest, a_lost_log_makes_the_replica_amnesiac_despite_its_identity_file) {
    create();
    {
        auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(opened);
        EXPECT_FALSE(opened->recovered.voting.amnesiac) << "a new replica has forgotten nothing";
    }
    fs::remove_all(data() / "log");
    auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(opened) << opened.error().message;
    EXPECT_TRUE(opened->recovered.voting.amnesiac);
}

TEST_F(DataDirectoryTest, crash_stop_mode_refuses_to_start_after_a_lost_disk) {
    cluster_ = config::test::sample_cluster(3);
    cluster_.fault_model = consensus::FaultModel::crash;
    cluster_.crash_mode = config::CrashMode::stop;
    cluster_.cluster_id = config::compute_cluster_id(cluster_);
    EXPECT_EQ(failure().code, FatalCode::data_missing);
    EXPECT_FALSE(fs::exists(data())) << "and nothing is made in its place";
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    mark_stopped(data());
    fs::remove_all(data() / "log");
    EXPECT_EQ(failure().code, FatalCode::data_missing);
}

// ---- The state

TEST_F(DataDirectoryTest, a_missing_state_directory_marks_the_kv_state_as_lost_but_keeps_the_voting_history) {
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    EXPECT_EQ(generation_in_force(data()).value(), first_generation);
    fs::remove_all(data() / "state.1");
    auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(opened) << opened.error().message;
    EXPECT_FALSE(opened->recovered.state_lost.empty());
    EXPECT_FALSE(opened->state.machine);
    EXPECT_FALSE(opened->recovered.voting.amnesiac);
}

TEST_F(DataDirectoryTest, the_kv_state_is_treated_as_lost_if_the_file_naming_its_active_directory_is_malformed) {
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    for (const char* text : {"", "2", "x\n", "-1\n", "0\n", "1\n\n"}) {
        fs::remove(data() / "state");
        ASSERT_TRUE(write_new_file(data() / "state", view_of(text), 0600));
        auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(opened) << opened.error().message;
        EXPECT_FALSE(opened->recovered.state_lost.empty()) << text;
        EXPECT_EQ(opened->state.generation, 1U) << "what is there is of use to the transfer";
    }
}

// A process that found its state wrong and ended before it had another one.
TEST_F(DataDirectoryTest, a_diverged_kv_state_stays_unusable_across_restarts_until_a_replacement_is_activated) {
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    ASSERT_TRUE(mark_lost(data(), first_generation, {"of another root", consensus::StateLoss::diverged}));
    for (int starts = 0; starts < 2; ++starts) {
        auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(opened) << opened.error().message;
        EXPECT_EQ(opened->recovered.state_lost, "of another root");
        EXPECT_EQ(opened->recovered.state_loss, consensus::StateLoss::diverged);
        EXPECT_FALSE(opened->state.machine);
        EXPECT_TRUE(opened->state.checkpoints) << "of use to the transfer";
        EXPECT_FALSE(opened->recovered.voting.amnesiac);
    }
    fs::copy(data() / "state.1", data() / "state.2", fs::copy_options::recursive);
    ASSERT_TRUE(put_in_force(data(), 2));
    auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(opened) << opened.error().message;
    EXPECT_EQ(opened->recovered.state_lost, "");
    EXPECT_TRUE(opened->state.machine);
    EXPECT_FALSE(fs::exists(data() / "state.lost")) << "it says something of the state before";
}

TEST_F(DataDirectoryTest, the_file_that_marks_the_kv_state_as_lost_is_also_parsed_in_the_format_of_release_0_2_0) {
    using consensus::StateLoss;
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    for (const auto& [text, kind] : {std::pair("1 diverged: the root differs\n", StateLoss::diverged),
                                     std::pair("1 a record is damaged\n", StateLoss::damaged),
                                     std::pair("1 diverged/data.mdb is gone\ndamaged\n", StateLoss::damaged)}) {
        fs::remove(data() / "state.lost");
        ASSERT_TRUE(write_new_file(data() / "state.lost", view_of(text), 0600));
        auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(opened) << opened.error().message;
        EXPECT_NE(opened->recovered.state_lost, "") << text;
        EXPECT_EQ(opened->recovered.state_loss, kind) << text;
    }
}

TEST_F(DataDirectoryTest, the_file_that_marks_the_kv_state_as_lost_takes_effect_even_if_malformed) {
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    for (const char* text : {"", "x\n", "7 later\n", "1"}) {
        fs::remove(data() / "state.lost");
        ASSERT_TRUE(write_new_file(data() / "state.lost", view_of(text), 0600));
        auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(opened) << opened.error().message;
        EXPECT_NE(opened->recovered.state_lost, "") << '"' << text << '"';
    }
}

TEST_F(DataDirectoryTest, startup_keeps_an_interrupted_state_transfer_and_deletes_stray_state_directories) {
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    for (const char* name : {"state.2", "state.3", "state.7"}) {
        fs::create_directory(data() / name);
    }
    auto opened = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(opened);
    EXPECT_TRUE(opened->recovered.state_lost.empty());
    EXPECT_TRUE(fs::exists(data() / "state.2")) << "the next one: an interrupted transfer goes on";
    EXPECT_FALSE(fs::exists(data() / "state.3"));
    EXPECT_FALSE(fs::exists(data() / "state.7"));
}

TEST_F(DataDirectoryTest, switching_the_active_state_directory_is_persisted_and_leaves_no_temporary_file) {
    create();
    ASSERT_TRUE(put_in_force(data(), 4));
    EXPECT_EQ(generation_in_force(data()).value(), 4U);
    ASSERT_TRUE(put_in_force(data(), 5));
    EXPECT_EQ(generation_in_force(data()).value(), 5U);
    for (const auto& file : fs::directory_iterator(data())) {
        EXPECT_FALSE(file.path().filename().string().starts_with("state.tmp")) << file;
    }
}

TEST_F(DataDirectoryTest, a_directory_of_another_replica_or_cluster_is_refused) {
    create();
    EXPECT_EQ(failure(1).code, FatalCode::data_foreign);
    cluster_.instance = "another";
    cluster_.cluster_id = config::compute_cluster_id(cluster_);
    EXPECT_EQ(failure().code, FatalCode::data_foreign);
}

TEST_F(DataDirectoryTest, a_second_process_cannot_open_the_directory) {
    create();
    auto first = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(first);
    EXPECT_EQ(failure().code, FatalCode::data_in_use);
}

TEST_F(DataDirectoryTest, the_next_start_distinguishes_a_crash_from_a_clean_shutdown) {
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    {
        auto after_crash = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
        ASSERT_TRUE(after_crash);
        EXPECT_TRUE(after_crash->crashed_before);
        mark_stopped(data());
    }
    auto after_stop = open_data_directory(cluster_, {cluster_.cluster_id, 0}, data());
    ASSERT_TRUE(after_stop);
    EXPECT_FALSE(after_stop->crashed_before);
}

TEST_F(DataDirectoryTest, crash_stop_mode_refuses_to_restart_a_replica_after_a_crash) {
    cluster_ = config::test::sample_cluster(3);
    cluster_.fault_model = consensus::FaultModel::crash;
    cluster_.crash_mode = config::CrashMode::stop;
    cluster_.cluster_id = config::compute_cluster_id(cluster_);
    create();
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data()));
    mark_stopped(data());
    ASSERT_TRUE(open_data_directory(cluster_, {cluster_.cluster_id, 0}, data())) << "an orderly stop is no crash";
    EXPECT_EQ(failure().code, FatalCode::crash_stop);
    EXPECT_EQ(failure().code, FatalCode::crash_stop) << "and it stays so";
}

}  // namespace
}  // namespace loyal::replica
