#include "replica/node/watch_hub.h"

#include <gtest/gtest.h>

#include "tests/unit/watch/watch_world.h"

namespace loyal::replica {
namespace {

using kvstore::Revision;
using test::Committed;
using test::HubWorld;
using wire::WatchEnd;
using wire::WatchEndReason;
using wire::WatchEvents;
using wire::WatchId;
using wire::WatchProgress;

constexpr std::uint64_t client_link = 5, other_party = 105;

wire::Watch watch_of(std::uint64_t id, const std::string& begin, std::optional<std::string> end = {},
                     std::uint64_t behind = 0, std::uint64_t nonce = 1) {
    wire::Watch watch;
    watch.id = WatchId(id);
    watch.nonce = nonce;
    watch.after = wire::end_of(Revision(behind));
    watch.begin = bytes_of(begin);
    if (end) {
        watch.end = bytes_of(*end);
    }
    return watch;
}

Committed some_writes(int count) {
    Committed log;
    for (int i = 0; i < count; ++i) {
        log.change(i % 2 == 0 ? "a" : "b", "v" + std::to_string(i));
        log.block();
    }
    return log;
}

// Executes the log of some_writes(), and then starts `count` watches on the key "a" at the newest revision.
void start_live_watches(HubWorld& world, std::uint64_t count) {
    world.execute_all();
    for (std::uint64_t id = 1; id <= count; ++id) {
        world.hub.subscribe(client_link, watch_of(id, "a", {}, world.committed.blocks().size()));
    }
    world.answer_reads();
}

TEST(ReplicaWatchServer, sends_the_history_and_then_live_changes) {
    Committed log = some_writes(20);
    HubWorld world(log);
    world.execute_all();
    world.hub.subscribe(client_link, watch_of(1, "a", {}, 4));
    EXPECT_TRUE(world.told_of<WatchEvents>(client_link).empty());  // not before the executor was asked whether it may
    world.answer_reads();
    world.tick();
    log.change("a", "later");
    log.change("b", "later");
    log.block();
    world.execute_all();
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)), test::matching(log.all(), watch_of(1, "a", {}, 4)));
    EXPECT_TRUE(world.told_of<WatchEvents>(client_link).back().live);
    EXPECT_EQ(world.hub.counters().reads, 1U);  // the rest was at hand
}

TEST(ReplicaWatchServer, a_watch_for_authors_without_organizations_is_refused_and_holds_nothing) {
    const Committed log = some_writes(4);
    HubWorld world(log);
    world.execute_all();
    wire::Watch watch = watch_of(1, "a");
    watch.want_authors = true;
    world.hub.subscribe(client_link, watch);
    world.answer_reads();
    EXPECT_TRUE(world.told_of<WatchEvents>(client_link).empty());
    ASSERT_EQ(world.told_of<WatchEnd>(client_link).size(), 1U);
    EXPECT_EQ(world.told_of<WatchEnd>(client_link)[0].reason, WatchEndReason::invalid);

    watch.want_organizations = true;  // With the same nonce, which a watch that the hub held would ignore.
    world.hub.subscribe(client_link, watch);
    world.answer_reads();
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)).size(), 2U);
    EXPECT_EQ(world.told_of<WatchEvents>(client_link).at(0).number, 2U)
        << "the refusal counts in the connection's sequence";
}

TEST(ReplicaWatchServer, a_keys_only_watch_omits_values_and_is_reauthorized_when_it_requests_values) {
    const Committed log = some_writes(4);
    HubWorld world(log);
    world.execute_all();
    wire::Watch watch = watch_of(1, "a");
    watch.want_previous = watch.keys_only = true;
    world.hub.subscribe(client_link, watch);
    world.answer_reads();
    const auto told = world.changes_told(client_link, WatchId(1));
    ASSERT_EQ(told.size(), 2U);
    for (const kvstore::Change& change : told) {
        EXPECT_TRUE(change.now.value.empty() && (!change.previous || change.previous->value.empty()));
    }
    const std::size_t messages = world.told_of<WatchEvents>(client_link).size();
    world.hub.subscribe(client_link, watch_of(1, "a", {}, 4, 2));
    world.tick();
    EXPECT_EQ(world.told_of<WatchEvents>(client_link).size(), messages);
    EXPECT_EQ(world.hub.counters().reads, 2U);
}

