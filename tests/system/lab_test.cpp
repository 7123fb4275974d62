// `loyal lab` end to end, with real processes: verdicts, files, exit codes, and nothing left running.
#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>

#include "tests/system/cluster.h"
#include "tests/system/process.h"
#include "tests/system/scratch.h"

namespace loyal::system_test {
namespace {

namespace fs = std::filesystem;
using testing::HasSubstr;
using Json = nlohmann::json;

// A folder for the run's files and for the clusters' temporary ones.
class FaultLabEndToEnd : public testing::Test {
 protected:
    FaultLabEndToEnd() {
        std::string pattern = (scratch_directory() / "lab-XXXXXX").string();
        directory_ = ::mkdtemp(pattern.data());
        fs::create_directory(directory_ / "tmp");
    }
    ~FaultLabEndToEnd() override {
        std::error_code ignored;
        fs::remove_all(directory_, ignored);
    }
    [[nodiscard]] Process::Options options() const {
        Process::Options all;
        all.environment["TMPDIR"] = (directory_ / "tmp").string();
        return all;
    }
    [[nodiscard]] std::vector<std::string> command(const std::vector<std::string>& words) const {
        std::vector<std::string> all = {(program_directory() / "loyal").string(), "lab"};
        all.insert(all.end(), words.begin(), words.end());
        if (words.front() == "run") {
            all.insert(all.end(), {"--seed", std::to_string(test_seed())});
        }
        return all;
    }
    Ran lab(const std::vector<std::string>& words) const {
        return run(command(words), options(), std::chrono::seconds(90));
    }
    [[nodiscard]] std::string out() const { return (directory_ / "out").string(); }
    [[nodiscard]] Json verdict() const { return Json::parse(read_text(directory_ / "out" / "verdict.json")); }
    [[nodiscard]] std::string scenario(const std::string& rest) const {
        const fs::path path = directory_ / "mine.toml";
        write_text(path, "title = \"t\"\nparagraph = \"p\"\n[times]\nbefore = 1\nduring = 2\nafter = 1.5\n" + rest);
        return path.string();
    }
    // Every cluster's folder is gone, so every replica's data folder is free.
    [[nodiscard]] bool left_nothing() const { return fs::is_empty(directory_ / "tmp"); }

