// `loyal inspect` on data folders that were made by hand.
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "config/cluster.h"
#include "consensus/membership.h"
#include "kvstore/log/consensus_log.h"
#include "kvstore/log/file_log_records.h"
#include "kvstore/log/store_log_records.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/store/data_lock.h"
#include "kvstore/store/lmdb_store.h"
#include "kvstore/tables/state_digest.h"
#include "kvstore/tree/tree_tables.h"
#include "tests/unit/config/format_2.h"
#include "tests/unit/kvstore/store_log_writer.h"
#include "tests/unit/tested_format.h"

namespace loyal::cli {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

struct Inspected {
    int exit = 0;
    std::string out, error;
    [[nodiscard]] nlohmann::json document() const { return nlohmann::json::parse(out); }
};

class CliInspectDataDirTest : public ::testing::Test {
 protected:
    CliInspectDataDirTest() {
        std::string pattern = (fs::temp_directory_path() / "loyal-inspect-XXXXXX").string();
        directory_ = ::mkdtemp(pattern.data());
        ::unsetenv("LOYAL_CLUSTER");
        ::unsetenv("LOYAL_KEY");
        EXPECT_EQ(said({"cluster", "init", (directory_ / "c").string(), "--base-port", "0"}).exit, 0);
        cluster_ = tests_format_2() ? config::test::rewrite_as_format_2(directory_ / "c")
                                    : *config::load_cluster(directory_ / "c");
        data_ = cluster_.data_path(0);
    }
    void TearDown() override {
        std::error_code ignored;
        fs::remove_all(directory_, ignored);
    }
    static Inspected said(const std::vector<std::string>& arguments) {
        ::testing::internal::CaptureStdout();
        ::testing::internal::CaptureStderr();
        Inspected answer;
        answer.exit = run(arguments);
        (void)std::fflush(stdout);
        answer.out = ::testing::internal::GetCapturedStdout();
        answer.error = ::testing::internal::GetCapturedStderr();
        return answer;
    }
    [[nodiscard]] Inspected inspect(const std::string& format = "json") const {
        return said({"--cluster", (directory_ / "c").string(), "inspect", data_.string(), "-w", format});
    }
    void expect_clean(const fs::path& log_file) const;
    [[nodiscard]] Inspected expect_damage(const std::string& line) const {
        Inspected answer = inspect();
        EXPECT_EQ(answer.exit, 6) << answer.out << answer.error;
        EXPECT_THAT(answer.out, HasSubstr(line));
        EXPECT_EQ(answer.document()["clean"], false);
        return answer;
    }

