// The client library's recipes, with real replicas of which one lies.
#include <gtest/gtest.h>

#include <fmt/format.h>

#include "client/library/loyalkv.h"
#include "client/recipes/whole_txn.h"
#include "tests/system/cluster.h"
#include "tests/unit/kvstore/state/operation_generator.h"

namespace loyal::client {
namespace {

using kvstore::Status;

class ClientLibraryEndToEnd : public testing::Test {
 protected:
    ClientLibraryEndToEnd() {
        cluster.up();
        EXPECT_EQ(cluster.loyal({"fault", "set", "1", "byzantine", "lie-to-clients"}).exit, 0);
        store = Client::open(cluster.directory(), "default").value();
    }
    template <class Begin>
    static Answer<WholeTxn> await(const Begin& begin) {
        const auto promise = std::make_shared<std::promise<Answer<WholeTxn>>>();
        begin([promise](Answer<WholeTxn> answer) { promise->set_value(std::move(answer)); });
        return promise->get_future().get();
    }

    system_test::ClusterOfProcesses cluster{{"--experiments"}};
    std::unique_ptr<Client> store;
};

TEST_F(ClientLibraryEndToEnd, a_transaction_result_rebuilt_from_mvcc_history_equals_the_original_result) {
    kvstore::Revision now;
    const kvstore::test::OperationGenerator generate([&now] { return now; });
    std::size_t compared = 0;
    EXPECT_TRUE(rc::check([&] {
        for (int i = 0; i < 100; ++i) {
            const kvstore::Operation operation = generate.operation();
            const auto* txn = std::get_if<kvstore::Txn>(&operation);
            const auto first = txn != nullptr ? await([&](auto done) { write_whole(*store, *txn, done); })
                                              : std::unexpected(Failure{});
            if (!first) {
                continue;
            }
            now = first->revision;
            WholeTxn lost = *first;
            lost.result.parts.reset();
            const auto again = await([&](auto done) { make_whole(*store, *txn, lost, done); });
            const bool is_right =
                again ? again->result == first->result : again.error().why.ends_with("cannot be reconstructed");
            RC_ASSERT(is_right);
            compared += again ? again->result.parts->size() : 0;
        }
    }));
    EXPECT_GT(compared, 100U);
}

TEST_F(ClientLibraryEndToEnd, a_value_comparison_succeeds_only_for_an_existing_key_with_that_value) {
    const auto replace = [&](std::string_view key, std::string_view expected, std::string_view value) {
        Transaction txn;
        txn.if_value(key, expected).then.put(key, value);
        return txn.commit(*store).value().succeeded();
    };
    ASSERT_TRUE(put_key(*store, "k", "old"));
    EXPECT_FALSE(replace("k", "ol", "wrong"));
    EXPECT_FALSE(replace("k", "older", "wrong"));
    EXPECT_TRUE(replace("k", "old", "new"));
    EXPECT_FALSE(replace("k", "old", "wrong"));
    EXPECT_TRUE(get_key(*store, "k").value().value().value == bytes_of("new"));

    EXPECT_FALSE(replace("absent", "", "wrong"));
    EXPECT_FALSE(get_key(*store, "absent").value().has_value());
}

TEST_F(ClientLibraryEndToEnd, the_if_unchanged_condition_fails_after_any_write_to_the_key) {
    const auto current = [&] { return get_key(*store, "k").value().value(); };
    const auto is_unchanged = [&](const kvstore::Item& item) {
        Transaction txn;
        txn.if_unchanged(item).then.put("other", "written");
        return txn.commit(*store).value().succeeded();
    };
    ASSERT_TRUE(put_key(*store, "k", "same"));
    const kvstore::Item first = current();
    EXPECT_TRUE(is_unchanged(first));
    EXPECT_TRUE(is_unchanged(first)) << "a write to another key does not count";

    ASSERT_TRUE(put_key(*store, "k", "same"));
    const kvstore::Item second = current();
    EXPECT_FALSE(is_unchanged(first)) << "a write of the same value counts";
    EXPECT_TRUE(is_unchanged(second));

    ASSERT_TRUE(delete_key(*store, "k").value());
    EXPECT_FALSE(is_unchanged(second));
    ASSERT_TRUE(put_key(*store, "k", "same"));
    EXPECT_FALSE(is_unchanged(first)) << "the new key has the same value and version, but another revision";
}

TEST_F(ClientLibraryEndToEnd, a_paginated_range_read_stays_at_one_revision_and_handles_keys_of_maximum_length) {
    std::string records;
    for (int i = 0; i < 2'100; ++i) {
        records += fmt::format("k/{:04094}\tv\n", i);
    }
    ASSERT_EQ(cluster.loyal({"import", "-"}, records).exit, 0);
    EXPECT_TRUE(cluster.loyal({"export"}).out == records);
    std::size_t keys = 0;
    for (const auto& page : RangePages(*store, with_prefix("k"))) {
        keys += page.value().range.items.size();
        EXPECT_TRUE(put_key(*store, "kz" + std::to_string(keys), ""));
    }
    EXPECT_EQ(keys, 2'100U);
}

TEST_F(ClientLibraryEndToEnd, a_released_lock_goes_to_the_next_waiter_and_the_previous_holder_is_fenced) {
    Lock first = Lock::acquire(*store, "it").value();
    Lock second = Lock::enter(*store, "it", {.value = "me"}).value();
    EXPECT_EQ(second.wait_for_turn({50}).error().status, Status::no_lock);
    {
        const std::jthread waiting(
            [&](std::stop_token stop) { EXPECT_FALSE(Lock::acquire(*store, "it", {}, {.stop = std::move(stop)})); });
        while (read_lock(*store, "it").value().queue.size() < 3) {
        }
    }
    EXPECT_TRUE(system_test::eventually([&] { return read_lock(*store, "it").value().queue.size() == 2; }));
    EXPECT_TRUE(first.leave());
    EXPECT_TRUE(second.wait_for_turn());
    EXPECT_EQ(text_of(next_leader(*store, "it", first.token()).value().queue.at(0).value), "me");
    EXPECT_EQ(store->write_sync(kvstore::Put{{1}, {}, {}, 0, first.fence()}).verdict(), Verdict::refused);
    EXPECT_EQ(store->write_sync(kvstore::Put{{1}, {}, {}, 0, second.fence()}).verdict(), Verdict::success);
}

TEST_F(ClientLibraryEndToEnd, a_lock_waiter_fails_if_its_lease_is_revoked_and_another_client_reuses_the_lease_id) {
    Lock first = Lock::acquire(*store, "it").value();
    Lock second = Lock::enter(*store, "it", {.ttl_ms = 600'000}).value();
    const kvstore::LeaseId id = read_lock(*store, "it").value().queue.at(1).lease;
    const auto other = Client::open(cluster.directory(), "admin").value();
    for (const kvstore::Operation& operation : std::vector<kvstore::Operation>{
             kvstore::LeaseRevoke{id}, kvstore::LeaseGrant{60'000, id}, kvstore::LockAcquire{bytes_of("it"), id}}) {
        ASSERT_EQ(other->write_sync(operation).verdict(), Verdict::success);
    }
    EXPECT_TRUE(first.leave());
    const Answer<void> turn = second.wait_for_turn();
    ASSERT_FALSE(turn);
    EXPECT_EQ(turn.error().status, Status::no_lease);
}

TEST_F(ClientLibraryEndToEnd, a_watcher_that_is_polled_late_misses_no_event) {
    WatchOptions watched;
    watched.begin = bytes_of("k");
    watched.want_authors = true;
    Watcher watcher = Watcher::open(*store, watched).value();
    EXPECT_TRUE(watcher.next({10}).value().empty());
    constexpr std::uint64_t versions = 30;
    for (std::uint64_t i = 0; i < versions; ++i) {
        ASSERT_TRUE(put_key(*store, "k", std::string(500'000, 'v')));
    }
    for (std::uint64_t version = 0; version < versions;) {
        const auto changes = watcher.next().value();
        EXPECT_LT(changes.size(), versions);
        for (const kvstore::Change& change : changes) {
            EXPECT_EQ(change.now.version, ++version);
            EXPECT_EQ(change.author, "default");
        }
    }
    EXPECT_TRUE(delete_key(*store, "k").value());
    EXPECT_FALSE(delete_key(*store, "k").value());
    EXPECT_EQ(cluster.loyal({"watch", "k", "--rev", "31", "--limit", "1", "--authors"}).out, "default\tDELETE\tk\n");
    ASSERT_TRUE(answer_to(store->write_sync(kvstore::Compact{watcher.revision()})));
    watched.from = kvstore::Revision(1);
    EXPECT_EQ(Watcher::open(*store, watched).value().next().error().status, Status::compacted);
}

}  // namespace
}  // namespace loyal::client
