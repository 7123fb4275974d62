// The commands of experiments as a user types them, without anybody who serves: what is understood (exit 3: nobody
// answers), what is refused (2) and who may not (5).
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "cli/experiment/net_words.h"
#include "faults/control.h"
#include "faults/notation.h"
#include "tests/unit/consensus/replica_ids.h"

namespace loyal::cli::experiments {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

using Words = std::vector<std::string>;

struct Ran {
    int exit = 0;
    std::string out, error;
};

Ran loyal(const Words& arguments) {
    ::testing::internal::CaptureStdout();
    ::testing::internal::CaptureStderr();
    Ran ran;
    ran.exit = run(arguments);
    (void)std::fflush(stdout);
    ran.out = ::testing::internal::GetCapturedStdout();
    ran.error = ::testing::internal::GetCapturedStderr();
    return ran;
}

class CliFaultInjectionCommands : public ::testing::Test {
 protected:
    CliFaultInjectionCommands() {
        std::string pattern = (fs::temp_directory_path() / "loyal-cli-XXXXXX").string();
        directory_ = ::mkdtemp(pattern.data());
        ::unsetenv("LOYAL_CLUSTER");
        ::unsetenv("LOYAL_KEY");
        init("with", {"--experiments"});
    }
    ~CliFaultInjectionCommands() override {
        std::error_code ignored;
        fs::remove_all(directory_, ignored);
    }
    void init(const std::string& name, const Words& options) {
        Words words = {"cluster", "init", (directory_ / name).string(), "--base-port", "0"};
        words.insert(words.end(), options.begin(), options.end());
        ASSERT_EQ(loyal(words).exit, 0);
    }
    [[nodiscard]] Ran told(const Words& words, const std::string& name = "with") const {
        Words all = {"--cluster", (directory_ / name).string(), "--timeout", "300ms"};
        all.insert(all.end(), words.begin(), words.end());
        return loyal(all);
    }
    fs::path directory_;
};

TEST_F(CliFaultInjectionCommands, deeply_nested_files_are_refused_before_they_are_parsed) {
    std::string key;
    for (int part = 0; part < 100'000; ++part) {
        key += "a.";
    }
    const std::string toml = (directory_ / "deep.toml").string();
    const std::string json = (directory_ / "deep.json").string();
    std::ofstream(toml) << key << "a = 1\n";
    std::ofstream(json) << R"({"format":)" << std::string(300'000, '[') << std::string(300'000, ']') << R"(,"kind":1})";
    EXPECT_THAT(loyal({"lab", "run", toml}).error, HasSubstr("dotted parts"));
    EXPECT_THAT(loyal({"--cluster", toml, "get", "k"}).error, HasSubstr("dotted parts"));
    EXPECT_THAT(told({"evidence", "verify", json}).error, HasSubstr("not an evidence file"));
}

TEST_F(CliFaultInjectionCommands,
       valid_fault_injection_commands_are_parsed_and_report_a_stopped_cluster_as_unreachable) {
    for (const Words& words : {Words{"fault", "set", "0", "none"},
                               {"fault", "set", "0", "byzantine", "silent", "clock-lie=-1h"},
                               {"fault", "set", "0,2", "crash-stop", "--after", "5s"},
                               {"fault", "set", "all", "crash-recovery", "--every", "10s", "--down", "3s"},
                               {"fault", "clear"},
                               {"fault", "clear", "2"},
                               {"traitor", "0", "equivocate", "mute-to=1,2"},
                               {"net", "drop", "0", "1", "30%"},
                               {"net", "delay", "all", "all", "20ms", "--jitter", "5ms"},
                               {"net", "duplicate", "0", "1,2", "0.5", "--one-way"},
                               {"net", "reorder", "0", "clients", "1"},
                               {"net", "rate", "0", "1", "64kB/s"},
                               {"net", "cut", "0", "1", "--one-way"},
                               {"net", "partition", "0,1", "/", "2,3"},
                               {"net", "partition", "0/1,2", "--one-way"},
                               {"net", "isolate", "3"},
                               {"net", "heal"},
                               {"net", "heal", "0", "1"},
                               {"clock", "2", "offset", "-5s"},
                               {"clock", "2", "offset=-5s"},
                               {"clock", "2", "drift", "-200ppm"},
                               {"clock", "2", "freeze"},
                               {"clock", "all", "mend"},
                               {"pause", "1", "2s"},
                               {"disk", "1", "slow", "20ms"},
                               {"disk", "1", "rot", "8"},
                               {"disk", "1", "rot"},
                               {"disk", "0,1", "full"}}) {
        const Ran ran = told(words);
        EXPECT_EQ(ran.exit, 3) << ::testing::PrintToString(words) << ran.error;
        EXPECT_THAT(ran.error, HasSubstr("is unreachable")) << ::testing::PrintToString(words);
    }
}

TEST_F(CliFaultInjectionCommands, invalid_fault_injection_commands_are_refused_before_any_request_is_sent) {
    const std::vector<std::pair<Words, const char*>> bad = {
        {{"fault", "set", "0", "silly"}, "silly"},
        {{"fault", "set", "4", "silent"}, "there is no replica 4"},
        {{"fault", "set", "zero", "silent"}, "zero"},
        {{"fault", "set", "0,0", "silent"}, "twice"},
        {{"fault", "set", "0", "silent", "--after", "5s"}, "--after"},
        {{"fault", "set", "0", "crash-stop", "--every", "5s"}, "--every"},
        {{"fault", "set", "0", "crash-stop", "--after", "soon"}, "soon"},
        {{"fault", "set", "0"}, "required"},
        {{"fault", "set", "0", "mute-to=9"}, "there is no replica 9"},
        {{"fault", "set", "0", "mute-to=0,1"}, "Byzantine replica itself"},
        {{"fault", "set", "0", "collude=7"}, "there is no replica 7"},
        {{"fault", "clear", "9"}, "there is no replica 9"},
        {{"traitor", "0,1,2,3,4,5,6", "silent"}, "7 replicas were listed, but this cluster has only 4"},
        {{"traitor", "0", "crash-stop", "--every", "5s"}, "--every"},
        {{"traitor", "0", "corrupt-bits=2"}, "corrupt-bits"},
        {{"net", "drop", "0", "1", "130%"}, "130%"},
        {{"net", "drop", "0", "4", "30%"}, "there is no replica 4"},
        {{"net", "drop", "0", "0", "30%"}, "no connection"},
        {{"net", "delay", "0", "1", "20"}, "20"},
        {{"net", "delay", "0", "1", "20ms", "--jitter", "x"}, "x"},
        {{"net", "delay", "0", "1", "2h"}, "too long"},
        {{"net", "rate", "0", "1", "fast"}, "fast"},
        {{"net", "cut", "0"}, "required"},
        {{"net", "partition", "0,1"}, "two groups"},
        {{"net", "partition", "0,1", "/", "1,2"}, "two groups"},
        {{"net", "partition", "0", "/", "5"}, "there is no replica 5"},
        {{"net", "partition", "0", "/"}, "not a replica ID"},
        {{"net", "isolate", "x"}, "x"},
        {{"net", "heal", "0"}, "both ends"},
        {{"net", "explode"}, "unknown command `loyal net explode`"},
        {{"clock", "1", "offset"}, "unit"},
        {{"clock", "1", "offset", "5"}, "unit"},
        {{"clock", "1", "forward", "5s"}, "forward"},
        {{"clock", "1", "mend", "5s"}, "mend"},
        {{"clock", "5", "mend"}, "there is no replica 5"},
        {{"pause", "1", "2h"}, "1h"},
        {{"pause", "1", "long"}, "long"},
        {{"disk", "1", "burn"}, "burn"},
        {{"disk", "1", "slow"}, "duration"},
        {{"disk", "1", "rot", "-1"}, "rot"},
    };
    for (const auto& [words, named] : bad) {
        const Ran ran = told(words);
        EXPECT_EQ(ran.exit, 2) << ::testing::PrintToString(words) << ran.error;
        EXPECT_THAT(ran.error, HasSubstr(named)) << ::testing::PrintToString(words);
        EXPECT_EQ(ran.out, "") << ::testing::PrintToString(words);
    }
}

TEST_F(CliFaultInjectionCommands, fault_injection_commands_exit_with_code_5_if_the_cluster_has_not_enabled_them) {
    init("without", {});
    for (const Words& words : {Words{"fault", "set", "0", "silent"},
                               {"fault", "clear"},
                               {"traitor", "0", "silent"},
                               {"net", "heal"},
                               {"net", "show"},
                               {"net", "cut", "0", "1"},
                               {"clock", "0", "mend"},
                               {"pause", "0", "1s"},
                               {"disk", "0", "mend"}}) {
        const Ran ran = told(words, "without");
        EXPECT_EQ(ran.exit, 5) << ::testing::PrintToString(words) << ran.error;
        EXPECT_THAT(ran.error, HasSubstr("--experiments"));
    }
    const Ran ran = told({"-w", "json", "net", "heal"}, "without");
    EXPECT_EQ(ran.exit, 5);
    EXPECT_EQ(nlohmann::json::parse(ran.error)["error"]["exit"], 5);
}

TEST_F(CliFaultInjectionCommands, the_fault_injection_help_lists_the_byzantine_behaviours) {
    const Ran ran = loyal({"traitor", "--help"});
    EXPECT_EQ(ran.exit, 0);
    for (const char* behaviour : {"equivocate", "mute-to=IDS", "corrupt-bits=P", "wrong-execution"}) {
        EXPECT_THAT(ran.out, HasSubstr(behaviour));
    }
}

// ---- The arguments of `loyal net`

const ReplicaNumbers four_replicas = {0_id, 1_id, 2_id, 3_id};

TEST(CliNetworkFaultArguments, network_faults_apply_in_both_directions_by_default) {
    EXPECT_THAT(*links_between("0", "1", false, four_replicas), ElementsAre(NetLink{0_id, 1_id}, NetLink{1_id, 0_id}));
    EXPECT_THAT(*links_between("0", "1", true, four_replicas), ElementsAre(NetLink{0_id, 1_id}));
    EXPECT_THAT(*links_between("0", "1,2", true, four_replicas), ElementsAre(NetLink{0_id, 1_id}, NetLink{0_id, 2_id}));
    EXPECT_EQ(links_between("all", "all", false, four_replicas)->size(), 12U);
    EXPECT_EQ(links_between("0", "all", false, four_replicas)->size(), 6U);
    EXPECT_THAT(*links_between("0,3", "clients", false, four_replicas),
                ElementsAre(NetLink{0_id, std::nullopt}, NetLink{3_id, std::nullopt}));
}

TEST(CliNetworkFaultArguments, a_partition_cuts_between_groups_and_nowhere_else) {
    EXPECT_EQ(links_of_partition({"0,1", "/", "2,3"}, false, four_replicas)->size(), 8U);
    EXPECT_THAT(*links_of_partition({"0/1"}, false, four_replicas),
                ElementsAre(NetLink{0_id, 1_id}, NetLink{1_id, 0_id}))
        << "2 and 3 hear all: a partial partition";
    EXPECT_THAT(*links_of_partition({"1", "/", "0", "/2"}, true, four_replicas),
                ElementsAre(NetLink{0_id, 2_id}, NetLink{1_id, 0_id}, NetLink{1_id, 2_id}));
}

TEST(CliNetworkFaultArguments, percentages_and_rates_are_parsed_with_their_units) {
    EXPECT_DOUBLE_EQ(*faults::parse_link_share("30%"), 0.3);
    EXPECT_DOUBLE_EQ(*faults::parse_link_share("0.25"), 0.25);
    EXPECT_DOUBLE_EQ(*faults::parse_link_share("0"), 0);
    for (const char* bad : {"", "%", "30", "1.5", "-1%", "nan", "30%%", "0.3x"}) {
        EXPECT_FALSE(faults::parse_link_share(bad)) << bad;
    }
    EXPECT_EQ(*faults::parse_link_rate("65536"), 65'536U);
    EXPECT_EQ(*faults::parse_link_rate("64kB/s"), 64'000U);
    EXPECT_EQ(*faults::parse_link_rate("64KiB"), 65'536U);
    EXPECT_EQ(*faults::parse_link_rate("1.5MB/s"), 1'500'000U);
    EXPECT_EQ(*faults::parse_link_rate("unlimited"), 0U);
    for (const char* bad : {"", "kB/s", "-1", "5", "1e99", "64kb/s", "nan", "64 kB/s"}) {
        EXPECT_FALSE(faults::parse_link_rate(bad)) << bad;
    }
}

TEST(CliNetworkFaultArguments, identical_network_faults_from_one_replica_to_several_peers_are_merged_into_one_command) {
    const faults::LinkFault lossy{.drop = 0.3}, cut{.cut = true};
    const std::vector<Order> orders = orders_for({{{0_id, 1_id}, lossy},
                                                  {{0_id, 2_id}, lossy},
                                                  {{0_id, 3_id}, cut},
                                                  {{0_id, std::nullopt}, lossy},
                                                  {{1_id, 0_id}, {}}});
    std::vector<std::string> lines;
    for (const Order& order : orders) {
        lines.push_back(std::to_string(order.replica) + ": " + order.line);
        EXPECT_TRUE(faults::parse_control(order.line, 4)) << order.line;
    }
    EXPECT_THAT(lines,
                ElementsAre("0: net to=clients drop=0.3", "0: net to=1,2 drop=0.3", "0: net to=3 cut", "1: net to=0"));
}

TEST(CliNetworkFaultArguments, network_faults_in_a_response_are_parsed_and_malformed_ones_are_rejected) {
    const auto faults = faults_of_answer(
        2_id, R"({"from":2,"links":[{"to":0,"fault":"drop=0.5"},{"to":"clients","fault":""}],"held_bytes":0})");
    ASSERT_TRUE(faults);
    EXPECT_EQ(faults->at({2_id, 0_id}).drop, 0.5);
    EXPECT_TRUE(faults->at({2_id, std::nullopt}).none());
    for (const char* bad : {"", "[]", "{}", R"({"links":[1]})", R"({"links":[{"to":-1,"fault":""}]})",
                            R"({"links":[{"to":1,"fault":"lots"}]})"}) {
        EXPECT_FALSE(faults_of_answer(2_id, bad)) << bad;
    }
}

}  // namespace
}  // namespace loyal::cli::experiments
