// The log of release 0.1.0 becomes files, whatever happens meanwhile.
#include "kvstore/log/log_takeover.h"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>

#include "kvstore/log/file_log_records.h"
#include "tests/unit/kvstore/log_support.h"

namespace loyal::kvstore {
namespace {

namespace fs = std::filesystem;
using test::must;

std::string content_of(const fs::path& file) {
    std::ostringstream content;
    content << std::ifstream(file, std::ios::binary).rdbuf();
    return content.str();
}

class ConsensusLogMigration : public ::testing::Test {
 protected:
    ConsensusLogMigration() {
        for (const auto& block : chain_) {
            released_.append({consensus::BlockRecord{block}, test::commit_of(block), test::voting_for(block)});
        }
    }
    [[nodiscard]] fs::path directory() const { return released_.directory() / "log"; }
    TakenOverLog take_over() { return must(take_over_released_log(directory(), test::test_context(), {})); }
    [[nodiscard]] std::unique_ptr<ConsensusLog> converted() const {
        return must(ConsensusLog::open(must(FileLogRecords::open(directory())), test::test_context()));
    }
    void expect_all_there() {
        EXPECT_FALSE(has_released_log(directory()));
        const auto log = converted();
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
    EXPECT_TRUE(converted()->votes().voting.amnesiac);
    EXPECT_TRUE(must(converted()->block(chain_.back()->id)));
}

TEST_F(ConsensusLogMigration, an_outdated_voting_state_makes_the_replica_amnesiac) {
    const Bytes outdated = released_.stored(vote_a_table, view_of(vote_key));
    released_.append({test::voting_for(chain_.back())});
    released_.tamper([&](WriteTxn& txn) {
        must(txn.put(vote_a_table, view_of(vote_key), outdated));
        must(txn.erase(vote_b_table, view_of(vote_key)));
    });
    released_.close();
    EXPECT_NE(take_over().votes_lost, "");
    EXPECT_TRUE(converted()->votes().voting.amnesiac);
}

TEST_F(ConsensusLogMigration, a_replica_that_was_amnesiac_keeps_its_whole_voting_state) {
    consensus::VotingState voting = test::voting_for(chain_.back());
    voting.promised = consensus::View(7);
    voting.amnesiac = true;
    released_.append({voting});
    released_.close();
    EXPECT_EQ(take_over().votes_lost, "");
    EXPECT_EQ(converted()->votes().voting, voting);
}

TEST_F(ConsensusLogMigration, the_copy_is_repaired_and_the_lmdb_file_is_not_written) {
    released_.tamper([](WriteTxn& txn) { must(txn.erase(records_table, sequence_key(3))); });
    released_.close();
    const fs::path kept = released_.directory() / "kept";
    fs::create_hard_link(released_.data_file(), kept);
    const std::string before = content_of(kept);
    EXPECT_FALSE(take_over().damage.empty());
    EXPECT_TRUE(content_of(kept) == before);
    EXPECT_EQ(converted()->damage(), std::vector<std::string>());
    EXPECT_EQ(converted()->votes().voting, test::voting_for(chain_.back()));
}

TEST_F(ConsensusLogMigration, the_required_space_covers_the_copy_and_counts_an_interrupted_one_as_free) {
    released_.close();
    const std::uint64_t needed = must(space_to_take_over(directory()));
    const fs::path kept = released_.directory() / "kept";
    fs::copy(released_.data_file(), kept);
    take_over();
    std::uint64_t used = 0;
    for (const std::uint32_t number : must(LogFile::numbers_in(directory()))) {
        used += fs::file_size(LogFile::path_in(directory(), number));
    }
    ASSERT_LE(used, needed);
    fs::copy(kept, released_.data_file());
    EXPECT_EQ(must(space_to_take_over(directory())), needed - used);
}

TEST_F(ConsensusLogMigration, an_empty_log_is_still_reported_as_never_used_after_migration_from_lmdb_to_log_files) {
    test::Log empty;
    empty.close();
    must(take_over_released_log(empty.directory() / "log", test::test_context(), {}));
    const auto log =
        must(ConsensusLog::open(must(FileLogRecords::open(empty.directory() / "log")), test::test_context()));
    EXPECT_TRUE(log->votes().fresh);
}

}  // namespace
}  // namespace loyal::kvstore
