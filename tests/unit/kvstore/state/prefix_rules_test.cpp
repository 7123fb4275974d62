// Prefix rules (G23) on every path that writes a key, through the state machine.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/kvstore/state/shared_records.h"

namespace loyal::kvstore {
namespace {

// Returns every kind of write that changes the existing key "s/k" with the value "1".
std::vector<Operation> writes_to_record() {
    const Put other = test::put("s/other", "");
    const Delete all{bytes_of("s/"), bytes_of("s0")};
    const Compare never{bytes_of("s/k"), CompareTarget::version, Relation::equal, 99, {}};
    return {test::put("s/k", "1"),
            Put{.key = bytes_of("s/k"), .value = {}, .keep_value = true},
            Put{.key = bytes_of("s/k"), .value = {}, .keep_lease = true},
            Put{bytes_of("s/k"), {}, {}, 1'000},
            test::cas("s/k", "1", "2"),
            test::cas("s/k", "1", std::nullopt),
            test::del("s/k"),
            all,
            Txn{{}, {other, test::put("s/k", "2")}, {}},
            Txn{{}, {other, Txn{{never}, {}, {Txn{{}, {test::del("s/k")}, {}}}}}, {}},
            Txn{{never}, {}, {all}}};
}

void expect_protected(test::SharedRecords& cluster, char client, std::uint8_t flag) {
    for (const Operation& write : writes_to_record()) {
        EXPECT_EQ(cluster.violated(client, write), flag) << to_hex(encode_operation(write));
    }
    EXPECT_EQ(cluster.machine.value("s/k"), "1");
    EXPECT_FALSE(cluster.machine.value("s/other"));
}

TEST(PrefixProtectionRules, a_write_once_key_stays_immutable_after_rule_removal_compaction_and_a_restart) {
    test::SharedRecords cluster;
    cluster.enact({test::rule_on("s/k", seal_write_once)});
    const LeaseId lease(*decode_count(cluster.by('x', LeaseGrant{60'000}).result));
    EXPECT_EQ(cluster.violated('x', Put{bytes_of("s/k"), {}, lease}), seal_write_once);
    EXPECT_EQ(cluster.status('x', test::del("s/k")), Status::not_found);
    EXPECT_EQ(cluster.status('x', test::put("s/k", "1")), Status::ok);
    expect_protected(cluster, 'x', seal_write_once);
    cluster.enact({test::rule_on("s/k", 0), Compact{cluster.machine->revision()}});
    cluster.restart();
    expect_protected(cluster, 'y', seal_write_once);
    EXPECT_EQ(cluster.seal_of("s/k"), (Seal{seal_write_once, "a"}));
    EXPECT_EQ(cluster.status('x', test::put("s/k2", "1")), Status::ok);
    EXPECT_EQ(cluster.status('y', test::del("s/k2")), Status::ok);
}

TEST(PrefixProtectionRules, an_erased_write_once_key_cannot_be_recreated_even_after_compaction) {
    test::SharedRecords cluster;
    cluster.enact({test::rule_on("s/k", seal_write_once)});
    const Revision created = cluster.by('x', test::put("s/k", "1")).revision;
    EXPECT_EQ(cluster.status('x', cluster.proposing({RecordErasure{bytes_of("s/k"), created.next()}})),
              Status::mismatch);
    cluster.enact({RecordErasure{bytes_of("s/k"), created}, test::rule_on("s/k", 0)});
    cluster.enact({Compact{cluster.machine->revision(), false, true}});
    cluster.tick(4'000);
    cluster.restart();
    cluster.enact({test::rule_on("s/", seal_creator_only)});
    EXPECT_EQ(cluster.violated('x', test::put("s/k", "1")), seal_erased);
    EXPECT_EQ(cluster.violated('x', test::cas("s/k", std::nullopt, "1")), seal_erased);
    EXPECT_TRUE(cluster.machine.read({.begin = bytes_of("s/k"), .history = true}).items.empty());
    EXPECT_TRUE(cluster.seal_of("s/k").has(seal_erased));
}

TEST(PrefixProtectionRules, only_the_creating_organization_can_modify_a_creator_only_key_until_the_key_is_deleted) {
    test::SharedRecords cluster;
    cluster.add_writer('x', 'p');
    cluster.enact({test::rule_on("s/k", seal_creator_only)});
    EXPECT_EQ(cluster.status('x', test::put("s/k", "1")), Status::ok);
    expect_protected(cluster, 'y', seal_creator_only);
    EXPECT_EQ(cluster.status('p', Put{bytes_of("s/k"), bytes_of("1"), {}, 1'000}), Status::ok);
    cluster.restart();
    expect_protected(cluster, 'y', seal_creator_only);
    cluster.tick(4'000);
    EXPECT_EQ(cluster.status('y', test::put("s/k", "1")), Status::ok);
    expect_protected(cluster, 'x', seal_creator_only);
}

TEST(PrefixProtectionRules,
     an_operator_cannot_modify_a_protected_key_or_revoke_its_lease_even_with_governance_disabled) {
    test::SharedRecords cluster(false);
    EXPECT_EQ(cluster.missing_after('x', cluster.proposing({test::rule_on("s/k", seal_creator_only)})), 0U);
    const LeaseId lease(*decode_count(cluster.by('y', Put{bytes_of("s/k"), bytes_of("1"), {}, 60'000}).result));
    expect_protected(cluster, 'x', seal_creator_only);
    EXPECT_EQ(cluster.violated('x', LeaseRevoke{lease}), seal_creator_only);
    EXPECT_EQ(cluster.status('y', LeaseRevoke{lease}), Status::ok);
    EXPECT_EQ(cluster.violated('x', test::put(rules_key, "")), seal_system);
    EXPECT_EQ(cluster.violated('x', Delete{{}, Bytes()}), seal_system);
}

TEST(PrefixProtectionRules, keys_under_a_prefix_that_requires_approval_change_only_through_approved_proposals) {
    test::SharedRecords cluster;
    cluster.enact({test::two_of("s/k"), test::two_of("s/w", {"a", "b"}, seal_write_once | seal_approved)});
    EXPECT_EQ(cluster.violated('x', test::put("s/k", "1")), seal_approved);
    cluster.enact({cluster.changing("s/k", "1")});
    expect_protected(cluster, 'x', seal_approved);
    EXPECT_EQ(cluster.seal_of("s/k"), (Seal{seal_approved, "b", {}, {"a", "b"}}));
    cluster.enact({cluster.changing("s/k", std::nullopt)});
    EXPECT_FALSE(cluster.machine.value("s/k"));

    cluster.enact({cluster.changing("s/w", "1")});
    EXPECT_EQ(cluster.violated('x', cluster.proposing({cluster.changing("s/w", "2")})), seal_write_once);
}

TEST(PrefixProtectionRules, write_protection_of_key_prefixes_needs_state_format_3_and_feature_version_7) {
    test::SharedRecords cluster(false);
    const ProposalStep step = cluster.proposing({test::rule_on("s/", seal_write_once)});
    EXPECT_EQ(cluster.by('x', step, consensus::feature_version_governed).status, Status::invalid);
    EXPECT_EQ(test::Consortium(std::nullopt, StateFormat::linked_tables).status('x', step), Status::invalid);
    EXPECT_EQ(cluster.status('x', step), Status::ok);
}

TEST(PrefixProtectionRules, a_client_that_changes_organization_cannot_modify_its_earlier_creator_only_records) {
    test::SharedRecords cluster;
    cluster.add_writer('x', 'p');
    cluster.enact({test::rule_on("s/k", seal_creator_only)});
    EXPECT_EQ(cluster.status('p', test::put("s/k", "1")), Status::ok);
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
    cluster.add_writer('y', 'p');
    expect_protected(cluster, 'p', seal_creator_only);
}

TEST(PrefixProtectionRules, a_lease_revoke_fails_if_checking_its_keys_for_write_protection_exceeds_the_work_limit) {
    test::SharedRecords cluster(false, {.own = 8, .operation = 1'000, .client = 1'250});
    cluster.enact({test::rule_on("s/", seal_creator_only)});
    const LeaseId lease(*decode_count(cluster.by('y', Put{bytes_of("s/z"), {}, {}, 60'000}).result));
    for (int i = 0; i < 8; ++i) {
        ASSERT_EQ(cluster.status('x', Put{bytes_of("s/" + std::to_string(i)), Bytes(1U << 20U), lease}), Status::ok);
    }
    EXPECT_EQ(cluster.status('x', LeaseRevoke{lease}), Status::too_large);
}

TEST(PrefixProtectionRules, a_write_once_key_cannot_be_deleted_even_in_a_block_of_an_older_feature_version) {
    test::SharedRecords cluster(false);
    cluster.enact({test::rule_on("s/k", seal_write_once)});
    EXPECT_EQ(cluster.status('x', test::put("s/k", "1")), Status::ok);
    for (const std::string_view key : {std::string_view("s/k"), rules_key}) {
        EXPECT_EQ(cluster.by('x', test::del(key), consensus::feature_version_governed).status, Status::denied);
    }
}

}  // namespace
}  // namespace loyal::kvstore
