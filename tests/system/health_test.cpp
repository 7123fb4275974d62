// Healthy means that a write commits now: what `loyal status` and GET /health say is held against a write.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <thread>

#include "tests/system/cluster.h"

namespace loyal::system_test {
namespace {

using nlohmann::json;
using ::testing::AnyOf;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

// The same setting in the file of every replica that starts from now on.
void set_history(const ClusterOfProcesses& cluster, const std::string& revisions) {
    const auto file = cluster.directory() / "cluster.toml";
    std::string text = read_text(file);
    const std::string name = "\nhistory_revisions = ";
    const std::size_t value = text.find(name) + name.size();
    ASSERT_GT(value, name.size()) << text;
    text.replace(value, text.find_first_of(" \n", value) - value, revisions);
    write_text(file, text);
}

void restart(ClusterOfProcesses& cluster, int id) {
    ASSERT_EQ(cluster.down({"--only", std::to_string(id)}).exit, 0);
    (void)cluster.loyal({"cluster", "up", "--only", std::to_string(id), "--timeout", "5s"});
}

bool has_reason(const json& row, const std::string& name) {
    return row["reasons"].is_array() && std::any_of(row["reasons"].begin(), row["reasons"].end(),
                                                    [&name](const json& reason) { return reason["name"] == name; });
}

TEST(ClusterHealthReport,
     with_one_of_four_replicas_down_status_reports_that_writes_commit_but_no_further_fault_is_tolerated) {
    ClusterOfProcesses cluster;
    cluster.up();
    EXPECT_TRUE(eventually([&] {
        const Ran ran = cluster.loyal({"status"});
        return ran.exit == 0 && ran.out.find("\nhealthy: 4 replicas") != std::string::npos;
    })) << cluster.loyal({"status"}).out;
    cluster.kill((cluster.await_primary() + 1) % 4);
    const Ran ran = cluster.loyal({"status"});
    EXPECT_EQ(ran.exit, 0);
    EXPECT_THAT(ran.out, HasSubstr("writes commit, and no further fault is tolerated: 3 of 4 replicas take part"));
    EXPECT_EQ(ran.out.find("healthy:"), std::string::npos) << ran.out;
    EXPECT_EQ(cluster.loyal({"put", "k", "v"}).exit, 0);
    const json status = cluster.status();
    EXPECT_EQ(status["healthy"], true);
    EXPECT_EQ(status["f"], 1);
    EXPECT_EQ(status["tolerates"], 0);
}

TEST(ClusterHealthReport, without_a_quorum_status_is_unhealthy_and_reports_missing_peer_connections) {
    ClusterOfProcesses cluster;
    cluster.up();
    cluster.kill(0);
    cluster.kill(1);
    const Ran ran = cluster.loyal({"status"});
    EXPECT_EQ(ran.exit, 1);
    EXPECT_THAT(ran.out, HasSubstr("NOT HEALTHY, writes cannot commit"));
    EXPECT_TRUE(eventually([&] { return has_reason(cluster.status_of(3), "links"); })) << cluster.status().dump(1);
    EXPECT_EQ(cluster.status_of(3)["healthy"], false);
    EXPECT_THAT(cluster.loyal({"put", "k", "v", "--timeout", "2s"}).exit, AnyOf(3, 4));
}

// It does everything right, and its heartbeats say that it takes no part.
TEST(ClusterHealthReport, status_stays_healthy_if_a_working_primary_falsely_reports_that_it_is_not_voting) {
    ClusterOfProcesses cluster({"--experiments"});
    cluster.up();
    const int primary = cluster.await_primary();
    ASSERT_EQ(cluster.loyal({"traitor", std::to_string(primary), "play-dead"}).exit, 0);
    std::this_thread::sleep_for(7s);  // a reason for alarm is one after 5 s
    EXPECT_EQ(cluster.loyal({"put", "k", "v"}).exit, 0);
    const Ran ran = cluster.loyal({"status"});
    EXPECT_EQ(ran.exit, 0) << ran.out;
    EXPECT_THAT(ran.out, HasSubstr("4 of 4 replicas take part"));
    for (int id = 0; id < 4; ++id) {
        EXPECT_EQ(cluster.status_of(id)["healthy"], true) << cluster.status_of(id).dump(1);
    }
}

// Two of four with another history_revisions would compute another state: nobody could commit for long.
TEST(ClusterHealthReport, status_reports_mismatched_settings_during_a_rolling_restart) {
    ClusterOfProcesses cluster;
    cluster.up();
    ASSERT_EQ(cluster.loyal({"put", "k", "v"}).exit, 0);
    set_history(cluster, "1000");
    restart(cluster, 3);
    const std::string why = "replica 3 has history_revisions 1000, this replica has 100000";
    EXPECT_TRUE(eventually([&] { return has_reason(cluster.status_of(0), "settings"); })) << cluster.status().dump(1);
    EXPECT_TRUE(eventually(
        [&] { return cluster.loyal({"status"}).out.find("3 of 4 replicas take part") != std::string::npos; }));
    const Ran one = cluster.loyal({"status"});
    EXPECT_EQ(one.exit, 0) << one.out;
    EXPECT_THAT(one.out, HasSubstr(why));
    EXPECT_THAT(one.out, HasSubstr("copy the correct cluster.toml"));
    EXPECT_THAT(one.out, HasSubstr("3 of 4 replicas take part"));
    EXPECT_EQ(cluster.loyal({"put", "k", "w"}).exit, 0);
    EXPECT_TRUE(eventually([&] { return cluster.log_of(0).find(why) != std::string::npos; }));

    restart(cluster, 2);
    EXPECT_TRUE(eventually([&] { return cluster.loyal({"status"}).exit == 1; })) << cluster.status().dump(1);
    EXPECT_THAT(cluster.loyal({"put", "k", "x", "--timeout", "2s"}).exit, AnyOf(3, 4));
    const std::string log = cluster.log_of(0);
    EXPECT_EQ(log.find(why, log.find(why) + 1), std::string::npos) << "each reason is one line";

    // The remedy is the one that was named.
    restart(cluster, 1);
    restart(cluster, 0);
    EXPECT_TRUE(eventually([&] { return cluster.loyal({"put", "k", "y", "--timeout", "2s"}).exit == 0; }, 30s));
    EXPECT_TRUE(
        eventually([&] { return cluster.loyal({"status"}).out.find("\nhealthy: 4") != std::string::npos; }, 30s))
        << cluster.loyal({"status"}).out;
}

}  // namespace
}  // namespace loyal::system_test
