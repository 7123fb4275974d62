// Rights below prefixes: what they cover, who may change them, and that replicas enforce them when they execute.
#include "kvstore/operation/rights.h"

#include <gtest/gtest.h>

#include "kvstore/operation/operation.h"
#include "tests/unit/kvstore/state/rewrite_state.h"

namespace loyal::kvstore {
namespace {

using test::client_of;
using test::key_of;
using test::Machine;
using test::must;

// `a` is the operator, `b` may do nothing but what it is given.
StateMachineOptions an_operator_and_a_guest() {
    StateMachineOptions options = test::two_clients();
    options.clients.clear();
    options.clients[client_of('a')] = client_with("a", key_of('a'), rights_all);
    options.clients[client_of('b')] = client_with("b", key_of('b'), 0);
    return options;
}

struct ClientPermissions : ::testing::Test {
    Machine machine{an_operator_and_a_guest()};
    std::uint64_t next = 1;

    Outcome as(char name, const Operation& operation) {
        test::Submission submission;
        submission.key = key_of(name);
        submission.seq0 = submission.ack_low = next++;
        submission.operations = {operation};
        submission.not_after = consensus::Hlc(machine.now_ms() + 60'000, std::uint16_t{0});
        return machine.submit(submission).at(0);
    }
    Status status(char name, const Operation& operation) { return as(name, operation).status; }
    ClientReport list() { return must(decode_client_report(machine.ask(ClientQuery{}).result)); }
};

RightGrant grant(const std::string& client, std::string_view prefix, std::uint8_t rights) {
    return {client, bytes_of(prefix), rights};
}
RightRevoke revoke(const std::string& client, std::string_view prefix, std::uint8_t rights) {
    return {client, bytes_of(prefix), rights};
}

bool covers(std::string_view prefix, std::string_view begin, std::optional<std::string_view> end) {
    ClientRecord client;
    add_rights(client, bytes_of(prefix), right_read);
    const std::optional<ByteView> until = end ? std::optional(view_of(*end)) : std::nullopt;
    return may(client, {view_of(begin), until}, right_read);
}

TEST_F(ClientPermissions, a_permission_on_a_prefix_covers_only_keys_and_ranges_entirely_within_the_prefix) {
    EXPECT_TRUE(covers("app/", "app/", {}));
    EXPECT_TRUE(covers("app/", "app/x", {}));
    EXPECT_FALSE(covers("app/", "app", {}));
    EXPECT_FALSE(covers("app/", "apq", {}));
    EXPECT_TRUE(covers("app/", "app/", "app0"));
    EXPECT_TRUE(covers("app/", "app/a", "app/b"));
    EXPECT_FALSE(covers("app/", "app/", "app1"));
    EXPECT_FALSE(covers("app/", "app/", "")) << "to the end of all keys";
    EXPECT_FALSE(covers("app/", "a", "app/b"));
    EXPECT_TRUE(covers("", "", ""));
    EXPECT_TRUE(covers("\xff", "\xff", "")) << "nothing is behind it";
}

TEST_F(ClientPermissions, only_granted_operations_are_allowed) {
    EXPECT_EQ(status('b', test::put("b/x", "1")), Status::denied);
    EXPECT_EQ(status('a', grant("b", "b/", right_write)), Status::ok);
    EXPECT_EQ(status('b', test::put("b/x", "1")), Status::ok);
    EXPECT_EQ(status('b', test::put("c/x", "1")), Status::denied);
    EXPECT_EQ(status('b', test::get("b/x")), Status::denied);
    EXPECT_EQ(status('b', test::cas("b/x", "1", "2")), Status::ok);
    EXPECT_EQ(status('b', Delete{bytes_of("b/"), bytes_of("b0")}), Status::ok);
    EXPECT_EQ(status('b', Delete{bytes_of("b/"), Bytes()}), Status::denied);
    EXPECT_EQ(status('b', LockAcquire{bytes_of("c"), LeaseId(1)}), Status::denied);
    EXPECT_EQ(status('b', Compact{Revision(1)}), Status::denied);
    EXPECT_EQ(status('b', ClientQuery{}), Status::denied);
    EXPECT_EQ(status('a', revoke("b", "b/", right_write)), Status::ok);
    EXPECT_EQ(status('b', test::put("b/x", "1")), Status::denied);
}

TEST_F(ClientPermissions, a_transaction_needs_the_rights_of_both_branches_and_of_its_comparisons) {
    EXPECT_EQ(status('a', grant("b", "b/", right_write)), Status::ok);
    Txn txn;
    txn.then.emplace_back(test::put("b/x", "1"));
    EXPECT_EQ(status('b', txn), Status::ok);
    txn.otherwise.emplace_back(test::put("c", "1"));
    EXPECT_EQ(status('b', txn), Status::denied);
    txn.otherwise.clear();
    txn.compares.push_back({bytes_of("b/x"), CompareTarget::version, Relation::greater, 0, {}});
    EXPECT_EQ(status('b', txn), Status::denied) << "it may not read";
    EXPECT_EQ(status('a', grant("b", "b/", right_read)), Status::ok);
    EXPECT_EQ(status('b', txn), Status::ok);
}

TEST_F(ClientPermissions, an_admin_of_a_prefix_can_grant_permissions_below_it) {
    EXPECT_EQ(status('a', grant("b", "b/", right_admin)), Status::ok);
    EXPECT_EQ(status('b', grant("b", "b/", right_write)), Status::ok);
    EXPECT_EQ(status('b', grant("b", "b/c/", right_read)), Status::ok);
    EXPECT_EQ(status('b', grant("b", "b", right_read)), Status::denied);
    EXPECT_EQ(status('b', grant("b", "", right_read)), Status::denied);
    EXPECT_EQ(status('b', ClientAdd{"c", key_of('c')}), Status::denied);
}

TEST_F(ClientPermissions, clients_can_be_added_and_removed) {
    EXPECT_EQ(status('c', test::put("x", "1")), Status::denied);
    EXPECT_EQ(status('a', ClientAdd{"c", key_of('c')}), Status::ok);
    EXPECT_EQ(status('a', ClientAdd{"c", key_of('d')}), Status::exists);
    EXPECT_EQ(status('a', ClientAdd{"d", key_of('c')}), Status::exists);
    EXPECT_EQ(status('a', grant("nobody", "", right_read)), Status::no_client);
    EXPECT_EQ(status('a', revoke("c", "", right_read)), Status::no_client) << "it never had that";
    EXPECT_EQ(status('a', grant("c", "", right_write)), Status::ok);
    EXPECT_EQ(status('c', test::put("x", "1")), Status::ok);
    ASSERT_EQ(list().clients.size(), 3U);
    EXPECT_EQ(list().clients[2], client_with("c", key_of('c'), right_write));
    EXPECT_EQ(status('a', ClientRemove{"c"}), Status::ok);
    EXPECT_EQ(status('c', test::put("x", "1")), Status::denied);
    EXPECT_EQ(status('a', ClientRemove{"b"}), Status::ok) << "of genesis";
    EXPECT_EQ(list().clients.size(), 1U);
}

TEST_F(ClientPermissions, the_last_client_that_can_change_permissions_must_remain) {
    EXPECT_EQ(status('a', ClientRemove{"a"}), Status::last_operator);
    EXPECT_EQ(status('a', revoke("a", "", right_admin)), Status::last_operator);
    EXPECT_EQ(status('a', grant("b", "", right_admin)), Status::ok);
    EXPECT_EQ(status('a', revoke("a", "", right_admin)), Status::ok);
    EXPECT_EQ(status('a', grant("a", "", right_admin)), Status::denied);
}

TEST_F(ClientPermissions, permissions_survive_a_restart_and_are_equal_on_all_replicas) {
    Machine other(an_operator_and_a_guest());
    EXPECT_EQ(status('a', ClientAdd{"c", key_of('c')}), Status::ok);
    EXPECT_EQ(status('a', grant("c", "c/", right_write)), Status::ok);
    EXPECT_EQ(status('a', ClientRemove{"b"}), Status::ok);
    machine.flush();
    machine.reopen();
    EXPECT_EQ(list().clients.size(), 2U);
    EXPECT_EQ(status('c', test::put("c/x", "1")), Status::ok);
    EXPECT_EQ(status('c', test::put("x", "1")), Status::denied);
    EXPECT_EQ(status('b', test::put("x", "1")), Status::denied);
    for (const auto& block : machine.chain()) {
        other.execute(block);
    }
    EXPECT_EQ(other->recent_digests().back(), machine->recent_digests().back());
}

TEST_F(ClientPermissions, an_operation_sees_permission_changes_made_earlier_in_the_same_request_batch) {
    test::Submission submission;
    submission.seq0 = submission.ack_low = 1;
    submission.session = 5;
    submission.operations = {grant("b", "", right_admin), revoke("a", "", right_write), test::put("x", "1")};
    submission.not_after = consensus::Hlc(machine.now_ms() + 60'000, std::uint16_t{0});
    const auto outcomes = machine.submit(submission);
    EXPECT_EQ(outcomes.at(1).status, Status::ok);
    EXPECT_EQ(outcomes.at(2).status, Status::denied);
}

TEST_F(ClientPermissions, an_executed_block_reports_that_it_changed_permissions) {
    EXPECT_EQ(machine.execute(std::vector<consensus::Envelope>{}).clients, nullptr);
    test::Submission submission;
    submission.seq0 = submission.ack_low = 1;
    submission.session = 5;
    submission.operations = {grant("b", "", right_read)};
    submission.not_after = consensus::Hlc(machine.now_ms() + 60'000, std::uint16_t{0});
    const auto executed = machine.execute({test::envelope_of(submission)});
    ASSERT_NE(executed.clients, nullptr);
    EXPECT_TRUE(may_anything(*executed.clients->find(client_of('b')), right_read));
}

// Records are loaded in the order of their IDs, so the new keys must lie on both sides of the old one.
TEST(ClientKeyRotation, a_client_removed_and_added_again_with_a_new_key_is_still_found_by_name_after_a_restart) {
    std::set<bool> orders;
    for (char key = 'c'; key < 'k'; ++key) {
        orders.insert(client_of(key) < client_of('b'));
        Machine machine(an_operator_and_a_guest());
        ASSERT_EQ(machine.one(ClientRemove{"b"}).status, Status::ok);
        ASSERT_EQ(machine.one(ClientAdd{"b", key_of(key)}).status, Status::ok);
        const auto running = machine->clients();
        machine.flush();
        machine.reopen();
        EXPECT_EQ(machine->clients()->names(), running->names()) << key;
        EXPECT_EQ(machine.one(ClientRemove{"b"}).status, Status::ok) << key;
    }
    EXPECT_EQ(orders.size(), 2U);
}

void store_as_client_b(Machine& machine, char key) {
    const consensus::ClientId id = client_of(key);
    test::rewrite_state(machine, [&](Generation& generation) {
        generation.table(StateTable::clients).at(HashedKey(id.bytes)).content =
            encode_client(client_with("b", key_of(key), right_write));
    });
}

// Release 0.2.0 accepted a name for a second key after it had lost that name at a restart.
TEST_F(ClientPermissions, clients_that_share_a_name_are_all_listed_and_removing_the_name_removes_them_all) {
    ASSERT_EQ(status('a', ClientAdd{"z", key_of('z')}), Status::ok);
    store_as_client_b(machine, 'c');
    store_as_client_b(machine, 'd');
    EXPECT_EQ(list().clients.size(), 5U);
    EXPECT_EQ(must(decode_client_report(machine.ask(ClientQuery{"", 2}).result)).clients.size(), 1U);
    EXPECT_EQ(must(decode_client_report(machine.ask(ClientQuery{"a", 2}).result)).clients.size(), 3U);
    EXPECT_EQ(status('c', test::put("k", "v")), Status::ok);
    EXPECT_EQ(status('a', ClientRemove{"b"}), Status::ok);
    for (const char key : {'b', 'c', 'd'}) {
        EXPECT_EQ(machine->clients()->find(client_of(key)), nullptr) << key;
    }
    EXPECT_EQ(status('a', ClientAdd{"b", key_of('e')}), Status::ok);
}

TEST(ClientKeyRotation, only_one_of_two_clients_with_the_same_name_is_listed_or_removed_at_older_feature_versions) {
    Machine machine(an_operator_and_a_guest());
    const auto by_old_feature_version = [&](const Operation& operation) {
        const std::uint64_t number = machine.chain().size() + 1;
        const auto block = test::block_on(machine.chain().empty() ? nullptr : machine.chain().back(),
                                          {test::envelope_of({key_of('a'), number, 1, {operation}})},
                                          test::start_ms + number, {}, consensus::feature_version_block_budget - 1);
        return machine.execute(block).replies.at(0).outcomes.at(0);
    };
    ASSERT_EQ(by_old_feature_version(test::put("k", "v")).status, Status::ok);
    store_as_client_b(machine, 'c');
    const Outcome listed = by_old_feature_version(ClientQuery{});
    EXPECT_EQ(must(decode_client_report(listed.result)).clients.size(), 2U);
    EXPECT_EQ(machine.ask(ClientQuery{}).result, listed.result);
    EXPECT_EQ(by_old_feature_version(ClientRemove{"b"}).status, Status::ok);
    EXPECT_EQ(machine->clients()->all_named("b"), std::vector{std::min(client_of('b'), client_of('c'))});
}

}  // namespace
}  // namespace loyal::kvstore
