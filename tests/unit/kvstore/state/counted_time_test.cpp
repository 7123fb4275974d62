// How execution counts the time between blocks, and when it defers the next block (rules H7 and H8).
#include "consensus/elapsed_time.h"
#include "tests/unit/kvstore/state/consortium.h"

namespace loyal::kvstore {
namespace {

using consensus::GapMark;

ExecutedBlock execute_after(test::Machine& machine, std::uint64_t gap_ms, GapMark mark,
                            std::uint8_t version = consensus::feature_version_lease_time) {
    const consensus::BlockPtr parent = machine.chain().back();
    const auto block = test::block_on(parent, {}, parent->header.hlc.wall_ms() + gap_ms, parent->header.view, version);
    consensus::Header header = block->header;
    header.hlc = consensus::marked(header.hlc.wall_ms(), mark);
    return machine.execute(test::must(consensus::make_block(test::test_context(), header, {}, block->body)));
}

ExecutedBlock grant_for_a_day(test::Machine& machine, std::uint8_t version) {
    const auto envelope = test::envelope_of({test::key_of('a'), 1, 1, {LeaseGrant{86'400'000}}});
    return machine.execute(test::block_on(nullptr, {envelope}, test::start_ms, consensus::View(0), version));
}

TEST(StateMachineElapsedTime, idle_time_uses_up_a_lease_ttl_but_clock_jumps_do_not_from_feature_version_8) {
    for (const std::uint8_t version : {std::uint8_t{7}, std::uint8_t{8}}) {
        test::Machine machine(test::two_clients());
        const auto used_ms = [&] {
            return 86'400'000 - test::must(decode_lease_report(machine.ask(LeaseQuery{}).result)).leases.at(0).left_ms;
        };
        EXPECT_EQ(grant_for_a_day(machine, version).due.value().wall_ms() - test::start_ms,
                  version == 7 ? 1'000U : 600'000U);
        execute_after(machine, 600'000, GapMark::none, version);
        EXPECT_EQ(used_ms(), 0U);
        execute_after(machine, 3'000, GapMark::skipped, version);
        EXPECT_EQ(used_ms(), version == 7 ? 2'000U : 0U);
        execute_after(machine, 600'000, GapMark::witnessed, version);
        EXPECT_EQ(used_ms(), version == 7 ? 2'000U : 600'000U);
    }
}

TEST(StateMachineElapsedTime, an_idle_cluster_expires_a_one_day_lease_on_time_and_needs_at_most_300_blocks_for_it) {
    test::Machine machine(test::two_clients());
    ExecutedBlock last = grant_for_a_day(machine, 8);
    while (machine.ask(LeaseQuery{LeaseId(1)}).status == Status::ok) {
        ASSERT_LT(last.height.value, 300U);
        const consensus::Hlc due = last.due.value();
        last =
            execute_after(machine, consensus::gap_ms_between(last.hlc, due), consensus::gap_mark_of(last.hlc, due, 8));
    }
    EXPECT_EQ(last.hlc.wall_ms(), test::start_ms + 86'400'000 + limits::lease_margin_ms);
}

TEST(StateMachineElapsedTime, idle_time_counts_toward_history_retention_but_clock_jumps_do_not) {
    test::Consortium cluster;
    cluster.by('y', test::put("b", "1"), consensus::feature_version_lease_time);
    cluster.by('y', test::put("b", "2"), consensus::feature_version_lease_time);
    for (int i = 0; i < 90; ++i) {
        execute_after(cluster.machine, i % 3 == 0 ? 1 : 30'000, i % 3 == 0 ? GapMark::none : GapMark::skipped);
    }
    cluster.restart();
    execute_after(cluster.machine, test::retained_ms - 1'000, GapMark::witnessed);
    EXPECT_GT(cluster.usage('y').history_bytes, 0U);
    execute_after(cluster.machine, test::retained_ms / 8, GapMark::witnessed);
    EXPECT_EQ(cluster.usage('y').history_bytes, 0U);
}

TEST(StateMachineElapsedTime, a_one_day_lease_expires_by_the_stated_time_even_if_the_timestamps_stand_still) {
    test::Machine machine(test::two_clients());
    ExecutedBlock last = grant_for_a_day(machine, consensus::feature_version_elapsed_time);
    std::uint64_t stated_ms = 0;
    while (machine.ask(LeaseQuery{LeaseId(1)}).status == Status::ok) {
        ASSERT_LT(last.height.value, 300U);
        const std::uint64_t wait_ms = (last.wait_ms.value() + 9) / 10 * 10;
        stated_ms += wait_ms;
        last = machine.pass(0, wait_ms);
    }
    EXPECT_EQ(stated_ms, 86'400'000 + limits::lease_margin_ms - limits::lease_margin_cut_ms);
    EXPECT_LT(last.hlc.wall_ms(), test::start_ms + 300);
}

TEST(StateMachineElapsedTime, a_lease_from_before_the_upgrade_keeps_its_whole_margin) {
    test::Machine machine(test::two_clients());
    grant_for_a_day(machine, consensus::feature_version_lease_time);
    for (int block = 0; block < 144; ++block) {
        machine.pass(600'000, 600'000);
    }
    machine.pass(1, limits::lease_margin_ms - 10);
    EXPECT_EQ(machine.ask(LeaseQuery{LeaseId(1)}).status, Status::ok);
    machine.pass(1, 10);
    EXPECT_EQ(machine.ask(LeaseQuery{LeaseId(1)}).status, Status::no_lease);
}

TEST(StateMachineElapsedTime, the_retention_skips_what_the_timestamps_gain_on_the_stated_time) {
    for (const std::uint64_t gap_ms : {1'020U, 30'000U}) {
        test::Consortium cluster;
        cluster.by('y', test::put("b", "1"));
        cluster.by('y', test::put("b", "2"));
        for (std::uint64_t stated_ms = 0; stated_ms < 500'000; stated_ms += 1'000) {
            cluster.machine.pass(gap_ms, 1'000);
            if (stated_ms % 100'000 == 0) {
                cluster.restart();
            }
        }
        cluster.wait(test::retained_ms - 503'000);
        EXPECT_GT(cluster.usage('y').history_bytes, 0U);
        cluster.wait(test::retained_ms / 8);
        EXPECT_EQ(cluster.usage('y').history_bytes, 0U);
    }
}

// The client's estimate was 10 minutes fast. After a pause of 16 minutes, it believes that only 6 have passed.
TEST(StateMachineElapsedTime, a_write_that_its_client_signs_again_after_a_long_pause_is_not_executed_twice) {
    StateMachineOptions options = test::two_clients();
    options.session_bounds.sessions_per_client_max = 1;
    test::Machine machine(options);
    const auto write = [&](std::uint64_t session, std::uint64_t not_after_minutes) {
        const consensus::Hlc not_after(test::start_ms + not_after_minutes * 60'000, 0);
        machine.submit({test::key_of('a'), session, 1, {test::put(std::to_string(session), "v")}, not_after});
    };
    write(1, 11);
    machine.pass(16 * 60'000, 0);
    write(2, 17);
    EXPECT_EQ(machine.value("2"), std::nullopt) << "It would have evicted the first session.";
    write(1, 17);
    EXPECT_EQ(machine.read(test::get("1")).items.at(0).version, 1U);
    machine.pass(3 * 60'000, 0);
    write(2, 20);
    EXPECT_EQ(machine.value("2"), "v");
}

}  // namespace
}  // namespace loyal::kvstore
