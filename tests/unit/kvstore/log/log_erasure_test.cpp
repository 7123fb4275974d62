// Deleted records must leave the log's files, while the others survive a restart at any step.
#include <gtest/gtest.h>

#include "kvstore/log/file_log_records.h"
#include "tests/unit/kvstore/file_search.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using test::files_with;
using test::filled_with;
using test::must;

class ConsensusLogErasure : public testing::Test {
 protected:
    ConsensusLogErasure() { open(); }
    void open() {
        log_.reset();
        log_ = must(FileLogRecords::open(directory_.path() / "log", {.file_bytes = LogFile::growth_bytes / 2}));
    }
    // Appends one record per marker in one frame, and deletes the records below `first_`.
    void write(const std::vector<std::string>& markers, LogRecords::Group group = {}) {
        for (const std::string& marker : markers) {
            ++last_;
            group.records[last_] = bytes_of(filled_with(marker, 700 + last_));
        }
        group.state.sequence = last_;
        group.state.first = first_;
        must(log_->write([&](const LogRecords::View&) { return group; }));
        must(log_->prepare());
        for (const auto& [number, bytes] : group.records) {
            live_[number] = bytes;
        }
        live_.erase(live_.begin(), live_.lower_bound(first_));
    }
    // Leaves secrets in unused files, in recycled ones, in a frame with a live record, and in a repair.
    void write_and_delete_secrets() {
        for (int i = 0; i < 190; ++i) {
            first_ = last_ > 60 ? last_ - 60 : 1;
            write({"SECRET", "SECRET"});
        }
        write({"SECRET", "kept"});
        const LogSequence first_kept = last_;
        for (int i = 0; i < 12; ++i) {
            write({"kept"});
        }
        write({"kept"}, {{{first_kept - 1, bytes_of("SECRET, repaired")}}, {}});
        first_ = first_kept;
        write({"kept"});
        ASSERT_NE(files_with(directory_.path(), "SECRET"), "");
    }
    void expect_intact() {
        const auto view = must(log_->look());
        std::map<LogSequence, Bytes> found;
        for (auto record = must(view->next(0)); record; record = must(view->next(record->number + 1))) {
            found[record->number].assign(record->bytes.begin(), record->bytes.end());
        }
        EXPECT_TRUE(found == live_);
        const LogRecords::FoundState state = must(view->voting_state());
        EXPECT_EQ(state.doubt, "");
        EXPECT_TRUE(state.complete && state.state && state.state->sequence == last_);
    }

    test::TemporaryDirectory directory_;
    std::unique_ptr<FileLogRecords> log_;
    std::map<LogSequence, Bytes> live_;
    LogSequence first_ = 1, last_ = 0;
};

TEST_F(ConsensusLogErasure, deleted_records_are_wiped_from_all_log_files_while_appends_continue) {
    write_and_delete_secrets();
    for (bool is_first = true; must(log_->clear_deleted(is_first)); is_first = false) {
        write({"kept"});
        write({"kept"});
        write({"kept"});
    }
    EXPECT_EQ(files_with(directory_.path(), "SECRET"), "");
    expect_intact();
    open();
    expect_intact();
}

TEST_F(ConsensusLogErasure, wiping_deleted_records_completes_and_keeps_live_records_despite_a_restart_at_any_step) {
    bool has_more = true;
    for (int steps = 1; has_more && !HasFailure(); ++steps) {
        SCOPED_TRACE(steps);
        write_and_delete_secrets();
        for (int step = 0; step < steps && has_more; ++step) {
            has_more = must(log_->clear_deleted(step == 0));
        }
        open();
        expect_intact();
        for (bool is_first = true; must(log_->clear_deleted(is_first)); is_first = false) {
        }
        EXPECT_EQ(files_with(directory_.path(), "SECRET"), "");
        open();
        expect_intact();
    }
}

TEST_F(ConsensusLogErasure, a_deleted_record_is_wiped_from_disk_only_after_its_last_reader_finishes) {
    write({"SECRET"});
    auto view = must(log_->look());
    first_ = 2;
    write({"kept"});
    for (int step = 0; step < 5; ++step) {
        EXPECT_TRUE(must(log_->clear_deleted(step == 0)));
    }
    EXPECT_TRUE(text_of(must(view->read(1)).value()).starts_with("SECRET"));
    view.reset();
    while (must(log_->clear_deleted(false))) {
    }
    EXPECT_EQ(files_with(directory_.path(), "SECRET"), "");
}

}  // namespace
}  // namespace loyal::kvstore