TEST(ReplicaWatchServer, a_long_history_is_delivered_completely_in_many_batches) {
    const Committed log = some_writes(100);
    WatchBounds bounds;
    bounds.recent_bytes = 0;
    HubWorld world(log, bounds);
    world.execute_all();
    world.hub.subscribe(client_link, watch_of(1, "a", "c"));
    for (int i = 0; i < 100; ++i) {
        world.answer_reads();
        world.tick();
    }
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)).size(), 100U);
    EXPECT_GT(world.told_of<WatchEvents>(client_link).size(), 30U);
    EXPECT_TRUE(world.told_of<WatchEvents>(client_link).back().live);
}

TEST(ReplicaWatchServer, progress_notifications_carry_the_number_of_sent_messages_and_continue_while_idle) {
    Committed log = some_writes(3);
    HubWorld world(log);
    world.execute_all();
    world.hub.subscribe(client_link, watch_of(1, "nothing", {}, 3));
    world.hub.subscribe(client_link, watch_of(2, "a", {}, 3));
    world.answer_reads();
    log.change("a", "x");
    log.block();
    world.execute_all();
    world.tick(100);
    const auto progress = world.told_of<WatchProgress>(client_link);
    ASSERT_EQ(progress.size(), 1U);
    EXPECT_EQ(progress.back().upto, wire::end_of(Revision(4)));
    EXPECT_EQ(progress.back().sent, 3U);
    EXPECT_EQ(world.told_of<WatchEvents>(client_link).back().number, 3U);
    world.tick(100);
    EXPECT_EQ(world.told_of<WatchProgress>(client_link).size(), 1U);  // nothing new
    world.tick(1'000);
    EXPECT_EQ(world.told_of<WatchProgress>(client_link).size(), 2U);  // a sign of life
}

TEST(ReplicaWatchServer, a_progress_request_gets_an_immediate_notification_if_the_revision_has_advanced) {
    Committed log = some_writes(3);
    HubWorld world(log);
    start_live_watches(world, 1);
    world.tick(100);
    log.change("b", "x");
    log.block();
    world.execute_all();
    const kvstore::Range probe{.begin = bytes_of("a"), .end = bytes_of("b"), .limit = 1, .revision = Revision(99)};
    world.hub.answering(client_link, kvstore::Range{bytes_of("a")});
    world.hub.answering(client_link + 1, probe);
    EXPECT_EQ(world.told_of<WatchProgress>(client_link).size(), 1U);
    world.hub.answering(client_link, probe);
    world.hub.answering(client_link, probe);
    ASSERT_EQ(world.told_of<WatchProgress>(client_link).size(), 2U);
    EXPECT_EQ(world.told_of<WatchProgress>(client_link).back().upto, wire::end_of(Revision(4)));
}

TEST(ReplicaWatchServer, a_large_event_read_from_history_is_postponed_if_the_send_buffer_has_filled_up_meanwhile) {
    Committed log;
    log.change("a", std::string(2 * limits::watch_read_bytes_max, 'v'));
    log.block();
    HubWorld world(log);
    world.execute_all();
    world.hub.subscribe(client_link, watch_of(1, "a"));
    world.slow.insert(client_link);
    world.answer_reads();
    EXPECT_TRUE(world.told_of<WatchEvents>(client_link).empty());
    world.slow.clear();
    world.tick();
    world.answer_reads();
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)), log.all());
}

TEST(ReplicaWatchServer,
     a_large_event_is_withheld_if_the_client_buffer_is_full_but_not_if_the_client_is_cpu_throttled) {
    Committed log;
    log.change("a", std::string(2 * limits::watch_read_bytes_max, 'v'));
    log.block();
    for (const bool is_party_full : {true, false}) {
        HubWorld world(log);
        world.execute_all();
        world.hub.subscribe(client_link, watch_of(1, "a"));
        world.is_party_full = is_party_full;
        world.debtor = world.principal_of(client_link).party;
        world.answer_reads();
        EXPECT_EQ(world.told_of<WatchEvents>(client_link).empty(), is_party_full);
    }
}

