#include "client/membership/change_request.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/members/awaited_replica.h"
#include "cli/members/change_text.h"
#include "cli/terminal/replica_numbers.h"
#include "client/membership/change_risks.h"
#include "client/membership/member_status.h"
#include "config/assemble.h"
#include "config/epochs.h"
#include "crypto/identity.h"
#include "tests/unit/consensus/replica_ids.h"

namespace loyal::cli {
namespace {

using testing::HasSubstr;

class CliMembershipChangeRequest : public testing::Test {
 protected:
    [[nodiscard]] static config::Description party(std::uint8_t number) {
        crypto::initialize();
        const std::string name = "org-" + std::to_string(number);
        return {name, crypto::Identity::from_seed({number, 0}).public_key(),
                config::address_at(name + ".example", 7400).value(),
                crypto::Identity::from_seed({number, 1}).public_key()};
    }
    [[nodiscard]] static config::Cluster founded_by(std::uint8_t parties) {
        config::Parties all;
        for (std::uint8_t number = 0; number < parties; ++number) {
            all.replicas.push_back(party(number));
        }
        return config::assemble_cluster(all, {}).value();
    }
    [[nodiscard]] consensus::Configuration now() const { return cluster_.membership().configuration(); }
    [[nodiscard]] Answer<std::optional<consensus::Configuration>> granted() const {
        return next_configuration(cluster_, now(), now().approvers, cluster_.timers, request_)
            .transform_error([this](const client::ChangeRefusal& each) { return failure_of_change(cluster_, each); });
    }
    [[nodiscard]] consensus::Configuration next() const { return granted().value().value(); }
    [[nodiscard]] std::string refusal() const { return granted() ? "" : granted().error().message; }
    void enter_next_epoch() {
        consensus::Membership membership = cluster_.membership();
        membership.enter(
            std::make_shared<const consensus::EpochCertificate>(consensus::EpochCertificate{{}, {next(), {}, {}}, {}}));
        cluster_ = config::in_epoch(cluster_, membership);
        request_ = {};
    }

