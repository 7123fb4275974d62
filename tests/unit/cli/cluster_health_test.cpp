#include "cli/cluster/cluster_health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace loyal::cli {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr consensus::FaultModel byzantine = consensus::FaultModel::byzantine;
const consensus::Quorum four = consensus::Quorum::of(byzantine, 4);

Json answers(std::size_t n) {
    Json rows = Json::array();
    for (std::size_t id = 0; id < n; ++id) {
        rows.push_back({{"id", id}, {"reachable", true}, {"role", id == 0 ? "primary" : "backup"}});
        rows[id]["reasons"] = Json::array();
        rows[id]["works_with"] = Json::array();
        for (std::size_t other = 0; other < n; ++other) {
            rows[id]["works_with"].push_back(other);
        }
    }
    return rows;
}

void hinder(Json& row, const char* what) {
    row["reasons"].push_back({{"name", "x"}, {"hinders", what}});
}

void refuse_writes(Json& row) {
    hinder(row, "writes");
    row["takes_writes"] = false;
}

std::string verdict_of(const Json& rows) {
    return verdict(cluster_health(four, rows), four, byzantine);
}

TEST(ClusterHealth, a_convicted_replica_counts_as_a_fault_while_writes_commit) {
    const ClusterHealth health = cluster_health(four, answers(4), {2});
    EXPECT_TRUE(health.writes_commit);
    EXPECT_EQ(verdict(health, four, byzantine),
              "writes commit, and no further fault is tolerated: 4 of 4 replicas take part, replica 2 is convicted, "
              "byzantine fault model, quorum 3");
    EXPECT_THAT(verdict(cluster_health(four, answers(4), {1, 2}), four, byzantine),
                HasSubstr("replicas 1 and 2 are convicted (MORE THAN TOLERATED"));
    EXPECT_EQ(cluster_health(consensus::Quorum::of(byzantine, 6), answers(6), {2}).tolerates, 0U);

    const consensus::Quorum seven = consensus::Quorum::of(byzantine, 7);
    Json rows = answers(7);
    rows[2]["reachable"] = false;
    EXPECT_EQ(cluster_health(seven, rows, {2}).tolerates, 1U) << "convicted and down is one fault";
    EXPECT_EQ(cluster_health(seven, rows, {3}).tolerates, 0U);
}

TEST(ClusterHealth, a_replica_whose_clock_disagrees_counts_as_a_fault) {
    for (const char* name : {"clock", "clocks", "clock_step"}) {
        Json rows = answers(4);
        rows[3]["reasons"].push_back({{"name", name}, {"hinders", "nothing"}});
        const bool disagrees = std::string_view(name) != "clock_step";
        EXPECT_EQ(cluster_health(four, rows).tolerates, disagrees ? 0U : 1U) << name;
        EXPECT_THAT(verdict_of(rows), HasSubstr(disagrees ? "1 of them with a clock that disagrees" : "healthy"));
    }
}

TEST(ClusterHealth, no_commit_is_promised_while_the_clocks_are_split) {
    Json rows = answers(4);
    const Json split = {{"name", "clocks"}, {"hinders", "nothing"}};
    rows[0]["reasons"].push_back(split);
    EXPECT_TRUE(cluster_health(four, rows).writes_commit) << "one replica may lie";
    rows[1]["reasons"].push_back(split);
    EXPECT_FALSE(cluster_health(four, rows).writes_commit);
    EXPECT_EQ(cluster_health(four, rows).tolerates, 0U);
    EXPECT_THAT(verdict_of(rows), StartsWith("NOT HEALTHY, writes may not commit: 4 of 4"));
}

