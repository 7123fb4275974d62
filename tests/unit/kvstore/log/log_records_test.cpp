// The contract of LogRecords, which every implementation has to pass: add yours to Implementations.
#include "kvstore/log/log_records.h"

#include <gtest/gtest.h>

#include "kvstore/log/file_log_records.h"
#include "tests/unit/kvstore/log_support.h"
#include "tests/unit/kvstore/memory_log_records.h"
#include "tests/unit/kvstore/store_log_writer.h"

namespace loyal::kvstore {
namespace {

using test::must;

class InFiles {
 public:
    InFiles() { reopen(); }
    LogRecords& operator*() { return *records_; }
    void reopen() {
        records_.reset();
        records_ = must(FileLogRecords::open(directory_.path() / "log"));
    }

 private:
    test::TemporaryDirectory directory_;
    std::unique_ptr<FileLogRecords> records_;
};

class InLmdb {
 public:
    InLmdb() { open(); }
    LogRecords& operator*() { return *records_; }
    void reopen() {
        records_.reset();
        store_.reset();
        open();
    }

 private:
    void open() {
        store_ = test::open_log_store(directory_.path());
        records_ = std::make_unique<test::StoreLogWriter>(*store_);
    }
    test::TemporaryDirectory directory_;
    std::unique_ptr<LmdbStore> store_;
    std::unique_ptr<test::StoreLogWriter> records_;
};

class InMemory {
 public:
    LogRecords& operator*() { return records_; }
    void reopen() {}

 private:
    test::MemoryLogRecords records_;
};

template <class Implementation>
class ConsensusLogBackendTest : public ::testing::Test {
 protected:
    // Records of the given numbers, their text, and `first`.
    void write(const std::map<LogSequence, std::string>& records, LogSequence first = 1) {
        LogRecords::Group group;
        for (const auto& [number, text] : records) {
            group.records.emplace(number, bytes_of(text));
            last_ = std::max(last_, number);
        }
        group.state = state_at(last_, first);
        must((*log_).write([&](const LogRecords::View&) { return group; }));
    }
    static LogState state_at(LogSequence last, LogSequence first) {
        LogState state;
        state.sequence = last;
        state.first = first;
        state.voting.emplace().promised = consensus::View(last);
        return state;
    }
    std::unique_ptr<const LogRecords::View> look() { return must((*log_).look()); }
    // "1=a 2=b": everything, in the order of numbers.
    static std::string all(const LogRecords::View& view) {
        std::string text;
        for (auto record = must(view.next(0)); record; record = must(view.next(record->number + 1))) {
            text += (text.empty() ? "" : " ") + std::to_string(record->number) + "=" + string_of(record->bytes);
        }
        return text;
    }

    Implementation log_;
    LogSequence last_ = 0;
};

using Implementations = ::testing::Types<InFiles, InLmdb, InMemory>;
TYPED_TEST_SUITE(ConsensusLogBackendTest, Implementations);

TYPED_TEST(ConsensusLogBackendTest, a_new_log_is_empty_and_reports_that_it_was_never_written) {
    const auto view = this->look();
    EXPECT_EQ(must(view->last()), 0U);
    EXPECT_FALSE(must(view->next(0)));
    EXPECT_FALSE(must(view->read(1)));
    EXPECT_TRUE(must(view->voting_state()).never_written());
}

TYPED_TEST(ConsensusLogBackendTest, an_append_is_readable_at_once_and_after_a_restart) {
    this->write({{1, "a"}, {2, "b"}});
    this->write({{3, "c"}});
    const auto expect_all_there = [this] {
        const auto view = this->look();
        EXPECT_EQ(this->all(*view), "1=a 2=b 3=c");
        EXPECT_EQ(must(view->last()), 3U);
        EXPECT_EQ(string_of(must(view->read(2)).value()), "b");
        const auto found = must(view->voting_state());
        EXPECT_EQ(found.state, this->state_at(3, 1));
        EXPECT_TRUE(found.complete && found.doubt.empty() && found.damage.empty());
    };
    expect_all_there();
    this->log_.reopen();
    expect_all_there();
    EXPECT_GT((*this->log_).used_bytes(), 0U);
}

TYPED_TEST(ConsensusLogBackendTest, an_append_can_replace_records_and_truncate_older_ones) {
    this->write({{1, "a"}, {2, "b"}, {3, "c"}, {5, "e"}});
    this->write({{3, "C"}, {4, "d"}, {6, "f"}}, 3);
    const auto view = this->look();
    EXPECT_EQ(this->all(*view), "3=C 4=d 5=e 6=f");
    EXPECT_FALSE(must(view->read(2)));
    EXPECT_EQ(must(view->next(1))->number, 3U);
}

TYPED_TEST(ConsensusLogBackendTest, a_reader_sees_a_snapshot_despite_later_writes) {
    this->write({{1, "a"}, {2, "b"}});
    const auto before = this->look();
    const ByteView bytes = must(before->read(1)).value();
    this->write({{2, "B"}, {3, "c"}}, 2);
    EXPECT_EQ(this->all(*before), "1=a 2=b");
    EXPECT_EQ(string_of(bytes), "a");
    EXPECT_EQ(must(before->voting_state()).state, this->state_at(2, 1));
    EXPECT_EQ(this->all(*this->look()), "2=B 3=c");
}

TYPED_TEST(ConsensusLogBackendTest, a_write_callback_sees_the_current_records_and_nothing_is_written_if_it_fails) {
    this->write({{1, "a"}});
    const auto refused = (*this->log_).write([&](const LogRecords::View& before) -> Result<LogRecords::Group> {
        EXPECT_EQ(this->all(before), "1=a");
        return fail(Errc::io, "changed its mind");
    });
    ASSERT_FALSE(refused);
    EXPECT_EQ(refused.error().message, "changed its mind");
    this->write({{2, "b"}});
    EXPECT_EQ(this->all(*this->look()), "1=a 2=b");
}

}  // namespace
}  // namespace loyal::kvstore
