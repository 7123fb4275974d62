#include "health/cluster_health.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "crypto/identity.h"
#include "health/verdict.h"
#include "tests/unit/consensus/replica_ids.h"
#include "tests/unit/health/responses.h"

namespace loyal::health {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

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

void take_down(Json& rows, std::uint16_t id) {
    rows[id]["reachable"] = false;
    for (Json& row : rows) {
        row["silent_peers"].push_back(id);
    }
}

Json convicting(Json rows, const ReplicaIds& ids) {
    for (Json& row : rows) {
        row["epoch"] = 0;
        row["convicted"] = ids;
    }
    return rows;
}

ClusterHealth health_of(const Json& rows, consensus::FaultModel model = consensus::FaultModel::byzantine) {
    consensus::Membership members;
    members.fault_model = model;
    members.replicas.resize(rows.size());
    ReportedStatuses statuses;
    for (const Json& row : rows) {
        statuses.push_back(test::reported_status(row["id"], row.dump(), row["reachable"]));
    }
    return cluster_health(members, crypto::Ed25519Verifier(), statuses);
}

std::string verdict_of(const Json& rows) {
    return verdict(health_of(rows));
}

TEST(ClusterHealthAssessment, a_replica_proven_byzantine_reduces_the_reported_fault_tolerance) {
    EXPECT_EQ(verdict_of(convicting(answers(4), {2_id})),
              "writes commit, and no further fault is tolerated: 4 of 4 replicas take part, replica 2 is convicted, "
              "byzantine fault model, quorum 3");
    EXPECT_THAT(verdict_of(convicting(answers(4), {1_id, 2_id})), StartsWith("UNSAFE, results may be wrong"));
    EXPECT_EQ(health_of(convicting(answers(6), {2_id})).tolerates, 0U);

    Json rows = answers(7);
    take_down(rows, 2);
    EXPECT_EQ(health_of(convicting(rows, {2_id})).tolerates, 1U) << "convicted and down is one fault";
    EXPECT_EQ(health_of(convicting(rows, {3_id})).tolerates, 0U);
}

TEST(ClusterHealthAssessment, a_fork_is_reported_only_if_each_of_two_conflicting_state_digests_has_enough_replicas) {
    Json rows = answers(4);
    for (Json& row : rows) {
        row.update(Json::parse(R"({"executed": 9, "state_digest": "a9", "recent_digests": {"8": "a8"}})"));
    }
    rows[3]["recent_digests"]["8"] = "b8";
    EXPECT_EQ(health_of(rows).condition, Condition::healthy) << "its state has been repaired";
    rows[3]["state_digest"] = "b9";
    EXPECT_THAT(verdict_of(rows), StartsWith("writes commit, and no further fault is tolerated: reported states "
                                             "disagree at height 8 (replicas 0, 1 and 2 against replica 3)"));
    EXPECT_EQ(health_of(rows, consensus::FaultModel::crash).condition, Condition::forked);
    rows[2]["state_digest"] = "b9";
    EXPECT_THAT(verdict_of(rows), StartsWith("FORKED, results may be wrong: reported states disagree at height 9"));
}

TEST(ClusterHealthAssessment, a_severe_injected_fault_marks_the_replica_as_faulty_but_a_mild_one_does_not) {
    Json rows = answers(4);
    for (const char* fault : {"byzantine new-behaviour", "crash-stop --after 5000ms", "disk slow=1ms full",
                              "net to=0 cut; net to=1 drop=1", "clock offset=-5000ms", "disk slow=60000ms"}) {
        rows[3]["fault"] = fault;
        EXPECT_THAT(health_of(rows).faulty, ::testing::ElementsAre(::testing::Key(3))) << fault;
    }
    for (const char* fault : {"none", "net to=0,1,2 delay=50ms", "net to=0 cut", "disk slow=20ms", "clock offset=5ms",
                              ";; net; disk =; clock offset=-9223372036854775808ms"}) {
        rows[3]["fault"] = fault;
        EXPECT_EQ(health_of(rows).condition, Condition::healthy) << fault;
    }
}

TEST(ClusterHealthAssessment, a_replica_whose_clock_disagrees_counts_as_a_fault) {
    for (const char* name : {"clock", "clocks", "clock_step"}) {
        Json rows = answers(4);
        rows[3]["reasons"].push_back({{"name", name}, {"hinders", "nothing"}});
        const bool disagrees = std::string_view(name) != "clock_step";
        EXPECT_EQ(health_of(rows).tolerates, disagrees ? 0U : 1U) << name;
        EXPECT_THAT(verdict_of(rows), HasSubstr(disagrees ? "1 of them with a clock that disagrees" : "healthy"));
    }
}

TEST(ClusterHealthAssessment, the_cluster_is_unhealthy_if_f_plus_one_replicas_report_disagreeing_clocks) {
    Json rows = answers(4);
    const Json split = {{"name", "clocks"}, {"hinders", "nothing"}};
    rows[0]["reasons"].push_back(split);
    EXPECT_TRUE(health_of(rows).is_usable()) << "one replica may lie";
    rows[1]["reasons"].push_back(split);
    EXPECT_FALSE(health_of(rows).is_usable());
    EXPECT_EQ(health_of(rows).tolerates, 0U);
    EXPECT_THAT(verdict_of(rows), StartsWith("NOT HEALTHY, writes may not commit: 4 of 4"));
}

TEST(ClusterHealthAssessment, healthy_requires_all_replicas_to_participate) {
    Json rows = answers(4);
    EXPECT_EQ(verdict_of(rows), "healthy: 4 replicas, byzantine fault model, tolerates 1 faulty, quorum 3");
    take_down(rows, 2);
    EXPECT_EQ(verdict_of(rows),
              "writes commit, and no further fault is tolerated: 3 of 4 replicas take part, replica 2 is down or cut "
              "off, byzantine fault model, "
              "quorum 3");
    rows[1]["role"] = "recovering";
    EXPECT_EQ(verdict_of(rows),
              "NOT HEALTHY, writes cannot commit: 2 of 4 replicas take part, replica 2 is down or cut off, replica 1 "
              "is not voting (this cluster tolerates only 1), byzantine fault model, quorum 3");
    EXPECT_FALSE(health_of(rows).is_usable());
}

TEST(ClusterHealthAssessment, a_replica_that_reports_a_problem_blocking_consensus_is_not_listed_as_participating) {
    for (const char* what : {"part", "all"}) {
        Json rows = answers(4);
        hinder(rows[3], what);
        EXPECT_EQ(health_of(rows).taking_part.size(), 3U) << what;
        EXPECT_EQ(health_of(rows).tolerates, 0U) << what;
    }
    Json rows = answers(4);
    hinder(rows[3], "nothing");
    EXPECT_EQ(health_of(rows).tolerates, 1U);
}

TEST(ClusterHealthAssessment, writes_need_a_quorum_that_accepts_them) {
    Json rows = answers(4);
    refuse_writes(rows[0]);
    EXPECT_TRUE(health_of(rows).is_usable());
    EXPECT_EQ(health_of(rows).tolerates, 0U);
    EXPECT_THAT(verdict_of(rows), StartsWith("writes commit, and no further fault is tolerated"));
    refuse_writes(rows[1]);
    for (Json& row : rows) {
        hinder(row, "writes");  // all know that too many refuse
    }
    EXPECT_FALSE(health_of(rows).is_usable());
    EXPECT_THAT(verdict_of(rows), HasSubstr("4 of 4 replicas take part, 2 of them refuse writes"));
}

TEST(ClusterHealthAssessment, a_replica_is_listed_as_participating_in_consensus_only_if_its_peers_confirm_it) {
    Json rows = answers(4);
    for (const std::size_t honest : {0U, 1U, 2U}) {
        rows[honest]["works_with"] = {0, 1, 2};
    }
    EXPECT_EQ(health_of(rows).taking_part.size(), 3U) << "replica 3 says that it does";
}

TEST(ClusterHealthAssessment, replicas_of_an_old_release_without_health_fields_count_as_participating) {
    Json rows = answers(4);
    for (Json& row : rows) {
        row.erase("reasons");
        row.erase("works_with");
    }
    EXPECT_EQ(health_of(rows).taking_part.size(), 4U);
    rows[0]["works_with"] = {0, 1, 2, 3};
    EXPECT_EQ(health_of(rows).taking_part.size(), 4U) << "one has been upgraded";
}

TEST(ClusterHealthAssessment, a_replica_whose_status_has_a_malformed_role_field_is_not_listed_as_participating) {
    Json rows = answers(4);
    rows[0]["reasons"] = "all";
    rows[1]["reasons"] = {1, nullptr, {{"hinders", 7}}};
    rows[2]["works_with"] = {{"0", 1}};
    rows[3]["role"] = {"backup"};
    EXPECT_EQ(health_of(rows).taking_part.size(), 3U);
}

TEST(ClusterHealthAssessment, the_reported_fault_tolerance_never_exceeds_that_of_the_fault_model) {
    EXPECT_EQ(health_of(answers(6)).tolerates, 1U);
    const auto crash = consensus::FaultModel::crash;
    Json rows = answers(5);
    EXPECT_EQ(health_of(rows, crash).tolerates, 2U);
    take_down(rows, 4);
    EXPECT_EQ(health_of(rows, crash).tolerates, 1U);
    EXPECT_THAT(verdict(health_of(rows, crash)), StartsWith("writes commit, and 1 further fault is tolerated: 4 of 5"));
}

}  // namespace
}  // namespace loyal::health
