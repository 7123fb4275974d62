#include "gateway/etcd/feeds.h"

#include <gtest/gtest.h>

#include <list>

#include "tests/unit/gateway/model_cluster.h"

namespace loyal::gateway {
namespace {

using kvstore::Revision;

struct Subscriber {
    Subscriber(Feeds& from, const Feeds::Topic& topic, std::uint64_t start, bool checks_compaction = false)
        : feeds(from), key(topic.begin), after(start) {
        subscription = feeds.subscribe(topic, after, checks_compaction, [this](FeedNews& shared) {
            ++notifications;
            has_ended = shared.news.kind == client::WatchNews::Kind::ended;
            for (std::size_t i = 0; i < shared.news.changes.size(); ++i) {
                EXPECT_GT(shared.news.changes[i].now.id.revision, subscription.position);
                changes.push_back(shared.news.changes[i]);
                last_event = shared.event(i);
            }
            subscription.position = shared.news.revision;
        });
    }
    Subscriber(const Subscriber&) = delete;
    ~Subscriber() { feeds.unsubscribe(subscription.id); }

    Feeds& feeds;
    std::string key;
    Revision after;
    Feeds::Subscription subscription;
    std::vector<kvstore::Change> changes;
    EncodedField last_event;
    int notifications = 0;
    bool has_ended = false;
};

TEST(Feeds, only_identical_watches_share_a_feed_and_its_encoded_events) {
    ModelCluster cluster;
    Feeds feeds(cluster);
    Subscriber first(feeds, {"a", {}}, 0), second(feeds, {"a", {}}, 0), range(feeds, {"a", ""}, 0),
        previous(feeds, {"a", {}, true}, 0), after_rollback(feeds, {"a", {}, false, 1}, 0);
    cluster.write("a", "1");
    cluster.advance_all();
    EXPECT_EQ(cluster.watches_begun, 4U);
    EXPECT_EQ(feeds.size(), 4U);
    ASSERT_TRUE(first.last_event);
    EXPECT_EQ(first.last_event, second.last_event);
}

TEST(Feeds, an_ended_feed_notifies_all_subscribers_and_cannot_be_joined) {
    ModelCluster cluster;
    Feeds feeds(cluster);
    Subscriber first(feeds, {"a", {}}, 0), second(feeds, {"a", {}}, 0);
    cluster.tell_all(client::WatchNews::Kind::ended);
    Subscriber third(feeds, {"a", {}}, 0);
    EXPECT_TRUE(first.has_ended && second.has_ended);
    EXPECT_EQ(cluster.watches_begun, 2U);
}

TEST(Feeds, a_merge_notifies_only_the_subscribers_that_move) {
    ModelCluster cluster;
    Feeds feeds(cluster);
    std::list<Subscriber> subscribers;
    for (int i = 0; i < 100; ++i) {
        subscribers.emplace_back(feeds, Feeds::Topic{"a", {}}, cluster.revision().value);
        cluster.write("other", "");
    }
    cluster.advance_all();
    EXPECT_EQ(feeds.size(), 1U);
    for (const Subscriber& each : subscribers) {
        EXPECT_EQ(each.notifications, 1);
    }
}

TEST(Feeds, subscribers_get_each_change_once_and_end_up_on_one_feed) {
    for (std::uint64_t seed = 1; seed <= 200; ++seed) {
        SCOPED_TRACE(seed);
        ModelCluster cluster(seed);
        Feeds feeds(cluster);
        std::list<Subscriber> subscribers;
        for (int step = 0; step < 300; ++step) {
            const std::string key(1, static_cast<char>('a' + cluster.below(3)));
            const std::uint64_t now = cluster.revision().value, action = cluster.below(20);
            if (action < 4) {
                cluster.write(key, "v");
            } else if (action < 7) {
                const std::uint64_t start = cluster.below(2) == 0 ? now : cluster.below(now + 1);
                subscribers.emplace_back(feeds, Feeds::Topic{key, {}}, start, start < now);
            } else if (action == 7 && !subscribers.empty()) {
                subscribers.pop_front();
            } else {
                cluster.advance_one();
            }
        }
        cluster.advance_all();
        EXPECT_LE(cluster.watches.size(), 3U);
        for (const Subscriber& each : subscribers) {
            std::vector<kvstore::Change> expected = cluster.history;
            std::erase_if(expected, [&](const kvstore::Change& change) {
                return text_of(change.key) != each.key || change.now.id.revision <= each.after;
            });
            ASSERT_EQ(each.changes, expected);
            ASSERT_EQ(each.subscription.position, cluster.revision());
        }
        subscribers.clear();
        EXPECT_EQ(cluster.watches.size() + feeds.size(), 0U);
    }
}

}  // namespace
}  // namespace loyal::gateway
