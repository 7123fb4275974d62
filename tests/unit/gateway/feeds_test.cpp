#include "gateway/etcd/feeds.h"

#include <gtest/gtest.h>

#include <list>

#include "tests/unit/gateway/model_cluster.h"

namespace loyal::gateway {
namespace {

using kvstore::Revision;
using FeedEnding = client::WatchNews::Ending;

// Reads only after it was woken, so a missing wake-up loses events.
struct Subscriber {
    Subscriber(Feeds& feeds, const Feeds::Topic& topic, const Feeds::Start& start)
        : key(topic.begin), after(start.after), subscription(feeds, topic, start, [this] { is_ready = true; }) {}

    void read(std::size_t bytes = SIZE_MAX) {
        if (is_ready && !is_stalled) {
            is_ready = subscription.read(bytes, events);
        }
    }

    std::string key;
    Revision after;
    bool is_ready = true, is_stalled = false;
    std::vector<FeedEvent> events;
    Feeds::Subscription subscription;
};

struct FeedWorld {
    explicit FeedWorld(FeedLimits bounds = {}, std::uint64_t seed = 1) : cluster(seed), feeds(cluster, bytes, bounds) {}

    Subscriber& subscribe(std::uint64_t after, const Feeds::Topic& topic = {"a", {}}, bool has_history = true) {
        return subscribers.emplace_back(feeds, topic, Feeds::Start{Revision(after), cluster.revision(), has_history});
    }
    void write(int count) {
        for (int i = 0; i < count; ++i) {
            cluster.write("a", "v");
        }
    }
    void run(int ticks = 1) {
        for (int i = 0; i < ticks; ++i) {
            feeds.tick();
            cluster.advance_all();
            for (Subscriber& each : subscribers) {
                each.read();
            }
        }
    }
    static void end(ModelCluster::Watch watch, FeedEnding ending) {
        client::WatchNews news;
        news.kind = client::WatchNews::Kind::ended;
        news.ending = ending;
        watch.told(news);
    }
    void end_newest(FeedEnding ending) const { end(cluster.watches.rbegin()->second, ending); }
    // Returns true if the subscriber has read exactly the changes up to its position, in order.
    [[nodiscard]] bool is_exact(const Subscriber& reader) const {
        std::vector<Revision> expected;
        for (const kvstore::Change& change : cluster.history) {
            const Revision at = change.now.id.revision;
            if (text_of(change.key) == reader.key && at > reader.after && at <= reader.subscription.position()) {
                expected.push_back(at);
            }
        }
        return std::ranges::equal(expected, reader.events, {}, {}, &FeedEvent::revision);
    }
    [[nodiscard]] bool all_caught_up() const {
        return std::ranges::all_of(subscribers, [this](const Subscriber& each) {
            return is_exact(each) && each.subscription.position() == cluster.revision();
        });
    }

