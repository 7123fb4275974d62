// Governed clusters (G20 to G22) and the roles auditor and backup, through the state machine.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "kvstore/operation/limit_errors.h"
#include "tests/unit/kvstore/state/consortium.h"
#include "tests/unit/kvstore/state/due_time.h"
#include "tests/unit/kvstore/state/operation_generator.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore {
namespace {

using consensus::ClientAction;
using test::Consortium;
using test::granting;
using test::read_write;
using test::retained_ms;
using test::roomy_quota;
using test::three_organizations;
using testing::ElementsAre;
using testing::HasSubstr;

Range versions_of(std::string_view key, bool keys_only = false) {
    return {.begin = bytes_of(key), .keys_only = keys_only, .history = true, .authors = true};
}

// ---- Isolation

// Organization b in one of several states. Every variant has the same numbers of revisions, blocks and leases, which
// all organizations share.
void populate_victim(Consortium& cluster, bool variant) {
    const std::string secret = variant ? "1" : "2";
    cluster.add('y', 'v', variant ? "b" : "ba", rights_all);
    cluster.add('y', 'u', "b");
    const char holder = variant ? 'u' : 'y';
    EXPECT_EQ(cluster.status(holder, LeaseGrant{variant ? 3'600'000U : 7'200'000U}), Status::ok);
    EXPECT_EQ(cluster.status(holder, Put{bytes_of("ba"), bytes_of(secret), LeaseId(1)}), Status::ok);
    for (int i = 0; i < 2; ++i) {
        EXPECT_EQ(cluster.status(holder, test::put(variant ? "b" : "bb", secret + std::to_string(i))), Status::ok);
        EXPECT_EQ(cluster.status(holder, LockAcquire{bytes_of(variant ? "b" : "ba"), LeaseId(1)}), Status::ok);
    }
}

// Everything that belongs to organization b, as its own clients see it.
std::vector<Bytes> holdings_of_victim(Consortium& cluster) {
    std::vector<Bytes> all;
    for (const Query& query : std::vector<Query>{test::between("b", "c"), versions_of("b"), versions_of("ba"),
                                                 Range{.begin = bytes_of("b"), .revision = Revision(2)},
                                                 LockQuery{bytes_of("b")}, ClientQuery{}, UsageQuery{}}) {
        all.push_back(encode_query_answer(cluster.ask('y', query)));
    }
    const LeaseState lease = test::must(decode_lease_report(cluster.ask('u', LeaseQuery{}).result)).leases.at(0);
    all.push_back(encode_count(lease.ttl_ms + lease.keys));
    all.push_back(
        encode_count(test::must(cluster.machine->changes({{}, bytes_of("b"), bytes_of("c")})).changes.size()));
    return all;
}

Operation attempt_on_clients() {
    const std::string name = test::pick<std::string>({"p", "q", "p", "u", "v", "x", "y"});
    const Bytes prefix = bytes_of(test::pick<std::string>({"", "a", "a", "aa", "b", "ba"}));
    const auto rights =
        static_cast<std::uint8_t>(1 + test::one_of(prefix.empty() ? rights_all | rights_of_roles : rights_all));
    switch (test::one_of(10)) {
        case 8: return RightSuspend{name, prefix, rights, test::maybe()};
        case 9: return GuestLimit{test::pick<std::string>({"", "a", "b"}), test::one_of(2)};
        case 0: return ClientAdd{name, test::key_of(test::pick({'p', 'q', 'u', 'y'}))};
        case 1: return ClientRemove{name};
        case 2: return RightRevoke{name, prefix, rights};
        case 3:
            return ClientQuery{test::maybe() ? name : "", static_cast<std::uint32_t>(test::one_of(3)), test::maybe()};
        case 4:
            return test::pick<Operation>(
                {SnapshotTake{}, UsageQuery{test::maybe()}, MembersQuery{}, Compact{Revision(3), false, true}});
        default: return RightGrant{name, prefix, rights};
    }
}

Operation attempt_on_data(const test::OperationGenerator& generate) {
    switch (test::one_of(8)) {
        case 0: return to_operation(generate.query());
        case 1: return Put{.key = bytes_of("a"), .value = {}, .fence = Fence{bytes_of(test::pick({"b", "ba"})), 1}};
        case 2:
            return Range{bytes_of("a"), bytes_of(test::pick({"", "b", "ba", "c", "0"})), 0, test::maybe(),
                         test::maybe()};
        default: return generate.operation();
    }
}

// Organization a runs the same operations against two clusters that differ only in what organization b holds. If it
// could read any of that, some response would differ.
RC_GTEST_PROP(OrganizationIsolationProperty, one_organization_neither_changes_nor_reads_what_belongs_to_another, ()) {
    const StateFormat format = test::maybe() ? StateFormat::tree : StateFormat::linked_tables;
    Consortium cluster(three_organizations(), format), twin(three_organizations(), format);
    populate_victim(cluster, true);
    populate_victim(twin, false);
    const auto on_both = [&](char client, const Operation& operation) {
        const Outcome one = cluster.by(client, operation), other = twin.by(client, operation);
        RC_ASSERT(one == other);
        if (is_query(operation)) {
            RC_ASSERT(encode_query_answer(cluster.ask(client, to_query(operation))) ==
                      encode_query_answer(twin.ask(client, to_query(operation))));
        }
    };
    cluster.add('x', 'p', "a");
    twin.add('x', 'p', "a");
    const std::vector<Bytes> before = holdings_of_victim(cluster);
    const test::OperationGenerator generate([&] { return cluster.machine->revision(); });
    for (std::uint64_t left = 10 + test::up_to(30); left > 0; --left) {
        const char client = test::pick({'x', 'x', 'x', 'p', 'q'});
        if (test::one_of(16) == 0) {
            consensus::Configuration configuration = cluster.with({granting('x', "a", "b", read_write)});
            configuration.actions.compact_revision = cluster.machine->revision().value;
            on_both(client, cluster.proposal(client, configuration));
            cluster.enter(configuration);
            twin.enter(configuration);
        } else if (test::one_of(32) == 0) {
            const std::vector<Operation> flood(limits::history_revisions_min + 1, test::put("a", ""));
            for (Consortium* each : {&cluster, &twin}) {
                each->machine.submit({test::key_of('x'), 3 + left, 1, flood, {each->machine.now_ms() + 1'000, 0}});
            }
        } else {
            on_both(client, test::one_of(3) == 0 ? attempt_on_clients() : attempt_on_data(generate));
        }
    }
    RC_ASSERT(holdings_of_victim(cluster) == before);

    // Replicas serve watches, proofs, backups and fault injection outside the state machine, by these permissions.
    const auto clients = cluster.machine->clients();
    for (const char name : {'x', 'p', 'q'}) {
        if (const ClientRecord* client = clients->find(test::client_of(name))) {
            RC_ASSERT(!is_operator(*client) && !may_back_up(*client));
            for (const Grant& grant : client->grants) {
                RC_ASSERT(text_of(grant.prefix).starts_with("a") && (grant.rights & rights_of_roles) == 0);
            }
        }
    }
}

TEST(MultiOrganizationGovernance, an_admin_manages_only_its_own_clients) {
    Consortium cluster;
    cluster.add('x', 'p', "a");
    cluster.add('y', 'u', "b");
    EXPECT_EQ(cluster.status('x', RightGrant{"p", bytes_of("b"), right_read}), Status::denied);
    EXPECT_EQ(cluster.status('x', RightGrant{"u", bytes_of("a"), right_read}), Status::denied);
    EXPECT_EQ(cluster.status('x', ClientRemove{"u"}), Status::denied);
    EXPECT_EQ(cluster.status('x', ClientRemove{"x"}), Status::last_operator);
    EXPECT_EQ(cluster.status('x', RightRevoke{"x", bytes_of("a"), right_admin}), Status::last_operator);
    EXPECT_EQ(cluster.status('p', ClientAdd{"q", test::key_of('q')}), Status::denied);
    EXPECT_EQ(cluster.clients_seen_by('x'), "px");
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
}

TEST(MultiOrganizationGovernance,
     an_admin_can_release_the_lock_of_a_client_only_after_that_client_loses_write_permission) {
    Consortium cluster;
    for (const char client : {'p', 'q'}) {
        cluster.add('x', client, "a");
        const LeaseId lease(*decode_count(cluster.by(client, LeaseGrant{limits::lease_ttl_ms_max}).result));
        EXPECT_EQ(cluster.status(client, LockAcquire{bytes_of("a"), lease}), Status::ok);
    }
    const LockRelease first{bytes_of("a"), LeaseId(1)}, second{bytes_of("a"), LeaseId(2)};
    EXPECT_EQ(cluster.status('x', first), Status::no_lease);
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
    cluster.add('y', 'p', "b");  // Registering the removed key elsewhere must not keep its lock alive.
    EXPECT_EQ(cluster.status('y', first), Status::denied);
    EXPECT_EQ(cluster.status('x', second), Status::no_lease);
    EXPECT_EQ(cluster.status('x', first), Status::ok);
    EXPECT_EQ(cluster.status('x', RightRevoke{"q", bytes_of("a"), right_write}), Status::ok);
    EXPECT_EQ(cluster.status('x', second), Status::ok);
    EXPECT_EQ(test::must(decode_lock_report(cluster.ask('x', LockQuery{bytes_of("a")}).result)), (LockReport{2, {}}));
}

// ---- Approved actions

TEST(MultiOrganizationGovernance,
     an_approved_cross_organization_grant_takes_effect_and_is_visible_to_the_prefix_owner) {
    Consortium cluster;
    cluster.add('x', 'p', "a");
    EXPECT_EQ(cluster.status('x', cluster.proposal('x', cluster.with({granting('p', "b", "b", right_read)}))),
              Status::no_client);
    EXPECT_EQ(cluster.status('x', cluster.proposal('x', cluster.with({granting('p', "a", "", right_admin)}))),
              Status::invalid);
    cluster.change(cluster.with({granting('p', "a", "ba", right_read)}));
    EXPECT_EQ(cluster.status('p', test::get("ba")), Status::ok);
    EXPECT_EQ(cluster.status('p', test::get("b")), Status::denied);
    const ClientRecord seen = test::must(decode_client_report(cluster.ask('y', ClientQuery{}).result)).clients.at(0);
    EXPECT_THAT(seen.grants, ElementsAre(Grant{bytes_of("ba"), right_read}));
    cluster.change(cluster.with({{ClientAction::Kind::remove, "p", "a"}}));
    EXPECT_EQ(cluster.clients_seen_by('x'), "x");
}

TEST(MultiOrganizationGovernance,
     registering_a_client_name_used_in_a_pending_permission_grant_does_not_steal_or_block_it) {
    Consortium cluster;
    cluster.add('x', 'p', "a");
    const consensus::Configuration configuration = cluster.with({granting('p', "a", "b", right_read),
                                                                 {ClientAction::Kind::add, "k", "", test::key_of('k')},
                                                                 granting('k', "", "", right_backup)});
    cluster.approve(configuration);
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
    cluster.add('z', 'p', "c");
    EXPECT_EQ(cluster.status('z', ClientAdd{"k", test::key_of('q')}), Status::ok);
    cluster.enter(configuration);
    EXPECT_EQ(cluster.status('p', test::get("b")), Status::denied);
    EXPECT_EQ(cluster.status('q', SnapshotTake{}), Status::denied);
    EXPECT_EQ(cluster.status('k', SnapshotTake{}), Status::ok);
}

TEST(MultiOrganizationGovernance, an_organization_that_leaves_loses_its_clients_and_its_prefix_can_be_reassigned) {
    Consortium cluster;
    cluster.add('z', 'p', "c");
    EXPECT_EQ(cluster.status('p', test::put("c", "1")), Status::ok);
    consensus::Configuration configuration = cluster.next();
    configuration.approvers.pop_back();
    configuration.policy->organizations.pop_back();
    configuration.policy->organizations[0].prefixes.emplace_back("c");
    cluster.change(configuration);
    EXPECT_EQ(cluster.machine->clients()->all().size(), 2U);
    EXPECT_EQ(cluster.status('x', test::get("c")), Status::ok);
    EXPECT_EQ(cluster.usage('x').data_bytes, 2 + record_overhead_bytes);
    configuration = cluster.next();
    configuration.policy.reset();
    EXPECT_EQ(cluster.status('x', cluster.proposal('x', configuration)), Status::invalid);
}

consensus::Configuration without_organization_c(Consortium& cluster) {
    consensus::Configuration configuration = cluster.next();
    configuration.approvers.pop_back();
    configuration.policy->organizations.pop_back();
    return configuration;
}

TEST(MultiOrganizationGovernance, removing_an_organization_also_removes_the_clients_that_it_added_by_proposal) {
    Consortium cluster;
    cluster.change(cluster.with({{ClientAction::Kind::add, "j", "", test::key_of('j')}}));
    const consensus::Configuration configuration =
        cluster.with({{ClientAction::Kind::add, "k", "", test::key_of('k')}});
    EXPECT_EQ(cluster.status('z', cluster.proposal('z', configuration)), Status::ok);
    EXPECT_EQ(cluster.status('y', cluster.proposal('y', configuration)), Status::ok);
    cluster.enter(configuration);
    cluster.change(cluster.next());
    cluster.restart();
    const auto listed_sponsor = [&](bool suspended) {
        const QueryAnswer answer = cluster.ask('x', ClientQuery{"j", 0, suspended});
        return test::must(decode_client_report(answer.result)).clients.at(0).affiliation->sponsor;
    };
    EXPECT_EQ(listed_sponsor(true), "c");
    EXPECT_EQ(listed_sponsor(false), "") << "release 0.3.0 cannot decode a sponsor";
    cluster.change(without_organization_c(cluster));
    EXPECT_EQ(cluster.clients_seen_by('x'), "jx");
}

TEST(MultiOrganizationGovernance,
     removing_an_organization_revokes_its_leases_but_keeps_leased_keys_that_others_overwrote) {
    Consortium cluster;
    cluster.add('z', 'p', "c");
    cluster.change(cluster.with({granting('z', "c", "a", read_write), granting('p', "c", "a", read_write)}));
    EXPECT_EQ(cluster.status('z', Put{bytes_of("a1"), {}, {}, limits::lease_ttl_ms_max}), Status::ok);
    EXPECT_EQ(cluster.status('p', Put{bytes_of("a2"), {}, {}, limits::lease_ttl_ms_max}), Status::ok);
    EXPECT_EQ(cluster.status('x', Put{.key = bytes_of("a2"), .value = bytes_of("2"), .keep_lease = true}), Status::ok);
    EXPECT_EQ(cluster.status('z', ClientRemove{"p"}), Status::ok);
    cluster.restart();
    cluster.change(without_organization_c(cluster));
    EXPECT_TRUE(test::must(decode_lease_report(cluster.machine.ask(LeaseQuery{}).result)).leases.empty());
    EXPECT_FALSE(cluster.machine.value("a1"));
    if (tests_format_2()) {  // It does not record who wrote a key.
        EXPECT_FALSE(cluster.machine.value("a2"));
        return;
    }
    const Item kept = cluster.machine.read(versions_of("a2")).items.at(0);
    EXPECT_EQ(string_of(kept.value), "2");
    EXPECT_EQ(kept.lease, LeaseId());
    EXPECT_EQ(kept.author, "x");
}

TEST(MultiOrganizationGovernance, removing_an_organization_also_revokes_the_leases_of_its_former_admin) {
    for (const bool restarts : {false, true}) {
        Consortium cluster;
        cluster.change(cluster.with({granting('z', "c", "a", read_write)}));
        EXPECT_EQ(cluster.status('z', Put{bytes_of("a1"), {}, {}, limits::lease_ttl_ms_max}), Status::ok);
        consensus::Configuration configuration = cluster.next();
        configuration.approvers.back() = {"z2", test::key_of('~')};
        configuration.policy->organizations.back().admin = "z2";
        cluster.change(configuration);
        EXPECT_TRUE(cluster.machine.value("a1"));
        if (restarts) {
            cluster.restart();
        }
        cluster.change(without_organization_c(cluster));
        EXPECT_FALSE(cluster.machine.value("a1"));
    }
}

TEST(MultiOrganizationGovernance,
     removing_an_organization_revokes_the_leases_of_a_former_admin_that_is_still_an_approver) {
    Consortium cluster;
    cluster.change(cluster.with({granting('z', "c", "a", read_write)}));
    EXPECT_EQ(cluster.status('z', Put{bytes_of("a1"), {}, {}, limits::lease_ttl_ms_max}), Status::ok);
    consensus::Configuration configuration = cluster.next();
    configuration.approvers.push_back({"z2", test::key_of('~')});
    configuration.policy->organizations.back().admin = "z2";
    cluster.change(configuration);
    configuration = cluster.with({{ClientAction::Kind::add, "k", "", test::key_of('k')}});
    EXPECT_EQ(cluster.status('z', cluster.proposal('z', configuration)), Status::ok);
    EXPECT_EQ(cluster.status('y', cluster.proposal('y', configuration)), Status::ok);
    cluster.enter(configuration);
    EXPECT_TRUE(cluster.machine.value("a1"));
    EXPECT_NE(cluster.machine->clients()->find(test::client_of('k')), nullptr);
    cluster.change(without_organization_c(cluster));
    EXPECT_EQ(cluster.machine->clients()->find(test::client_of('k')), nullptr);
    EXPECT_FALSE(cluster.machine.value("a1"));
}

TEST(MultiOrganizationGovernance,
     removing_an_organization_revokes_the_leases_of_a_deleted_client_that_it_had_proposed) {
    for (const bool restarts : {false, true}) {
        Consortium cluster;
        const consensus::Configuration configuration =
            cluster.with({{ClientAction::Kind::add, "k", "", test::key_of('k')}, granting('k', "", "a", read_write)});
        EXPECT_EQ(cluster.status('z', cluster.proposal('z', configuration)), Status::ok);
        EXPECT_EQ(cluster.status('y', cluster.proposal('y', configuration)), Status::ok);
        cluster.enter(configuration);
        EXPECT_EQ(cluster.status('k', Put{bytes_of("a1"), {}, {}, limits::lease_ttl_ms_max}), Status::ok);
        cluster.change(cluster.with({{ClientAction::Kind::remove, "k"}}));
        EXPECT_TRUE(cluster.machine.value("a1"));
        if (restarts) {
            cluster.restart();
        }
        cluster.change(without_organization_c(cluster));
        EXPECT_FALSE(cluster.machine.value("a1"));
    }
}

TEST(MultiOrganizationGovernance, removing_an_organization_removes_its_clients_even_if_it_has_no_admin) {
    Consortium cluster;
    cluster.add('z', 'p', "c");
    cluster.change(cluster.with({granting('p', "c", "a", read_write)}));
    EXPECT_EQ(cluster.status('p', Put{bytes_of("a1"), {}, {}, limits::lease_ttl_ms_max}), Status::ok);
    consensus::Configuration configuration = cluster.next();
    configuration.approvers.pop_back();
    configuration.policy->organizations.back().admin.clear();
    cluster.change(configuration);
    EXPECT_EQ(cluster.status('p', test::get("a1")), Status::ok);
    configuration = cluster.next();
    configuration.policy->organizations.pop_back();
    cluster.change(configuration);
    EXPECT_EQ(cluster.machine->clients()->find(test::client_of('p')), nullptr);
    EXPECT_FALSE(cluster.machine.value("a1"));
}

TEST(MultiOrganizationGovernance,
     an_organization_cannot_add_a_client_through_the_proposal_that_removes_the_organization) {
    Consortium cluster;
    consensus::Configuration configuration = without_organization_c(cluster);
    configuration.actions.clients = {{ClientAction::Kind::add, "k", "", test::key_of('k')}};
    EXPECT_EQ(cluster.status('z', cluster.proposal('z', configuration)), Status::ok);
    EXPECT_EQ(cluster.status('y', cluster.proposal('y', configuration)), Status::ok);
    cluster.enter(configuration);
    EXPECT_EQ(cluster.machine->governance()->epoch(), configuration.epoch);
    EXPECT_EQ(cluster.machine->clients()->find(test::client_of('k')), nullptr);
}

TEST(MultiOrganizationGovernance, removing_an_organization_keeps_leased_keys_written_before_feature_version_7) {
    Consortium cluster(test::three_organizations(), StateFormat::tree);
    cluster.change(cluster.with({granting('z', "c", "a", read_write)}));
    EXPECT_EQ(cluster.status('z', Put{bytes_of("a1"), {}, {}, limits::lease_ttl_ms_max}), Status::ok);
    const Put kept{.key = bytes_of("a1"), .value = bytes_of("2"), .keep_lease = true};
    EXPECT_EQ(cluster.by('x', kept, consensus::feature_version_governed).status, Status::ok);
    cluster.change(without_organization_c(cluster));
    EXPECT_EQ(cluster.machine.value("a1"), "2");
}

TEST(MultiOrganizationGovernance, an_organization_cannot_squat_on_the_client_or_admin_names_of_another_organization) {
    Consortium cluster;
    EXPECT_EQ(cluster.by('x', ClientAdd{"b-old", test::key_of('o')}, consensus::feature_version_governed).status,
              Status::ok);
    EXPECT_EQ(cluster.status('x', ClientAdd{"b-app", test::key_of('q')}), Status::exists);
    EXPECT_EQ(cluster.status('y', ClientAdd{"b-app", test::key_of('q')}), Status::ok);

    EXPECT_EQ(cluster.status('x', ClientAdd{"w", test::key_of('p')}), Status::ok);
    consensus::Configuration configuration = cluster.next();
    configuration.approvers.insert(configuration.approvers.begin(), {"w", test::key_of('w')});
    configuration.policy->organizations.push_back({"d", "w", {"d"}});
    cluster.change(configuration);
    EXPECT_TRUE(cluster.machine->clients()->find_name("w") == test::client_of('w'));
    EXPECT_EQ(cluster.machine->clients()->find(test::client_of('p')), nullptr);
}

// ---- Retention and quotas

TEST(MultiOrganizationGovernance, history_is_kept_for_exactly_the_retention_period_despite_a_flood_of_writes) {
    Consortium cluster;
    cluster.by('y', test::put("b", "1"));
    cluster.by('y', test::put("b", "2"));
    for (std::uint64_t i = 0; i < 2 * limits::history_revisions_min; ++i) {
        cluster.by('x', test::put("a", ""));
    }
    const Range first{.begin = bytes_of("b"), .revision = Revision(1)};
    cluster.wait(retained_ms - 1'000);
    EXPECT_EQ(cluster.ask('y', first).status, Status::ok);
    cluster.wait(2'000);
    EXPECT_EQ(cluster.ask('y', first).status, Status::compacted);
}

TEST(MultiOrganizationGovernance, clock_jumps_do_not_shorten_history_retention) {
    for (const int steps : {1, 40}) {  // The ledger merges gaps beyond a limit.
        Consortium cluster;
        cluster.by('y', test::put("b", "1"));
        cluster.by('y', test::put("b", "2"));
        for (std::uint64_t i = 0; i < 2 * limits::history_revisions_min; ++i) {
            cluster.by('x', test::put("a", ""));
        }
        const Range first{.begin = bytes_of("b"), .revision = Revision(1)};
        for (int i = 0; i < steps; ++i) {
            cluster.jump(3'600'000);
        }
        cluster.restart();
        cluster.wait(retained_ms - 1'000);
        EXPECT_EQ(cluster.ask('y', first).status, Status::ok);
        EXPECT_GT(cluster.usage('y').history_bytes, 0U);
        cluster.wait(2'000);
        EXPECT_EQ(cluster.ask('y', first).status, Status::compacted);
    }
}

TEST(MultiOrganizationGovernance, an_idle_cluster_requests_empty_blocks_until_history_retention_expires) {
    Consortium cluster;
    cluster.by('y', test::put("b", "1"));
    cluster.by('y', test::put("b", "2"));
    std::optional<consensus::Hlc> due = cluster.machine.execute_at({}, cluster.machine.now_ms() + 1).due;
    for (int blocks = 0; test::is_due_before_erasure(due) && blocks < 40; ++blocks) {
        const std::uint64_t gap_ms = std::max(due->wall_ms(), cluster.machine.now_ms() + 1) - cluster.machine.now_ms();
        due = cluster.machine.pass(gap_ms, gap_ms).due;
    }
    EXPECT_FALSE(test::is_due_before_erasure(due)) << "the empty blocks end with the last charge for history";
    EXPECT_EQ(cluster.usage('y').history_bytes, 0U);
}

TEST(MultiOrganizationGovernance, clock_jumps_do_not_expire_leases) {
    Consortium cluster;
    const LeaseId lease(*decode_count(cluster.by('z', LeaseGrant{1'000}).result));
    for (int i = 0; i < 3; ++i) {
        cluster.jump(3'600'000);
    }
    EXPECT_EQ(cluster.status('z', LeaseKeepAlive{lease}), Status::ok);
}

TEST(MultiOrganizationGovernance, old_key_versions_count_toward_the_storage_quota_until_they_expire_or_are_compacted) {
    Consortium cluster;
    const Put put = test::put("c", std::string(400 - 1 - record_overhead_bytes, 'v'));
    EXPECT_EQ(cluster.status('z', put), Status::ok);
    EXPECT_EQ(cluster.status('z', put), Status::ok);
    EXPECT_EQ(cluster.usage('z'), (StorageUsage{"c", 1'000, 400, 400}));
    cluster.machine.flush();
    cluster.machine.reopen();
    const LeaseId lease(*decode_count(cluster.by('z', LeaseGrant{1'000}).result));
    for (const Operation& write : std::vector<Operation>{
             put, CompareAndSet{put.key, put.value, put.value}, Put{.key = put.key, .value = {}, .keep_value = true},
             Txn{{}, {test::put("c1", ""), test::put("c2", "")}, {}}, LockAcquire{put.key, lease, put.value}}) {
        const Outcome outcome = cluster.by('z', write);
        EXPECT_THAT(explain_status(write, outcome.status, outcome.result), HasSubstr("storage quota of 1000 bytes"));
    }
    EXPECT_EQ(cluster.status('x', test::put("a", "1")), Status::ok);
    cluster.wait(retained_ms * 9 / 8);
    EXPECT_EQ(cluster.status('z', put), Status::ok);
    EXPECT_EQ(cluster.status('z', test::del("c")), Status::ok);
    EXPECT_EQ(cluster.status('z', put), Status::exhausted);

    consensus::Configuration configuration = cluster.next();
    configuration.actions.compact_revision = cluster.machine->revision().value + 1;
    EXPECT_EQ(cluster.status('x', cluster.proposal('x', configuration)), Status::future_revision);
    --configuration.actions.compact_revision;
    cluster.change(configuration);
    EXPECT_EQ(cluster.machine->compacted(), cluster.machine->revision());
    EXPECT_EQ(cluster.usage('z'), (StorageUsage{"c", 1'000, 0, 0}));
}

TEST(MultiOrganizationGovernance,
     a_compaction_frees_storage_quota_even_if_there_are_writes_after_the_compaction_revision) {
    Consortium cluster;
    const Put large = test::put("a", std::string(roomy_quota / 8, 'v'));
    while (cluster.status('x', large) == Status::ok) {
    }
    consensus::Configuration configuration = cluster.next();
    configuration.actions.compact_revision = cluster.machine->revision().value;
    EXPECT_EQ(cluster.status('x', test::put("a1", "")), Status::ok);
    EXPECT_EQ(cluster.status('x', test::del("a1")), Status::ok);
    cluster.change(configuration);
    EXPECT_LE(cluster.usage('x').history_bytes, roomy_quota / 16);
}

TEST(MultiOrganizationGovernance, expired_history_frees_its_storage_quota_on_time_despite_many_configuration_changes) {
    Consortium cluster;
    for (int i = 0; i < 70; ++i) {
        cluster.by('x', test::put("a", ""));
        cluster.change(cluster.next());
    }
    cluster.wait(retained_ms / 2);
    cluster.by('x', test::put("a", ""));
    cluster.wait(retained_ms * 3 / 4);
    EXPECT_EQ(cluster.usage('x').history_bytes, 1 + record_overhead_bytes);
}

// ---- Guests

// Returns a put for which a guest is charged `bytes`: the key and the value, and the key again for its tombstone.
Put guest_put(std::string_view key, std::size_t bytes) {
    return test::put(key, std::string(bytes - 2 * (key.size() + record_overhead_bytes), 'v'));
}

// The clients 'u' and 'v' of organization b, and 'w' of c, may read and write below "a".
void invite_guests(Consortium& cluster) {
    cluster.add('y', 'u', "b");
    cluster.add('y', 'v', "b");
    cluster.add('z', 'w', "c");
    cluster.change(cluster.with({granting('u', "b", "a", read_write), granting('v', "b", "a", read_write),
                                 granting('w', "c", "a", read_write)}));
}

TEST(CrossOrganizationAccess,
     clients_that_write_under_the_prefix_of_another_organization_share_a_quota_set_by_the_prefix_owner) {
    Consortium cluster;
    invite_guests(cluster);
    constexpr std::uint64_t limit = roomy_quota / 4;
    EXPECT_EQ(cluster.status('u', guest_put("a1", limit / 2)), Status::ok);
    EXPECT_EQ(cluster.status('v', guest_put("a2", limit / 2)), Status::ok);
    cluster.restart();
    EXPECT_THAT(cluster.machine->quota_use(),
                testing::Contains(testing::FieldsAre("a", "b", limit, limit, testing::Eq(std::nullopt),
                                                     testing::IsEmpty(), testing::Gt(0U))));
    const Put small = test::put("a3", "");
    const LeaseId lease(*decode_count(cluster.by('u', LeaseGrant{1'000}).result));
    for (const Operation& write : std::vector<Operation>{small, test::cas("a3", std::nullopt, ""), Txn{{}, {small}, {}},
                                                         LockAcquire{small.key, lease}}) {
        const Outcome outcome = cluster.by('u', write);
        EXPECT_THAT(explain_status(write, outcome.status, outcome.result), HasSubstr("guest limit of 262144 bytes"));
    }
    EXPECT_EQ(cluster.status('w', small), Status::ok);
    EXPECT_THAT(cluster.guests('u'), ElementsAre(GuestUsage{"a", "b", limit, limit}));
    EXPECT_EQ(cluster.guests('x').size(), 2U);

    // The owner's delete and overwrite free the guest's limit, but only after the retention.
    EXPECT_EQ(cluster.status('x', test::del("a1")), Status::ok);
    EXPECT_EQ(cluster.status('x', test::put("a2", "")), Status::ok);
    EXPECT_EQ(cluster.status('u', small), Status::exhausted);
    cluster.wait(retained_ms * 9 / 8);
    EXPECT_EQ(cluster.guests('u').at(0).used_bytes, 0U);

    EXPECT_EQ(cluster.status('u', GuestLimit{"b", roomy_quota}), Status::denied);
    EXPECT_EQ(cluster.status('y', GuestLimit{"b", roomy_quota}), Status::not_found);
    EXPECT_EQ(cluster.status('x', GuestLimit{"d", roomy_quota}), Status::not_found);
    EXPECT_EQ(cluster.status('x', GuestLimit{"b", 3 * limit}), Status::ok);
    cluster.change(cluster.next());
    cluster.restart();
    EXPECT_EQ(cluster.status('u', guest_put("a1", 3 * limit)), Status::ok);
    EXPECT_EQ(cluster.status('u', small), Status::exhausted);
    EXPECT_EQ(cluster.status('x', GuestLimit{"b"}), Status::ok);
    EXPECT_THAT(cluster.guests('u'), ElementsAre(GuestUsage{"a", "b", 3 * limit, limit}));
    EXPECT_EQ(cluster.status('u', test::get("a1")), Status::ok);
    EXPECT_EQ(cluster.status('u', test::del("a1")), Status::ok);
}

TEST(CrossOrganizationAccess,
     other_organizations_together_can_use_at_most_half_of_the_free_storage_quota_of_a_prefix_owner) {
    Consortium cluster;
    invite_guests(cluster);
    EXPECT_EQ(cluster.status('x', guest_put("a", roomy_quota * 3 / 4)), Status::ok);
    for (const char guest : {'u', 'w'}) {
        for (const std::size_t bytes : {60'000U, 6'000U, 300U}) {
            while (cluster.status(guest, guest_put("a1", bytes)) == Status::ok) {
            }
        }
    }
    EXPECT_GT(cluster.guests('u').at(0).used_bytes, roomy_quota / 9);
    EXPECT_EQ(cluster.status('x', guest_put("a2", roomy_quota / 8)), Status::ok);
}

// Changing the owner's prefixes makes the ledger count all records again, as after a restore.
RC_GTEST_PROP(OrganizationIsolationProperty,
              storage_used_under_a_foreign_prefix_matches_a_recount_and_stays_within_quota, ()) {
    consensus::Policy policy = three_organizations();
    policy.organizations[0].quota_bytes = 8'000;
    Consortium cluster(policy, test::maybe() ? StateFormat::tree : StateFormat::linked_tables);
    invite_guests(cluster);
    for (const char client : {'u', 'w', 'x'}) {
        cluster.by(client, LeaseGrant{limits::lease_ttl_ms_max, LeaseId(static_cast<std::uint64_t>(client))});
    }
    for (std::uint64_t left = 10 + test::up_to(20); left > 0; --left) {
        const char client = test::pick({'u', 'u', 'w', 'x'});
        const Bytes key = bytes_of(test::pick({"a", "a1", "a2"})), value(test::one_of(400), 'v');
        const LeaseId lease(static_cast<std::uint64_t>(client));
        cluster.by(client, test::pick<Operation>({Put{key, value}, Put{key, value, lease}, Delete{key},
                                                  Txn{{}, {Put{key, value}, test::put("a3", "")}, {}},
                                                  Delete{bytes_of("a"), bytes_of("b")}, LockAcquire{key, lease, value},
                                                  LockRelease{key, lease}}));
        for (const GuestUsage& guest : cluster.guests('x')) {
            RC_ASSERT(guest.used_bytes <= guest.limit_bytes);
        }
    }
    const auto charged = [&] {
        std::map<std::string, std::uint64_t> bytes{{"b", 0}, {"c", 0}};
        for (const GuestUsage& guest : cluster.guests('x')) {
            bytes[guest.guest] = guest.used_bytes;
        }
        return bytes;
    };
    const auto before = charged();
    for (const char* prefix : {"d", "a"}) {
        consensus::Configuration configuration = cluster.next();
        configuration.policy->organizations[0].prefixes = {prefix};
        cluster.change(configuration);
    }
    RC_ASSERT(charged() == before);
}

TEST(CrossOrganizationAccess,
     a_prefix_owner_can_suspend_resume_or_revoke_access_by_another_organization_but_not_widen_it) {
    Consortium cluster;
    cluster.add('y', 'u', "b");
    cluster.change(cluster.with({granting('u', "b", "ai", right_write), granting('y', "b", "ai", right_write)}));
    const Put put = test::put("ai", "");
    const RightSuspend suspend{"u", put.key, read_write}, resume{"u", put.key, rights_all, true};
    EXPECT_EQ(cluster.status('z', suspend), Status::denied);
    EXPECT_EQ(cluster.status('x', RightSuspend{"u", bytes_of("b"), right_write}), Status::denied);
    EXPECT_EQ(cluster.status('x', RightSuspend{"x", bytes_of("a"), right_write}), Status::last_operator);
    EXPECT_EQ(cluster.status('x', suspend), Status::ok);
    EXPECT_EQ(cluster.status('x', RightSuspend{"y", put.key, right_write}), Status::ok);
    cluster.change(cluster.next());
    cluster.restart();
    EXPECT_EQ(cluster.status('u', put), Status::denied);
    EXPECT_EQ(cluster.status('y', put), Status::denied);
    EXPECT_EQ(cluster.status('u', test::put("b", "")), Status::ok);
    const auto listed = [&](bool suspended) {
        return test::must(decode_client_report(cluster.ask('x', ClientQuery{"", 0, suspended}).result)).clients.at(0);
    };
    EXPECT_THAT(listed(true).grants, ElementsAre(Grant{put.key, 0, right_write}));
    EXPECT_THAT(listed(false).grants, ElementsAre()) << "release 0.3.0 cannot decode a suspended permission";

    EXPECT_EQ(cluster.status('y', resume), Status::denied);
    EXPECT_EQ(cluster.status('x', RightSuspend{"u", bytes_of("a"), right_write, true}), Status::no_client);
    EXPECT_EQ(cluster.status('x', resume), Status::ok);
    EXPECT_THAT(listed(true).grants, ElementsAre(Grant{put.key, right_write}));
    EXPECT_EQ(cluster.status('x', RightSuspend{"y", put.key, right_write, true}), Status::ok);
    EXPECT_EQ(cluster.status('y', put), Status::ok);

    EXPECT_EQ(cluster.status('x', suspend), Status::ok);
    EXPECT_EQ(cluster.status('x', RightRevoke{"u", bytes_of("b"), right_write}), Status::denied);
    EXPECT_EQ(cluster.status('x', RightRevoke{"u", put.key, right_write}), Status::ok);
    EXPECT_EQ(cluster.status('x', resume), Status::no_client);
    EXPECT_EQ(cluster.status('x', RightGrant{"u", put.key, right_write}), Status::denied);
    EXPECT_EQ(cluster.status('u', put), Status::denied);
}

// ---- Limits per organization

TEST(OrganizationLimits, adding_or_removing_clients_does_not_bypass_the_lease_and_session_limits) {
    Consortium cluster(three_organizations(), tested_format(), {}, {2, 3, 6, 1'000});
    cluster.add('x', 'p', "a");
    cluster.add('x', 'q', "a");
    cluster.add('y', 'u', "b");
    const auto in_new_session = [&](char client, std::size_t operations = 1) {
        return cluster.in_one_block({cluster.in_new_session(client, {operations, test::put("a", "")})}).at(0);
    };
    const LeaseGrant grant{limits::lease_ttl_ms_max};
    EXPECT_EQ(cluster.status('p', grant), Status::ok);
    EXPECT_EQ(cluster.status('p', grant), Status::ok);
    EXPECT_EQ(cluster.status('q', grant), Status::exhausted);
    EXPECT_EQ(in_new_session('p'), Status::ok);
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
    cluster.restart();
    const Put expiring{bytes_of("a"), {}, {}, 1'000};
    EXPECT_EQ(cluster.status('q', expiring), Status::exhausted);
    EXPECT_EQ(cluster.status('q', Txn{{}, {expiring}, {}}), Status::exhausted);
    EXPECT_EQ(in_new_session('q'), Status::no_session);
    EXPECT_EQ(cluster.status('u', grant), Status::ok);

    // The idle sessions of the removed client make room, first for a session and then for cached outcomes.
    cluster.jump(limits::session_horizon_ms + 1);
    EXPECT_EQ(in_new_session('q', 4), Status::ok);
    EXPECT_EQ(in_new_session('q', 2), Status::ok);
    cluster.add('x', 'r', "a");
    EXPECT_EQ(in_new_session('r'), Status::window);
    const auto grant_long_prefix = [&](char last) {
        return cluster.status('x', RightGrant{"q", bytes_of(std::string(470, 'a') + last), right_read});
    };
    EXPECT_EQ(grant_long_prefix('1'), Status::ok);
    EXPECT_EQ(grant_long_prefix('2'), Status::exhausted);
    EXPECT_THAT(cluster.in_one_block({cluster.in_new_session('x', {cluster.proposal('x', cluster.next())})}),
                ElementsAre(Status::ok));
}

TEST(OrganizationLimits, the_record_of_a_removed_client_is_deleted_with_its_last_session) {
    Consortium cluster(three_organizations(), StateFormat::linked_tables, {}, {1, 1, 10, 1'000});
    const auto is_stored = [&](char client) {
        cluster.machine.flush();
        const auto txn = test::must(cluster.machine.store().begin_read());
        return test::must(txn->get(clients_table, test::client_of(client).bytes)).has_value();
    };
    for (const char client : {'p', 'q', 'r'}) {
        cluster.add('x', client, "a");
    }
    EXPECT_EQ(cluster.status('p', test::put("a", "")), Status::ok);
    EXPECT_EQ(cluster.status('x', ClientRemove{"p"}), Status::ok);
    EXPECT_EQ(cluster.status('x', ClientRemove{"q"}), Status::ok);
    EXPECT_TRUE(is_stored('p'));
    EXPECT_FALSE(is_stored('q'));
    cluster.jump(limits::session_horizon_ms + 1);
    EXPECT_EQ(cluster.status('r', test::put("a", "")), Status::ok);
    EXPECT_FALSE(is_stored('p'));
}

TEST(OrganizationLimits, all_clients_of_an_organization_share_one_work_budget_per_block) {
    Consortium cluster(three_organizations(), tested_format(), {.own = 8, .operation = 400, .client = 500});
    cluster.add('x', 'p', "a");
    cluster.add('x', 'q', "a");
    for (int i = 0; i < 50; ++i) {
        cluster.by('x', test::put("a" + std::to_string(i), ""));
        cluster.by('y', test::put("b" + std::to_string(i), ""));
    }
    const std::vector<Operation> scans(50, test::between("a", "b"));
    EXPECT_THAT(cluster.in_one_block({cluster.in_new_session('p', scans), cluster.in_new_session('q', scans),
                                      cluster.in_new_session('x', scans),
                                      cluster.in_new_session('x', {cluster.proposal('x', cluster.next())}),
                                      cluster.in_new_session('y', {test::between("b", "c")})}),
                ElementsAre(Status::too_large, Status::too_large, Status::too_large, Status::ok, Status::ok));
}

TEST(OrganizationLimits, copying_the_client_table_is_charged_to_the_work_budget_only_once_per_block) {
    Consortium cluster;
    constexpr std::uint64_t kib = 10;
    cluster.add('x', 'p', "a");
    for (std::size_t i = 0; i < 4 * kib; ++i) {
        const Bytes prefix = bytes_of("a" + std::to_string(100 + i) + std::string(252, '.'));
        ASSERT_EQ(cluster.status('x', RightGrant{"p", prefix, right_write}), Status::ok);
    }
    const ExecutedBlock block = cluster.machine.execute(
        {cluster.in_new_session('x', {GuestLimit{"b", 1}}), cluster.in_new_session('x', {GuestLimit{"c", 1}})});
    ASSERT_EQ(block.replies.size(), 2U);
    EXPECT_EQ(block.replies[0].outcomes.at(0).status, Status::ok);
    EXPECT_EQ(block.replies[1].outcomes.at(0).status, Status::ok);
    EXPECT_GT(block.replies[0].work_units, block.replies[1].work_units + 4 * kib + kib);
}

TEST(OrganizationLimits, lease_and_storage_limits_apply_from_feature_version_7_and_existing_leases_stay_valid) {
    Consortium cluster(three_organizations(), tested_format(), {}, {1, 10, 10, 1'000});
    invite_guests(cluster);
    cluster.restart();  // A real cluster never returns to an older version.
    const auto in_version_6 = [&](char client, const Operation& operation) {
        return cluster.by(client, operation, consensus::feature_version_governed).status;
    };
    for (const Operation& operation :
         std::vector<Operation>{RightSuspend{"u", bytes_of("a"), right_write}, GuestLimit{"b"}, UsageQuery{true},
                                ClientQuery{"", 0, true}, MembersQuery{true}}) {
        EXPECT_EQ(in_version_6('x', operation), Status::invalid);
    }
    EXPECT_EQ(in_version_6('x', RightRevoke{"u", bytes_of("a"), right_write}), Status::denied);
    EXPECT_EQ(in_version_6('u', guest_put("a", roomy_quota / 2)), Status::ok);
    EXPECT_EQ(in_version_6('u', LeaseGrant{60'000}), Status::ok);
    EXPECT_EQ(in_version_6('u', LeaseGrant{60'000}), Status::ok);
    EXPECT_THAT(cluster.guests('x'), ElementsAre());

    EXPECT_EQ(cluster.status('u', LeaseGrant{60'000}), Status::exhausted);
    EXPECT_EQ(cluster.status('u', LeaseKeepAlive{LeaseId(2)}), Status::ok);
    EXPECT_EQ(cluster.status('u', guest_put("a1", roomy_quota / 3)), Status::exhausted);
    EXPECT_EQ(cluster.status('u', test::del("a")), Status::ok);
}

// ---- Existing clusters

TEST(MultiOrganizationGovernance, enabling_governance_drops_cross_organization_permissions_and_counts_existing_data) {
    Consortium cluster(std::nullopt, StateFormat::linked_tables, {.operation = 100});  // One record per block.
    cluster.add('x', 'p', "a");
    cluster.add('x', 'q', "");
    for (const char* key : {"a1", "a2", "a3", "a4", "a5", "a6", "d"}) {
        cluster.by('x', test::put(key, "v"));
    }
    consensus::Configuration configuration = cluster.next();
    configuration.policy = three_organizations();
    cluster.change(configuration);
    EXPECT_TRUE(cluster.usage('x').is_counting);
    EXPECT_EQ(cluster.status('p', test::del("a1")), Status::ok);
    EXPECT_EQ(cluster.status('p', test::put("a6", "long")), Status::ok);
    cluster.machine.flush();
    cluster.machine.reopen();
    for (int blocks = 0; blocks < 10 && cluster.machine->due({}); ++blocks) {
        cluster.wait(1);
    }
    EXPECT_EQ(cluster.usage('x').data_bytes, 5 * (3 + record_overhead_bytes) + 3);
    EXPECT_EQ(cluster.status('q', test::get("a2")), Status::denied);
    EXPECT_EQ(cluster.status('y', test::get("a2")), Status::denied);
    EXPECT_EQ(cluster.clients_seen_by('x'), "pqx");
}

TEST(MultiOrganizationGovernance,
     governance_policies_and_auditor_or_backup_roles_are_rejected_below_feature_version_6) {
    Consortium cluster(std::nullopt, StateFormat::linked_tables);
    consensus::Configuration configuration = cluster.next();
    configuration.policy = three_organizations();
    configuration.previous = {};  // Without the policy, the status would be mismatch.
    for (const Operation& operation :
         std::vector<Operation>{cluster.proposal('x', configuration), UsageQuery{}, RightGrant{"y", {}, right_auditor},
                                RightRevoke{"y", {}, right_backup}}) {
        EXPECT_EQ(cluster.by('x', operation, consensus::feature_version_members).status, Status::invalid);
    }
}

TEST(AuditorAndBackupClientRoles,
     an_auditor_can_read_metadata_but_no_values_and_a_backup_client_can_only_take_snapshots) {
    Consortium cluster(std::nullopt);
    cluster.add('x', 'p', "", right_auditor);
    cluster.add('x', 'k', "", right_backup);
    cluster.by('y', test::put("b", "secret"));
    EXPECT_EQ(cluster.clients_seen_by('p'), "kpxyz");
    EXPECT_EQ(cluster.status('p', MembersQuery{}), Status::ok);
    const Item version = test::must(decode_range_result(cluster.ask('p', versions_of("b", true)).result)).items.at(0);
    EXPECT_EQ(version.author, "y");
    EXPECT_TRUE(version.value.empty());
    const Range by_value{.begin = {}, .end = Bytes(), .keys_only = true, .selection = Selection{SortBy::value}};
    for (const Operation& operation :
         std::vector<Operation>{test::get("b"), versions_of("b"), by_value, test::put("b", ""), LeaseGrant{1'000},
                                ClientRemove{"k"}, cluster.proposal('p', cluster.next())}) {
        EXPECT_EQ(cluster.status('p', operation), Status::denied);
        EXPECT_EQ(cluster.status('k', operation), Status::denied);
    }
    EXPECT_EQ(cluster.status('p', SnapshotTake{}), Status::denied);
    EXPECT_EQ(cluster.status('k', ClientQuery{}), Status::denied);
    EXPECT_EQ(cluster.status('k', SnapshotTake{}), Status::ok);
    EXPECT_FALSE(check_operation(RightGrant{"p", bytes_of("a"), right_auditor}));
}

}  // namespace
}  // namespace loyal::kvstore
