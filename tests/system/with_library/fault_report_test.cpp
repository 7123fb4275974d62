// Compares the statements of `loyal fault report` with the replicas' message traces, which are recorded separately.
#include <gmock/gmock.h>

#include <fmt/format.h>
#include <future>
#include <regex>
#include <set>

#include "client/library/loyalkv.h"
#include "tests/system/cluster.h"

namespace loyal::system_test {
namespace {

using nlohmann::json;
using Replicas = std::set<int>;

// Returns the groups of the first match, or fails the test and returns groups that hold "0".
std::vector<std::string> groups_of(const std::string& text, const std::string& pattern) {
    const std::regex regex(pattern);
    std::smatch found;
    EXPECT_TRUE(std::regex_search(text, found, regex)) << pattern << " in " << text;
    return found.empty() ? std::vector<std::string>(regex.mark_count() + 1, "0")
                         : std::vector<std::string>(found.begin(), found.end());
}

Replicas replicas_named(const std::string& phrase) {
    Replicas replicas;
    for (const char each : phrase) {
        if (each >= '0' && each <= '9') {
            replicas.insert(each - '0');
        }
    }
    return replicas;
}

class FaultReportAgainstTrace : public testing::Test {
 protected:
    void SetUp() override {
        cluster.up();
        ASSERT_EQ(cluster.loyal({"put", "k", "first", "--timeout", "60s"}).exit, 0);
        admin = client::Client::open(cluster.directory(), "admin").value();
    }

    void inject(int replica, const std::string& behavior) {
        ASSERT_EQ(cluster.loyal({"traitor", std::to_string(replica), behavior}).exit, 0);
        trace_from_now();
    }
    void trace_from_now() {
        const auto now = std::chrono::steady_clock::now().time_since_epoch();
        since_us = std::chrono::duration_cast<std::chrono::microseconds>(now).count();
    }

    // Returns the traitor's section as soon as its `list` has an entry of this kind.
    json await_section(const std::string& list, const std::string& kind, const std::vector<std::string>& command) {
        json section;
        EXPECT_TRUE(eventually([&] {
            (void)cluster.loyal(command);
            section = json::parse(cluster.loyal({"fault", "report", "-w", "json"}).out)["traitors"][0];
            return std::ranges::any_of(section[list], [&](const json& each) { return each["kind"] == kind; });
        })) << section;
        return section;
    }

    // Returns the replicas whose trace has an entry in `list` since `since_us` that `matches`.
    Replicas traced(const std::string& list, const std::function<bool(const json&)>& matches) {
        Replicas replicas;
        for (std::uint16_t id = 0; id < 4; ++id) {
            json page{{"more", true}};
            for (std::int64_t from_us = since_us; page["more"];) {
                std::promise<std::string> response;
                admin->control(consensus::ReplicaId(id), fmt::format("trace since={}", from_us),
                               [&](const Result<std::string>& text) { response.set_value(text.value_or("")); });
                page = json::parse(response.get_future().get());
                if (std::ranges::any_of(page[list], matches)) {
                    replicas.insert(id);
                }
                from_us = page["messages"].empty() ? from_us : page["messages"].back()["us"].get<std::int64_t>();
            }
        }
        return replicas;
    }

    static bool is(const json& entry, const std::string& direction, const std::string& kind) {
        return entry["dir"] == direction && entry["kind"] == kind;
    }

