// What feature version 6 adds for etcd's clients, where the reference model does not reach: older blocks, permissions,
// work limits and the history after a compaction.
#include <gtest/gtest.h>

#include "tests/unit/kvstore/state/due_time.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

class StateMachineEtcdFeatures : public testing::Test {
 protected:
    Outcome by(char client, Operation operation, std::uint8_t feature_version = consensus::feature_version_newest) {
        const test::Submission submission{test::key_of(client), ++sessions, 1, {std::move(operation)}};
        const auto parent = machine.chain().empty() ? nullptr : machine.chain().back();
        const auto block =
            test::block_on(parent, {test::envelope_of(submission)}, test::start_ms + sessions, {}, feature_version);
        return machine.execute(block).replies.at(0).outcomes.at(0);
    }
    std::uint64_t grant(char client, std::uint64_t id = 0) {
        return test::must(decode_count(by(client, LeaseGrant{60'000, LeaseId(id)}).result));
    }
    ChangePage changes_after(std::uint64_t revision) {
        return test::must(machine->changes({{Revision(revision), UINT32_MAX}, {}, Bytes()}));
    }
    void restart() {
        machine.flush();
        machine.reopen();
    }

    test::Machine machine;
    std::uint64_t sessions = 0;
};

TEST_F(StateMachineEtcdFeatures, large_values_deep_transactions_and_client_chosen_lease_ids_need_feature_version_6) {
    const std::string large(limits::early_value_bytes_max + 1, 'v');
    const Compare compares_large{bytes_of("k"), CompareTarget::value, Relation::equal, 0, bytes_of(large)};
    const std::vector<Operation> all{test::put("k", large),
                                     test::cas("k", large, "v"),
                                     test::cas("k", "v", large),
                                     Txn{{compares_large}, {}, {}},
                                     Txn{{}, {}, {Txn{{}, {test::put("k", large)}, {}}}},
                                     Txn{{}, {}, {Txn{{}, {Txn{}}, {}}}},
                                     LeaseGrant{60'000, LeaseId(7)},
                                     Compact{Revision(1), true}};
    EXPECT_EQ(by('a', test::put("k", large.substr(1)), consensus::feature_version_members).status, Status::ok);
    for (const Operation& operation : all) {
        EXPECT_EQ(by('a', operation, consensus::feature_version_members).status, Status::invalid);
    }
    for (const Operation& operation : all) {
        EXPECT_EQ(by('a', operation).status, Status::ok);
    }
}

TEST_F(StateMachineEtcdFeatures, generated_lease_ids_skip_the_ids_that_clients_chose_even_after_a_restart) {
    for (const std::uint64_t id : {std::uint64_t{2}, std::uint64_t{3}, UINT64_MAX}) {
        EXPECT_EQ(grant('a', id), id);
    }
    restart();
    EXPECT_EQ(grant('b'), 1U);
    EXPECT_EQ(grant('b'), 4U);
    EXPECT_EQ(by('a', LeaseGrant{60'000, LeaseId(3)}).status, Status::exists);
    EXPECT_EQ(by('a', LeaseGrant{60'000, LeaseId(4)}).status, Status::exists);
}

TEST_F(StateMachineEtcdFeatures, an_operator_cannot_attach_keys_to_its_old_lease_id_once_another_client_reuses_it) {
    const LeaseId id(grant('o'));
    ASSERT_EQ(by('o', LeaseRevoke{id}).status, Status::ok);
    ASSERT_EQ(grant('w', id.value), id.value);
    restart();
    EXPECT_EQ(by('o', LeaseKeepAlive{id}).status, Status::no_lease);
    EXPECT_EQ(by('o', Put{bytes_of("k"), {}, id}).status, Status::no_lease);
    EXPECT_EQ(by('o', LockAcquire{bytes_of("lock"), id}).status, Status::no_lease);
    EXPECT_EQ(by('w', LeaseKeepAlive{id}).status, Status::ok);
    EXPECT_EQ(by('a', LeaseRevoke{id}).status, Status::no_lease);
    EXPECT_EQ(by('o', LeaseRevoke{id}).status, Status::ok);
}

TEST_F(StateMachineEtcdFeatures, a_compaction_can_keep_the_watch_events_at_the_compaction_revision_readable) {
    (void)by('a', test::put("k", "1"));
    (void)by('a', test::put("k", std::string(50'000, '2')));
    (void)by('a', test::del("k"));
    ASSERT_EQ(by('a', Compact{Revision(3), true}).status, Status::ok);
    restart();
    EXPECT_FALSE(test::is_due_before_erasure(machine.execute_at({}, test::start_ms + ++sessions).due))
        << "no further block is needed to delete history";
    ASSERT_EQ(changes_after(2).changes.size(), 1U);
    EXPECT_EQ(changes_after(2).changes.front().now.version, 0U);
    EXPECT_EQ(changes_after(1).compacted, Revision(2));
    EXPECT_EQ(machine.ask(Range{.begin = bytes_of("k"), .revision = Revision(2)}).status, Status::compacted);

    EXPECT_EQ(by('a', Compact{Revision(3), true}).status, Status::compacted);
    EXPECT_EQ(by('a', Compact{Revision(3)}).status, Status::ok) << "it frees the space of the deleted value";
    EXPECT_EQ(changes_after(2).compacted, Revision(3));
    EXPECT_EQ(by('a', Compact{Revision(3)}).status, Status::compacted);
}

TEST_F(StateMachineEtcdFeatures, permission_and_duplicate_key_checks_apply_at_the_maximum_transaction_nesting_depth) {
    Txn deepest{{}, {test::put("k", "v")}, {}};
    for (std::size_t depth = 0; depth < limits::txn_depth_max; ++depth) {
        deepest = Txn{{}, {std::move(deepest)}, {}};
    }
    EXPECT_EQ(by('r', deepest).status, Status::denied);
    const TxnResult result = test::must(decode_txn_result(by('a', deepest).result));
    EXPECT_EQ(result.path, (TxnPath{true, std::vector<bool>(limits::txn_depth_max, true)}));
    EXPECT_EQ(machine.value("k"), "v");
    deepest.then.emplace_back(test::del("k"));
    EXPECT_EQ(by('a', deepest).status, Status::invalid);
}

}  // namespace
}  // namespace loyal::kvstore