    fs::path directory_;
};

// The primary rotates every 1.5 s, so replica 0 mutates in both roles. LOYAL_MUTATE_SECONDS (up to 600) sets how long.
TEST_F(FaultLabEndToEnd,
       history_stays_linearizable_while_a_byzantine_replica_mutates_its_messages_across_view_changes) {
    const char* asked = std::getenv("LOYAL_MUTATE_SECONDS");
    const int seconds = asked != nullptr ? std::stoi(asked) : 4;
    const fs::path path = directory_ / "mutate.toml";
    write_text(path, fmt::format(R"(title = "t"
paragraph = "p"
timers = {{tenure_ms = 1500}}
times = {{before = 1, during = {}, after = 1.5}}
step = [{{at = 1, fault = "0 byzantine mutate"}}]
expect = {{view_changes = {{min = {}}}}}
)",
                                 seconds, std::max(1, seconds / 10)));
    const Ran ran =
        run(command({"run", path.string(), "--out", out()}), options(), std::chrono::seconds(90 + 2 * seconds));
    ASSERT_EQ(ran.exit, 0) << ran.out << ran.error;
    const Json result = verdict();
    EXPECT_EQ(result["agreement"], true);
    EXPECT_EQ(result["linearizable"], true);
    EXPECT_EQ(result["durable"], true);
    EXPECT_EQ(result["live"], true);
    EXPECT_GT(result["ops"], result["phases"]["before"]["ok"]) << "operations must complete after the fault began";
    if (asked != nullptr) {
        fmt::print("{}", ran.out);
    }
}

TEST_F(FaultLabEndToEnd, equivocating_primary_is_convicted_and_safety_holds) {
    const Ran ran = lab({"run", "equivocating-primary", "--out", out()});
    EXPECT_EQ(ran.exit, 0) << ran.out << ran.error;
    const Json result = verdict();
    EXPECT_EQ(result["verdict"], "as-expected");
    EXPECT_EQ(result["seed"], test_seed());
    EXPECT_EQ(result["agreement"], true);
    EXPECT_EQ(result["linearizable"], true);
    EXPECT_EQ(result["durable"], true);
    EXPECT_GT(result["ops"], result["phases"]["before"]["ok"]) << "operations must complete after the fault began";
    EXPECT_FALSE(result["evidence"].empty());
    std::ifstream history(directory_ / "out" / "history.jsonl");
    std::size_t lines = 0;
    for (std::string line; std::getline(history, line); ++lines) {
        EXPECT_TRUE(Json::parse(line).contains("call")) << line;
    }
    EXPECT_GE(lines, result["ops"].get<std::size_t>());
    EXPECT_TRUE(left_nothing());

    // The stored run renders again, to the same page.
    const std::string page = read_text(directory_ / "out" / "report.html");
    EXPECT_THAT(page, HasSubstr("A primary that tells two stories"));
    fs::remove(directory_ / "out" / "report.html");
    EXPECT_EQ(lab({"report", out()}).exit, 0);
    EXPECT_FALSE(read_text(directory_ / "out" / "report.html").empty());
}

TEST_F(FaultLabEndToEnd, more_than_f_byzantine_replicas_violate_safety_and_the_report_locates_the_violation) {
    const Ran ran = lab({"run", "one-traitor-too-many", "--out", out(), "-w", "json"});
    EXPECT_EQ(ran.exit, 0) << ran.out << ran.error;
    const Json result = verdict();
    EXPECT_EQ(result["verdict"], "as-expected");
    ASSERT_FALSE(result["violations"].empty());
    EXPECT_TRUE(result["violations"][0]["height"].is_number() || result["violations"][0]["key"].is_string());
    EXPECT_EQ(Json::parse(ran.out), result);
}

TEST_F(FaultLabEndToEnd, every_replica_loses_power_and_nothing_acknowledged_is_lost) {
    const Ran ran = lab({"run", "power-cut", "--out", out()});
    EXPECT_EQ(ran.exit, 0) << ran.out << ran.error;
    EXPECT_EQ(verdict()["durable"], true);
    EXPECT_TRUE(left_nothing());
}

TEST_F(FaultLabEndToEnd, a_run_exits_with_1_and_gives_the_reason_if_an_expected_safety_violation_does_not_occur) {
    // Nothing at all is done to this cluster.
    const Ran ran = lab({"run", scenario("[expect]\nviolated = [\"agreement\"]\n"), "--out", out()});
    EXPECT_EQ(ran.exit, 1) << ran.out << ran.error;
    EXPECT_EQ(verdict()["verdict"], "violated");
    EXPECT_THAT(verdict()["reasons"].dump(), HasSubstr("a violation of agreement was expected"));
}

TEST_F(FaultLabEndToEnd, an_interrupted_run_fails_and_cleans_up_its_replicas) {
    Process process(command({"run", scenario("[workload]\nclients = 2\n"), "--out", out()}), options());
    ASSERT_TRUE(eventually([&] { return !left_nothing(); }));
    process.signal(SIGINT);
    EXPECT_EQ(process.finish().exit == 0, false);
    EXPECT_TRUE(left_nothing());
}

TEST_F(FaultLabEndToEnd, bad_input_is_refused_before_anything_starts) {
    EXPECT_EQ(lab({"run", "equivocating-primari"}).exit, 2);
    EXPECT_THAT(lab({"run", "equivocating-primari"}).error, HasSubstr("equivocating-primary"));
    const Ran typo = lab({"run", scenario("[[step]]\nat = 1\nfault = \"0 byzantine slient\"\n")});
    EXPECT_EQ(typo.exit, 2);
    EXPECT_THAT(typo.error, testing::AllOf(HasSubstr("mine.toml"), HasSubstr("slient"), HasSubstr("silent")));
    EXPECT_EQ(lab({"run", scenario("[[step]]\nat = 1\nfault = \"0,1,2,3,4,5,6 byzantine silent\"\n")}).exit, 2);
    EXPECT_EQ(lab({"run", "crash-stop-restart-refused", "--sim"}).exit, 2);
    EXPECT_EQ(lab({"report", out()}).exit, 2);
    EXPECT_TRUE(left_nothing());
}

TEST_F(FaultLabEndToEnd, list_shows_every_scenario) {
    const Ran ran = lab({"list", "-w", "json"});
    EXPECT_EQ(ran.exit, 0);
    EXPECT_GE(Json::parse(ran.out).size(), 50U);
}

}  // namespace
}  // namespace loyal::system_test