TEST(ClusterHealth, healthy_is_said_only_when_everybody_takes_part) {
    Json rows = answers(4);
    EXPECT_EQ(verdict_of(rows), "healthy: 4 replicas, byzantine fault model, tolerates 1 faulty, quorum 3");
    rows[2]["reachable"] = false;
    EXPECT_EQ(verdict_of(rows),
              "writes commit, and no further fault is tolerated: 3 of 4 replicas take part, byzantine fault model, "
              "quorum 3");
    rows[1]["role"] = "recovering";
    EXPECT_EQ(verdict_of(rows),
              "NOT HEALTHY, writes cannot commit: 2 of 4 replicas take part, byzantine fault model, quorum 3");
    EXPECT_FALSE(cluster_health(four, rows).writes_commit);
}

TEST(ClusterHealth, who_gives_a_reason_that_hinders_does_not_count) {
    for (const char* what : {"part", "all"}) {
        Json rows = answers(4);
        hinder(rows[3], what);
        EXPECT_EQ(cluster_health(four, rows).taking_part, 3U) << what;
        EXPECT_EQ(cluster_health(four, rows).tolerates, 0U) << what;
    }
    Json rows = answers(4);
    hinder(rows[3], "nothing");
    EXPECT_EQ(cluster_health(four, rows).tolerates, 1U);
}

TEST(ClusterHealth, writes_need_a_quorum_that_takes_them) {
    Json rows = answers(4);
    refuse_writes(rows[0]);
    EXPECT_TRUE(cluster_health(four, rows).writes_commit);
    EXPECT_EQ(cluster_health(four, rows).tolerates, 0U);
    EXPECT_THAT(verdict_of(rows), StartsWith("writes commit, and no further fault is tolerated"));
    refuse_writes(rows[1]);
    for (Json& row : rows) {
        hinder(row, "writes");  // all know that too many refuse
    }
    EXPECT_FALSE(cluster_health(four, rows).writes_commit);
    EXPECT_THAT(verdict_of(rows), HasSubstr("4 of 4 replicas take part, 2 of them refuse writes"));
}

TEST(ClusterHealth, nobody_takes_part_by_its_own_word_alone) {
    Json rows = answers(4);
    for (const std::size_t honest : {0U, 1U, 2U}) {
        rows[honest]["works_with"] = {0, 1, 2};
    }
    EXPECT_EQ(cluster_health(four, rows).taking_part, 3U) << "replica 3 says that it does";
}

TEST(ClusterHealth, replicas_of_release_2c1d6a4_count_by_their_role) {
    Json rows = answers(4);
    for (Json& row : rows) {
        row.erase("reasons");
        row.erase("works_with");
    }
    EXPECT_EQ(cluster_health(four, rows).taking_part, 4U);
    rows[0]["works_with"] = {0, 1, 2, 3};
    EXPECT_EQ(cluster_health(four, rows).taking_part, 4U) << "one has been upgraded";
}

TEST(ClusterHealth, nonsense_is_no_part) {
    Json rows = answers(4);
    rows[0]["reasons"] = "all";
    rows[1]["reasons"] = {1, nullptr, {{"hinders", 7}}};
    rows[2]["works_with"] = {{"0", 1}};
    rows[3]["role"] = {"backup"};
    EXPECT_EQ(cluster_health(four, rows).taking_part, 3U);
}

TEST(ClusterHealth, no_more_faults_are_promised_than_the_model_has) {
    const consensus::Quorum six = consensus::Quorum::of(byzantine, 6);
    EXPECT_EQ(cluster_health(six, answers(6)).tolerates, 1U);
    const consensus::Quorum crash = consensus::Quorum::of(consensus::FaultModel::crash, 5);
    Json rows = answers(5);
    EXPECT_EQ(cluster_health(crash, rows).tolerates, 2U);
    rows[4]["reachable"] = false;
    EXPECT_EQ(cluster_health(crash, rows).tolerates, 1U);
    EXPECT_THAT(verdict(cluster_health(crash, rows), crash, consensus::FaultModel::crash),
                StartsWith("writes commit, and 1 further fault is tolerated: 4 of 5"));
}

}  // namespace
}  // namespace loyal::cli