    ModelCluster cluster;
    std::size_t bytes = 0;
    Feeds feeds;
    std::list<Subscriber> subscribers;
};

TEST(GatewayWatchCoalescing, only_identical_watches_share_an_upstream_watch_and_its_encoded_events) {
    FeedWorld world;
    const Subscriber &first = world.subscribe(0), &second = world.subscribe(0);
    world.subscribe(0, {"a", ""});
    world.subscribe(0, {"a", {}, true});
    world.subscribe(0, {"a", {}, false, 1});
    world.write(1);
    world.run();
    EXPECT_EQ(world.cluster.watches_begun, 4U);
    EXPECT_EQ(world.feeds.size(), 4U);
    EXPECT_EQ(first.events.at(0).field, second.events.at(0).field);
}

TEST(GatewayWatchCoalescing, watches_that_resume_from_different_revisions_share_upstream_watches_to_catch_up) {
    for (const std::uint64_t stride : {1U, 499U, 137U}) {  // Ascending, descending and scattered.
        FeedWorld world;
        world.write(500);
        for (std::uint64_t i = 1; i <= 1'000; ++i) {
            world.subscribe(i * stride % 500);
        }
        world.run(3);
        EXPECT_TRUE(world.all_caught_up());
        EXPECT_LE(world.cluster.watches_begun, 12U);
        EXPECT_EQ(world.feeds.size(), 1U);
        world.run(20);
        EXPECT_EQ(world.bytes, 0U);
    }
}

TEST(GatewayWatchCoalescing, the_number_of_watches_that_catch_up_concurrently_is_throttled_only_if_events_are_large) {
    for (const bool is_large : {false, true}) {
        FeedWorld world;
        world.cluster.write("a", std::string(is_large ? 100'000 : 1, 'v'));
        for (int i = 0; i < 200; ++i) {
            world.subscribe(0, {"a", "b" + std::to_string(i)});
        }
        for (int round_trip = 0; round_trip < (is_large ? 40 : 4); ++round_trip) {
            const auto lags = [](const auto& each) { return each.second.position.value == 0; };
            ASSERT_TRUE(!is_large || std::ranges::count_if(world.cluster.watches, lags) <= 8);
            world.run();
        }
        EXPECT_TRUE(world.all_caught_up());
    }
}

TEST(GatewayWatchCoalescing, many_lagging_watches_on_one_connection_do_not_starve_a_watch_on_another_connection) {
    Turns turns;
    const LanePtr first = turns.open(), second = turns.open();
    for (const auto& [busy, other] : {std::pair(first.get(), second.get()), std::pair(second.get(), first.get())}) {
        for (const char* end : {"c", "b199"}) {  // A topic of its own, and the last one of the busy connection.
            FeedWorld world;
            world.cluster.write("a", std::string(100'000, 'v'));
            world.write(1);
            for (int i = 0; i < 200; ++i) {
                world.subscribers.emplace_back(world.feeds, Feeds::Topic{"a", "b" + std::to_string(i)},
                                               Feeds::Start{Revision(0), Revision(2), true, busy});
            }
            const Subscriber& late = world.subscribers.emplace_back(
                world.feeds, Feeds::Topic{"a", end}, Feeds::Start{Revision(1), Revision(2), true, other});
            world.run(2);
            EXPECT_EQ(late.events.size(), 1U);
            EXPECT_LT(world.cluster.watches_begun, 50U);
            world.subscribers.erase(std::next(world.subscribers.begin(), 100));  // This one is still queued.
            world.run(40);
            EXPECT_TRUE(world.all_caught_up());
        }
    }
}

TEST(GatewayWatchCoalescing, an_up_to_date_watch_receives_new_events_while_another_watch_is_still_catching_up) {
    FeedWorld world;
    world.write(10);
    world.subscribe(0);
    Subscriber& current = world.subscribe(10);
    world.write(1);
    world.cluster.advance(world.cluster.watches.rbegin()->first, 1);
    current.read();
    EXPECT_EQ(current.events.size(), 1U);
}

TEST(GatewayWatchCoalescing, a_watch_from_a_compacted_revision_receives_no_cached_events) {
    FeedWorld world;
    const Subscriber& running = world.subscribe(0);
    world.write(5);
    world.run();
    Subscriber& late = world.subscribe(2, {"a", {}}, false);
    late.read();
    world.end_newest(FeedEnding::compacted);
    EXPECT_TRUE(late.is_ready && late.subscription.ending() && late.events.empty());
    EXPECT_FALSE(running.subscription.ending());
}

TEST(GatewayWatchCoalescing, an_undecryptable_value_does_not_end_the_watches_that_start_after_it) {
    FeedWorld world;
    world.write(10);
    const Subscriber &before = world.subscribe(0), &beyond = world.subscribe(1);
    ASSERT_EQ(world.feeds.size(), 1U);
    world.end_newest(FeedEnding::invalid);
    world.run();
    EXPECT_TRUE(before.subscription.ending() && before.events.empty());
    EXPECT_EQ(beyond.events.size(), 9U);
}

TEST(GatewayWatchCoalescing,
     a_permission_denial_cancels_all_subscribers_of_a_shared_watch_and_frees_its_buffered_events) {
    FeedWorld world;
    const Subscriber &first = world.subscribe(0), &second = world.subscribe(0);
    world.write(3);
    world.cluster.advance_all();
    world.end_newest(FeedEnding::denied);
    EXPECT_TRUE(first.subscription.ending() && second.subscription.ending());
    EXPECT_EQ(world.bytes + world.feeds.size(), 0U);
}

TEST(GatewayWatchCoalescing, a_watch_progress_notification_wakes_only_the_subscribers_that_wait_for_its_revision) {
    FeedWorld world;
    Subscriber &idle = world.subscribe(0), &waiting = world.subscribe(0);
    world.run();
    world.cluster.write("other", "");
    waiting.subscription.await(Revision(1));
    EXPECT_EQ(world.cluster.watches.begin()->second.awaited, Revision(1));
    EXPECT_EQ(waiting.subscription.position(), Revision(0));
    world.cluster.advance_all();
    EXPECT_TRUE(waiting.is_ready && !idle.is_ready && world.all_caught_up());
}

TEST(GatewayWatchCoalescing, a_stalled_watcher_uses_bounded_memory_and_does_not_delay_other_watchers) {
    for (const bool is_alone : {true, false}) {
        FeedWorld world({.feed_bytes = 1'000});
        Subscriber& slow = world.subscribe(0);
        slow.is_stalled = true;
        const Subscriber& last = is_alone ? slow : world.subscribe(0);
        for (int i = 0; i < 100; ++i) {
            world.write(1);
            world.run();
            ASSERT_LT(world.bytes, 1'200U);
        }
        EXPECT_EQ(last.events.size(), is_alone ? 0U : 100U);
        slow.is_stalled = false;
        world.run(2);
        EXPECT_TRUE(world.all_caught_up());
    }
}

TEST(GatewayWatchCoalescing, watchers_of_one_key_get_each_event_exactly_once_and_eventually_share_one_upstream_watch) {
    for (std::uint64_t seed = 1; seed <= 300; ++seed) {
        SCOPED_TRACE(seed);
        FeedWorld world(seed % 3 == 0 ? FeedLimits() : FeedLimits{500, seed % 3 == 1 ? 2'000U : 200U, 5}, seed);
        ModelCluster& cluster = world.cluster;
        for (int step = 0; step < 500; ++step) {
            const std::string key(1, static_cast<char>('a' + cluster.below(3)));
            const std::uint64_t now = cluster.revision().value, action = cluster.below(50);
            if (action < 8) {
                cluster.write(key, "v");
            } else if (action < 12 || world.subscribers.empty()) {
                const std::uint64_t start = cluster.below(2) == 0 ? now : cluster.below(now + 4);
                world.subscribe(start, {key, {}}, cluster.below(4) != 0);
            } else if (action == 12) {
                world.subscribers.pop_front();
            } else if (action == 13 && !cluster.watches.empty()) {
                world.end_newest(FeedEnding::unavailable);
            } else if (action == 14) {
                world.feeds.drop_events();
            } else if (action < 19) {
                world.feeds.tick();
            } else if (action < 35) {
                const auto index = static_cast<std::ptrdiff_t>(cluster.below(world.subscribers.size()));
                Subscriber& reader = *std::next(world.subscribers.begin(), index);
                action == 19 ? reader.subscription.await(cluster.revision()) : reader.read(1 + cluster.below(500));
                ASSERT_TRUE(world.is_exact(reader));
            } else {
                cluster.advance_one();
            }
        }
        world.write(4);  // Reaches the starts in the future.
        world.run(60);
        ASSERT_TRUE(world.all_caught_up());
        EXPECT_LE(cluster.watches.size(), 3U);
        world.subscribers.clear();
        EXPECT_EQ(cluster.watches.size() + world.feeds.size() + world.bytes, 0U);
    }
}

}  // namespace
}  // namespace loyal::gateway