    ClusterOfProcesses cluster{{"--experiments"}};
    std::unique_ptr<client::Client> admin;
    std::int64_t since_us = 0;
};

TEST_F(FaultReportAgainstTrace, the_recipients_votes_commits_and_new_primary_after_an_equivocation_match) {
    const int traitor = cluster.await_primary();
    inject(traitor, "equivocate");
    (void)await_section("stopped_by", "votes", {"put", "k", "second", "--timeout", "20s"});
    const json section = await_section("observed", "primary", {"status"});
    const auto sent = groups_of(section["actions"][0]["text"], R"(height (\d+) in view (\d+).* A \((\w+).* B \((\w+))");
    const auto story =
        groups_of(section["story"].dump(), R"(Replica (\d) proposed block A.* to (.*), and block B.* to )"
                                           R"((.*)\.","Block A got (\d) .* block B got (\d) [^"]*",)"
                                           R"("(Replicas? .*) committed)");
    const int height = std::stoi(sent[1]), view = std::stoi(sent[2]);
    EXPECT_EQ(std::stoi(story[1]), traitor);
    for (const std::size_t block : {0U, 1U}) {
        const auto names_block = [&](const json& entry) {
            return entry["view"] == view && entry["height"] == height &&
                   entry["detail"].get<std::string>().find(sent[3 + block]) != std::string::npos;
        };
        EXPECT_EQ(replicas_named(story[2 + block]), traced("messages", [&](const json& entry) {
                      return is(entry, "received", "PROPOSE") && entry["peer"] == traitor && names_block(entry);
                  }));
        EXPECT_EQ(std::stoul(story[4 + block]), traced("messages", [&](const json& entry) {
                                                    return is(entry, "sent", "VOTE") && names_block(entry);
                                                }).size());
    }
    EXPECT_THAT(replicas_named(story[6]),
                testing::IsSubsetOf(traced("executed", [&](const json& entry) { return entry["height"] >= height; })));
    const int primary = std::stoi(groups_of(section["observed"].dump(), R"(with replica (\d) as primary)")[1]);
    EXPECT_THAT(traced("messages", [](const json& entry) { return is(entry, "sent", "NEW-VIEW"); }),
                testing::Contains(primary));
}

TEST_F(FaultReportAgainstTrace, the_false_and_the_correct_result_and_their_senders_match) {
    const int traitor = (cluster.await_primary() + 3) % 4;
    inject(traitor, "stale-reads");
    // The traitor repeats the first result that it has sent in full.
    ASSERT_TRUE(eventually([&] {
        (void)cluster.loyal({"get", "k", "--responses"});
        return traced("clients",
                      [](const json& entry) { return is(entry, "answered", "READ_REPLY") && entry["says"] == "first"; })
            .contains(traitor);
    }));
    ASSERT_EQ(cluster.loyal({"put", "k", "second", "--timeout", "60s"}).exit, 0);
    trace_from_now();
    const json section = await_section("stopped_by", "replies", {"get", "k", "--responses"});
    const auto story =
        groups_of(fmt::format("{} {} {}", section["story"][0].get<std::string>(),
                              section["story"][1].get<std::string>(), section["story"][2].get<std::string>()),
                  R"re(answered a read with "(.*)" instead of "(.*)"\. The false result came from 1 replica,)re"
                  R"re(.*\. (.*) answered with the correct result)re");
    const auto senders_of = [&](const std::string& value) {
        return traced("clients",
                      [&](const json& entry) { return is(entry, "answered", "READ_REPLY") && entry["says"] == value; });
    };
    EXPECT_EQ(story[1], "first");
    EXPECT_EQ(story[2], "second");
    EXPECT_EQ(senders_of(story[1]), Replicas{traitor});
    EXPECT_THAT(replicas_named(story[3]), testing::IsSubsetOf(senders_of(story[2])));
}

TEST_F(FaultReportAgainstTrace, withheld_votes_did_not_arrive_and_the_others_committed_without_them) {
    const int traitor = (cluster.await_primary() + 3) % 4;
    inject(traitor, "silent");
    const json section = await_section("stopped_by", "quorum", {"put", "k", "second", "--timeout", "20s"});
    const auto story = groups_of(section["story"].dump(), R"(withheld (?:votes|one vote)[^,]* from replicas? \d.*",)"
                                                          R"("(Replicas? .*) went on to commit a block at height )"
                                                          R"((\d+) without its vote)");
    const int height = std::stoi(story[2]);
    EXPECT_THAT(replicas_named(story[1]),
                testing::IsSubsetOf(traced("executed", [&](const json& entry) { return entry["height"] >= height; })));
    const Replicas voters =
        traced("messages", [&](const json& entry) { return is(entry, "sent", "VOTE") && entry["height"] >= height; });
    EXPECT_EQ(voters.size(), 3U);
    EXPECT_FALSE(voters.contains(traitor));
}

}  // namespace
}  // namespace loyal::system_test
