// Damage that is met while the log is in use: noticed by the scrub, put right by the next appends, and gone from the
// next start (protocol.md A6).
#include <gtest/gtest.h>

#include <functional>

#include "kvstore/log/log_index.h"
#include "tests/unit/kvstore/log_support.h"

namespace loyal::kvstore {
namespace {

using consensus::BlockRecord;
using consensus::Height;
using consensus::View;
using test::chain_on;
using test::commit_of;
using test::Log;
using test::must;
using test::voting_for;

using Refs = std::vector<consensus::BlockRef>;

// Records 1 to 3: lock, NEWVIEW and own VIEW-CHANGE, on which the votes lean; 4 to 6 and 7 to 9: blocks 1 to 3 and the
// commits of them; 10: block 4, which nobody committed.
class ConsensusLogRepair : public testing::Test {
 protected:
    ConsensusLogRepair() {
        chain_ = chain_on(nullptr, 4);
        consensus::NewView new_view;
        new_view.view = View(1);
        new_view.base.block = test::genesis();
        consensus::ViewChange change;
        change.new_view = View(2);
        change.lock.block = test::genesis();
        voting_ = voting_for(chain_[3], chain_[0]);
        voting_.entered = View(1);
        voting_.promised = View(2);
        log_.append({consensus::LockRecord{test::certificate_of(consensus::CertKind::prepare, chain_[0])},
                     consensus::NewViewRecord{new_view}, consensus::ViewChangeRecord{change}, voting_});
        log_.append({BlockRecord{chain_[0]}, BlockRecord{chain_[1]}, BlockRecord{chain_[2]}});
        log_.append({commit_of(chain_[0]), commit_of(chain_[1]), commit_of(chain_[2]), BlockRecord{chain_[3]}});
    }
    void rot(TableIndex table, const Bytes& key, std::size_t at) {
        Bytes damaged = log_.stored(table, key);
        damaged.at(at) = static_cast<std::uint8_t>(damaged.at(at) ^ 0x10U);
        log_.tamper([&](WriteTxn& txn) { must(txn.put(table, key, damaged)); });
    }
    void rot(LogSequence sequence, std::size_t at) { rot(records_table, sequence_key(sequence), at); }
    void erase(LogSequence sequence) {
        log_.tamper([&](WriteTxn& txn) { must(txn.erase(records_table, sequence_key(sequence))); });
    }
    LogSequence newest(RecordKind kind) {
        LogSequence found = 0;
        const auto txn = must(log_.store().begin_read());
        for (auto entry = must(txn->seek(records_table, {})); entry;
             entry = must(txn->seek(records_table, entry->key, true))) {
            found = must(kind_of(entry->value)) == kind ? must(decode_sequence_key(entry->key)) : found;
        }
        return found;
    }
    std::size_t scrub(std::size_t at_once = 3) {
        std::size_t records = 0;
        std::uint64_t at = 0;
        do {
            const LogScrub step = must(log_->scrub(at, at_once));
            EXPECT_LE(step.records, at_once);
            at = step.next;
            records += step.records;
        } while (at != 0);
        return records;
    }
    void mend() {
        for (int appends = 0; log_->wants_append(); ++appends) {
            ASSERT_LT(appends, 10);
            must(log_->append({}));
        }
    }
    // Opened anew it is as if nothing had ever been wrong.
    void expect_whole() {
        EXPECT_TRUE(log_->damaged_blocks().empty());
        EXPECT_FALSE(log_->wants_append());
        const auto found_before = log_->damage().size();
        scrub();
        EXPECT_EQ(log_->damage().size(), found_before);
        log_.reopen();
        EXPECT_TRUE(log_->damage().empty()) << log_->damage().front();
        const auto recovered = log_.recover();
        EXPECT_EQ(recovered.voting, voting_);
        EXPECT_EQ(recovered.votes_lost, "");
        EXPECT_TRUE(recovered.lock_certificate && recovered.new_view && recovered.view_change);
        EXPECT_EQ(log_->committed(), Height(3));
        for (std::size_t i = 0; i < 4; ++i) {
            const auto block = must(log_->block(chain_[i]->id));
            ASSERT_TRUE(block) << i;
            EXPECT_EQ(*(*block)->body, *chain_[i]->body);
        }
        EXPECT_EQ(must(log_->committed_range(Height(1), Height(3), 1U << 20U)).blocks.size(), 3U);
    }
    Log log_;
    std::vector<consensus::BlockPtr> chain_;
    consensus::VotingState voting_;
};

TEST_F(ConsensusLogRepair, a_scrub_of_an_intact_log_reads_all_of_it_and_finds_nothing) {
    EXPECT_EQ(scrub(), 10U);
    EXPECT_TRUE(log_->damage().empty());
    expect_whole();
}

TEST_F(ConsensusLogRepair, a_corrupt_block_body_is_detected_by_a_scrub_and_repaired_in_place) {
    rot(5, log_.stored(records_table, sequence_key(5)).size() - 40);
    scrub();
    EXPECT_EQ(log_->damaged_blocks(), Refs{chain_[1]->ref()});
    mend();
    EXPECT_EQ(log_->damaged_blocks(), Refs{chain_[1]->ref()}) << "it has to be fetched first";
    log_.append({BlockRecord{chain_[1]}});
    EXPECT_EQ(log_->repairs().blocks, 1U);
    EXPECT_EQ(must(kind_of(log_.stored(records_table, sequence_key(5)))), RecordKind::block);
    expect_whole();
}

// Bits all over every record, one at a time, while the log is in use.
TEST_F(ConsensusLogRepair, any_flipped_bit_in_a_record_is_detected_and_repaired_without_a_restart) {
    const auto flip_all = [&](const std::function<LogSequence()>& where) {
        const std::size_t size = log_.stored(records_table, sequence_key(where())).size();
        for (std::size_t at = 0; at < size; at += 61) {
            const LogSequence sequence = where();
            rot(sequence, at);
            scrub();
            EXPECT_TRUE(log_.damage_names(name_of_record(sequence))) << sequence << " " << at;
            mend();
            while (!log_->damaged_blocks().empty()) {
                log_.append({BlockRecord{chain_.at(log_->damaged_blocks().back().height.value - 1)}});
            }
            mend();
            log_.append({commit_of(chain_[2])});  // a commit is not written again, but learned again
            expect_whole();
            EXPECT_NE(must(kind_of(log_.stored(records_table, sequence_key(sequence)))), RecordKind::mark);
        }
    };
    for (const RecordKind kind :
         {RecordKind::lock, RecordKind::new_view, RecordKind::view_change, RecordKind::commit}) {
        flip_all([&] { return newest(kind); });
    }
    for (LogSequence sequence = 4; sequence <= 6; ++sequence) {
        flip_all([sequence] { return sequence; });
    }
    flip_all([&] { return newest(RecordKind::lost); });
}

TEST_F(ConsensusLogRepair, missing_records_are_found_at_the_beginning_in_between_and_at_the_end) {
    for (const auto& missing : std::vector<std::vector<LogSequence>>{{1}, {2, 3, 4, 5}, {4, 6}}) {
        for (const LogSequence sequence : missing) {
            erase(sequence);
        }
        scrub();
        mend();
        while (!log_->damaged_blocks().empty()) {
            log_.append({BlockRecord{chain_.at(log_->damaged_blocks().back().height.value - 1)}});
        }
        mend();
        expect_whole();
    }
    log_.append({BlockRecord{chain_on(chain_[3], 1)[0]}});
    erase(must(open_log_state(vote_a_table_name, log_.stored(vote_a_table, view_of(vote_key)))).sequence);
    scrub();
    EXPECT_TRUE(log_.damage_names("is missing"));
    log_.append({commit_of(chain_on(chain_[3], 1)[0])});
    log_.append({BlockRecord{chain_on(chain_[3], 1)[0]}});
    mend();
    EXPECT_TRUE(log_->damaged_blocks().empty());
    log_.reopen();
    EXPECT_EQ(log_.recover().votes_lost, "");
    EXPECT_EQ(log_.recover().voting, voting_);
    EXPECT_TRUE(log_->damage().empty());
}

TEST_F(ConsensusLogRepair, a_corrupt_copy_of_the_voting_state_is_rewritten) {
    for (const TableIndex table : {vote_a_table, vote_b_table}) {
        EXPECT_FALSE(log_->wants_append());
        rot(table, Bytes(view_of(vote_key).begin(), view_of(vote_key).end()), 30);
        scrub();
        EXPECT_TRUE(log_->wants_append());
        mend();
        expect_whole();
    }
    log_.tamper([](WriteTxn& txn) {
        must(txn.put(vote_a_table, view_of(vote_key), Bytes(200, 7)));
        must(txn.erase(vote_b_table, view_of(vote_key)));
    });
    scrub();
    mend();
    expect_whole();  // the process knew what it had voted for
}

TEST_F(ConsensusLogRepair, a_corrupt_uncommitted_block_is_marked_lost_only_after_another_block_commits_at_its_height) {
    rot(10, 60);
    scrub();
    mend();
    EXPECT_TRUE(log_->damaged_blocks().empty());
    EXPECT_EQ(must(kind_of(log_.stored(records_table, sequence_key(10)))), RecordKind::block) << "not given up";
    // Another block is committed there.
    const auto other = chain_on(chain_[2], 1, 77)[0];
    log_.append({BlockRecord{other}, commit_of(other)});
    mend();
    EXPECT_EQ(must(kind_of(log_.stored(records_table, sequence_key(10)))), RecordKind::lost);
    EXPECT_EQ(log_->repairs().blocks, 0U);
    log_.reopen();
    EXPECT_TRUE(log_->damage().empty());
    EXPECT_EQ(log_->committed(), Height(4));
}

TEST_F(ConsensusLogRepair, a_corrupt_block_that_the_replica_voted_for_is_listed_for_repair_once_it_commits) {
    rot(10, 60);
    scrub();
    log_.append({commit_of(chain_[3])});
    EXPECT_EQ(log_->damaged_blocks(), Refs{chain_[3]->ref()});
    log_.append({BlockRecord{chain_[3]}});
    EXPECT_TRUE(log_->damaged_blocks().empty());
    log_.reopen();
    EXPECT_TRUE(log_->damage().empty());
    EXPECT_EQ(log_->committed(), Height(4));
}

// What a start found and put out of the way is still known to be missing at the next one.
// Seed 202416 of the simulator: what nobody could check was served, as if this were crash mode.
TEST(ConsensusLogWithOneCertificate, the_log_serves_no_committed_blocks_if_its_only_commit_certificate_is_corrupt) {
    LogOptions options;
    options.fault_model = consensus::FaultModel::byzantine;
    Log log(options);
    const auto chain = chain_on(nullptr, 2);
    log.append({BlockRecord{chain[0]}, BlockRecord{chain[1]}, commit_of(chain[1])});
    const auto served = [&] { return must(log->committed_range(Height(1), Height(2), 1U << 20U)).headers.size(); };
    ASSERT_EQ(served(), 2U);
    log.tamper([&](WriteTxn& txn) { must(txn.put(records_table, sequence_key(3), Bytes(100, 'x'))); });
    EXPECT_EQ(served(), 0U);
    log.reopen();
    EXPECT_EQ(served(), 0U);
}

// Seed 200041 of the simulator: the chain seemed to begin below its base, and the next commit read beyond it.
TEST(ConsensusLogIndex, a_corrupt_block_at_the_start_of_the_log_does_not_invalidate_later_committed_blocks) {
    const auto chain = chain_on(nullptr, 4);
    LogIndex index(chain[1]->ref());
    must(index.add_block(chain[1]->ref(), chain[0]->ref().id, 1));
    must(index.add_block(chain[2]->ref(), chain[1]->ref().id, 2));
    must(index.add_commit(chain[2]->ref(), true));
    index.mark_damaged(chain[1]->ref().id, true);
    EXPECT_EQ(index.whole(), chain[2]->ref());
    must(index.add_block(chain[3]->ref(), chain[2]->ref().id, 3));
    must(index.add_commit(chain[3]->ref(), true));
    EXPECT_EQ(index.whole(), chain[3]->ref());
    index.mark_damaged(chain[2]->ref().id, true);
    EXPECT_EQ(index.whole(), chain[1]->ref());
}

TEST_F(ConsensusLogRepair, the_loss_of_an_unrepairable_new_view_record_is_remembered_across_restarts) {
    voting_.prep.view = voting_.entered;
    voting_.lock.view = consensus::LockView(voting_.entered);
    auto certificate = test::certificate_of(consensus::CertKind::prepare, chain_[0]);
    certificate.view = voting_.entered;
    log_.append({consensus::LockRecord{certificate}, voting_});
    rot(2, 20);
    log_.reopen();
    EXPECT_EQ(log_.recover().votes_lost, "") << "lock and prepare head are of the view";
    EXPECT_FALSE(log_.recover().new_view);
    log_.reopen();
    EXPECT_TRUE(log_->damage().empty());
    // Were the lock of another view, nothing would stand in for the view's base.
    voting_.lock = {consensus::LockView(View(0)), chain_[0]->ref()};
    log_.append({consensus::LockRecord{test::certificate_of(consensus::CertKind::prepare, chain_[0])}, voting_});
    log_.reopen();
    EXPECT_NE(log_.recover().votes_lost.find("NEWVIEW"), std::string::npos) << log_.recover().votes_lost;
}

TEST_F(ConsensusLogRepair, corrupt_or_missing_records_are_no_longer_reported_once_the_log_is_truncated_past_them) {
    const auto chain = chain_on(chain_[3], 300);
    std::vector<consensus::LogRecord> records{commit_of(chain_[3])};
    for (const auto& block : chain) {
        records.emplace_back(BlockRecord{block});
        records.emplace_back(commit_of(block));
    }
    log_.append(std::move(records));
    rot(5, 60);
    rot(12, 60);
    erase(14);
    scrub();
    log_->release_below(Height(304));
    while (log_->wants_append()) {
        must(log_->append({}));
    }
    EXPECT_TRUE(log_->damaged_blocks().empty());
    log_.reopen();
    EXPECT_TRUE(log_->damage().empty());
    EXPECT_EQ(log_->committed(), Height(304));
    EXPECT_GT(log_->first_height(), Height(200));
}

TEST_F(ConsensusLogRepair, recovery_reports_the_committed_height_above_a_corrupt_block) {
    rot(4, 60);  // block 1
    log_.reopen();
    const consensus::Recovered recovered = log_.recover();
    EXPECT_EQ(recovered.committed.height, Height(0));
    EXPECT_EQ(recovered.known_committed, Height(3));
}

// ---- A log made anew beside a state that was not lost

class RecreatedConsensusLog : public testing::Test {
 protected:
    static LogOptions lost() {
        LogOptions options;
        options.lost = true;
        return options;
    }
    // The blocks above the state come from the others.
    void follow() { log_.append({BlockRecord{chain_[3]}, BlockRecord{chain_[4]}, commit_of(chain_[4])}); }

