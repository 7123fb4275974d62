// Imports and exports that are cut short, and go on.
#include <signal.h>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/system/cluster.h"
#include "tests/system/terminal.h"

namespace loyal::system_test {
namespace {

namespace fs = std::filesystem;
using nlohmann::json;
using ::testing::HasSubstr;

// In key order, as export writes them.
std::string records(std::size_t count) {
    std::string text;
    for (std::size_t i = 0; i < count; ++i) {
        char line[80];
        std::snprintf(line, sizeof line, "key-%07zu\tvalue %zu \\x{09} \\x{5c} \xC3\xA4 \\x{ff}\n", i, i * i);
        text += line;
    }
    return text;
}

class CliImportExportResumeTest : public ::testing::Test {
 protected:
    CliImportExportResumeTest() { cluster_.up(); }

    // Waits until the state says that some, but not all, is stored.
    [[nodiscard]] bool under_way() const {
        return eventually([&] {
            const json state = json::parse(read_text(state_), nullptr, false);
            return state.is_object() && state["line"] > 0;
        });
    }
    void expect_round_trip(const std::string& text) const {
        const Ran exported = cluster_.loyal({"export"});
        EXPECT_EQ(exported.exit, 0) << exported.error;
        EXPECT_TRUE(exported.out == text) << exported.out.size() << " bytes came back of " << text.size();
    }