TEST(ReplicaWatchServer, a_slow_reader_is_marked_behind_and_catches_up_when_it_reads_again) {
    Committed log = some_writes(2);
    WatchBounds bounds;
    bounds.recent_bytes = 1'000;
    HubWorld world(log, bounds);
    world.execute_all();
    world.hub.subscribe(client_link, watch_of(1, "a", {}, 2));
    world.hub.subscribe(client_link + 1, watch_of(1, "a", {}, 2));
    world.answer_reads();
    world.slow.insert(client_link);
    for (int i = 0; i < 200; ++i) {
        log.change("a", "value " + std::to_string(i));
        log.block();
        world.execute_all();
        world.tick();
    }
    const auto told = world.told_of<WatchEvents>(client_link);
    ASSERT_EQ(told.size(), 2U);  // that it is live, and that it is no longer: no queue grows
    EXPECT_FALSE(told.back().live);
    EXPECT_TRUE(world.told_of<WatchProgress>(client_link).empty());
    EXPECT_EQ(world.changes_told(client_link + 1, WatchId(1)).size(), 200U);  // nobody else waits
    world.slow.clear();
    for (int i = 0; i < 300; ++i) {
        world.tick();
        world.answer_reads();
    }
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)), world.changes_told(client_link + 1, WatchId(1)));
    EXPECT_TRUE(world.told_of<WatchEvents>(client_link).back().live);
}

TEST(ReplicaWatchServer, a_long_queue_pauses_past_events_but_not_live_ones) {
    Committed log;
    for (int i = 0; i < 8; ++i) {
        log.change("a", "past");
        log.block();
    }
    HubWorld world(log);
    world.execute_all();
    world.hub.subscribe(client_link, watch_of(1, "b"));
    world.answer_reads();
    world.busy.insert(client_link);
    world.hub.subscribe(client_link, watch_of(2, "a"));
    log.change("b", "live");
    log.block();
    world.execute_all();
    const auto run = [&world] {
        for (int i = 0; i < 20; ++i) {
            world.tick();
            world.answer_reads();
        }
    };
    run();
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)).size(), 1U);
    EXPECT_EQ(world.changes_told(client_link, WatchId(2)).size(), 3U) << "only the page that starts the watch";
    EXPECT_FALSE(world.told_of<WatchProgress>(client_link).empty());
    world.busy.clear();
    run();
    EXPECT_EQ(world.changes_told(client_link, WatchId(2)).size(), 8U);
}

TEST(ReplicaWatchServer, a_client_over_its_cpu_budget_gets_only_progress_notifications_and_catches_up_later) {
    constexpr std::uint64_t watches = 200;
    Committed log = some_writes(2);
    HubWorld world(log);
    start_live_watches(world, watches);
    const consensus::Party party = world.principal_of(client_link).party;
    const auto cost_of_ten_writes = [&] {
        world.charged.clear();
        for (int i = 0; i < 10; ++i) {
            log.change("a", "x");
            log.block();
            world.execute_all();
            world.tick(200);
        }
        return world.charged[party];
    };
    const std::chrono::nanoseconds usual = cost_of_ten_writes();
    EXPECT_GT(usual, 10 * watches * std::chrono::microseconds(1));
    world.debtor = party;
    const std::size_t reports = world.told_of<WatchProgress>(client_link).size();
    EXPECT_LT(cost_of_ten_writes(), usual / 10);
    EXPECT_GT(world.told_of<WatchProgress>(client_link).size(), reports);
    EXPECT_EQ(world.changes_told(client_link, WatchId(watches)).size(), 10U);
    world.debtor.reset();
    for (int i = 0; i < 10; ++i) {
        world.tick();
    }
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)).size(), 20U);
    EXPECT_EQ(world.changes_told(client_link, WatchId(watches)).size(), 20U);
}