    config::Cluster cluster_ = founded_by(4);
    client::ChangeRequest request_;
};

TEST_F(CliMembershipChangeRequest,
       replacing_a_member_keeps_its_replica_id_and_swaps_its_admin_in_the_list_of_change_approvers) {
    request_.replace = {{2_id, party(9)}};
    EXPECT_EQ(next().members[2], (consensus::Member{2, "org-9", party(9).key, party(9).address.value()}));
    EXPECT_EQ(next().members[1], now().members[1]);
    EXPECT_EQ(approver_names(next()), "org-0-admin, org-1-admin, org-3-admin, org-9-admin");
    request_.keep_approvers = true;
    EXPECT_EQ(next().approvers, now().approvers);
    request_.keep_approvers = false;
    request_.replace[0].second.admin_key.reset();
    EXPECT_EQ(next().approvers, now().approvers);
}

TEST_F(CliMembershipChangeRequest,
       replacing_a_member_revokes_the_approver_role_of_its_admin_even_after_the_member_was_renamed) {
    request_.replace = {{2_id, party(8)}};
    request_.replace[0].second.admin_key.reset();
    enter_next_epoch();
    request_.replace = {{2_id, party(9)}};
    EXPECT_EQ(approver_names(next()), "org-0-admin, org-1-admin, org-3-admin, org-9-admin");
}

TEST_F(CliMembershipChangeRequest,
       replacing_a_member_revokes_the_approver_role_of_its_admin_even_after_an_admin_key_rotation) {
    request_.approvers = now().approvers;
    for (consensus::Approver& each : *request_.approvers) {
        each = each.name == "org-2-admin" ? consensus::Approver{"fresh", party(8).key} : each;
    }
    enter_next_epoch();
    request_.replace = {{2_id, party(9)}};
    EXPECT_EQ(approver_names(next()), "org-0-admin, org-1-admin, org-3-admin, org-9-admin");
}

TEST_F(CliMembershipChangeRequest, adding_a_member_adds_no_change_approver_if_the_cluster_has_a_single_central_admin) {
    cluster_.clients = {{"admin", party(8).key, config::right_admin}};
    cluster_.approvals = 0;
    request_.add = {party(9)};
    EXPECT_EQ(approver_names(next()), "admin");
    EXPECT_EQ(next().approvals, 1);
}

TEST_F(CliMembershipChangeRequest, rotating_a_replica_key_changes_nothing_else_in_the_cluster_configuration) {
    request_.replace = {{1_id, {"1", party(9).key, party(9).address, {}, {}, party(1).key}}};
    consensus::Configuration expected = now().successor();
    expected.members[1].key = party(9).key;
    EXPECT_EQ(next(), expected);
    request_.replace[0].first = 2_id;
    EXPECT_THAT(refusal(), HasSubstr("next key of replica 1"));
}

TEST_F(CliMembershipChangeRequest,
       adding_members_raises_the_required_number_of_admin_approvals_if_it_equaled_the_quorum_size) {
    request_.add = {party(4), party(5), party(6)};
    EXPECT_EQ(next().approvals, 5);
    EXPECT_EQ(next().unused_number, 7);
    cluster_.approvals = 2;
    EXPECT_EQ(next().approvals, 2);
    EXPECT_TRUE(warnings_of_change(cluster_.fault_model, now(), next()).empty());
    request_.settings["approvals"] = 7;
    EXPECT_THAT(warnings_of_change(cluster_.fault_model, now(), next()), testing::ElementsAre(HasSubstr("every")));
    request_.settings["approvals"] = 256 + 3;
    EXPECT_THAT(refusal(), HasSubstr("259 approvals from 7"));
}

TEST_F(CliMembershipChangeRequest, a_membership_change_that_lowers_fault_tolerance_requires_an_explicit_option) {
    cluster_ = founded_by(7);
    request_.remove = {6_id};
    EXPECT_EQ(granted().error().code, "fewer_faults");
    request_.fewer_faults = true;
    EXPECT_EQ(next().unused_number, 7);
    request_.remove = {0_id, 2_id, 4_id, 6_id};
    EXPECT_EQ(granted().error().code, "too_few");
}

TEST_F(CliMembershipChangeRequest,
       a_new_member_cannot_take_the_address_of_an_existing_member_unless_that_member_is_removed) {
    config::Description twin = party(9);
    twin.address = consensus::Address{"ORG-1.example", 7500, 1, 2};
    request_.add = {twin};
    EXPECT_THAT(refusal(), HasSubstr("replicas 1 and 4 would both have port 7500"));
    request_.remove = {1_id};
    EXPECT_EQ(refusal(), "");
    request_.add[0].name = "org-0";
    EXPECT_THAT(refusal(), HasSubstr("the name org-0"));
}

TEST_F(CliMembershipChangeRequest, requesting_a_membership_change_that_is_already_applied_yields_no_new_configuration) {
    request_.add = {party(3)};
    request_.replace = {{2_id, party(2)}};
    request_.move = {{1_id, party(1).address.value()}};
    request_.settings["window"] = cluster_.window;
    EXPECT_EQ(granted().value(), std::nullopt);
}

TEST_F(CliMembershipChangeRequest, missing_approvals_of_a_membership_change_are_not_reported_as_a_replica_problem) {
    const auto problem_in = [](const char* json) {
        return client::member_status_of({consensus::ReplicaId(0), true, json, ""}).problem;
    };
    EXPECT_EQ(problem_in(R"({"change":{"waits_for":[],"problem":"it has 2 of 3 approvals"}})"), "");
    EXPECT_EQ(problem_in(R"({"change":{"waits_for":[0],"problem":"the disk is full"}})"), "the disk is full");
}

TEST_F(CliMembershipChangeRequest, a_cluster_setting_reported_by_only_one_replica_is_ignored) {
    const auto said = [](std::uint16_t number, const char* json) {
        return client::member_status_of({consensus::ReplicaId(number), true, json, ""});
    };
    std::vector<MemberStatus> members{said(0, R"({"settings":{"window":3}})"), said(1, R"({"settings":7,"epoch":1})"),
                                      said(2, "[]")};
    EXPECT_EQ(configuration_in_force(cluster_, members).window, cluster_.window);
    EXPECT_EQ(confirming(cluster_, members), ReplicaNumbers{0_id});
    members.push_back(said(3, R"({"settings":{"window":3}})"));
    EXPECT_EQ(configuration_in_force(cluster_, members).window, 3U);
}

TEST(CliLearnerProgress, learner_catch_up_progress_is_shown_in_bytes_and_a_malformed_status_is_escaped_or_ignored) {
    const auto awaited = [](const std::string& learner) {
        return awaited_learner(
            client::member_status_of({consensus::ReplicaId(0), true, R"({"learner":)" + learner + "}", ""}));
    };
    EXPECT_EQ(awaited(R"({"reason":"copying","bytes":2048,"bytes_left":5})").why,
              "is copying the state, 2.0 KiB received, about 5 B left");
    const AwaitedReplica forged = awaited(R"({"reason":"peer_port","detail":"\u001b[2J\ndone","bytes":-1})");
    EXPECT_THAT(forged.why, HasSubstr("open its peer port"));
    EXPECT_EQ(forged.why.find_first_of("\x1b\n"), std::string::npos);
    EXPECT_FALSE(forged.bytes);
    for (const char* learner : {"null", "[1]", R"({"reason":7})", R"({"reason":"unheard of"})"}) {
        EXPECT_EQ(awaited(learner).reason, "other_release");
    }
}

TEST_F(CliMembershipChangeRequest, fault_tolerance_after_a_membership_change_accounts_for_remaining_faulty_replicas) {
    using health::FaultKind;
    cluster_ = founded_by(7);
    request_.remove = {4_id, 5_id, 6_id};
    request_.fewer_faults = true;
    request_.replace = {{0_id, party(9)}};
    request_.move = {{1_id, party(10).address.value()}};
    const auto spare = [&](const health::Faults& faulty) {
        return client::tolerance_after(cluster_.fault_model, now(), next(), faulty).spare;
    };
    EXPECT_EQ(spare({{0_id, FaultKind::convicted}, {1_id, FaultKind::missing}, {6_id, FaultKind::missing}}), 1);
    EXPECT_EQ(spare({{1_id, FaultKind::convicted}}), 0);
    EXPECT_EQ(spare({{2_id, FaultKind::clock}, {3_id, FaultKind::missing}}), -1);
    EXPECT_EQ(differences(cluster_, now(), next(), {{3_id, FaultKind::missing}}).back(),
              "n = 4, tolerates 0 while replica 3 is down or faulty (f = 1): previously n = 7, tolerating 1");
}

TEST_F(CliMembershipChangeRequest,
       a_membership_change_warns_if_too_few_remaining_approvers_have_proven_possession_of_their_keys) {
    request_.replace = {{2_id, party(9)}};
    const auto key = [](std::uint8_t number) { return party(number).admin_key.value(); };
    EXPECT_EQ(client::unproven_approvers_warning(now(), next(), {key(0)}, {}), "");
    EXPECT_EQ(client::unproven_approvers_warning(now(), next(), {key(0), key(1), key(3)}, {}), "");
    EXPECT_THAT(client::unproven_approvers_warning(now(), next(), {key(0), key(1), key(2)}, {}),
                HasSubstr("not shown: org-3-admin, org-9-admin"));
    EXPECT_EQ(client::unproven_approvers_warning(now(), next(), {key(0), key(1), key(2)}, {key(9)}), "");
}

}  // namespace
}  // namespace loyal::cli
