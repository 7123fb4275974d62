// Proposals that set rules on occupied prefixes, start journals and erase records (G23), through the state machine.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kvstore/journal/journal.h"
#include "tests/unit/kvstore/state/shared_records.h"

namespace loyal::kvstore {
namespace {

class PrefixRuleGovernance : public testing::Test {
 protected:
    using Cause = Obstacle::Cause;

    PrefixRuleGovernance() {
        consensus::Configuration configuration = cluster.next();
        configuration.policy->organizations.back().quota_bytes = 1U << 30U;
        cluster.change(configuration);
    }
    static PrefixRule deleting(KeysToDelete keys, std::uint8_t kinds = seal_write_once) {
        return {.prefix = bytes_of("s/r/"), .kinds = kinds, .deletes = keys};
    }
    static PrefixRule with_journal(PrefixRule rule) {
        rule.journal = true;
        return rule;
    }
    RecordErasure erasing(std::string_view key) { return {bytes_of(key), cluster.revision_of(key), true}; }
    ProposalStep pending(std::vector<Action> actions) {
        const ProposalStep step = cluster.proposing(std::move(actions), 3'600'000);
        EXPECT_EQ(cluster.missing_after('x', step), 1U);
        return test::approval_of(step);
    }
    Obstacle refusal(const ProposalStep& step) {
        const Outcome outcome = cluster.by('y', step);
        EXPECT_NE(outcome.status, Status::ok);
        return decode_obstacle(outcome.result).value();
    }
    Cause cause_of(std::vector<Action> actions) { return refusal(cluster.proposing(std::move(actions))).cause; }
    void write(const std::string& key, const std::string& value = "v") {
        ASSERT_EQ(cluster.status('z', test::put(key, value)), Status::ok);
    }
    void squat(std::size_t keys, std::size_t key_bytes = 0, std::size_t value_bytes = 0) {
        for (std::size_t i = 0; i < keys; ++i) {
            write("s/r/" + std::to_string(i) + std::string(key_bytes, 'k'), std::string(value_bytes, 'v'));
        }
    }
    // Approves until the proposal is done, and returns the number of steps.
    int finish(const ProposalStep& step) {
        int steps = 1;
        Outcome outcome = cluster.by('y', step);
        for (; is_unfinished(outcome) && steps < 100; ++steps) {
            outcome = cluster.by('y', step);
        }
        EXPECT_EQ(outcome.result, encode_count(0)) << to_string(outcome.status);
        return steps;
    }
    JournalEntry entry(std::uint64_t number) {
        const auto stored = cluster.machine.value(string_of(journal_entry_key(view_of("s/r/"), number)));
        return test::must(decode_journal_entry(view_of(stored.value())));
    }
    std::ptrdiff_t kept_values(std::string_view key) {
        const Bytes copies = journal_copies_prefix(view_of(key));
        return std::ranges::count_if(cluster.machine.read({copies, end_of_prefix(copies)}).items, [](const Item& item) {
            return test::must(decode_journal_copy(item.value)).kept.has_value();
        });
    }