TEST(ReplicaWatchServer, events_for_a_write_that_matches_many_watches_are_sent_in_small_batches) {
    constexpr std::uint64_t watches = 2'000;
    Committed log = some_writes(2);
    HubWorld world(log);
    start_live_watches(world, watches);
    world.tick(1'000);
    world.jobs.emplace();
    std::uint64_t sent = world.hub.counters().events;
    log.change("a", "x");
    log.block();
    world.execute_all();
    world.tick();
    for (; !world.jobs->empty(); world.jobs->pop_front()) {
        EXPECT_EQ(world.jobs->size(), 1U);
        EXPECT_LT(world.hub.counters().events - std::exchange(sent, world.hub.counters().events), 300U);
        world.jobs->front()();
    }
    EXPECT_GT(sent, watches - 300);
    EXPECT_EQ(world.hub.counters().events, watches);
}

TEST(ReplicaWatchServer, reading_past_events_is_paused_while_the_client_does_not_drain_its_connection) {
    constexpr std::uint64_t watches = 1'000;
    const Committed log = some_writes(2);
    HubWorld world(log);
    world.execute_all();
    for (std::uint64_t id = 1; id <= watches; ++id) {
        world.hub.subscribe(client_link, watch_of(id, "a"));
    }
    world.slow.insert(client_link);
    world.answer_reads();
    world.tick();
    world.answer_reads();
    EXPECT_EQ(world.told_of<WatchEvents>(client_link).size(), limits::watch_reads_max) << "only those that had begun";
    world.slow.clear();
    world.tick();
    world.answer_reads();
    EXPECT_EQ(world.told_of<WatchEvents>(client_link).size(), watches);
}

TEST(ReplicaWatchServer, a_request_with_an_existing_watch_id_replaces_that_watch_only_if_the_request_is_newer) {
    const Committed log = some_writes(6);
    HubWorld world(log);
    world.execute_all();
    world.hub.subscribe(client_link, watch_of(1, "a", {}, 0, 5));
    world.hub.subscribe(client_link, watch_of(1, "b", {}, 0, 9));
    world.hub.subscribe(client_link, watch_of(1, "a", {}, 0, 7));
    world.hub.unwatch(client_link, {WatchId(1), 8});  // of an earlier one
    world.answer_reads();
    EXPECT_EQ(world.hub.size(), 1U);
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)), test::matching(log.all(), watch_of(1, "b")));
    for (const WatchEvents& events : world.told_of<WatchEvents>(client_link)) {
        EXPECT_EQ(events.nonce, 9U);
    }
    world.hub.unwatch(client_link, {WatchId(1), 9});
    EXPECT_EQ(world.hub.size(), 0U);
}

TEST(ReplicaWatchServer, cancelled_watches_leave_no_entries_or_queued_history_reads_behind) {
    const Committed log = some_writes(6);
    WatchBounds bounds;
    bounds.reads = 1;
    HubWorld world(log, bounds);
    world.execute_all();
    world.hub.subscribe(client_link, watch_of(1, "a", {}, 2));  // its read is not answered: the others wait behind it
    for (std::uint64_t id = 2; id < 10'000; ++id) {
        world.hub.subscribe(client_link, watch_of(id, "a", {}, 2));
        world.hub.unwatch(client_link, {WatchId(id), 1'000'000});
    }
    EXPECT_EQ(world.hub.size(), 1U);
    EXPECT_EQ(world.hub.behind(), 1U);
    world.answer_reads();
    EXPECT_EQ(world.hub.counters().reads, 1U);
}

TEST(ReplicaWatchServer, a_cancelled_watch_reports_compaction_permission_denied_or_too_many_watches) {
    const Committed log = some_writes(10);
    WatchBounds bounds;
    bounds.total = 2;
    HubWorld world(log, bounds);
    world.execute_all();
    world.compacted = Revision(6);
    world.hub.subscribe(client_link, watch_of(1, "a", {}, 5));
    world.hub.subscribe(client_link, watch_of(2, "a", {}, 6));
    world.hub.subscribe(client_link, watch_of(3, "a", {}, 6));
    world.answer_reads();
    world.denied.insert(client_link + 1);
    world.hub.subscribe(client_link + 1, watch_of(1, "a", {}, 6));
    world.answer_reads();
    const auto ends = world.told_of<WatchEnd>(client_link);
    ASSERT_EQ(ends.size(), 2U);
    EXPECT_EQ(ends[0].reason, WatchEndReason::too_many);
    EXPECT_EQ(ends[0].id, WatchId(3));
    EXPECT_EQ(ends[1].reason, WatchEndReason::compacted);
    EXPECT_EQ(ends[1].oldest, Revision(6));
    ASSERT_EQ(world.told_of<WatchEnd>(client_link + 1).size(), 1U);
    EXPECT_EQ(world.told_of<WatchEnd>(client_link + 1)[0].reason, WatchEndReason::denied);
    EXPECT_EQ(world.hub.size(), 1U);
}