    std::vector<consensus::BlockPtr> chain_ = chain_on(nullptr, 5);
    consensus::BlockRef executed_ = chain_[2]->ref();
    Log log_{lost()};
};

TEST_F(RecreatedConsensusLog, a_recreated_log_that_starts_above_the_executed_height_reports_no_older_block_as_missing) {
    must(log_->begin_above(executed_));
    EXPECT_EQ(log_->first_height(), Height(4));
    follow();
    EXPECT_EQ(log_->damaged_blocks(), Refs{});
    EXPECT_EQ(log_->committed(), Height(5));
    log_.reopen();
    EXPECT_EQ(log_->first_height(), Height(4));
    EXPECT_EQ(log_->damaged_blocks(), Refs{});
    EXPECT_EQ(log_->committed(), Height(5));
    EXPECT_EQ(must(log_->recover(executed_)).committed, chain_[4]->ref());
}

TEST_F(RecreatedConsensusLog, a_recreated_log_reports_older_blocks_as_missing_if_its_start_height_was_not_raised) {
    follow();
    EXPECT_EQ(log_->damaged_blocks().size(), 3U);
}

TEST_F(RecreatedConsensusLog, a_recreated_log_still_reports_vote_loss_after_its_start_height_is_raised) {
    must(log_->begin_above(executed_));
    log_.reopen();
    EXPECT_TRUE(must(log_->recover(executed_)).voting.amnesiac);
}

TEST_F(RecreatedConsensusLog, the_start_height_of_a_recreated_log_cannot_be_raised_once_it_holds_committed_blocks) {
    must(log_->begin_above(executed_));
    follow();
    must(log_->begin_above(chain_[4]->ref()));
    EXPECT_EQ(log_->first_height(), Height(4));
}

TEST_F(ConsensusLogRepair, a_request_to_raise_the_start_height_of_an_intact_log_is_ignored) {
    must(log_->begin_above({Height(9), chain_[3]->ref().id}));
    EXPECT_EQ(log_->first_height(), Height(1));
}

}  // namespace
}  // namespace loyal::kvstore