    // As release 2c1d6a4 had it.
    [[nodiscard]] std::unique_ptr<kvstore::LmdbStore> open_released_log() const {
        return *kvstore::LmdbStore::open({data_ / "log", kvstore::StoreLogRecords::tables(), false});
    }
    // A log of three empty blocks, two of them committed, and the state after them.
    void serve() {
        serve_with(
            *kvstore::ConsensusLog::open(*kvstore::FileLogRecords::open(data_ / "log"), cluster_.membership().context));
    }
    void serve_as_released() {
        const auto store = open_released_log();
        serve_with(*kvstore::test::open_log_in(*store, cluster_.membership().context));
    }
    void serve_with(const std::unique_ptr<kvstore::ConsensusLog>& log) {
        const auto state_store =
            *kvstore::LmdbStore::open({data_ / "state.1", kvstore::StateMachine::state_tables(tested_format()), true});
        kvstore::StateMachineOptions options;
        options.checkpoints = cluster_.checkpoint_interval;
        options.history_revisions = cluster_.history_revisions;
        options.salt = kvstore::salt_of(cluster_.salt_id());
        options.formats = cluster_.membership().state_formats();
        const auto machine = *kvstore::StateMachine::open(*state_store, options);
        consensus::BlockRef parent = consensus::genesis_block(cluster_.membership().context);
        for (std::uint64_t height = 1; height <= 3; ++height) {
            consensus::Header header;
            header.height = consensus::Height(height);
            header.parent = parent.id;
            header.feature_version = consensus::feature_version_newest;
            header.hlc = consensus::Hlc(1'700'000'000'000 + height, std::uint16_t{0});
            header.flags = consensus::flag_empty;
            const auto body = std::make_shared<const Bytes>(consensus::make_body({}));
            header.body_bytes = static_cast<std::uint32_t>(body->size());
            header.body_root = consensus::body_root_of(*body);
            const auto block = *consensus::make_block(cluster_.membership().context, header, {}, body);
            consensus::Persist persist;
            persist.records = {consensus::BlockRecord{block}};
            if (height < 3) {
                persist.records.emplace_back(consensus::CommitRecord{block->ref(), std::nullopt});
                ASSERT_TRUE(machine->execute(*block));
            }
            consensus::VotingState voting;
            voting.prep.block = block->ref();
            voting.lock.block = consensus::genesis_block(cluster_.membership().context);
            persist.records.emplace_back(voting);
            ASSERT_TRUE(log->append({persist}));
            parent = block->ref();
        }
        (void)machine->freeze();
        ASSERT_TRUE(machine->write_frozen(kvstore::Durability::synced));
        machine->drop_frozen();
        std::ofstream(data_ / "state") << "1\n";
        std::ofstream(data_ / "opened") << "";
    }
    void rot_log(kvstore::LogSequence number, std::uint64_t byte) const {
        const auto log = *kvstore::FileLogRecords::open(data_ / "log");
        const auto place = log->place_of(number, byte);
        ASSERT_TRUE(place);
        std::fstream file(place->file, std::ios::in | std::ios::out | std::ios::binary);
        file.seekp(static_cast<std::streamoff>(place->offset)).put('\x5a');
    }
    static void rot(kvstore::Store& store, kvstore::TableIndex table, const Bytes& key, std::size_t from_end) {
        auto txn = *store.begin_write();
        const auto found = *txn->get(table, key);
        Bytes value(found->begin(), found->end());
        value.at(value.size() - from_end) ^= 1U;
        ASSERT_TRUE(txn->put(table, key, value));
        ASSERT_TRUE(txn->commit(kvstore::Durability::synced));
    }
    fs::path directory_;
    fs::path data_;
    config::Cluster cluster_;
};

TEST_F(CliInspectDataDirTest, an_intact_directory_is_reported_clean_and_left_unchanged) {
    serve();
    expect_clean(data_ / "log" / "records.1");
}

TEST_F(CliInspectDataDirTest, inspect_checks_a_log_in_an_older_on_disk_format_for_corruption) {
    serve_as_released();
    expect_clean(data_ / "log" / "data.mdb");
    {
        const auto store = open_released_log();
        rot(*store, kvstore::records_table, kvstore::sequence_key(3), 20);
    }
    (void)expect_damage("log record 3");
}

void CliInspectDataDirTest::expect_clean(const fs::path& log_file) const {
    const auto size = fs::file_size(log_file);
    const Inspected answer = inspect();
    EXPECT_EQ(answer.exit, 0) << answer.out << answer.error;
    const auto document = answer.document();
    EXPECT_EQ(document["clean"], true);
    EXPECT_EQ(document["replica"], 0);
    EXPECT_EQ(document["log"]["blocks"], 3);
    EXPECT_EQ(document["log"]["commits"], 2);
    EXPECT_EQ(document["log"]["committed"], 2);
    EXPECT_EQ(document["log"]["voting"]["prepared"]["block"]["height"], 3);
    EXPECT_EQ(document["log"]["voting"]["amnesiac"], false);
    EXPECT_GE(document["state"]["records"].get<int>(), 1);
    EXPECT_EQ(document["state"]["state_format"], static_cast<int>(tested_format()));
    EXPECT_THAT(inspect("simple").out, HasSubstr("clean"));
    EXPECT_THAT(inspect("table").out, HasSubstr("committed"));
    EXPECT_EQ(fs::file_size(log_file), size);
}

TEST_F(CliInspectDataDirTest, the_directory_of_a_replica_that_never_ran_is_clean) {
    EXPECT_EQ(inspect().exit, 0);
}

TEST_F(CliInspectDataDirTest, a_directory_that_is_in_use_or_has_no_replica_is_refused) {
    EXPECT_EQ(said({"--cluster", (directory_ / "c").string(), "inspect", directory_.string()}).exit, 2);
    EXPECT_EQ(said({"--cluster", (directory_ / "c").string(), "inspect", (directory_ / "none").string()}).exit, 2);
    serve();
    const auto lock = kvstore::DataLock::acquire(data_);
    ASSERT_TRUE(lock);
    const Inspected answer = inspect();
    EXPECT_EQ(answer.exit, 2);
    EXPECT_THAT(answer.error, HasSubstr("stop the replica"));
}

TEST_F(CliInspectDataDirTest, a_corrupt_block_body_in_the_log_is_reported) {
    serve();
    rot_log(3, 200);
    (void)expect_damage("log record 3");
}

TEST_F(CliInspectDataDirTest, inspect_reports_corruption_of_both_copies_of_the_voting_state_and_does_not_modify_them) {
    serve_as_released();
    {
        const auto store = open_released_log();
        const Bytes key = bytes_of(kvstore::vote_key);
        rot(*store, kvstore::vote_a_table, key, 1);
        rot(*store, kvstore::vote_b_table, key, 1);
    }
    for (int round = 0; round < 2; ++round) {
        const auto document = expect_damage("no copy of the voting state is intact").document();
        EXPECT_EQ(document["log"]["voting"]["amnesiac"], false) << "a start would write that, this does not";
    }
}

TEST_F(CliInspectDataDirTest, a_corrupt_state_record_is_reported) {
    serve();
    {
        const auto store =
            kvstore::LmdbStore::open({data_ / "state.1", kvstore::StateMachine::state_tables(tested_format()), true});
        if (tests_format_2()) {
            rot(**store, kvstore::meta_table, bytes_of("state"), 1);
        } else {
            const kvstore::TableIndex nodes = kvstore::tree_nodes.index;
            rot(**store, nodes, bytes_of(text_of((*store)->begin_read().value()->seek(nodes, {}).value()->key)), 1);
        }
    }
    (void)expect_damage(tests_format_2() ? "\"state\"" : "node");
    EXPECT_THAT(inspect("simple").out, HasSubstr("damage: state: "));
}

TEST_F(CliInspectDataDirTest, a_truncated_log_is_reported) {
    serve();
    fs::resize_file(data_ / "log" / "records.1", 2 * 4096);
    const auto document = expect_damage("after its last intact record").document();
    EXPECT_FALSE(document["log"]["votes_lost"].get<std::string>().empty());
}

TEST_F(CliInspectDataDirTest, corrupt_database_pages_are_reported_without_a_crash) {
    serve_as_released();
    fs::resize_file(data_ / "log" / "data.mdb", 2 * 4096);
    const Inspected answer = expect_damage("\"log\"");
    EXPECT_FALSE(answer.document()["log"]["damage"].empty());
    EXPECT_TRUE(answer.document()["state"]["damage"].empty()) << answer.out;
}

TEST_F(CliInspectDataDirTest, missing_files_are_reported) {
    serve();
    fs::remove_all(data_ / "state.1");
    fs::remove_all(data_ / "log");
    const Inspected answer = expect_damage("consensus log is missing");
    EXPECT_THAT(answer.out, HasSubstr("active state database is missing"));
}

}  // namespace
}  // namespace loyal::cli