TEST(ReplicaWatchServer, history_reads_started_before_a_state_transfer_are_discarded_without_losing_events) {
    Committed log = some_writes(10);
    HubWorld world(log);
    for (int i = 0; i < 4; ++i) {
        world.execute();
    }
    world.hub.subscribe(client_link, watch_of(1, "a", {}, 4));
    world.hub.subscribe(client_link, watch_of(2, "a", {}, 0));
    world.answer_read();  // the first one is live; the other's read is never answered
    const auto stale = world.reads;
    world.reads.clear();
    world.hub.restart();
    EXPECT_FALSE(world.told_of<WatchEvents>(client_link).back().live);
    world.executed = 9;  // a state that came by transfer
    world.hub.changes_read(stale.front().ticket, log.page(4, stale.front().query, {}), Revision(4));
    world.execute();
    for (int i = 0; i < 20; ++i) {
        world.tick();
        world.answer_reads();
    }
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)), test::matching(log.all(), watch_of(1, "a", {}, 4)));
    EXPECT_EQ(world.changes_told(client_link, WatchId(2)), test::matching(log.all(), watch_of(2, "a", {}, 0)));
}

TEST(ReplicaWatchServer, watch_permissions_are_checked_again_after_a_state_transfer) {
    const Committed log = some_writes(10);
    HubWorld world(log);
    world.execute();
    world.hub.subscribe(client_link, watch_of(1, "a", {}, 1));
    world.answer_reads();
    world.hub.restart();
    world.denied.insert(client_link);  // In a block that the state transfer skipped.
    world.execute_all();
    world.answer_reads();
    EXPECT_TRUE(world.changes_told(client_link, WatchId(1)).empty());
    ASSERT_EQ(world.told_of<WatchEnd>(client_link).size(), 1U);
    EXPECT_EQ(world.told_of<WatchEnd>(client_link)[0].reason, WatchEndReason::denied);
}

TEST(ReplicaWatchServer, a_watch_becomes_live_and_misses_no_change_after_the_replica_returns_to_an_older_state) {
    const Committed log = some_writes(10);
    HubWorld world(log);
    world.execute_all();
    world.hub.subscribe(client_link, watch_of(1, "b", {}, 10));
    world.answer_reads();
    world.tick(200);
    ASSERT_EQ(world.told_of<WatchProgress>(client_link).back().upto, wire::end_of(Revision(10)));
    world.hub.restart();
    world.executed = 3;
    world.told.clear();
    world.hub.subscribe(client_link, watch_of(2, "a", {}, 0));
    do {
        world.answer_reads();
        world.tick(200);
    } while (world.execute());
    std::set<WatchId> live;
    for (const WatchEvents& events : world.told_of<WatchEvents>(client_link)) {
        if (events.live) {
            live.insert(events.id);
        }
    }
    EXPECT_TRUE(live.contains(WatchId(2)));
    EXPECT_EQ(world.changes_told(client_link, WatchId(2)), test::matching(log.all(), watch_of(2, "a", {}, 0)));
}

TEST(ReplicaWatchServer, long_keys_reduce_the_number_of_accepted_watches_so_that_memory_stays_bounded) {
    constexpr std::size_t ordinary = 128;
    const Committed log = some_writes(1);
    WatchBounds bounds;  // A hundredth of a replica's limits.
    bounds.total /= 100;
    bounds.long_key_bytes /= 100;
    const auto accepted = [&](std::size_t key_bytes) {
        HubWorld world(log, bounds);
        for (std::uint64_t id = 1; id <= bounds.total; ++id) {
            world.hub.subscribe(client_link, watch_of(id, std::string(key_bytes, 'k'), std::string(key_bytes, 'l')));
        }
        const auto ends = world.told_of<WatchEnd>(client_link);
        EXPECT_EQ(world.hub.size() + ends.size(), bounds.total);
        for (const WatchEnd& end : ends) {
            EXPECT_EQ(end.reason, WatchEndReason::too_many);
        }
        return world.hub.size();
    };
    EXPECT_EQ(accepted(ordinary), bounds.total);
    for (const std::size_t key_bytes : {limits::key_bytes_max, limits::tree_key_bytes_max}) {
        const std::size_t watches = accepted(key_bytes);
        EXPECT_GT(watches, 0U);
        EXPECT_LE(watches * key_bytes, bounds.total * ordinary) << key_bytes;
    }
}

