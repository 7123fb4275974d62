// The log's files after crashes in the middle of a write, and with damage: what was written is found, or it is said
// that something newer may be lost.
#include "kvstore/log/file_log_records.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <random>

#include <unistd.h>

#include "kvstore/store/disk_calls.h"
#include "tests/unit/kvstore/log_support.h"

namespace loyal::kvstore {
namespace {

namespace fs = std::filesystem;
using test::must;

Bytes bytes_of_file(const fs::path& path) {
    return bytes_of(test::read_file(path));
}
void write_file(const fs::path& path, const Bytes& content) {
    std::ofstream(path, std::ios::binary).write(text_of(content).data(), static_cast<std::streamsize>(content.size()));
}

class ConsensusLogFilesTest : public ::testing::Test {
 protected:
    ConsensusLogFilesTest() { open(); }
    void open() {
        log_.reset();
        log_ = must(FileLogRecords::open(directory(), options_));
    }
    // One record more, of so many bytes, and what a group of it alone leaves behind.
    void write(std::size_t size, LogSequence first = 1) {
        LogRecords::Group group;
        ++last_;
        group.records.emplace(last_, Bytes(size, static_cast<std::uint8_t>(last_)));
        group.state.sequence = last_;
        group.state.first = first;
        must(log_->write([&](const LogRecords::View&) { return group; }));
    }
    // Sectors of the newest file that the next write() changes.
    struct Written {
        Bytes before, after;
        std::vector<std::size_t> sectors;
    };
    Written watch(std::size_t size) {
        Written written;
        written.before = bytes_of_file(newest_file());
        write(size);
        log_.reset();
        written.after = bytes_of_file(newest_file());
        written.before.resize(written.after.size());
        for (std::size_t at = 0; at < written.after.size(); at += sector_bytes) {
            if (!std::equal(written.after.begin() + static_cast<std::ptrdiff_t>(at),
                            written.after.begin() + static_cast<std::ptrdiff_t>(at + sector_bytes),
                            written.before.begin() + static_cast<std::ptrdiff_t>(at))) {
                written.sectors.push_back(at);
            }
        }
        return written;
    }
    static void copy_sector(const Bytes& from, Bytes& to, std::size_t at) {
        std::copy_n(from.begin() + static_cast<std::ptrdiff_t>(at), sector_bytes,
                    to.begin() + static_cast<std::ptrdiff_t>(at));
    }
    static void rot(Bytes& content, std::size_t sector) {
        for (std::size_t i = 0; i < sector_bytes; ++i) {
            content[sector + i] = static_cast<std::uint8_t>(content[sector + i] * 7 + 13);
        }
    }
    [[nodiscard]] fs::path newest_file() const {
        fs::path newest;
        for (const std::uint32_t number : must(LogFile::numbers_in(directory()))) {
            if (!is_all_zeros(bytes_of_file(LogFile::path_in(directory(), number)))) {
                newest = LogFile::path_in(directory(), number);
            }
        }
        return newest.empty() ? LogFile::path_in(directory(), 1) : newest;
    }
    [[nodiscard]] LogRecords::FoundState found() const { return must(must(log_->look())->voting_state()); }
    // Which records there are, and whether each is what was written.
    [[nodiscard]] std::string numbers() const {
        std::string text;
        const auto view = must(log_->look());
        for (auto record = must(view->next(0)); record; record = must(view->next(record->number + 1))) {
            const auto as_written = static_cast<std::uint8_t>(record->number);
            const bool whole = std::all_of(record->bytes.begin(), record->bytes.end(),
                                           [as_written](std::uint8_t byte) { return byte == as_written; });
            text += (text.empty() ? "" : " ") + std::to_string(record->number) + (whole ? "" : "!");
        }
        return text;
    }
    [[nodiscard]] fs::path directory() const { return directory_.path() / "log"; }

