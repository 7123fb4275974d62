#include "base/files/output_file.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <string>
#include <thread>
#include <vector>

#include "tests/unit/base/temporary_directory.h"

namespace loyal {
namespace {

class OutputFileTest : public testing::Test {
 protected:
    ~OutputFileTest() override { ::umask(umask_before); }

    static mode_t mode_of(const std::filesystem::path& file) {
        return static_cast<mode_t>(std::filesystem::status(file).permissions());
    }
    [[nodiscard]] std::string content() const { return test::read_text(path); }
    [[nodiscard]] std::size_t entries() const { return test::entries_in(directory.path()); }

    const mode_t umask_before = ::umask(022);
    const test::TemporaryDirectory directory;
    const std::filesystem::path path = directory / "out";
};

TEST_F(OutputFileTest, overlapping_writers_each_publish_only_their_own_content) {
    test::write_text(path, "old");
    OutputFile first = OutputFile::replace(path, 0600).value();
    ASSERT_TRUE(first.write(view_of("first")));
    OutputFile second = OutputFile::replace(path, 0600).value();
    ASSERT_TRUE(second.write(view_of("sec")));
    EXPECT_EQ(content(), "old");
    ASSERT_TRUE(first.commit());
    EXPECT_EQ(content(), "first");
    ASSERT_TRUE(second.write(view_of("ond")) && second.commit());
    EXPECT_EQ(content(), "second");
    EXPECT_EQ(entries(), 1U);
}

TEST_F(OutputFileTest, no_concurrent_writer_loses_its_temporary_file) {
    std::vector<std::jthread> writers;
    for (const char letter : {'a', 'b', 'c', 'd'}) {
        writers.emplace_back([this, letter] {
            for (int round = 0; round < 20; ++round) {
                EXPECT_TRUE(replace_file(path, view_of(std::string(100, letter)), 0600));
                const std::string found = content();
                EXPECT_EQ(found, std::string(100, found[0]));
            }
        });
    }
    writers.clear();
    EXPECT_EQ(entries(), 1U);
}

TEST_F(OutputFileTest, a_file_that_is_not_committed_changes_nothing) {
    test::write_text(path, "old");
    ASSERT_TRUE(OutputFile::overwrite(path, Secrecy::open_to_all).value().write(view_of("new")));
    EXPECT_EQ(content(), "old");
    EXPECT_EQ(entries(), 1U);
}

TEST_F(OutputFileTest, deletes_abandoned_files_of_its_name_at_once_and_of_other_names_after_an_hour) {
    const std::string suffix = ".tmp-0-01234567890123456789";
    const auto make_old = [](const std::filesystem::path& file) {
        std::filesystem::last_write_time(file, std::filesystem::last_write_time(file) - std::chrono::hours(2));
    };
    const OutputFile paused = OutputFile::create(directory / "paused", 0600).value();
    for (const std::string& name : {"out" + suffix, "old" + suffix, "recent" + suffix, std::string("out.tmp-0-1")}) {
        test::write_text(directory / name, "x");
    }
    make_old(directory / ("old" + suffix));
    make_old(directory / "out.tmp-0-1");
    make_old(paused.temporary_path());
    ASSERT_TRUE(write_new_file(path, view_of("x"), 0600));
    EXPECT_TRUE(std::filesystem::exists(directory / ("recent" + suffix)));
    EXPECT_TRUE(std::filesystem::exists(directory / "out.tmp-0-1"));
    EXPECT_TRUE(std::filesystem::exists(paused.temporary_path()));
    EXPECT_EQ(entries(), 4U);
}

TEST_F(OutputFileTest, accepts_the_longest_file_name) {
    EXPECT_TRUE(overwrite_file(directory / std::string(255, 'n'), view_of("x"), Secrecy::owner_only));
}

TEST_F(OutputFileTest, a_secret_does_not_reach_a_reader_of_the_file_that_it_overwrites_or_resumes) {
    for (const bool resumes : {false, true}) {
        std::filesystem::remove(path);
        test::write_text(path, "public");
        const FileHandle reader(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
        OutputFile output =
            (resumes ? OutputFile::resume(path) : OutputFile::overwrite(path, Secrecy::owner_only)).value();
        ASSERT_TRUE(!resumes || output.continue_after(3));
        EXPECT_EQ(mode_of(resumes ? path : output.temporary_path()), 0600U);
        ASSERT_TRUE(output.write(view_of("secret")) && output.commit());
        EXPECT_EQ(content(), resumes ? "pubsecret" : "secret");
        EXPECT_EQ(test::read_text("/proc/self/fd/" + std::to_string(reader.get())), "public");
    }
}

TEST_F(OutputFileTest, overwriting_follows_a_link_and_keeps_the_mode_of_a_public_file) {
    std::filesystem::create_symlink("out", directory / "link");
    ASSERT_TRUE(overwrite_file(directory / "link", view_of("first"), Secrecy::open_to_all));
    EXPECT_EQ(mode_of(path), 0644U);
    ASSERT_EQ(::chmod(path.c_str(), 0660), 0);
    ASSERT_TRUE(overwrite_file(directory / "link", view_of("2nd"), Secrecy::open_to_all));
    EXPECT_EQ(content(), "2nd");
    EXPECT_EQ(mode_of(path), 0660U);
}

TEST_F(OutputFileTest, overwriting_writes_through_a_pipe_or_a_descriptor) {
    ASSERT_EQ(::mkfifo((directory / "pipe").c_str(), 0600), 0);
    const FileHandle pipe(::open((directory / "pipe").c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    ASSERT_TRUE(overwrite_file(directory / "pipe", view_of("piped"), Secrecy::owner_only));
    std::array<char, 16> buffer{};
    EXPECT_EQ(::read(pipe.get(), buffer.data(), buffer.size()), 5);

    const FileHandle redirected(::creat(path.c_str(), 0644));
    const std::string name = "/proc/self/fd/" + std::to_string(redirected.get());
    ASSERT_TRUE(overwrite_file(name, view_of("redirected"), Secrecy::owner_only));
    EXPECT_EQ(test::read_text(name), "redirected");
    EXPECT_EQ(mode_of(path), 0600U);
}

TEST_F(OutputFileTest, a_file_in_a_read_only_directory_is_overwritten_in_place_by_one_writer_at_a_time) {
    if (::geteuid() == 0) {
        GTEST_SKIP() << "root can write to every directory";
    }
    test::write_text(path, "a longer text");
    ASSERT_EQ(::chmod(directory.path().c_str(), 0500), 0);
    Result<OutputFile> output = OutputFile::overwrite(path, Secrecy::open_to_all);
    EXPECT_FALSE(overwrite_file(path, view_of("other"), Secrecy::open_to_all));
    EXPECT_TRUE(output && output->write(view_of("new")) && output->commit());
    EXPECT_EQ(content(), "new");
    EXPECT_EQ(::chmod(directory.path().c_str(), 0700), 0);
}

TEST_F(OutputFileTest, a_resumable_file_has_one_writer_at_a_time) {
    {
        OutputFile first = OutputFile::create_resumable(path).value();
        ASSERT_TRUE(first.write(view_of("kept, cut")));
        const Result<OutputFile> second = OutputFile::resume(path);
        ASSERT_FALSE(second);
        EXPECT_EQ(second.error().code, Errc::conflict);
    }
    OutputFile resumed = OutputFile::resume(path).value();
    ASSERT_TRUE(resumed.continue_after(4) && resumed.write(view_of("!")) && resumed.commit());
    EXPECT_EQ(content(), "kept!");
}

TEST_F(OutputFileTest, a_growing_file_that_another_writer_has_replaced_cannot_be_committed) {
    OutputFile growing = OutputFile::overwrite(path, Secrecy::owner_only).value();
    ASSERT_TRUE(growing.commit() && growing.write(view_of("first")) && growing.commit());
    ASSERT_TRUE(overwrite_file(path, view_of("second"), Secrecy::owner_only));
    ASSERT_TRUE(growing.write(view_of(" and more")));
    const Result<void> committed = growing.commit();
    ASSERT_FALSE(committed);
    EXPECT_EQ(committed.error().code, Errc::conflict);
    EXPECT_EQ(content(), "second");
}

}  // namespace
}  // namespace loyal