TEST(ReplicaWatchServer, long_keys_take_bounded_memory) {
    const Committed log = some_writes(1);
    WatchBounds bounds;
    bounds.long_key_bytes = 9'000;
    HubWorld world(log, bounds);
    const std::string key(limits::tree_key_bytes_max, 'k');
    world.hub.subscribe(client_link, watch_of(1, key, std::string(key.size(), 'l')));
    world.hub.subscribe(client_link, watch_of(2, key));
    world.hub.subscribe(client_link, watch_of(3, key.substr(0, limits::key_bytes_max)));
    world.hub.unwatch(client_link, {WatchId(1), 1});
    world.hub.subscribe(client_link, watch_of(4, key));
    ASSERT_EQ(world.told_of<WatchEnd>(client_link).size(), 1U);
    EXPECT_EQ(world.told_of<WatchEnd>(client_link)[0].id, WatchId(2));
    EXPECT_EQ(world.told_of<WatchEnd>(client_link)[0].reason, WatchEndReason::too_many);
}

TEST(ReplicaWatchServer, a_client_that_exhausts_the_memory_for_long_watch_keys_has_a_watch_evicted_for_another_client) {
    const Committed log = some_writes(1);
    WatchBounds bounds;
    bounds.long_key_bytes = 9'000;
    HubWorld world(log, bounds);
    const std::string key(limits::tree_key_bytes_max, 'k');
    world.hub.subscribe(client_link, watch_of(1, key));
    world.hub.subscribe(client_link, watch_of(2, key));
    world.hub.subscribe(client_link, watch_of(3, "short"));
    world.hub.subscribe(other_party, watch_of(1, key));
    ASSERT_EQ(world.told_of<WatchEnd>(client_link).size(), 1U);
    EXPECT_EQ(world.told_of<WatchEnd>(client_link)[0].id, WatchId(2));
    EXPECT_TRUE(world.told_of<WatchEnd>(other_party).empty());
}

TEST(ReplicaWatchServer, a_client_that_fills_the_global_watch_limit_has_watches_cancelled_to_admit_another_client) {
    const Committed log = some_writes(1);
    WatchBounds bounds;
    bounds.total = 90;
    HubWorld world(log, bounds);
    for (std::uint64_t i = 0; i < 90; ++i) {
        world.hub.subscribe(i, watch_of(1, "a", {}, 0, 7));
    }
    EXPECT_TRUE(world.throttles.empty());
    for (std::uint64_t id = 1; id <= 30; ++id) {
        world.hub.subscribe(other_party, watch_of(id, "a"));
    }
    EXPECT_EQ(world.hub.size(), 90U);
    ASSERT_EQ(world.told.size(), 30U);
    for (const auto& [to, message] : world.told) {
        EXPECT_LT(to, 90U);
        EXPECT_EQ(std::get<WatchEnd>(message).reason, WatchEndReason::too_many);
        EXPECT_EQ(std::get<WatchEnd>(message).nonce, 7U);
    }
    ASSERT_EQ(world.throttles.size(), 30U);
    EXPECT_EQ(world.throttles.back().party, world.principal_of(0).party);
    world.hub.subscribe(99, watch_of(1, "a"));
    EXPECT_EQ(world.told_of<WatchEnd>(99).size(), 1U) << "another key and connection gain nothing";
}

TEST(ReplicaWatchServer, reads_of_past_events_are_scheduled_fairly_between_clients) {
    const Committed log = some_writes(1);
    WatchBounds bounds;
    bounds.reads = 2;
    HubWorld world(log, bounds);
    for (std::uint64_t nonce = 1; nonce <= 5; ++nonce) {
        world.hub.subscribe(client_link, watch_of(1, "a", {}, 0, nonce));
    }
    EXPECT_EQ(world.reads.size(), 2U) << "a read counts although its request was replaced";
    for (std::uint64_t i = 10; i < 99; ++i) {
        world.hub.subscribe(i, watch_of(1, "a"));
    }
    for (std::uint64_t id = 1; id <= 9; ++id) {
        world.hub.subscribe(other_party, watch_of(id, "a"));
    }
    std::deque<HubWorld::Read> slow = std::exchange(world.reads, {});
    ASSERT_EQ(slow.back().link, other_party);
    world.reads.push_back(slow.back());
    slow.pop_back();
    for (int i = 0; i < 3; ++i) {
        world.answer_read();
    }
    EXPECT_EQ(world.told_of<WatchEvents>(other_party).size(), 3U) << "it need not wait for the first party's reads";
    world.reads.insert(world.reads.end(), slow.begin(), slow.end());
    for (int i = 0; i < 20; ++i) {
        world.answer_read();
    }
    EXPECT_EQ(world.told_of<WatchEvents>(other_party).size(), 9U);
}

