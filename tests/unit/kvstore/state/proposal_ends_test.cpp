// How proposals end for good, how the index finds them (G24), and the shares of a journal (G25).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kvstore/tables/upkeep_records.h"
#include "tests/unit/kvstore/state/shared_records.h"

namespace loyal::kvstore {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class EndedProposals : public testing::Test {
 protected:
    EndedProposals() { cluster.enact({test::two_of("s/")}); }

    ProposalStep pending(char party, const std::string& key, const std::string& value = "5000") {
        const ProposalStep step = cluster.proposing({cluster.changing(key, value)}, limits::proposal_ms_max);
        EXPECT_EQ(cluster.status(party, step), Status::ok);
        return step;
    }
    void create_and_delete(const std::string& key) {
        cluster.enact({cluster.changing(key, "400")});
        cluster.enact({cluster.changing(key, std::nullopt)});
    }
    // Starts an epoch, whose first block has `feature_version`.
    void set_approvals(std::uint8_t approvals, std::uint8_t feature_version = consensus::feature_version_newest) {
        consensus::Configuration next = cluster.next();
        next.approvals = approvals;
        for (const char approver : {'x', 'y', 'z'}) {
            EXPECT_EQ(cluster.status(approver, cluster.proposal(approver, next)), Status::ok);
        }
        cluster.report_ready(next);
        cluster.wait(1);
        EXPECT_NE(cluster.machine->governance()->epoch(), next.epoch);
        cluster.by('x', test::get("a"), feature_version);
        EXPECT_EQ(cluster.machine->governance()->epoch(), next.epoch);
    }
    void compact_and_restart() {
        cluster.enact({Compact{cluster.machine->revision()}});
        cluster.tick(2'000);
        cluster.restart();
    }
    ProposalReport report(const ProposalQuery& query) {
        return test::must(decode_proposal_report(cluster.ask('y', query).result));
    }
    std::vector<std::string> listed(const ProposalQuery& query) {
        std::vector<std::string> keys;
        for (const ProposalSummary& each : report(query).proposals) {
            keys.push_back("!loyal/changes/s/!" + each.id);
        }
        return keys;
    }
    bool has_record(Upkeep kind, std::string_view name) {
        cluster.machine.flush();
        const auto engine = tree_engine(cluster.machine.store(), {});
        const Overlay nothing;
        StateView view(*engine, nothing);
        return test::must(view.find(StateTable::lease_items, upkeep_key(kind, view_of(name)))).has_value();
    }
    static ProposalQuery of_key(const std::string& key) { return {bytes_of("s/"), bytes_of(key)}; }

    test::SharedRecords cluster;
};

TEST_F(EndedProposals, a_proposal_to_create_a_key_stays_ended_after_a_deletion_a_compaction_and_a_restart) {
    for (const std::string& key : {std::string("s/k"), "s/" + std::string(3'000, 'k')}) {
        const ProposalStep stale = pending('x', key), neighbor = pending('x', key + "2");
        create_and_delete(key);
        EXPECT_EQ(cluster.status('y', test::approval_of(stale)), Status::mismatch);
        compact_and_restart();
        EXPECT_EQ(cluster.status('y', test::approval_of(stale)), Status::mismatch);
        EXPECT_EQ(cluster.status('y', stale), Status::mismatch);
        EXPECT_EQ(report(of_key(key)).proposals.at(0).end, ProposalEnd::key_written);
        EXPECT_EQ(cluster.missing_after('y', test::approval_of(neighbor)), 0U);

        const ProposalStep again = pending('y', key);
        EXPECT_FALSE(cluster.machine.value(key)) << "the earlier approval must not count for the same change";
        EXPECT_EQ(cluster.missing_after('z', test::approval_of(again)), 0U);
    }
}

TEST_F(EndedProposals, a_proposal_stays_ended_when_its_rule_returns) {
    const ProposalStep stale = pending('x', "s/k");
    cluster.enact({test::two_of("s/")});
    EXPECT_EQ(cluster.missing_after('x', stale), 1U) << "setting the same rule changes nothing";
    cluster.enact({test::rule_on("s/", 0)});
    EXPECT_FALSE(has_record(Upkeep::rule_change, "s/"));
    EXPECT_EQ(cluster.status('y', test::put("s/k", "400")), Status::ok);
    EXPECT_EQ(cluster.status('y', test::del("s/k")), Status::ok);
    cluster.enact({test::two_of("s/")});
    compact_and_restart();
    EXPECT_EQ(cluster.status('y', test::approval_of(stale)), Status::mismatch);
}

// Otherwise a few kilobytes of repeated rejections make a block that runs for seconds.
TEST_F(EndedProposals, a_step_pays_for_hashing_its_proposal_from_feature_version_10_on) {
    const ProposalStep rejected = pending('x', "s/k", std::string(256 << 10, 'v'));
    const ProposalStep rejection = test::rejection_of(rejected);
    EXPECT_EQ(cluster.status('y', rejection), Status::ok);
    const auto units_in = [&](std::uint8_t feature_version) {
        const auto block = test::block_on(cluster.machine.chain().back(), {cluster.in_new_session('y', {rejection})},
                                          cluster.machine.now_ms(), {}, feature_version);
        return cluster.machine.execute(block).replies.at(0).work_units;
    };
    const auto before = units_in(9);
    EXPECT_EQ(units_in(10), before + rejected.proposal.size() / 256);
}

TEST_F(EndedProposals, the_record_of_a_write_is_deleted_with_the_last_proposal_of_its_key) {
    create_and_delete("s/k");
    EXPECT_FALSE(has_record(Upkeep::proposed_key_write, "s/k"));
    EXPECT_EQ(cluster.missing_after('z', cluster.proposing({cluster.changing("s/k", "1")}, 5'000)), 1U);
    create_and_delete("s/k");
    EXPECT_TRUE(has_record(Upkeep::proposed_key_write, "s/k"));
    cluster.tick(10'000);
    EXPECT_FALSE(has_record(Upkeep::proposed_key_write, "s/k"));
    EXPECT_THAT(listed(of_key("s/k")), IsEmpty());
}

TEST_F(EndedProposals, proposals_from_feature_version_8_are_found_and_complete_or_end_after_the_upgrade) {
    const auto at_version_8 = [this](char party, const ProposalStep& step) {
        return cluster.by(party, step, 8).status;
    };
    const ProposalStep payment = cluster.proposing({cluster.changing("s/1", "v")});
    const ProposalStep stale = cluster.proposing({cluster.changing("s/2", "5000")});
    const ProposalStep winner = cluster.proposing({cluster.changing("s/2", "400")});
    for (const ProposalStep& step : {payment, stale, winner}) {
        EXPECT_EQ(at_version_8('x', step), Status::ok);
    }
    EXPECT_EQ(at_version_8('z', test::rejection_of(payment)), Status::invalid);
    EXPECT_EQ(at_version_8('y', winner), Status::ok);
    const ProposalStep deletion = cluster.proposing({cluster.changing("s/2", std::nullopt)});
    EXPECT_EQ(at_version_8('x', deletion), Status::ok);
    EXPECT_EQ(at_version_8('y', deletion), Status::ok);
    EXPECT_FALSE(has_record(Upkeep::proposed_key_write, "s/2"));

    EXPECT_EQ(cluster.status('y', stale), Status::mismatch);
    EXPECT_THAT(listed(of_key("s/1")), ElementsAre(string_of(payment.key)));
    EXPECT_EQ(cluster.missing_after('y', test::approval_of(payment)), 0U);
}

TEST_F(EndedProposals, a_query_selects_by_key_prefix_size_and_age_and_needs_the_permission_to_read_proposals) {
    const std::string first = string_of(pending('x', "s/b").key), second = string_of(pending('z', "s/a", "1").key),
                      third = string_of(pending('z', "s/b", "1").key), fourth = string_of(pending('z', "s/bb").key);
    for (int pass = 0; pass < 2; ++pass, cluster.restart()) {
        EXPECT_THAT(listed(of_key("s/b")), ElementsAre(first, third));
        EXPECT_THAT(listed({.rule_prefix = bytes_of("s/"), .key = bytes_of("s/b"), .value_bytes = 1}),
                    ElementsAre(third));
        EXPECT_THAT(listed({bytes_of("s/"), bytes_of("s/b"), true}), ElementsAre(first, third, fourth));
        const ProposalReport page = report({bytes_of("s/"), bytes_of("s/"), true, {}, 1});
        EXPECT_TRUE(page.more);
        EXPECT_THAT(listed({bytes_of("s/"), bytes_of("s/"), true, page.proposals.at(0).created, 2}),
                    ElementsAre(second, third));
    }
    // A reader of a part of the prefix must not learn of the other keys.
    cluster.add('x', 'p', "a");
    cluster.enact({test::granting('p', "a", "s/b", right_read)});
    EXPECT_EQ(cluster.ask('p', of_key("s/b")).status, Status::denied);
    for (const char* key : {"s/", "s/a", "s/b"}) {
        const QueryAnswer answer = cluster.ask('p', ProposalQuery{bytes_of("s/b"), bytes_of(key), true});
        EXPECT_THAT(test::must(decode_proposal_report(answer.result)).proposals, IsEmpty());
    }
}

TEST_F(EndedProposals, a_proposal_ends_once_rejections_leave_too_few_parties) {
    const ProposalStep step = pending('x', "s/k");
    cluster.add('y', 'q', "b");
    EXPECT_EQ(cluster.status('q', test::rejection_of(step)), Status::denied);
    EXPECT_EQ(cluster.status('y', test::rejection_of(step)), Status::ok);
    const Revision rejected = cluster.machine->revision();
    EXPECT_EQ(cluster.status('y', test::rejection_of(step)), Status::ok);
    EXPECT_EQ(cluster.machine->revision(), rejected) << "a repeated rejection must not fill the history";
    EXPECT_EQ(cluster.status('y', step), Status::exists);
    EXPECT_EQ(cluster.status('y', test::withdrawal_of(step)), Status::not_found);
    for (const bool rejections : {false, true}) {
        const ApprovalQuery query{bytes_of(string_of(step.key) + "/b"), {}, rejections};
        EXPECT_EQ(decode_approval_report(cluster.ask('x', query).result).value().state,
                  rejections ? ApprovalState::rejected : ApprovalState::withdrawn);
    }

    const Outcome of_version_8 = cluster.by('x', ApprovalQuery{bytes_of(string_of(step.key) + "/b")}, 8);
    EXPECT_EQ(of_version_8.status, Status::not_found) << "release 0.5.0 must get the same result from a restored state";

    const ProposalStep other = pending('x', "s/other");
    EXPECT_EQ(cluster.status('y', test::rejection_of(other)), Status::ok);
    EXPECT_EQ(cluster.missing_after('z', other), 0U) << "one of three parties cannot veto";

    EXPECT_EQ(cluster.status('x', test::withdrawal_of(step)), Status::ok);
    EXPECT_EQ(cluster.status('z', step), Status::not_found) << "a rejected proposal cannot be reopened";
}

TEST_F(EndedProposals, a_rejected_change_frees_the_quota_of_its_proposer_after_an_hour) {
    const ProposalStep step = pending('x', "s/k");
    EXPECT_EQ(cluster.status('y', test::rejection_of(step)), Status::ok);
    EXPECT_EQ(cluster.status('z', test::rejection_of(step)), Status::ok);
    cluster.tick(3'500'000);
    EXPECT_GT(cluster.usage('x').data_bytes, 0U);
    cluster.tick(200'000);
    EXPECT_EQ(cluster.usage('x').data_bytes, 0U);
}

TEST_F(EndedProposals, approvers_can_reject_a_proposal_of_the_cluster) {
    const ProposalStep step = cluster.proposing({test::rule_on("s/", 0)});
    EXPECT_EQ(cluster.missing_after('x', step), 1U);
    EXPECT_EQ(cluster.status('y', test::rejection_of(step)), Status::ok);
    EXPECT_EQ(cluster.status('x', test::rejection_of(step)), Status::ok);
    EXPECT_EQ(cluster.status('z', step), Status::not_found);
}

TEST_F(EndedProposals, a_proposal_ends_once_withdrawals_leave_too_few_parties) {
    cluster.enact({PrefixRule{bytes_of("s/"), seal_approved, 3, {"a", "b", "c"}}});
    set_approvals(3);
    const auto expect_end = [this](const Action& action) {
        const ProposalStep dead = cluster.proposing({action}), again = cluster.proposing({action});
        EXPECT_EQ(cluster.missing_after('x', dead), 2U);
        EXPECT_EQ(cluster.missing_after('y', dead), 1U);
        EXPECT_EQ(cluster.status('x', test::withdrawal_of(dead)), Status::ok);
        for (const char party : {'x', 'y', 'z'}) {
            EXPECT_EQ(cluster.status(party, test::approval_of(dead)), Status::not_found);
            EXPECT_EQ(cluster.status(party, dead), Status::not_found);
            EXPECT_EQ(cluster.missing_after(party, again), static_cast<std::uint64_t>('z' - party));
        }
        EXPECT_EQ(cluster.status('y', test::withdrawal_of(dead)), Status::ok);
        EXPECT_EQ(cluster.status('z', dead), Status::not_found) << "it cannot be reopened either";
    };
    expect_end(cluster.changing("s/k", "1"));
    expect_end(test::rule_on("s/", 0));
}

TEST_F(EndedProposals, a_change_that_a_withdrawal_has_ended_is_deleted_after_an_hour_from_feature_version_10_on) {
    cluster.enact({PrefixRule{bytes_of("s/"), seal_approved, 3, {"a", "b", "c"}}});
    const ProposalStep kept = pending('x', "s/1"), deleted = pending('x', "s/2");
    EXPECT_EQ(cluster.missing_after('y', kept), 1U);
    EXPECT_EQ(cluster.missing_after('y', deleted), 1U);
    EXPECT_EQ(cluster.by('y', test::withdrawal_of(kept), 9).status, Status::ok);
    EXPECT_EQ(cluster.status('y', test::withdrawal_of(deleted)), Status::ok);
    EXPECT_EQ(cluster.status('z', kept), Status::not_found);
    cluster.tick(3'700'000);
    EXPECT_THAT(listed({bytes_of("s/"), bytes_of("s/"), true}), ElementsAre(string_of(kept.key)));
}

TEST_F(EndedProposals, a_proposal_of_the_cluster_stays_stale_when_the_approvers_change_back) {
    const ProposalStep stale = cluster.proposing({test::rule_on("s/", 0)}, limits::proposal_ms_max);
    const ProposalStep payment = pending('x', "s/k");
    EXPECT_EQ(cluster.missing_after('x', stale), 1U);
    set_approvals(3);
    set_approvals(2);
    const ProposalStep fresh = cluster.proposing({test::rule_on("s/", 0)}, limits::proposal_ms_max);
    EXPECT_EQ(cluster.missing_after('x', fresh), 1U);
    for (int pass = 0; pass < 2; ++pass, compact_and_restart()) {
        for (const ProposalStep& step : {stale, test::approval_of(stale), test::rejection_of(stale)}) {
            EXPECT_EQ(cluster.status('y', step), Status::mismatch);
        }
    }
    EXPECT_EQ(cluster.status('x', test::withdrawal_of(stale)), Status::ok);
    EXPECT_EQ(cluster.status('y', stale), Status::mismatch);
    EXPECT_EQ(cluster.missing_after('y', payment), 0U) << "a key change depends only on its rule";
    set_approvals(2);
    EXPECT_EQ(cluster.missing_after('y', fresh), 0U) << "an epoch with the same approvers ends nothing";
}

TEST_F(EndedProposals, a_stale_proposal_of_the_cluster_returns_only_if_the_approvers_change_back_before_version_10) {
    const ProposalStep step = cluster.proposing({test::rule_on("s/", 0)});
    EXPECT_EQ(cluster.missing_after('x', step), 1U);
    set_approvals(3, 9);
    set_approvals(2, 9);
    EXPECT_FALSE(has_record(Upkeep::rule_change, ""));
    EXPECT_EQ(cluster.by('x', step, 9).status, Status::ok);
    set_approvals(3, 9);
    set_approvals(2);
    EXPECT_EQ(cluster.status('y', step), Status::mismatch);
}

TEST_F(EndedProposals, the_proposals_of_a_removed_organization_end_even_if_another_party_has_approved) {
    cluster.enact({PrefixRule{bytes_of("s/"), seal_approved, 3, {"a", "b", "c"}}});
    const ProposalStep junk = pending('z', "s/junk"), payment = pending('x', "s/1");
    EXPECT_EQ(cluster.missing_after('y', junk), 1U);
    EXPECT_EQ(cluster.missing_after('z', cluster.proposing({test::rule_on("s/", 0)})), 1U);
    consensus::Configuration configuration = cluster.next();
    std::erase_if(configuration.policy->organizations, [](const auto& each) { return each.name == "c"; });
    cluster.change(configuration);
    cluster.jump(1);
    EXPECT_THAT(cluster.keys_below(changes_prefix), ElementsAre(string_of(payment.key), string_of(payment.key) + "/a"));
    EXPECT_THAT(cluster.keys_below(proposals_prefix), IsEmpty());
    EXPECT_THAT(listed(of_key("s/junk")), IsEmpty());
}

TEST(ProposedErasure, the_erasure_of_a_deleted_key_does_not_cover_a_value_that_was_written_and_deleted_since) {
    test::SharedRecords cluster;
    cluster.enact({PrefixRule{.prefix = bytes_of("s/"), .kinds = seal_creator_only, .journal = true}});
    const auto write_and_delete = [&] {
        EXPECT_EQ(cluster.status('z', test::put("s/k", "v")), Status::ok);
        EXPECT_EQ(cluster.status('z', test::del("s/k")), Status::ok);
    };
    write_and_delete();
    const RecordErasure erasure{bytes_of("s/k"), Revision(), true};
    const ProposalStep stale = cluster.proposing({erasure});
    EXPECT_EQ(cluster.missing_after('x', stale), 1U);
    write_and_delete();
    EXPECT_EQ(cluster.status('y', stale), Status::mismatch);
    cluster.enact({erasure});
}

TEST(ProposedErasure, a_wrong_revision_fails_at_once_if_a_client_of_the_proposers_organization_may_list_the_key) {
    test::SharedRecords cluster;
    cluster.enact({test::rule_on("b", seal_write_once)});
    EXPECT_EQ(cluster.status('y', test::put("b1", "")), Status::ok);
    cluster.add('x', 'p', "a");
    cluster.enact({test::granting('p', "a", "b", right_read)});
    const auto erasing = [&] {
        return cluster.proposing({RecordErasure{bytes_of("b1"), cluster.revision_of("b1").next()}});
    };
    const Outcome refused = cluster.by('x', erasing());
    EXPECT_EQ(refused.status, Status::mismatch);
    EXPECT_EQ(decode_obstacle(refused.result).value().cause, Obstacle::Cause::other_revision);
    EXPECT_EQ(cluster.status('z', erasing()), Status::ok) << "another organization must learn nothing about the key";
}

class JournalSharesTest : public testing::Test {
 protected:
    static PrefixRule sharing(PrefixRule rule, std::uint64_t bytes) {
        rule.journal = true;
        rule.journal_share = bytes;
        return rule;
    }
    std::uint64_t used_by(char client) {
        return test::must(decode_share_report(cluster.ask(client, ShareQuery{}).result)).shares.at(0).used_bytes;
    }

    static constexpr std::uint64_t one_put = 2 * (4 * 3 + 768) + 100;
    const std::string value = std::string(100, 'v');
    test::SharedRecords cluster;
};

TEST_F(JournalSharesTest, an_organization_can_add_exactly_its_share_and_leaves_that_of_the_others) {
    const PrefixRule rule = test::rule_on("s/", seal_write_once);
    cluster.add_writer('x', 'p');
    cluster.enact({sharing(rule, 2 * one_put)});
    EXPECT_EQ(cluster.status('x', test::put("s/1", value)), Status::ok);
    cluster.restart();
    const Txn two{{}, {test::put("s/2", value), test::put("s/3", "")}, {}};
    EXPECT_EQ(cluster.violated('p', two), journal_share_is_used);
    EXPECT_EQ(cluster.violated('p', test::put("s/2", value + "v")), journal_share_is_used);
    EXPECT_EQ(cluster.status('p', test::put("s/2", value)), Status::ok);
    EXPECT_EQ(cluster.violated('x', test::cas("s/3", std::nullopt, "")), journal_share_is_used);
    EXPECT_EQ(cluster.status('y', test::put("s/3", value)), Status::ok);
    EXPECT_EQ(used_by('p'), 2 * one_put);

    cluster.enact({RecordErasure{bytes_of("s/1"), {}, true, true}});
    EXPECT_EQ(used_by('p'), 2 * one_put - value.size());
    cluster.enact({sharing(rule, 0)});
    EXPECT_EQ(cluster.status('x', test::put("s/4", value)), Status::ok);
    cluster.enact({sharing(rule, 1)});
    EXPECT_EQ(used_by('p'), 3 * one_put - value.size());
}

TEST_F(JournalSharesTest, the_proposer_pays_for_an_approved_change_and_a_deletion_is_free) {
    cluster.enact({sharing(test::two_of("s/"), one_put)});
    cluster.enact({cluster.changing("s/1", value)});
    EXPECT_EQ(used_by('y'), 0U);
    EXPECT_EQ(cluster.violated('x', cluster.proposing({cluster.changing("s/2", "")})), journal_share_is_used);
    cluster.enact({cluster.changing("s/1", std::nullopt)});
    const ProposalStep step = cluster.proposing({cluster.changing("s/2", value)});
    EXPECT_EQ(cluster.missing_after('y', step), 1U);
    EXPECT_EQ(cluster.missing_after('x', step), 0U);
}

TEST_F(JournalSharesTest, a_share_needs_feature_version_9_and_counts_only_later_entries) {
    PrefixRule rule = test::rule_on("s/", seal_write_once);
    rule.journal = true;
    cluster.enact({rule});
    EXPECT_EQ(cluster.status('x', test::put("s/1", value)), Status::ok);
    EXPECT_EQ(cluster.by('x', cluster.proposing({sharing(rule, one_put)}), 8).status, Status::invalid);
    cluster.enact({sharing(rule, one_put)});
    EXPECT_EQ(cluster.status('x', test::put("s/2", value)), Status::ok);
    cluster.enact({RecordErasure{bytes_of("s/1"), {}, true, true}});
    EXPECT_EQ(used_by('x'), one_put);
}

}  // namespace
}  // namespace loyal::kvstore
