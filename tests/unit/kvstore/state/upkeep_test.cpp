// Blocks delete the records that ordinary use leaves behind.
#include <gtest/gtest.h>

#include "tests/unit/kvstore/state/shared_records.h"

namespace loyal::kvstore::upkeep_test {
namespace {

using test::Consortium;
using test::must;
using test::SharedRecords;

constexpr std::uint8_t version_7 = 7, newest = consensus::feature_version_newest;
constexpr std::uint64_t second_ms = 1'000, hour_ms = 3'600'000;

// Restarts the replica, and counts the stored records of a table.
std::size_t stored(Consortium& cluster, StateTable table) {
    cluster.restart();
    const auto open_engine = cluster.machine->format() == StateFormat::tree ? tree_engine : linked_tables_engine;
    const auto engine = open_engine(cluster.machine.store(), {});
    const Overlay nothing;
    StateView view(*engine, nothing);
    must(view.walk(table, {}, {}, false, [](ByteView, ByteView) -> Result<bool> { return true; }));
    return view.scanned();
}

struct Holder {
    LeaseId lease;
    Fence fence;
};
Holder hold(Consortium& cluster, const std::string& name, std::uint64_t ttl_ms = limits::lease_ttl_ms_max,
            std::uint8_t version = newest, char client = 'x') {
    const LeaseId lease(must(decode_count(cluster.by(client, LeaseGrant{ttl_ms}, version).result)));
    const Outcome acquired = cluster.by(client, LockAcquire{bytes_of(name), lease}, version);
    return {lease, {bytes_of(name), must(decode_lock_place(acquired.result)).token}};
}
Fence released(Consortium& cluster, const std::string& name, std::uint8_t version = newest, char client = 'x') {
    const Holder holder = hold(cluster, name, hour_ms, version, client);
    EXPECT_EQ(cluster.by(client, LeaseRevoke{holder.lease}, version).status, Status::ok);
    return holder.fence;
}
// Executes one block per second, so that the time counts for the lease clock.
void run_for(Consortium& cluster, std::uint64_t ms) {
    for (std::uint64_t passed = 0; passed < ms; passed += second_ms) {
        cluster.jump(second_ms);
    }
}
Fence expired(Consortium& cluster, const std::string& name) {
    const Holder holder = hold(cluster, name, second_ms);
    run_for(cluster, 2 * second_ms + limits::lease_margin_ms);
    EXPECT_EQ(cluster.machine.ask(LeaseQuery{holder.lease}).status, Status::no_lease);
    return holder.fence;
}
// The write stores nothing.
Status write_with(Consortium& cluster, const Fence& fence) {
    CompareAndSet write = test::cas("a", std::nullopt, std::nullopt);
    write.fence = fence;
    return cluster.status('x', write);
}

TEST(ReleasedLockCleanup, a_released_lock_is_eventually_deleted_and_its_fencing_tokens_are_then_rejected) {
    Consortium cluster;
    run_for(cluster, 2 * second_ms);  // The first blocks write records of their own.
    const std::size_t items = stored(cluster, StateTable::lease_items);
    const std::string name(limits::key_bytes_max, 'a');
    released(cluster, name);
    cluster.jump(second_ms);
    const Fence old = released(cluster, name);
    EXPECT_EQ(stored(cluster, StateTable::lease_items), items + 2);
    cluster.jump(released_lock_ms_max - 1);
    EXPECT_EQ(write_with(cluster, old), Status::ok);
    released(cluster, "a/with-a-smaller-token");
    cluster.jump(released_lock_ms_max + second_ms);
    EXPECT_EQ(stored(cluster, StateTable::locks), 0U);
    EXPECT_EQ(stored(cluster, StateTable::lease_items), items);
    EXPECT_EQ(cluster.usage('x').data_bytes, 0U);
    EXPECT_EQ(write_with(cluster, old), Status::fenced);
    EXPECT_EQ(write_with(cluster, {old.lock, old.token + 1}), Status::no_lock);
    EXPECT_GT(hold(cluster, name).fence.token, old.token);
    EXPECT_EQ(write_with(cluster, old), Status::fenced);
}

TEST(ReleasedLockCleanup, an_idle_cluster_needs_only_one_block_to_garbage_collect_a_released_lock) {
    Consortium cluster;
    released(cluster, "a");
    const auto due = cluster.machine.execute_at({}, test::start_ms + second_ms).due;
    ASSERT_EQ(due, consensus::Hlc(test::start_ms + second_ms + released_lock_ms_max, 0));
    cluster.restart();
    EXPECT_EQ(cluster.machine.execute_at({}, due->wall_ms() - 1).due, due);
    EXPECT_EQ(cluster.machine.execute_at({}, due->wall_ms()).due, std::nullopt);
    EXPECT_EQ(stored(cluster, StateTable::locks), 0U);
}

TEST(ReleasedLockCleanup, garbage_collection_of_released_locks_keeps_the_fencing_token_of_a_reacquired_lock_valid) {
    Consortium cluster;
    released(cluster, "a/held");
    released(cluster, "a/expired");
    const Fence held = hold(cluster, "a/held").fence, paused = expired(cluster, "a/expired");
    released(cluster, "a/floor");
    released(cluster, "a/floor");
    cluster.jump(hour_ms);
    EXPECT_EQ(stored(cluster, StateTable::locks), 2U);
    EXPECT_EQ(write_with(cluster, held), Status::ok);
    EXPECT_EQ(write_with(cluster, paused), Status::ok);
}

TEST(ReleasedLockCleanup, deleting_a_released_lock_frees_the_storage_quota_of_both_its_holder_and_the_prefix_owner) {
    consensus::Policy policy = test::three_organizations();
    policy.retention_ms = second_ms;
    Consortium cluster(policy);
    cluster.change(cluster.with({test::granting('y', "b", "a", test::read_write)}));
    const std::size_t items = stored(cluster, StateTable::lease_items);
    released(cluster, "a/job", newest, 'y');
    EXPECT_GT(cluster.guests('x').at(0).used_bytes, 0U);
    cluster.jump(2 * second_ms);
    EXPECT_EQ(cluster.guests('x').at(0).used_bytes, 0U);
    EXPECT_EQ(cluster.usage('x').data_bytes, 0U);
    EXPECT_EQ(stored(cluster, StateTable::lease_items), items);
}

TEST(ReleasedLockCleanup, a_new_cluster_deletes_an_expired_lock_after_a_day_unless_that_is_turned_off) {
    SharedRecords cluster;
    const Fence first = expired(cluster, "a/first");
    cluster.jump(23 * hour_ms);
    const Fence second = expired(cluster, "a/second");
    EXPECT_EQ(write_with(cluster, first), Status::ok);
    cluster.restart();
    cluster.jump(hour_ms);
    EXPECT_EQ(write_with(cluster, first), Status::fenced);
    cluster.enact({LockIdleTime{0}});
    cluster.restart();
    cluster.jump(100 * hour_ms);
    EXPECT_EQ(write_with(cluster, second), Status::ok);
}

TEST(ReleasedLockCleanup, an_upgraded_cluster_keeps_old_and_expired_locks_until_the_approvers_opt_in) {
    SharedRecords cluster(false);
    const Fence old = released(cluster, "old", version_7);
    EXPECT_EQ(cluster.by('x', cluster.proposing({LockIdleTime{hour_ms}}), version_7).status, Status::invalid);
    EXPECT_EQ(stored(cluster, StateTable::lease_items), 0U);
    const Fence paused = expired(cluster, "paused");
    cluster.jump(100 * hour_ms);

    const ProposalStep step = cluster.proposing({LockIdleTime{hour_ms}});
    EXPECT_EQ(cluster.missing_after('x', step), 1U);
    EXPECT_EQ(cluster.machine->lock_idle_ms(), 0U);
    EXPECT_EQ(cluster.missing_after('y', test::approval_of(step)), 0U);
    cluster.jump(hour_ms / 2);
    const Fence recent = expired(cluster, "recent"), held = hold(cluster, "held").fence;
    EXPECT_EQ(stored(cluster, StateTable::locks), 4U);
    cluster.jump(hour_ms / 2);
    EXPECT_EQ(write_with(cluster, old), Status::fenced);
    EXPECT_EQ(write_with(cluster, paused), Status::fenced);
    EXPECT_EQ(write_with(cluster, recent), Status::ok);
    EXPECT_EQ(write_with(cluster, held), Status::ok);
}

TEST(ReleasedLockCleanup, garbage_collection_of_thousands_of_released_locks_is_spread_over_several_blocks) {
    for (const std::uint8_t version : {version_7, newest}) {
        SharedRecords cluster(false);
        const LeaseId lease = hold(cluster, "a", hour_ms, version).lease;
        for (int i = 0; i < 4'500; ++i) {
            cluster.by('x', LockAcquire{bytes_of(std::to_string(i)), lease}, version);
        }
        EXPECT_EQ(cluster.by('x', LeaseRevoke{lease}, version).status, Status::ok);
        cluster.enact({LockIdleTime{second_ms}});
        const ExecutedBlock first = cluster.machine.execute_at({}, cluster.machine.now_ms() + 2 * second_ms);
        EXPECT_LE(first.due.value(), first.hlc);
        EXPECT_GT(stored(cluster, StateTable::locks), 0U);
        EXPECT_EQ(cluster.machine.execute_at({}, cluster.machine.now_ms() + 1).due, std::nullopt);
        EXPECT_EQ(stored(cluster, StateTable::locks), 0U);
    }
}

TEST(IdleClientSessions, expire_and_are_deleted_and_a_replayed_request_is_then_rejected) {
    Consortium cluster(test::three_organizations(), StateFormat::tree);
    cluster.add('x', 'p', "a");
    const consensus::Envelope write = cluster.in_new_session('x', {test::put("a", "")});
    cluster.in_one_block({write, cluster.in_new_session('p', {test::put("a", "")})});
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
    run_for(cluster, test::horizon_ms);
    EXPECT_EQ(stored(cluster, StateTable::sessions), 3U);
    EXPECT_EQ(stored(cluster, StateTable::clients), 1U);
    EXPECT_EQ(cluster.status('x', test::put("a", "")), Status::ok);
    run_for(cluster, 62 * second_ms);
    EXPECT_EQ(stored(cluster, StateTable::sessions), 1U);
    EXPECT_EQ(stored(cluster, StateTable::clients), 0U);
    EXPECT_EQ(cluster.in_one_block({write}).at(0), Status::expired);
}

TEST(IdleClientSessions, a_forward_clock_jump_does_not_delete_the_cached_reply_to_a_recent_request) {
    Consortium cluster(test::three_organizations(), StateFormat::tree);
    EXPECT_EQ(cluster.status('x', test::put("a", "")), Status::ok);
    run_for(cluster, test::horizon_ms + 62 * second_ms);
    const consensus::Envelope write = cluster.in_new_session('x', {test::put("a", "")});
    cluster.in_one_block({write});
    cluster.jump(hour_ms);
    run_for(cluster, 62 * second_ms);
    EXPECT_EQ(stored(cluster, StateTable::sessions), 1U);
    EXPECT_EQ(cluster.in_one_block({write}).at(0), Status::ok);
}

TEST(IdleClientSessions, are_not_deleted_in_an_upgraded_cluster_until_the_approvers_opt_in) {
    SharedRecords cluster(false);
    EXPECT_EQ(cluster.by('z', test::put("a", ""), version_7).status, Status::ok);
    run_for(cluster, test::horizon_ms + 62 * second_ms);
    EXPECT_EQ(stored(cluster, StateTable::sessions), 1U);
    cluster.enact({LockIdleTime{hour_ms}});
    EXPECT_EQ(stored(cluster, StateTable::sessions), 2U) << "only those of the two approvers";
}

TEST(RemovedClientsCleanup, their_stored_records_are_deleted_from_feature_version_8_and_genesis_clients_stay_removed) {
    for (const bool restarts : {false, true}) {
        Consortium cluster(std::nullopt);
        const ClientAdd add_p{"p", test::key_of('p')}, add_q{"q", test::key_of('q')};
        for (const Operation& each :
             std::vector<Operation>{add_p, add_q, ClientRemove{"p"}, ClientRemove{"q"}, add_q}) {
            EXPECT_EQ(cluster.by('x', each, version_7).status, Status::ok);
        }
        EXPECT_TRUE(!restarts || stored(cluster, StateTable::clients) == 2);
        cluster.jump(1);
        EXPECT_EQ(stored(cluster, StateTable::clients), 1U);
        EXPECT_EQ(cluster.clients_seen_by('x'), "qxyz");
    }
    test::Machine machine;
    EXPECT_EQ(machine.submit({test::key_of('o'), 1, 1, {ClientRemove{"a"}}}).at(0).status, Status::ok);
    for (int restarts = 0; restarts < 2; ++restarts) {
        machine.flush();
        machine.reopen();
        EXPECT_EQ(machine.one(test::put("k", "")).status, Status::denied);
    }
}

}  // namespace
}  // namespace loyal::kvstore::upkeep_test