TEST(ReplicaWatchServer, a_client_with_many_events_in_one_block_does_not_delay_other_clients_watches) {
    Committed log = some_writes(1);
    HubWorld world(log);
    world.execute_all();
    for (std::uint64_t id = 0; id < 32; ++id) {
        world.hub.subscribe(client_link, watch_of(id, "", "", 1));
    }
    world.hub.subscribe(other_party, watch_of(1, "k8999", {}, 1));
    world.answer_reads();
    for (int i = 0; i < 9'000; ++i) {
        log.change("k" + std::to_string(i), "v");
    }
    log.block();
    world.execute();
    EXPECT_LT(world.hub.counters().events, 20'000U);
    EXPECT_EQ(world.changes_told(other_party, WatchId(1)).size(), 1U);
    EXPECT_EQ(world.told_of<WatchEvents>(other_party).size(), 2U);
    for (int i = 0; i < 100; ++i) {
        world.told.clear();
        world.tick();
    }
    EXPECT_EQ(world.hub.counters().events, 32 * 9'000U + 1);
    EXPECT_EQ(world.hub.behind(), 0U);
}

// One party has many watches on a key, and another party has enough to get a lane too.
class WatchServerHotKey : public ::testing::Test {
 protected:
    static constexpr std::uint64_t many = 2'000, few = 40;
    void start(std::size_t recent_bytes = limits::watch_recent_bytes_max) {
        WatchBounds bounds;
        bounds.recent_bytes = recent_bytes;
        bounds.work_max = 8'000;  // 200 messages.
        world_.emplace(log_, bounds);
        world_->execute_all();
        for (std::uint64_t id = 0; id < many; ++id) {
            world_->hub.subscribe(client_link, watch_of(id, "a", {}, 1));
        }
        for (std::uint64_t id = 0; id < few; ++id) {
            world_->hub.subscribe(other_party, watch_of(id, "a", {}, 1));
        }
        world_->answer_reads();
        world_->told.clear();
    }
    void write() {
        log_.change("a", "x");
        log_.block();
        world_->execute();
    }
    // Ticks until the hub is idle. Checks that no progress message covers a change that a live watch has not had.
    void finish() {
        for (int i = 0; i < 200; ++i) {
            world_->tick(100);
            world_->answer_reads();
        }
        struct Stream {
            std::uint64_t revision = 1;
            bool live = true;
        };
        std::map<WatchId, Stream> streams;
        for (std::uint64_t id = 0; id < many; ++id) {
            streams[WatchId(id)] = {};
        }
        for (const auto& [to, message] : world_->told) {
            if (to != client_link) {
                continue;
            }
            if (const auto* events = std::get_if<WatchEvents>(&message)) {
                for (const kvstore::Change& change : events->changes) {
                    ASSERT_EQ(change.now.id.revision.value, ++streams.at(events->id).revision);
                }
                streams.at(events->id).live = events->live;
            } else {
                const std::uint64_t claimed = std::get<WatchProgress>(message).upto.revision.value;
                ASSERT_TRUE(std::ranges::all_of(
                    streams, [&](const auto& each) { return !each.second.live || each.second.revision >= claimed; }));
            }
        }
        for (const auto& [id, stream] : streams) {
            ASSERT_EQ(stream.revision, log_.blocks().size());
        }
        EXPECT_EQ(world_->hub.behind(), 0U);
    }

    Committed log_ = some_writes(1);
    std::optional<HubWorld> world_;
};

TEST_F(WatchServerHotKey, a_write_to_a_heavily_watched_key_does_bounded_work_and_delays_no_other_client) {
    start();
    for (std::size_t block = 1; block <= 5; ++block) {
        const std::size_t before = world_->told.size();
        write();
        EXPECT_LT(world_->told.size() - before, 300U);
        EXPECT_EQ(world_->changes_told(other_party, WatchId(0)).size(), block);
        world_->tick();
        EXPECT_EQ(world_->changes_told(other_party, WatchId(few - 1)).size(), block);
    }
    finish();
    EXPECT_EQ(world_->hub.counters().fell_back, 0U);
}

TEST_F(WatchServerHotKey, watches_that_fall_behind_the_in_memory_event_buffer_catch_up_from_the_stored_history) {
    start(150);
    for (int block = 0; block < 5; ++block) {
        write();
        world_->tick(100);
    }
    finish();
    EXPECT_GT(world_->hub.counters().fell_back, many / 2);
}

TEST_F(WatchServerHotKey, lagging_watches_miss_no_event_across_a_state_transfer) {
    start();
    write();
    world_->hub.restart();
    write();
    finish();
}

TEST_F(WatchServerHotKey, permissions_of_many_watches_are_rechecked_in_batches_and_no_event_reaches_a_revoked_watch) {
    start();
    std::size_t checks = 0;
    world_->hub.recheck([&](std::uint64_t of, const kvstore::ChangeQuery&) {
        ++checks;
        return of == client_link;
    });
    EXPECT_LT(checks, 300U);
    write();
    for (int i = 0; i < 20; ++i) {
        world_->tick();
    }
    EXPECT_TRUE(world_->told_of<WatchEvents>(other_party).empty());
    EXPECT_EQ(world_->hub.size(), many);
    world_->hub.recheck([](std::uint64_t, const kvstore::ChangeQuery&) { return false; });
    for (int i = 0; i < 20; ++i) {
        world_->tick();
    }
    EXPECT_EQ(world_->told_of<WatchEnd>(client_link).size(), many) << "also without an event";
}

TEST_F(WatchServerHotKey, the_many_watches_of_a_closed_connection_are_removed_in_small_batches) {
    start();
    write();
    world_->hub.drop_link(client_link);
    EXPECT_GT(world_->hub.size(), many - 300);
    for (int i = 0; i < 20; ++i) {
        write();
        world_->tick();
    }
    EXPECT_EQ(world_->hub.size(), few);
}

TEST(ReplicaWatchServer, a_watch_from_a_future_revision_gets_no_earlier_events) {
    Committed log = some_writes(3);
    HubWorld world(log);
    world.execute_all();
    world.hub.subscribe(client_link, watch_of(1, "", "", 8));
    world.answer_reads();
    for (int i = 0; i < 8; ++i) {
        log.change("a", "x" + std::to_string(i));
        log.block();
    }
    world.execute_all();
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)), test::matching(log.all(), watch_of(1, "", "", 8)));
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)).size(), 3U);
}

