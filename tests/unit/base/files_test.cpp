#include "base/files.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <thread>

#include "tests/unit/base/no_rename_flags.h"
#include "tests/unit/base/temporary_directory.h"

namespace loyal {
namespace {

using test::entries_in;
using test::read_text;
using test::TemporaryDirectory;
using test::write_text;
using testing::HasSubstr;

TEST(WriteNewFile, writes_the_whole_file_or_fails) {
    const TemporaryDirectory directory;
    ASSERT_TRUE(write_new_file(directory / "a", view_of("content"), 0640));
    EXPECT_EQ(read_text(directory / "a"), "content");
    const auto again = write_new_file(directory / "a", view_of("other"), 0640);
    ASSERT_FALSE(again);
    EXPECT_EQ(again.error().code, Errc::conflict);
    EXPECT_EQ(read_text(directory / "a"), "content");
    EXPECT_EQ(entries_in(directory.path()), 1U);
}

TEST(WriteNewFile, also_works_where_rename_flags_are_unsupported) {
    const TemporaryDirectory directory;
    const test::NoRenameFlags as_on_nfs;
    ASSERT_TRUE(write_new_file(directory / "a", view_of("content"), 0640));
    const auto again = write_new_file(directory / "a", view_of("other"), 0640);
    ASSERT_FALSE(again);
    EXPECT_EQ(again.error().code, Errc::conflict);
    EXPECT_EQ(read_text(directory / "a"), "content");
    EXPECT_EQ(entries_in(directory.path()), 1U);
}

TEST(WriteNewFile, the_error_names_the_missing_directory) {
    const TemporaryDirectory directory;
    const auto written = write_new_file(directory / "missing" / "a", view_of("x"), 0600);
    ASSERT_FALSE(written);
    EXPECT_EQ(written.error().code, Errc::not_found);
    EXPECT_THAT(written.error().message, HasSubstr("missing/a"));
}

TEST(WriteNewFile, exactly_one_of_many_concurrent_writers_succeeds) {
    const TemporaryDirectory directory;
    std::array<bool, 8> won{};
    std::vector<std::thread> writers;
    for (std::size_t i = 0; i < won.size(); ++i) {
        writers.emplace_back([&directory, &won, i] {
            won[i] =
                write_new_file(directory / "a", view_of(std::string(1, static_cast<char>('0' + i))), 0600).has_value();
        });
    }
    for (auto& writer : writers) {
        writer.join();
    }
    ASSERT_EQ(std::count(won.begin(), won.end(), true), 1);
    const auto winner = std::find(won.begin(), won.end(), true) - won.begin();
    EXPECT_EQ(read_text(directory / "a"), std::to_string(winner));
    EXPECT_EQ(entries_in(directory.path()), 1U);
}

TEST(WriteNewFile, a_full_disk_is_reported_as_disk_full) {
    if (::access("/dev/full", W_OK) != 0) {
        GTEST_SKIP() << "no /dev/full here";
    }
    const auto failure = fail_errno("cannot write", "/some/file", ENOSPC);
    EXPECT_EQ(failure.error().code, Errc::disk_full);
    EXPECT_THAT(failure.error().message, HasSubstr("/some/file"));
}

TEST(ReadFile, reads_a_file_that_fits_the_buffer_and_rejects_a_larger_one) {
    const TemporaryDirectory directory;
    write_text(directory / "a", "12345");
    std::array<std::uint8_t, 5> exact{};
    EXPECT_EQ(read_file(directory / "a", exact, Secrecy::open_to_all), 5U);
    EXPECT_EQ(text_of(exact), "12345");
    std::array<std::uint8_t, 4> tight{};
    const auto size = read_file(directory / "a", tight, Secrecy::open_to_all);
    ASSERT_FALSE(size);
    EXPECT_EQ(size.error().code, Errc::invalid_argument);
    EXPECT_THAT(size.error().message, HasSubstr("too large"));
}

TEST(ReadFile, the_permissions_of_a_symlinked_secret_are_checked_on_the_target) {
    const TemporaryDirectory directory;
    write_text(directory / "a", "12345");
    ASSERT_EQ(::chmod((directory / "a").c_str(), 0600), 0);
    std::filesystem::create_symlink(directory / "a", directory / "link");
    std::array<std::uint8_t, 8> buffer{};
    EXPECT_TRUE(read_file(directory / "link", buffer, Secrecy::owner_only));
    ASSERT_EQ(::chmod((directory / "a").c_str(), 0644), 0);
    EXPECT_TRUE(read_file(directory / "link", buffer, Secrecy::open_to_all));
    const auto size = read_file(directory / "link", buffer, Secrecy::owner_only);
    ASSERT_FALSE(size);
    EXPECT_EQ(size.error().code, Errc::permission);
}

TEST(FileHandle, closes_its_descriptor_exactly_once) {
    const TemporaryDirectory directory;
    write_text(directory / "a", "x");
    const int descriptor = ::open((directory / "a").c_str(), O_RDONLY);
    {
        FileHandle first(descriptor);
        FileHandle second = std::move(first);
        EXPECT_FALSE(first.valid());  // NOLINT: that is the question
        EXPECT_EQ(second.get(), descriptor);
        EXPECT_NE(::fcntl(descriptor, F_GETFD), -1);
    }
    EXPECT_EQ(::fcntl(descriptor, F_GETFD), -1);
}

}  // namespace
}  // namespace loyal
