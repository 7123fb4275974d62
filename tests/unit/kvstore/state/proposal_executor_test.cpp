// Proposals that start no epoch (G24), through the state machine.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kvstore/state/storage_ledger.h"
#include "tests/unit/kvstore/state/shared_records.h"

namespace loyal::kvstore {
namespace {

class GovernanceProposals : public testing::Test {
 protected:
    GovernanceProposals() { cluster.enact({test::two_of("s/k")}); }
    ProposalStep putting(const std::string& value, std::uint64_t within_ms = 60'000) {
        return cluster.proposing({cluster.changing("s/k", value)}, within_ms);
    }
    Status propose(std::vector<Action> actions) { return cluster.status('x', cluster.proposing(std::move(actions))); }

    test::SharedRecords cluster;
};

TEST_F(GovernanceProposals, approvals_count_once_per_organization_and_survive_compaction_and_a_restart) {
    cluster.add_writer('x', 'p');
    const ProposalStep step = putting("1"), rival = putting("2");
    EXPECT_EQ(cluster.missing_after('x', step), 1U);
    EXPECT_EQ(cluster.missing_after('p', step), 1U);
    EXPECT_EQ(cluster.missing_after('p', test::approval_of(step)), 1U);
    EXPECT_THAT(cluster.keys_below(changes_prefix),
                testing::ElementsAre(string_of(step.key), string_of(step.key) + "/a"));
    EXPECT_EQ(cluster.missing_after('z', rival), 1U);
    cluster.enact({Compact{cluster.machine->revision()}});
    cluster.restart();
    EXPECT_FALSE(cluster.machine.value("s/k"));
    EXPECT_EQ(cluster.missing_after('y', test::approval_of(step)), 0U);
    EXPECT_EQ(cluster.machine.value("s/k"), "1");
    EXPECT_EQ(cluster.status('y', test::approval_of(step)), Status::not_found);
    EXPECT_EQ(cluster.status('y', test::approval_of(rival)), Status::mismatch);
    EXPECT_EQ(cluster.machine->governance()->epoch().value, 0U);
}

TEST_F(GovernanceProposals, a_query_reports_whether_an_approval_counts_or_has_lapsed) {
    cluster.add_writer('x', 'p');
    cluster.add('x', 'q', "a");
    const ProposalStep step = putting("1");
    const auto about = [&](const std::string& suffix, Revision at = {}) {
        return ApprovalQuery{bytes_of(string_of(step.key) + suffix), at};
    };
    const auto report = [&](const std::string& suffix) {
        return decode_approval_report(cluster.ask('y', about(suffix)).result).value();
    };
    EXPECT_EQ(cluster.missing_after('p', step), 1U);
    EXPECT_EQ(report("/a").state, ApprovalState::counted);
    EXPECT_EQ(cluster.status('q', about("/a")), Status::denied);
    EXPECT_EQ(cluster.status('y', about("/b")), Status::not_found);
    EXPECT_EQ(cluster.status('y', about("")), Status::not_found);
    EXPECT_EQ(cluster.status('y', about("/a", Revision(UINT64_MAX))), Status::future_revision);
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
    EXPECT_EQ(cluster.missing_after('y', step), 1U);
    cluster.enact({Compact{cluster.machine->revision()}});
    cluster.restart();
    EXPECT_EQ(report("/a").state, ApprovalState::lapsed);
    EXPECT_EQ(report("/b").state, ApprovalState::counted);
    EXPECT_TRUE(report("/b").is_own && !report("/a").is_own);
    EXPECT_EQ(cluster.missing_after('z', step), 0U);
    cluster.enact({test::rule_on("s/k", 0)});
    EXPECT_EQ(report("/a").state, ApprovalState::lapsed);
    EXPECT_EQ(report("/c").state, ApprovalState::counted);
}

TEST_F(GovernanceProposals, an_executed_proposal_needs_new_approvals_to_run_again) {
    const ProposalStep step = cluster.proposing({test::granting('z', "c", "a", right_read)});
    EXPECT_EQ(cluster.missing_after('z', step), 1U);
    EXPECT_EQ(cluster.missing_after('y', step), 0U);
    EXPECT_EQ(cluster.status('z', test::get("a")), Status::ok);
    EXPECT_EQ(cluster.status('x', RightRevoke{"z", bytes_of("a"), right_read}), Status::ok);
    EXPECT_EQ(cluster.missing_after('z', step), 1U);
    EXPECT_EQ(cluster.status('z', test::get("a")), Status::denied);
}

TEST_F(GovernanceProposals, approving_needs_permission_and_the_approval_of_a_removed_client_no_longer_counts) {
    cluster.add_writer('x', 'p');
    cluster.add('y', 'q', "b");
    const ProposalStep step = putting("1");
    EXPECT_EQ(cluster.status('q', step), Status::denied);
    EXPECT_EQ(cluster.status('p', cluster.proposing({test::rule_on("s/k", 0)})), Status::denied);
    EXPECT_EQ(cluster.missing_after('p', step), 1U);
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
    cluster.add_writer('y', 'p');
    EXPECT_EQ(cluster.missing_after('p', step), 1U) << "one key must not count for two organizations";
    EXPECT_EQ(cluster.missing_after('x', step), 0U);
}

TEST_F(GovernanceProposals, a_withdrawal_is_final_and_removes_only_one_approval) {
    cluster.enact({PrefixRule{bytes_of("s/k"), seal_approved, 3, {"a", "b", "c"}}});
    const ProposalStep step = putting("1");
    EXPECT_EQ(cluster.missing_after('x', step), 2U);
    EXPECT_EQ(cluster.status('y', test::withdrawal_of(step)), Status::not_found);
    EXPECT_EQ(cluster.missing_after('y', step), 1U);
    const Outcome withdrawn = cluster.by('x', test::withdrawal_of(step));
    EXPECT_EQ(withdrawn.status, Status::ok);
    EXPECT_TRUE(withdrawn.result.empty());
    // Version 9 keeps the proposal open, although it cannot get its approvals.
    EXPECT_EQ(cluster.by('x', step, 9).status, Status::exists);
    EXPECT_EQ(cluster.by('z', step, 9).result, encode_count(1));
    EXPECT_EQ(cluster.by('y', test::withdrawal_of(step), 9).status, Status::ok);
    EXPECT_EQ(cluster.by('z', test::withdrawal_of(step), 9).status, Status::ok);
    EXPECT_EQ(cluster.by('z', test::approval_of(step), 9).status, Status::not_found);
    EXPECT_EQ(cluster.by('z', step, 9).status, Status::exists);
}

TEST_F(GovernanceProposals, a_party_cannot_block_a_proposal_by_submitting_it_first_and_withdrawing) {
    const ProposalStep change = putting("1", 7'200'000);
    const ProposalStep removal = cluster.proposing({test::rule_on("s/k", 0)}, 7'200'000);
    for (const ProposalStep& step : {change, removal}) {
        EXPECT_EQ(cluster.missing_after('x', step), 1U);
        EXPECT_EQ(cluster.status('x', test::withdrawal_of(step)), Status::ok);
        EXPECT_EQ(cluster.status('x', step), Status::exists);
        EXPECT_EQ(cluster.status('y', test::approval_of(step)), Status::not_found);
        EXPECT_EQ(cluster.missing_after('y', step), 1U) << "the withdrawn approval must not count";
    }
    cluster.tick(3'700'000);  // A withdrawn change would have ended by now.
    for (const ProposalStep& step : {change, removal}) {
        EXPECT_EQ(cluster.missing_after('z', test::approval_of(step)), 0U);
    }
    EXPECT_EQ(cluster.machine.value("s/k"), "1");
}

TEST_F(GovernanceProposals, a_proposal_expires_by_block_time_and_its_records_are_then_deleted) {
    const ProposalStep step = putting("1", 5'000);
    EXPECT_EQ(cluster.missing_after('x', step), 1U);
    cluster.jump(5'000);
    EXPECT_EQ(cluster.status('y', test::approval_of(step)), Status::not_found);
    EXPECT_EQ(cluster.keys_below(changes_prefix).size(), 2U);
    cluster.tick(8'000);
    EXPECT_TRUE(cluster.keys_below(changes_prefix).empty());
    EXPECT_EQ(cluster.usage('x').data_bytes, 0U);
    EXPECT_EQ(cluster.status('y', step), Status::invalid);
}

TEST_F(GovernanceProposals, a_proposal_is_rejected_for_a_wrong_cluster_or_key_or_after_the_approvers_change) {
    Proposal foreign = cluster.draft({cluster.changing("s/k", "1")});
    foreign.cluster = {};
    ProposalStep misplaced = putting("1"), malformed = putting("1");
    misplaced.key.insert(misplaced.key.begin() + changes_prefix.size(), 'x');
    malformed.proposal.pop_back();
    for (const ProposalStep& step :
         {cluster.step_of(foreign), misplaced, malformed, putting("1", 2 * limits::proposal_ms_max)}) {
        EXPECT_EQ(cluster.status('x', step), Status::invalid);
    }

    const ProposalStep change = putting("1"), removal = cluster.proposing({test::rule_on("s/k", 0)});
    EXPECT_EQ(cluster.missing_after('x', change), 1U);
    EXPECT_EQ(cluster.missing_after('x', removal), 1U);
    cluster.enact({test::two_of("s/k", {"a", "b"})});
    EXPECT_EQ(cluster.status('y', change), Status::mismatch);
    consensus::Configuration configuration = cluster.next();
    configuration.approvals = 3;
    cluster.change(configuration);
    EXPECT_EQ(cluster.status('y', removal), Status::mismatch);
    EXPECT_EQ(cluster.status('x', test::withdrawal_of(removal)), Status::ok);
}

TEST_F(GovernanceProposals, proposed_actions_are_validated_again_at_every_approval) {
    EXPECT_EQ(propose({test::rule_on("s/", seal_write_once)}), Status::exists);
    EXPECT_EQ(propose({test::rule_on("s/x", 0)}), Status::not_found);
    EXPECT_EQ(propose({test::two_of("s/x", {"a", "shared"})}), Status::no_client);
    EXPECT_EQ(propose({test::granting('p', "a", "b", right_read)}), Status::no_client);
    EXPECT_EQ(propose({Compact{cluster.machine->revision().next()}}), Status::future_revision);
    EXPECT_EQ(propose({cluster.changing("s/x", "1")}), Status::mismatch);
    const ProposalStep step = cluster.proposing({test::rule_on("s/x", seal_write_once)});
    EXPECT_EQ(cluster.missing_after('x', step), 1U);
    EXPECT_EQ(cluster.status('z', test::put("s/x1", "")), Status::ok);
    EXPECT_EQ(cluster.status('y', step), Status::exists);
}

TEST_F(GovernanceProposals, a_pending_change_counts_toward_the_quota_of_its_proposer) {
    const std::string large(test::roomy_quota * 3 / 5, 'v');
    const ProposalStep step = putting(large);
    EXPECT_EQ(cluster.missing_after('x', step), 1U);
    cluster.restart();
    const std::uint64_t charged = charged_bytes(step.key, step.proposal.size()) +
                                  charged_bytes(view_of(string_of(step.key) + "/a"), approval_given.size());
    EXPECT_EQ(cluster.usage('x').data_bytes, charged);
    const Outcome refused = cluster.by('x', putting(large));
    EXPECT_EQ(refused.status, Status::exhausted);
    EXPECT_TRUE(decode_exceeded_quota(refused.result));
    EXPECT_EQ(cluster.missing_after('y', step), 0U);
    EXPECT_EQ(cluster.usage('x'), (StorageUsage{"a", test::roomy_quota, 0, charged}));
}

TEST_F(GovernanceProposals,
       withdrawing_the_proposal_of_a_removed_client_eventually_frees_the_quota_of_its_organization) {
    cluster.add_writer('x', 'p');
    const ProposalStep step = putting("1", limits::proposal_ms_max);
    EXPECT_EQ(cluster.missing_after('p', step), 1U);
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
    EXPECT_EQ(cluster.status('x', test::withdrawal_of(step)), Status::ok);
    cluster.tick(3'500'000);
    EXPECT_GT(cluster.usage('x').data_bytes, 0U);
    cluster.tick(200'000);
    EXPECT_EQ(cluster.usage('x').data_bytes, 0U);
}

TEST_F(GovernanceProposals, resubmitting_a_pending_proposal_with_different_content_is_rejected) {
    ProposalStep step = putting("1");
    EXPECT_EQ(cluster.missing_after('x', step), 1U);
    step.proposal = putting("2").proposal;
    EXPECT_EQ(cluster.status('y', step), Status::invalid);
}

TEST_F(GovernanceProposals, submitting_a_proposal_does_not_reveal_whether_keys_that_the_proposer_cannot_list_exist) {
    EXPECT_EQ(cluster.status('y', test::put("b1", "")), Status::ok);
    const ProposalStep rule = cluster.proposing({test::rule_on("b", seal_write_once)});
    const ProposalStep erasure = cluster.proposing({RecordErasure{bytes_of("b1"), cluster.revision_of("b1")}});
    EXPECT_EQ(cluster.missing_after('x', rule), 1U);
    EXPECT_EQ(cluster.missing_after('x', erasure), 1U);
    EXPECT_EQ(cluster.status('z', rule), Status::exists);
    EXPECT_EQ(cluster.status('z', erasure), Status::mismatch);
}

TEST_F(GovernanceProposals, withdrawn_proposals_count_toward_the_proposal_limit_per_approver) {
    for (std::size_t i = 0; i < proposals_per_approver_max; ++i) {
        const ProposalStep step = cluster.proposing({test::rule_on("s/k", 0)});
        ASSERT_EQ(cluster.status('x', step), Status::ok);
        ASSERT_EQ(cluster.status('x', test::withdrawal_of(step)), Status::ok);
    }
    EXPECT_EQ(propose({test::rule_on("s/k", 0)}), Status::exhausted);
    EXPECT_EQ(cluster.status('y', cluster.proposing({test::rule_on("s/k", 0)})), Status::ok);
}

TEST_F(GovernanceProposals, a_client_added_by_proposal_records_the_proposing_organization_as_its_sponsor) {
    cluster.enact({consensus::ClientAction{consensus::ClientAction::Kind::add, "k", "", test::key_of('k')}});
    cluster.restart();
    EXPECT_EQ(cluster.machine->clients()->all().at(test::client_of('k')).affiliation->sponsor, "a");
}

TEST(GovernanceProposalWorkBudget, a_proposal_over_the_work_budget_fails_instead_of_being_deferred) {
    test::SharedRecords cluster(true, WorkLimits{.operation = 10'000, .client = 12'800});
    cluster.enact({test::rule_on("s/", seal_write_once)});
    std::vector<Action> erasures;
    for (std::size_t i = 0; i < proposal_actions_max; ++i) {
        const std::string key = "s/" + std::to_string(i);
        ASSERT_EQ(cluster.status('x', test::put(key, "v")), Status::ok);
        erasures.emplace_back(RecordErasure{bytes_of(key), cluster.revision_of(key)});
    }
    const ProposalStep step = cluster.proposing(erasures);
    EXPECT_THAT(cluster.status('x', step), testing::AnyOf(Status::ok, Status::too_large));
    EXPECT_EQ(cluster.status('y', step), Status::too_large);
    EXPECT_TRUE(cluster.machine.value("s/0"));
    cluster.enact({erasures.front()});
    EXPECT_FALSE(cluster.machine.value("s/0"));
}

TEST(ApprovalsInUngovernedCluster,
     an_operator_can_neither_forge_an_approval_nor_impersonate_an_approver_by_name_reuse) {
    test::SharedRecords cluster(false);
    cluster.add('x', 'p', "s/");
    cluster.enact({test::two_of("s/k", {"p", "x"})});
    EXPECT_EQ(cluster.status('x', cluster.proposing({Compact{Revision(1)}})), Status::invalid);
    const ProposalStep step = cluster.proposing({cluster.changing("s/k", "1")});
    EXPECT_EQ(cluster.missing_after('x', step), 1U);
    const LeaseId lease = cluster.machine.read({step.key}).items.at(0).lease;
    const std::string forged = string_of(step.key) + "/p";
    EXPECT_EQ(cluster.status('x', Put{bytes_of(forged), bytes_of(approval_given), lease}), Status::no_lease);
    EXPECT_EQ(cluster.status('x', test::put(forged, approval_given)), Status::ok);
    EXPECT_EQ(cluster.missing_after('x', step), 1U);
    EXPECT_EQ(cluster.violated('y', LeaseRevoke{lease}), seal_system);
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
    EXPECT_EQ(cluster.status('x', ClientAdd{"p", test::key_of('q')}), Status::ok);
    EXPECT_EQ(cluster.status('x', RightGrant{"p", {}, right_write}), Status::ok);
    EXPECT_EQ(cluster.status('q', step), Status::denied);
}

TEST(ApprovalsInUngovernedCluster, a_proposal_that_exceeds_the_maximum_number_of_prefix_protection_rules_is_rejected) {
    test::SharedRecords cluster(false);
    for (std::size_t i = 0; i < prefix_rules_max; ++i) {
        cluster.enact({test::rule_on(std::to_string(1'000 + i), seal_write_once)});
    }
    EXPECT_EQ(cluster.status('x', cluster.proposing({test::rule_on("s/", seal_write_once)})), Status::exhausted);
}

}  // namespace
}  // namespace loyal::kvstore