    test::TemporaryDirectory directory_;
    FileLogRecords::Options options_;
    std::unique_ptr<FileLogRecords> log_;
    LogSequence last_ = 0;
};

TEST_F(ConsensusLogFilesTest, an_append_with_an_unwritten_sector_is_discarded) {
    write(10);
    write(5'000);
    const Written written = watch(5'000);
    ASSERT_GE(written.sectors.size(), 11U);
    for (const std::size_t sector : written.sectors) {
        Bytes torn = written.after;
        copy_sector(written.before, torn, sector);
        write_file(newest_file(), torn);
        open();
        EXPECT_EQ(numbers(), "1 2") << sector;
        EXPECT_EQ(found().state->sequence, 2U);
        EXPECT_TRUE(found().doubt.empty() && found().damage.empty() && found().complete) << found().doubt;
    }
}

TEST_F(ConsensusLogFilesTest, leftovers_of_a_torn_append_never_become_part_of_a_later_one) {
    write(10);
    Written written = watch(20'000);
    Bytes torn = written.after;
    copy_sector(written.before, torn, written.sectors.front());
    write_file(newest_file(), torn);
    open();
    last_ = 1;
    written = watch(20'000);  // the same number and size, in the same place
    torn = written.after;
    for (std::size_t i = 0; i < written.sectors.size(); i += 2) {
        copy_sector(written.before, torn, written.sectors[i]);
    }
    write_file(newest_file(), torn);
    open();
    EXPECT_EQ(numbers(), "1");
    EXPECT_EQ(found().doubt, "");
    last_ = 1;
    write(100);
    open();
    EXPECT_EQ(numbers(), "1 2");
    EXPECT_EQ(found().doubt, "");
}

TEST_F(ConsensusLogFilesTest, the_newest_voting_state_survives_any_one_corrupt_page) {
    write(10);
    const Written written = watch(20'000);
    constexpr std::size_t page_bytes = page_sectors * sector_bytes;
    const std::size_t begin = written.sectors.front() / page_bytes * page_bytes;
    int damaged_records = 0;
    for (std::size_t page = begin; page <= written.sectors.back(); page += page_bytes) {
        Bytes damaged = written.after;
        for (std::size_t sector = page; sector < page + page_bytes; sector += sector_bytes) {
            rot(damaged, sector);
        }
        write_file(newest_file(), damaged);
        open();
        EXPECT_EQ(found().state->sequence, 2U) << page;
        EXPECT_EQ(found().doubt, "") << page;
        damaged_records += numbers() == "1 2!" ? 1 : 0;
        EXPECT_EQ(numbers().substr(0, 3), "1 2") << page;
    }
    EXPECT_GE(damaged_records, 5);
    write(10);
    EXPECT_TRUE(found().complete && found().damage.empty());
}

TEST_F(ConsensusLogFilesTest, two_corrupt_copies_of_the_voting_state_report_possible_vote_loss) {
    write(10);
    const Written written = watch(5'000);
    Bytes damaged = written.after;
    rot(damaged, written.sectors.front());
    rot(damaged, written.sectors.back());
    write_file(newest_file(), damaged);
    open();
    EXPECT_EQ(found().state->sequence, 1U);
    EXPECT_NE(found().doubt.find("both copies"), std::string::npos) << found().doubt;
    EXPECT_EQ(found().damage.size(), 2U);
    write(10);
    open();
    EXPECT_EQ(found().doubt, "") << "the next group settles it";
}

TEST_F(ConsensusLogFilesTest, a_completely_corrupt_last_append_reports_possible_vote_loss) {
    write(10);
    const Written written = watch(10);
    Bytes damaged = written.after;
    for (const std::size_t sector : written.sectors) {
        rot(damaged, sector);
    }
    write_file(newest_file(), damaged);
    open();
    EXPECT_EQ(numbers(), "1");
    EXPECT_NE(found().doubt, "");
}

// Zeros, or what was there before, are no crash when the group was on disk once.
TEST_F(ConsensusLogFilesTest, a_completed_append_that_vanished_reports_possible_vote_loss) {
    write(10);
    const Bytes before = bytes_of_file(newest_file());
    write(10);
    must(log_->prepare());
    log_.reset();
    const Bytes after = bytes_of_file(newest_file());
    constexpr std::size_t frame_bytes = frame_sectors_min * sector_bytes;
    Bytes vanished = after;
    copy_sector(before, vanished, frame_bytes);
    write_file(newest_file(), vanished);
    open();
    EXPECT_EQ(found().state->sequence, 2U) << "there is another copy";
    EXPECT_EQ(found().doubt, "");
    for (std::size_t at = frame_bytes; at < 2 * frame_bytes; at += sector_bytes) {
        copy_sector(before, vanished, at);
    }
    log_.reset();
    write_file(newest_file(), vanished);
    open();
    EXPECT_EQ(found().state->sequence, 1U);
    EXPECT_NE(found().doubt, "");
}

TEST_F(ConsensusLogFilesTest, corruption_in_the_middle_loses_only_the_affected_records) {
    write(10);
    const Written written = watch(10);
    open();
    write(10);
    write(10);
    Bytes damaged = bytes_of_file(newest_file());
    for (const std::size_t sector : written.sectors) {
        rot(damaged, sector);
    }
    log_.reset();
    write_file(newest_file(), damaged);
    open();
    EXPECT_EQ(numbers(), "1 3 4");
    EXPECT_EQ(found().state->sequence, 4U);
    EXPECT_EQ(found().doubt, "");
}

TEST_F(ConsensusLogFilesTest, a_truncated_or_missing_file_reports_possible_vote_loss) {
    write(10);
    must(log_->prepare());
    log_.reset();
    fs::resize_file(newest_file(), 8'192);
    open();
    EXPECT_NE(found().doubt, "");
    options_.file_bytes = 16'384;
    open();
    for (int i = 0; i < 9; ++i) {
        write(10);
        must(log_->prepare());
    }
    EXPECT_GE(must(LogFile::numbers_in(directory())).size(), 4U);
    log_.reset();
    fs::remove(newest_file());
    open();
    EXPECT_NE(found().doubt.find("is missing"), std::string::npos) << found().doubt;
    write(10);
    must(log_->prepare());
    open();
    EXPECT_EQ(found().doubt, "");
}

// A group that fills its file at once cannot name the file that is made after it.
TEST_F(ConsensusLogFilesTest, a_missing_file_is_detected_even_if_it_was_created_after_the_last_append) {
    write(10);
    must(log_->prepare());
    write(5 << 20);
    must(log_->prepare());
    log_.reset();
    ASSERT_EQ(must(LogFile::numbers_in(directory())), (std::vector<std::uint32_t>{1, 2}));
    const fs::path kept = directory_.path() / "kept";
    fs::rename(LogFile::path_in(directory(), 2), kept);
    options_.read_only = true;
    open();
    EXPECT_NE(found().doubt.find("records.2 is missing"), std::string::npos) << found().doubt;
    fs::rename(kept, LogFile::path_in(directory(), 2));
    open();
    EXPECT_EQ(found().doubt, "");
    EXPECT_EQ(numbers(), "1 2");
}

// What the first start does to the files may be just what hides the loss from the next one.
TEST_F(ConsensusLogFilesTest, possible_vote_loss_from_a_missing_file_is_reported_on_each_open_until_the_next_write) {
    options_.file_bytes = 16'384;
    open();
    for (int i = 0; i < 3; ++i) {
        write(10);
        must(log_->prepare());
    }
    log_.reset();
    fs::remove(LogFile::path_in(directory(), 2));
    open();
    EXPECT_NE(found().doubt.find("is missing"), std::string::npos) << found().doubt;
    log_.reset();
    (void)must(LogFile::create(directory(), 2));  // as the write does that settles it, and then the process was killed
    for (const bool read_only : {true, false}) {
        options_.read_only = read_only;
        open();
        EXPECT_NE(found().doubt, "");
    }
    last_ = 2;
    write(10);
    EXPECT_EQ(found().doubt, "");
    open();
    EXPECT_EQ(found().doubt, "");
    EXPECT_EQ(numbers(), "1 2 3");
}

TEST_F(ConsensusLogFilesTest, an_empty_log_recreated_after_data_loss_is_not_mistaken_for_the_log_of_a_new_replica) {
    log_.reset();
    must(FileLogRecords::remove(directory()));
    options_.lost = true;
    open();
    EXPECT_FALSE(found().never_written());
    options_.lost = false;
    open();
    EXPECT_FALSE(found().never_written());
    log_.reset();
    must(FileLogRecords::remove(directory()));
    open();
    EXPECT_TRUE(found().never_written()) << "another log";
}

TEST_F(ConsensusLogFilesTest, files_are_reused_and_the_log_survives_a_crash_in_a_reused_file) {
    options_.file_bytes = 32'768;
    open();
    std::uint32_t highest = 0;
    for (int i = 0; i < 100; ++i) {
        write(3'000, last_ > 8 ? last_ - 8 : 1);
        must(log_->prepare());
        const auto files = must(LogFile::numbers_in(directory()));
        EXPECT_LE(files.size(), 9U);
        highest = files.back();
    }
    EXPECT_GT(highest, 20U);
    EXPECT_LT(log_->used_bytes(), 6 * options_.file_bytes);
    const std::string before = numbers();
    open();
    EXPECT_EQ(numbers(), before);
    EXPECT_EQ(found().state->sequence, 100U);
    for (int i = 0; i < 10; ++i) {
        const std::uint64_t sequence = last_;
        const Written written = watch(3'000);
        Bytes torn = written.after;
        copy_sector(written.before, torn, written.sectors[static_cast<std::size_t>(i) % written.sectors.size()]);
        write_file(newest_file(), torn);
        open();
        EXPECT_EQ(found().state->sequence, sequence) << i;
        EXPECT_EQ(found().doubt, "") << i;
        last_ = sequence;
        write(3'000, last_ - 8);
        must(log_->prepare());
    }
}

// Any sectors of a write may be there after a crash; nothing else may come of it than the log before or after it.
TEST_F(ConsensusLogFilesTest, random_crashes_leave_each_append_complete_or_absent) {
    std::mt19937 random(7);
    options_.file_bytes = 65'536;
    open();
    for (int round = 0; round < 60; ++round) {
        for (auto writes = random() % 4; writes > 0; --writes) {
            write(random() % 9'000, last_ > 6 ? last_ - 6 : 1);
            must(log_->prepare());
        }
        const std::string before = numbers();
        const LogSequence sequence = last_;
        const fs::path file = newest_file();
        const Written written = watch(random() % 9'000);
        if (newest_file() == file && written.before != written.after) {
            Bytes torn = written.before;
            std::size_t there = 0;
            for (const std::size_t sector : written.sectors) {
                if (random() % 16 != 0) {
                    copy_sector(written.after, torn, sector);
                    ++there;
                }
            }
            write_file(file, torn);
            open();
            EXPECT_EQ(found().doubt, "") << round;
            if (there < written.sectors.size()) {
                EXPECT_EQ(numbers(), before) << round;
                last_ = sequence;
            } else {
                EXPECT_EQ(found().state->sequence, last_) << round;
            }
        }
        open();
    }
}

// ---- A full disk

std::atomic<int> writes_left{0};
ssize_t write_while_there_is_room(int file, const void* bytes, std::size_t size, off_t at) {
    if (writes_left-- > 0) {
        return ::pwrite64(file, bytes, size / 2, at);  // half of it
    }
    errno = ENOSPC;
    return -1;
}

TEST_F(ConsensusLogFilesTest, an_append_on_a_full_disk_writes_nothing_and_can_be_retried) {
    write(10);
    for (const int left : {0, 1, 2}) {
        writes_left = left;
        write_instead = write_while_there_is_room;
        const auto refused = log_->write([&](const LogRecords::View&) {
            LogRecords::Group group;
            group.records.emplace(last_ + 1, Bytes(9'000, 1));
            group.state.sequence = last_ + 1;
            return Result<LogRecords::Group>(group);
        });
        EXPECT_TRUE(log_->prepare()) << "what is made ready can wait for room";
        write_instead = nullptr;
        ASSERT_FALSE(refused);
        EXPECT_EQ(refused.error().code, Errc::disk_full);
        EXPECT_EQ(found().state->sequence, last_);
        write(9'000);
        const std::string now = numbers();
        EXPECT_EQ(now.find('!'), std::string::npos);
        open();
        EXPECT_EQ(numbers(), now);
        EXPECT_EQ(found().doubt, "");
    }
}

ssize_t write_without_room_for_files(int file, const void* bytes, std::size_t size, off_t at) {
    if (size == 64U << 10U) {  // of the zeros that a file is filled with
        errno = ENOSPC;
        return -1;
    }
    return ::pwrite64(file, bytes, size, at);
}

TEST_F(ConsensusLogFilesTest, on_a_full_disk_a_file_is_reused_as_soon_as_it_has_no_reader) {
    options_.file_bytes = LogFile::growth_bytes / 2;  // two groups
    open();
    for (int i = 0; i < 4; ++i) {
        write(300'000);
        must(log_->prepare());
    }
    auto reader = must(log_->look());
    write(300'000, 5);
    write_instead = write_without_room_for_files;
    write(300'000, 5);
    must(log_->prepare());
    reader.reset();
    const auto written = log_->write([](const LogRecords::View&) {
        LogRecords::Group group;
        group.records.emplace(7, Bytes(300'000, 7));
        group.state.sequence = 7;
        group.state.first = 5;
        return Result<LogRecords::Group>(group);
    });
    write_instead = nullptr;
    ASSERT_TRUE(written) << written.error().message;
    open();
    EXPECT_EQ(numbers(), "5 6 7");
    EXPECT_EQ(found().doubt, "");
}

TEST_F(ConsensusLogFilesTest, a_log_file_truncated_exactly_between_two_large_appends_reports_possible_vote_loss) {
    for (int i = 0; i < 15; ++i) {
        write(100'000);
        must(log_->prepare());
    }
    const std::uint64_t frames_end = log_->used_bytes();
    ASSERT_GT(frames_end, LogFile::growth_bytes);
    write(100'000);
    open();
    EXPECT_EQ(found().doubt, "");
    EXPECT_EQ(numbers(), "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16");
    log_.reset();
    fs::resize_file(newest_file(), frames_end);
    open();
    EXPECT_NE(found().doubt, "");
}

TEST_F(ConsensusLogFilesTest, marking_an_append_as_complete_tolerates_a_full_disk_but_not_an_io_error) {
    static int refusal = 0;
    write(10);
    write_instead = [](int, const void*, std::size_t, off_t) -> ssize_t {
        errno = refusal;
        return -1;
    };
    refusal = ENOSPC;
    EXPECT_TRUE(log_->prepare());
    refusal = EIO;
    const auto prepared = log_->prepare();
    write_instead = nullptr;
    ASSERT_FALSE(prepared);
    EXPECT_EQ(prepared.error().code, Errc::io);
}

}  // namespace
}  // namespace loyal::kvstore
