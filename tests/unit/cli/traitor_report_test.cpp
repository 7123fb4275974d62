// The report of `loyal fault report`, from responses that real replicas rarely or never send.
#include "cli/experiment/traitor_report.h"

#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

#include "tests/unit/consensus/replica_ids.h"

namespace loyal::cli {
namespace {

using ::testing::HasSubstr;

// Each text holds the fields of one replica's response.
nlohmann::ordered_json first_traitor_of(const std::vector<std::string>& responses) {
    ClusterActivity cluster{consensus::Quorum::of(consensus::FaultModel::byzantine, 4), {}, {}};
    std::uint16_t id = 0;
    for (const std::string& fields : responses) {
        cluster.replicas[MemberNumber{id++}] =
            parse_activity(R"({"now_ms": 9, )" + fields + "}", {0_id, 1_id, 2_id, 3_id}).value();
    }
    return traitor_report(cluster)["traitors"][0];
}

std::string block_record(const std::string& voted, const std::string& committed) {
    return R"("heights": [{"height": 5, "voted": [")" + voted + R"("], "committed": ")" + committed + R"("}])";
}

constexpr const char* equivocating_replica = R"("heights": [{"height": 5, "voted": ["a", "b"]}],
    "traitor": {"actions": [{}], "false_proposals": [{"height": 5, "original": "a",
                "versions": [{"id": "a", "to": [1]}, {"id": "b", "to": [2, 3]}]}]})";

TEST(CliByzantineFaultReport,
     an_equivocation_is_reported_as_defeated_only_if_all_committing_replicas_chose_the_same_block) {
    const auto with_commits = [](const std::string& first, const std::string& rest) {
        return first_traitor_of(
            {equivocating_replica, block_record("a", first), block_record("b", rest), block_record("b", rest)});
    };
    EXPECT_EQ(with_commits("b", "b")["stopped_by"][0]["text"],
              "at height 5 in view 0, A got 2 of 3 votes needed (replicas 0 and 1); B got 3 of 3 votes needed "
              "(replicas 0, 2 and 3); replicas 1, 2 and 3 committed B");
    EXPECT_TRUE(with_commits("", "")["stopped_by"].empty());
    EXPECT_TRUE(with_commits("a", "b")["stopped_by"].empty());
    EXPECT_EQ(with_commits("a", "b")["not_stopped"][0]["kind"], "disagreement");
}

TEST(CliByzantineFaultReport, a_byzantine_replica_is_not_blamed_for_a_divergence_that_preceded_its_first_misbehavior) {
    const auto harm_since = [](const std::string& ms) {
        return first_traitor_of({R"("traitor": {"actions": [{}], "first_action_ms": )" + ms + "}",
                                 block_record("a", "a"), block_record("b", "b")})["not_stopped"]
            .size();
    };
    EXPECT_EQ(harm_since("0"), 1U);
    EXPECT_EQ(harm_since("5"), 0U);
}

TEST(CliByzantineFaultReport,
     a_vote_tally_is_reported_as_incomplete_if_a_replica_has_evicted_its_record_of_that_height) {
    const auto traitor = first_traitor_of(
        {equivocating_replica, R"("heights": [{"height": 900}])", block_record("b", "b"), block_record("b", "b")});
    EXPECT_THAT(traitor.dump(), ::testing::AllOf(HasSubstr("incomplete"), ::testing::Not(HasSubstr("votes needed"))));
}

TEST(CliByzantineFaultReport,
     an_injected_equivocation_is_shown_as_waiting_for_the_primary_role_only_on_a_backup_replica) {
    const std::string traitor = R"("traitor": {"behaviours": ["equivocate"]}, "primary": )";
    EXPECT_EQ(first_traitor_of({traitor + "0"})["waiting_for"][0], "a write");
    EXPECT_EQ(first_traitor_of({traitor + "2"})["waiting_for"][0],
              "its turn as primary (now replica 2), and then a write");
}

TEST(CliByzantineFaultReport, oversized_fields_and_control_characters_in_a_replica_response_are_truncated_and_escaped) {
    for (const std::string& text : {std::string(), std::string("[1]"), std::string(100'000, '[')}) {
        EXPECT_FALSE(parse_activity(text, {0_id}).has_value());
    }
    const auto traitor =
        first_traitor_of({R"("heights": [1, {"voted": 2}], "results": {}, "reactions": [null],
        "traitor": {"set_ms": 99, "false_proposals": [[]], "false_results": [7], "fault": "\u001b\n)" +
                          std::string(100'000, 'x') + R"(", "actions": [{"peers": [1, 9, 65538, -1, "2"]}]})"});
    EXPECT_THAT(traitor["fault"].get<std::string>(), ::testing::StartsWith("\\x1"));
    EXPECT_EQ(traitor["actions"].back()["peers"].dump(), "[1]");
    EXPECT_EQ(traitor["age_ms"], 0);
    EXPECT_LT(traitor.dump().size(), 2'000U);
}

}  // namespace
}  // namespace loyal::cli