    test::SharedRecords cluster;
};

TEST_F(PrefixRuleGovernance, a_new_prefix_rule_deletes_existing_keys_only_if_the_proposal_requests_it) {
    const ProposalStep plain = pending({test::rule_on("s/q", seal_write_once), deleting(KeysToDelete::none)});
    const ProposalStep newer = pending({deleting(KeysToDelete::newer)});
    write("s/r/x");
    write("s/r0");
    EXPECT_EQ(refusal(plain), (Obstacle{Cause::key, 1, bytes_of("x")}));
    EXPECT_EQ(cause_of({deleting(KeysToDelete::newer)}), Cause::key) << "the key is older than this proposal";
    pending({deleting(KeysToDelete::all)});
    EXPECT_TRUE(cluster.machine.value("s/r/x"));
    EXPECT_EQ(finish(newer), 1);
    EXPECT_THAT(cluster.keys_below("s/"), testing::ElementsAre("s/r0"));
    EXPECT_EQ(cluster.seal_of("s/r/x").flags, 0);
    write("s/r/x");
    EXPECT_EQ(cluster.violated('z', test::del("s/r/x")), seal_write_once);
}

TEST_F(PrefixRuleGovernance, a_proposal_to_delete_keys_created_after_it_cannot_delete_an_older_key_overwritten_later) {
    EXPECT_EQ(cluster.status('y', test::put("b1", "")), Status::ok);
    const ProposalStep step =
        pending({PrefixRule{.prefix = bytes_of("b"), .kinds = seal_write_once, .deletes = KeysToDelete::newer}});
    EXPECT_EQ(cluster.status('y', test::put("b1", "")), Status::ok);
    EXPECT_EQ(refusal(step), (Obstacle{Cause::key, 0, bytes_of("1")}));
}

TEST_F(PrefixRuleGovernance, a_new_prefix_rule_deletes_existing_keys_in_batches_and_puts_are_rejected_meanwhile) {
    const ProposalStep step =
        pending({with_journal(deleting(KeysToDelete::newer)), test::granting('z', "c", "a", right_read)});
    squat(2 * step_deleted_keys_max);
    const LeaseId lease(*decode_count(cluster.by('z', Put{bytes_of("s/r/z"), {}, {}, 60'000}).result));
    EXPECT_TRUE(is_unfinished(cluster.by('y', step)));
    EXPECT_EQ(cluster.keys_below("s/r/").size(), step_deleted_keys_max + 1);
    EXPECT_EQ(cluster.status('z', test::get("a")), Status::denied);
    cluster.restart();
    for (const Operation& each : std::vector<Operation>{test::put("s/r/n", ""), test::cas("s/r/n", std::nullopt, ""),
                                                        Txn{{}, {test::put("s/r/n", "")}, {}}}) {
        EXPECT_EQ(cluster.violated('z', each), ClosedPrefix::violation_flag);
    }
    write("s/other");
    EXPECT_EQ(finish(step), 2);
    EXPECT_EQ(cluster.status('z', test::get("a")), Status::ok);
    EXPECT_FALSE(cluster.machine.value(closed_key));
    write("s/r/z");
    EXPECT_EQ(cluster.status('z', LeaseRevoke{lease}), Status::ok);
    EXPECT_THAT(cluster.keys_below("s/r/"), testing::ElementsAre("s/r/z"));
    EXPECT_EQ(string_of(entry(2).key), "s/r/z");
}

TEST_F(PrefixRuleGovernance, withdrawing_an_approval_stops_key_deletion_and_the_prefix_accepts_puts_again) {
    squat(step_deleted_keys_max + 1);
    const ProposalStep step = pending({deleting(KeysToDelete::all)});
    EXPECT_TRUE(is_unfinished(cluster.by('y', step)));
    EXPECT_EQ(cluster.status('x', test::withdrawal_of(step)), Status::ok);
    EXPECT_EQ(cluster.missing_after('y', step), 1U);
    EXPECT_EQ(cluster.keys_below("s/r/").size(), 1U);
    cluster.jump(ClosedPrefix::duration_ms);
    write("s/r/n");
}

TEST_F(PrefixRuleGovernance, a_new_prefix_rule_deletes_long_keys_and_large_values_in_batches_that_fit_the_work_budget) {
    cluster.enact({with_journal(test::rule_on("s/r/", seal_creator_only))});
    for (const auto& [keys, key_bytes, value_bytes] :
         {std::tuple(260U, 3'990U, 0U), std::tuple(260U, 1'000U, 0U), std::tuple(3U, 0U, 1'500'000U)}) {
        cluster.enact({test::rule_on("s/r/", 0)});
        squat(keys, key_bytes, value_bytes);
        EXPECT_EQ(refusal(cluster.proposing({deleting(KeysToDelete::none)})).is_cut, key_bytes != 0);
        EXPECT_GT(finish(pending({deleting(KeysToDelete::all, seal_creator_only)})), 1);
        EXPECT_TRUE(cluster.keys_below("s/r/").empty());
    }
}

TEST_F(PrefixRuleGovernance, a_new_prefix_rule_cannot_delete_existing_write_once_or_creator_only_keys) {
    for (const std::uint8_t kind : {seal_creator_only, seal_write_once}) {
        cluster.enact({deleting(KeysToDelete::all, kind)});
        write("s/r/x");
        EXPECT_EQ(cause_of({test::rule_on("s/r/", 0), deleting(KeysToDelete::all)}), Cause::protected_key);
        EXPECT_EQ(cause_of({with_journal(test::rule_on("s/r/", kind))}), Cause::protected_key);
        cluster.enact({test::rule_on("s/r/", 0)});
    }
    EXPECT_EQ(cause_of({deleting(KeysToDelete::all)}), Cause::protected_key);
}

TEST_F(PrefixRuleGovernance, a_creator_only_record_can_be_erased_once_its_organization_has_left) {
    cluster.enact({test::rule_on("s/r/", seal_creator_only)});
    write("s/r/c");
    write("s/plain");
    EXPECT_EQ(cause_of({erasing("s/r/c")}), Cause::creator_remains);
    consensus::Configuration configuration = cluster.next();
    std::erase_if(configuration.policy->organizations, [](const auto& each) { return each.name == "c"; });
    cluster.change(configuration);
    EXPECT_EQ(cause_of({erasing("s/plain")}), Cause::not_erasable);
    EXPECT_EQ(cause_of({RecordErasure{bytes_of("s/r/c"), cluster.revision_of("s/r/c")}}), Cause::not_erasable)
        << "release 0.4.0 would describe this as a write-once record";
    cluster.enact({erasing("s/r/c")});
    EXPECT_EQ(cluster.status('x', test::put("s/r/c", "")), Status::ok);
    EXPECT_EQ(cluster.violated('y', test::del("s/r/c")), seal_creator_only);
}

TEST_F(PrefixRuleGovernance, a_journal_records_rule_changes_with_their_approvers_and_survives_rule_removal) {
    EXPECT_EQ(cause_of({with_journal(test::two_of("s/r/")), test::rule_on("s/r/", 0), test::two_of("s/")}),
              Cause::other_journal);
    cluster.enact({test::two_of("s/r/")});
    cluster.enact({with_journal(test::two_of("s/r/"))});
    cluster.enact({cluster.changing("s/r/1", "v")});
    cluster.enact({with_journal(test::two_of("s/r/", {"a", "b"}))});
    cluster.enact({test::rule_on("s/r/", 0)});
    EXPECT_THAT(entry(1).approvers, testing::ElementsAre("x", "y"));
    EXPECT_THAT(entry(2).approvers, testing::ElementsAre("a", "b"));
    EXPECT_EQ(entry(2).proposer + entry(2).proposer_organization + entry(2).author, "xay");
    EXPECT_THAT(entry(3).parties, testing::ElementsAre("a", "b"));
    EXPECT_EQ(entry(4).rules, 0);
    EXPECT_EQ(cause_of({test::two_of("s/r/x")}), Cause::other_journal);
    cluster.enact({deleting(KeysToDelete::all)});
    EXPECT_EQ(entry(5).kind, JournalEntry::Kind::deletion);
    EXPECT_EQ(entry(6).rules, seal_write_once);
}

TEST_F(PrefixRuleGovernance, overwriting_a_key_repeatedly_cannot_block_a_proposal_to_erase_all_its_versions) {
    cluster.enact({with_journal(test::rule_on("s/r/", seal_creator_only))});
    write("s/r/1");
    const ProposalStep exact = pending({erasing("s/r/1")});
    const ProposalStep any = pending({RecordErasure{bytes_of("s/r/1"), Revision(), true, true}});
    for (std::size_t i = 0; i <= journal_erasure_copies_max; ++i) {
        write("s/r/1");
    }
    EXPECT_EQ(refusal(exact).cause, Cause::other_revision);
    EXPECT_TRUE(is_unfinished(cluster.by('y', any)));
    write("s/r/1");
    EXPECT_EQ(finish(any), 1);
    EXPECT_EQ(kept_values("s/r/1"), 0);
    EXPECT_EQ(cause_of({erasing("s/r/1")}), Cause::no_record);
}

TEST_F(PrefixRuleGovernance, a_proposal_to_erase_keys_completes_only_after_all_their_journaled_values_are_removed) {
    cluster.enact({with_journal(test::rule_on("s/r/", seal_creator_only))});
    for (const char* key : {"s/r/1", "s/r/3", "s/r/4"}) {
        write(key);
    }
    for (int i = 0; i < 4; ++i) {
        write("s/r/2", std::string(journaled_value_bytes_max, 'v'));
    }
    EXPECT_EQ(cluster.status('z', test::del("s/r/3")), Status::ok);
    EXPECT_EQ(finish(pending({erasing("s/r/1"), erasing("s/r/2"), erasing("s/r/2"), erasing("s/r/3")})), 2);
    EXPECT_EQ(kept_values("s/r/1") + kept_values("s/r/2") + kept_values("s/r/3"), 0);
    EXPECT_EQ(kept_values("s/r/4"), 1);
    EXPECT_THAT(cluster.keys_below("s/r/"), testing::ElementsAre("s/r/4"));
}

TEST_F(PrefixRuleGovernance,
       prefix_rules_that_delete_existing_keys_or_keep_a_journal_are_rejected_at_feature_version_7) {
    write("s/r/x");
    for (const Action& action :
         std::vector<Action>{deleting(KeysToDelete::all), with_journal(test::two_of("s/j")), erasing("s/r/x")}) {
        EXPECT_EQ(cluster.by('x', cluster.proposing({action}), 7).status, Status::invalid);
    }
    const Outcome refused = cluster.by('x', cluster.proposing({deleting(KeysToDelete::none)}), 7);
    EXPECT_EQ(refused.status, Status::exists);
    EXPECT_TRUE(refused.result.empty());
}

TEST(PrefixRulesInUngovernedCluster, forged_system_keys_cannot_block_puts_or_new_prefix_rules_from_feature_version_8) {
    test::SharedRecords cluster(false);
    const LeaseId lease(*decode_count(cluster.by('y', LeaseGrant{60'000}).result));
    for (const std::string_view key : {rules_key, closed_key, journals_key}) {
        const Bytes value = encode_closed_prefixes({{bytes_of("s/"), UINT64_MAX}});
        EXPECT_EQ(cluster.status('y', Put{bytes_of(key), value, lease}), Status::ok);
    }
    cluster.restart();
    EXPECT_EQ(cluster.status('y', test::put("s/1", "")), Status::ok);
    EXPECT_EQ(cluster.by('x', cluster.proposing({test::rule_on("t/", seal_write_once)}), 7).status, Status::exists);
    cluster.enact({PrefixRule{.prefix = bytes_of("t/"), .kinds = seal_write_once, .journal = true}});
    EXPECT_EQ(cluster.status('y', LeaseRevoke{lease}), Status::ok);
    cluster.restart();
    EXPECT_EQ(cluster.status('y', test::put("t/1", "")), Status::ok);
    EXPECT_EQ(cluster.violated('y', test::del("t/1")), seal_write_once);
    EXPECT_EQ(cluster.keys_below(kept_prefix).size(), 1U);
}

}  // namespace
}  // namespace loyal::kvstore
