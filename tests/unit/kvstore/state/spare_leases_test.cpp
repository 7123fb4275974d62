// At the limit of leases, the unused leases of earlier puts make room for new ones.
#include "tests/unit/kvstore/state/consortium.h"

namespace loyal::kvstore {
namespace {

Put put_with_ttl(std::string_view key) {
    Put put = test::put(key, "up");
    put.ttl_ms = 3'600'000;
    return put;
}

// The clients 'u' and 'v' of one organization may have three leases together.
struct SpareLeases : ::testing::Test {
    static Holding three_leases() {
        Holding limit = organization_holding_max;
        limit.leases = 3;
        return limit;
    }
    SpareLeases() {
        cluster.add('x', 'u', "a");
        cluster.add('x', 'v', "a");
    }
    LeaseId refresh(std::string_view key) {
        return LeaseId(test::must(decode_count(cluster.by('u', put_with_ttl(key)).result)));
    }
    bool exists(LeaseId lease) { return cluster.machine.ask(LeaseQuery{lease}).status == Status::ok; }

    test::Consortium cluster{test::three_organizations(), tested_format(), {}, three_leases()};
};

TEST_F(SpareLeases, only_a_grant_at_the_limit_deletes_one_and_it_takes_the_oldest) {
    const LeaseId first = refresh("a1"), second = refresh("a1"), third = refresh("a1");
    EXPECT_TRUE(exists(first));
    cluster.restart();
    EXPECT_EQ(cluster.status('u', put_with_ttl("a1")), Status::ok);
    EXPECT_FALSE(exists(first));
    EXPECT_TRUE(exists(second) && exists(third));
}

TEST_F(SpareLeases, deleting_keys_makes_room_for_any_client_of_the_organization) {
    for (const char* key : {"a1", "a2", "a3"}) {
        refresh(key);
    }
    EXPECT_EQ(cluster.status('v', LeaseGrant{60'000}), Status::exhausted);
    cluster.by('u', test::del("a1"));
    EXPECT_EQ(cluster.status('v', LeaseGrant{60'000}), Status::ok);
    cluster.by('u', test::del("a2"));
    cluster.restart();
    EXPECT_EQ(cluster.status('v', LeaseGrant{60'000}), Status::ok);
    EXPECT_EQ(cluster.machine.value("a3"), "up");
}

TEST_F(SpareLeases, a_lease_that_was_renewed_or_used_again_stays_even_without_keys) {
    const LeaseId renewed = refresh("a1"), reused = refresh("a1");
    Put attach = test::put("a1", "");
    attach.lease = reused;
    EXPECT_EQ(cluster.status('u', LeaseKeepAlive{renewed}), Status::ok);
    EXPECT_EQ(cluster.status('u', attach), Status::ok);
    refresh("a1");
    EXPECT_EQ(cluster.status('u', put_with_ttl("a3")), Status::exhausted);
    EXPECT_TRUE(exists(renewed) && exists(reused));
}

TEST_F(SpareLeases, a_transaction_keeps_the_spare_lease_that_it_names) {
    const LeaseId first = refresh("a1"), second = refresh("a1");
    refresh("a1");
    Put attach = test::put("a3", "");
    attach.lease = first;
    EXPECT_EQ(cluster.status('u', Txn{{}, {put_with_ttl("a2"), attach}, {}}), Status::ok);
    EXPECT_TRUE(exists(first));
    EXPECT_FALSE(exists(second));
}

TEST_F(SpareLeases, a_refused_operation_deletes_none) {
    const LeaseId first = refresh("a1");
    refresh("a1");
    refresh("a2");
    EXPECT_EQ(cluster.status('u', Txn{{}, {put_with_ttl("a3"), put_with_ttl("a4")}, {}}), Status::exhausted);
    EXPECT_EQ(cluster.status('u', LeaseGrant{60'000, first}), Status::exists);
    EXPECT_TRUE(exists(first));
}

TEST_F(SpareLeases, a_client_at_the_limit_can_still_refresh_each_of_its_keys) {
    for (int round = 0; round < 3; ++round) {
        for (const char* key : {"a1", "a2", "a3"}) {
            EXPECT_EQ(cluster.status('u', put_with_ttl(key)), Status::ok);
        }
    }
    EXPECT_EQ(cluster.status('u', Txn{{}, {put_with_ttl("a1"), put_with_ttl("a2")}, {}}), Status::ok);
    EXPECT_EQ(cluster.status('u', Txn{{}, {put_with_ttl("a1"), put_with_ttl("a4")}, {}}), Status::exhausted);
}

TEST_F(SpareLeases, transactions_that_keep_the_leases_they_empty_cannot_go_on_exceeding_the_limit) {
    refresh("a1");
    refresh("a2");
    Put attach = test::put("a4", "");
    attach.lease = refresh("a3");
    EXPECT_EQ(cluster.status('u', Txn{{}, {put_with_ttl("a3"), attach}, {}}), Status::ok);
    EXPECT_EQ(cluster.status('u', put_with_ttl("a3")), Status::exhausted);
}

}  // namespace
}  // namespace loyal::kvstore