    ClusterOfProcesses cluster_;
    std::string input_ = cluster_.path("in.tsv");
    std::string state_ = cluster_.path("import.state");
};

TEST_F(CliImportExportResumeTest, a_killed_import_resumes_after_the_last_line_recorded_in_its_progress_file) {
    const std::string text = records(100'000);
    write_text(input_, text);
    const auto import = cluster_.start_loyal({"import", input_, "--resume", state_});
    ASSERT_TRUE(under_way());
    import->signal(SIGKILL);
    EXPECT_EQ(import->finish().exit, 128 + SIGKILL);
    const json state = json::parse(read_text(state_));
    ASSERT_LT(state["line"], 100'000);
    // What the state says is stored is stored.
    const std::uint64_t stored = std::stoull(cluster_.loyal({"get", "--prefix", "", "--count"}).out);
    EXPECT_GE(stored, state["line"].get<std::uint64_t>());
    EXPECT_EQ(state["offset"], records(state["line"].get<std::size_t>()).size());
    const Ran resumed = cluster_.loyal({"import", input_, "--resume", state_, "-w", "json"});
    ASSERT_EQ(resumed.exit, 0) << resumed.error;
    EXPECT_EQ(json::parse(resumed.out)["resumed_after_line"], state["line"]);
    EXPECT_EQ(json::parse(resumed.out)["records"].get<std::uint64_t>(), 100'000 - state["line"].get<std::uint64_t>());
    EXPECT_FALSE(fs::exists(state_)) << "nothing is left to go on with";
    expect_round_trip(text);
}

TEST_F(CliImportExportResumeTest, a_killed_csv_import_resumes_only_with_the_same_parsing_options) {
    std::string sheet = "key;value\r\n";
    std::string text;
    for (int i = 100'000; i < 200'000; ++i) {
        sheet += std::to_string(i) + ";\"two\nlines\"\r\n";
        text += std::to_string(i) + "\ttwo\\x{0a}lines\n";
    }
    write_text(input_, sheet);
    const auto import = cluster_.start_loyal({"import", input_, "--resume", state_});
    ASSERT_TRUE(under_way());
    import->signal(SIGKILL);
    ASSERT_EQ(import->finish().exit, 128 + SIGKILL);
    EXPECT_THAT(cluster_.loyal({"import", input_, "--resume", state_, "--no-header"}).error,
                HasSubstr("it was begun without --no-header"));
    EXPECT_THAT(cluster_.loyal({"import", input_, "--resume", state_}).out, HasSubstr("resumed after record "));
    expect_round_trip(text);
}

TEST_F(CliImportExportResumeTest, an_import_resumes_after_an_interrupt_or_a_lost_quorum) {
    const std::string text = records(60'000);
    write_text(input_, text);
    const auto interrupted = cluster_.start_loyal({"import", input_, "--resume", state_});
    ASSERT_TRUE(under_way());
    interrupted->signal(SIGINT);
    const Ran first = interrupted->finish();
    EXPECT_EQ(first.exit, 4) << first.error;
    EXPECT_THAT(first.error, HasSubstr("interrupted: "));
    EXPECT_THAT(first.error, HasSubstr("run the same command again to resume"));
    const std::uint64_t line = json::parse(read_text(state_))["line"];

    const auto alone = cluster_.start_loyal({"import", input_, "--resume", state_, "--timeout", "2s"});
    ASSERT_TRUE(eventually([&] {
        const json state = json::parse(read_text(state_), nullptr, false);
        return state.is_object() && state["line"] > line;
    }));
    const std::vector<pid_t> stopped = {cluster_.pid_of(1), cluster_.pid_of(2)};
    for (const pid_t pid : stopped) {
        ::kill(pid, SIGSTOP);
    }
    const Ran second = alone->finish();
    EXPECT_EQ(second.exit, 4) << second.error;
    EXPECT_THAT(second.error, HasSubstr("are stored; run the same command again"));
    for (const pid_t pid : stopped) {
        ::kill(pid, SIGCONT);
    }
    const Ran third = cluster_.loyal({"import", input_, "--resume", state_});
    EXPECT_EQ(third.exit, 0) << third.error;
    EXPECT_THAT(third.out, HasSubstr("resumed after line "));
    expect_round_trip(text);
}

TEST_F(CliImportExportResumeTest, an_import_resumes_with_a_corrected_file_but_not_with_a_different_one) {
    // What an interrupted import leaves.
    write_text(input_, records(60'000));
    const auto import = cluster_.start_loyal({"import", input_, "--resume", state_});
    ASSERT_TRUE(under_way());
    import->signal(SIGINT);
    ASSERT_EQ(import->finish().exit, 4);
    const std::string left = read_text(state_);
    const json state = json::parse(left);
    const std::size_t stored = state["offset"];
    const auto refused = [&](const std::string& why) {
        const Ran ran = cluster_.loyal({"import", input_, "--resume", state_});
        EXPECT_EQ(ran.exit, 2);
        EXPECT_THAT(ran.error, HasSubstr(why));
    };
    std::string changed = records(60'000);
    changed[changed.rfind("value", stored)] = 'X';
    write_text(input_, changed);
    refused("bytes already imported");
    write_text(input_, records(state["line"].get<std::size_t>() / 2));
    refused("bytes already imported");
    EXPECT_EQ(read_text(state_), left);
    json foreign = state;
    foreign["cluster_id"] = "another";
    write_text(state_, foreign.dump());
    refused("it was written for a different cluster");
    write_text(state_, "a\t1\n");
    refused("is not a usable import state file");
    EXPECT_EQ(read_text(state_), "a\t1\n") << "somebody's file is left alone";

    // Behind what is stored anything may be different: a bad line is found, corrected, and the import goes on.
    write_text(state_, left);
    write_text(input_, records(60'000).substr(0, stored) + "no tab\n");
    refused("line " + std::to_string(state["line"].get<std::uint64_t>() + 1) + ": no tab");
    write_text(input_, records(60'000).substr(0, stored) + "z\tcorrected\n");
    EXPECT_EQ(cluster_.loyal({"import", input_, "--resume", state_}).out.substr(0, 18), "1 records imported");
    EXPECT_EQ(cluster_.get("z"), "corrected");
}

TEST_F(CliImportExportResumeTest, import_reports_a_truncated_line_and_stores_nothing_after_it) {
    write_text(input_, "a\t1\nb\t2\nc\tcut sho");
    const Ran file = cluster_.loyal({"import", input_});
    EXPECT_EQ(file.exit, 2);
    EXPECT_THAT(file.error, HasSubstr("line 3: the line does not end with a newline"));
    EXPECT_THAT(file.error, HasSubstr("0 records were stored"));
    EXPECT_EQ(cluster_.loyal({"get", "--prefix", "", "--count"}).out, "0\n");
    const std::string shell_line = "printf 'a\\t1\\nb\\t2\\n{\"key\\nd\\t4\\n' | " +
                                   (program_directory() / "loyal").string() + " --cluster " +
                                   cluster_.directory().string() + " import -";
    const Ran piped = run({"/bin/sh", "-c", shell_line});
    EXPECT_EQ(piped.exit, 4);
    EXPECT_THAT(piped.error, HasSubstr("line 3: no tab"));
    EXPECT_THAT(piped.error, HasSubstr("only the 2 records before this line were imported"));
    EXPECT_EQ(cluster_.loyal({"get", "--prefix", "", "--keys-only"}).out, "a\nb\n");
    write_text(cluster_.path("cut.jsonl"), "{\"key\":\"x\",\"value\":\"1\"}\n{\"key\":\"y\",\"val");
    EXPECT_THAT(cluster_.loyal({"import", cluster_.path("cut.jsonl")}).error, HasSubstr("line 2: not a JSON object"));
}

TEST_F(CliImportExportResumeTest, an_export_resumes_after_its_last_complete_record) {
    const std::string text = records(20'000);
    write_text(input_, text);
    ASSERT_EQ(cluster_.loyal({"import", input_}).exit, 0);
    const std::string out = cluster_.path("out.tsv");
    {
        const auto killed = cluster_.start_loyal({"export", out});
        ASSERT_TRUE(eventually([&] {
            std::error_code ignored;
            return fs::exists(out) && fs::file_size(out, ignored) > 0;
        }));
        killed->signal(SIGKILL);
        (void)killed->finish();
    }
    EXPECT_EQ(cluster_.loyal({"export", out}).exit, 2) << "it is there already";
    if (fs::exists(out + ".loyal-resume")) {  // The export may have finished before the signal.
        ASSERT_EQ(cluster_.loyal({"export", out, "--resume"}).exit, 0);
    }
    EXPECT_TRUE(read_text(out) == text);
}

TEST_F(CliImportExportResumeTest, progress_is_shown_only_on_a_terminal) {
    write_text(input_, records(30'000));
    const Ran quiet = cluster_.loyal({"import", input_});
    EXPECT_EQ(quiet.exit, 0);
    EXPECT_EQ(quiet.error, "");
    Terminal terminal(
        {(program_directory() / "loyal").string(), "--cluster", cluster_.directory().string(), "import", input_}, {});
    EXPECT_TRUE(terminal.shows("% ")) << terminal.screen();
    EXPECT_EQ(terminal.finish(std::chrono::seconds(60)), 0);
    EXPECT_THAT(terminal.screen(), ::testing::ContainsRegex("iB/s, [0-9:]+ left"));
    EXPECT_THAT(terminal.screen(), HasSubstr("30000 records imported"));
}

}  // namespace
}  // namespace loyal::system_test