TEST(ReplicaWatchServer, each_write_notifies_only_one_of_ten_thousand_watches_on_distinct_prefixes) {
    Committed log = some_writes(1);
    HubWorld world(log);
    world.execute_all();
    for (std::uint64_t i = 0; i < 10'000; ++i) {
        const std::string prefix = "p" + std::to_string(100'000 + i);
        world.hub.subscribe(client_link, watch_of(i, prefix + "/", prefix + "0", 1));
        world.answer_reads();
    }
    EXPECT_EQ(world.hub.behind(), 0U);
    world.told.clear();
    for (std::uint64_t i = 0; i < 10'000; ++i) {
        log.change("p" + std::to_string(100'000 + i) + "/k", "v");
        log.block();
        world.execute();
    }
    EXPECT_EQ(world.told.size(), 10'000U);  // each write told one watch
}

TEST(ReplicaWatchServer, events_are_read_from_the_stored_history_if_block_execution_did_not_report_its_changes) {
    const Committed log = some_writes(30);
    HubWorld world(log);
    EXPECT_EQ(world.hub.wanted(), kvstore::Changes::left_out);
    for (int i = 0; i < 30; ++i) {
        if (i == 12) {
            world.hub.subscribe(client_link, watch_of(1, "a"));
            EXPECT_EQ(world.hub.wanted(), kvstore::Changes::listed);
        }
        world.lists_changes = i / 5 % 2 == 0;
        world.execute();
    }
    world.answer_reads();
    EXPECT_EQ(world.changes_told(client_link, WatchId(1)), test::matching(log.all(), watch_of(1, "a")));
}

}  // namespace
}  // namespace loyal::replica
