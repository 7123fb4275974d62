// The log of release 2c1d6a4 becomes files, whatever happens meanwhile.
#include "kvstore/log/log_takeover.h"

#include <gtest/gtest.h>

#include <fstream>

#include "kvstore/log/file_log_records.h"
#include "tests/unit/kvstore/log_support.h"

namespace loyal::kvstore {
namespace {

namespace fs = std::filesystem;
using test::must;

class ConsensusLogMigration : public ::testing::Test {
 protected:
    ConsensusLogMigration() {
        for (const auto& block : chain_) {
            released_.append({consensus::BlockRecord{block}, test::commit_of(block), test::voting_for(block)});
        }
    }
    [[nodiscard]] fs::path directory() const { return released_.directory() / "log"; }
    TakenOverLog take_over(std::uint64_t free_bytes = 1ULL << 40U) {
        return must(take_over_released_log(directory(), test::test_context(), {}, [=] { return free_bytes; }));
    }
    void expect_all_there() {
        EXPECT_FALSE(has_released_log(directory()));
        const auto log = must(ConsensusLog::open(must(FileLogRecords::open(directory())), test::test_context()));
        EXPECT_EQ(log->damage(), std::vector<std::string>());
        const auto recovered = must(log->recover({}));
        EXPECT_EQ(recovered.voting, test::voting_for(chain_.back()));
        EXPECT_EQ(recovered.votes_lost, "");
        EXPECT_EQ(log->committed(), consensus::Height(9));
        for (const auto& block : chain_) {
            EXPECT_EQ(must(log->block(block->id)).value()->id, block->id);
        }
    }

    std::vector<consensus::BlockPtr> chain_ = test::chain_on(nullptr, 9, 900'000);  // copied in several groups
    test::Log released_;
};

TEST_F(ConsensusLogMigration, migrating_the_log_from_lmdb_to_log_files_preserves_its_contents) {
    released_.close();
    take_over();
    expect_all_there();
}

// As long as data.mdb is there, it counts: here the process was killed right before it went.
TEST_F(ConsensusLogMigration, an_interrupted_log_migration_from_lmdb_to_log_files_is_redone_without_data_loss) {
    released_.close();
    const fs::path kept = released_.directory() / "kept";
    fs::copy(directory() / "data.mdb", kept);
    take_over();
    fs::copy(kept, directory() / "data.mdb");
    std::ofstream(LogFile::path_in(directory(), 1), std::ios::in) << "half of something else";
    take_over();
    expect_all_there();
}

TEST_F(ConsensusLogMigration, vote_loss_is_still_reported_after_the_log_is_migrated_from_lmdb_to_log_files) {
    released_.tamper([](WriteTxn& txn) {
        must(txn.erase(vote_a_table, view_of(vote_key)));
        must(txn.erase(vote_b_table, view_of(vote_key)));
    });
    released_.close();
    const TakenOverLog taken = take_over();
    EXPECT_NE(taken.votes_lost, "") << "this start is the last one that finds it";
    EXPECT_FALSE(taken.damage.empty());
    const auto log = must(ConsensusLog::open(must(FileLogRecords::open(directory())), test::test_context()));
    EXPECT_TRUE(must(log->recover({})).voting.amnesiac);
}

TEST_F(ConsensusLogMigration, the_old_lmdb_log_stays_usable_if_there_is_no_disk_space_to_migrate_it_to_log_files) {
    released_.close();
    const std::uint64_t needed = take_over(1U << 20U).bytes_needed;
    EXPECT_GT(needed, 9 * 900'000U);
    EXPECT_EQ(take_over(needed - 1).bytes_needed, needed);
    EXPECT_TRUE(has_released_log(directory()));
    EXPECT_FALSE(must(FileLogRecords::is_in(directory()))) << "nothing was copied";
    {
        const auto log = must(ConsensusLog::open(must(open_released_log(directory())), test::test_context()));
        EXPECT_EQ(log->committed(), consensus::Height(9));
        consensus::Persist more;
        more.records = {test::voting_for(chain_.back())};
        must(log->append({more}));
    }
    EXPECT_EQ(take_over(needed + (1U << 20U)).bytes_needed, 0U);
    expect_all_there();
}

TEST_F(ConsensusLogMigration, an_empty_log_is_still_reported_as_never_used_after_migration_from_lmdb_to_log_files) {
    test::Log empty;
    empty.close();
    must(take_over_released_log(empty.directory() / "log", test::test_context(), {},
                                [] { return std::uint64_t{1} << 30U; }));
    const auto log =
        must(ConsensusLog::open(must(FileLogRecords::open(empty.directory() / "log")), test::test_context()));
    EXPECT_TRUE(log->votes().fresh);
}

}  // namespace
}  // namespace loyal::kvstore
