#include "gateway/etcd/read_cache.h"

#include <gtest/gtest.h>

#include "gateway/etcd/translation.h"
#include "tests/unit/gateway/model_cluster.h"

namespace loyal::gateway {
namespace {

using kvstore::Range;
using kvstore::Revision;

Range key(std::string_view text) {
    return {bytes_of(text)};
}

Range span(std::string_view begin, std::string_view end) {
    return {bytes_of(begin), bytes_of(end)};
}

struct World {
    explicit World(std::uint64_t seed = 1, std::size_t bytes_max = 1U << 20U)
        : cluster(seed), cache(cluster, bytes_max) {
        cluster.write("a/1", std::string(1'000, 'v'));
    }

    // Starts a read, whose result must be the store's at a revision between its start and its end.
    void read(const Range& range) {
        ++pending;
        const bool must_fail = cluster.denies || (range.revision && *range.revision < cluster.compacted);
        cache.read(range, {}, [this, range, must_fail, began = cluster.revision()](const auto& result) {
            --pending;
            if (!result) {
                ASSERT_TRUE(cluster.denies || range.revision);
                return;
            }
            ASSERT_FALSE(must_fail);
            ASSERT_TRUE(began <= result->revision && result->revision <= cluster.revision());
            const Revision at = range.revision.value_or(result->revision);
            ASSERT_LE(at, result->revision);
            etcd::RangeResponse expected, got;
            fill(expected, cluster.range_at(range, at));
            for (const EncodedField& kv : result->kvs) {
                ASSERT_TRUE(got.MergeFromString(*kv));
            }
            got.set_count(static_cast<std::int64_t>(result->count));
            got.set_more(result->more);
            ASSERT_TRUE(got.SerializeAsString() == expected.SerializeAsString());
        });
    }
    bool hits(const Range& range) {
        const std::uint64_t before = cache.counters().hits;
        read(range);
        cluster.settle();
        EXPECT_EQ(pending, 0);
        return cache.counters().hits > before;
    }
    bool warm(const Range& range) {
        for (int i = 0; i < 200; ++i) {
            if (hits(range)) {
                return true;
            }
        }
        return false;
    }

    ModelCluster cluster;
    ReadCache cache;
    int pending = 0;
};

TEST(GatewayReadCache, a_range_maps_to_a_key_prefix_that_covers_it) {
    EXPECT_EQ(prefix_of(span("a/", "a0")), "a/");
    EXPECT_EQ(prefix_of(span("a/next", "a0")), "a/");
    EXPECT_EQ(prefix_of(span("a/", "a00")), "a");
    EXPECT_EQ(prefix_of(span("a/1", "a/5")), "a/");
    EXPECT_EQ(prefix_of(span("a", "ab")), "a");
    EXPECT_EQ(prefix_of(span("a", "")), "");
    EXPECT_EQ(prefix_of(span("\xff\xff", "")), "\xff");
}

TEST(GatewayReadCache, a_read_does_not_share_a_freshness_check_that_was_sent_before_the_read_began) {
    World world;
    ASSERT_TRUE(world.warm(key("a/1")));
    world.cluster.probes = 0;
    world.read(key("a/1"));
    world.read(key("a/1"));
    ASSERT_TRUE(world.cluster.step() && world.cluster.step());  // The replicas have executed the probe.
    world.cluster.write("a/1", "new");
    EXPECT_TRUE(world.hits(key("a/1")));
    EXPECT_EQ(world.cluster.probes, 2U);
}

// Returns after one probe for `count` reads has been sent and executed, but before its response arrives.
void probe_for_reads(World& world, int count) {
    ASSERT_TRUE(world.warm(key("a/1")));
    world.cluster.probes = 0;
    for (int i = 0; i < count; ++i) {
        world.read(key("a/1"));
    }
    ASSERT_TRUE(world.cluster.step() && world.cluster.step());
}

TEST(GatewayReadCache, a_freshness_check_waits_for_the_previous_check_only_if_many_reads_are_in_flight) {
    for (const int count : {15, 16}) {
        World world;
        probe_for_reads(world, count);
        world.cluster.write("a/1", "new");
        world.read(key("a/1"));
        EXPECT_EQ(world.cluster.tasks(), count == 16 ? 1U : 2U);  // The response, and perhaps the next batch.
        world.cluster.settle();                                   // No timer expires.
        EXPECT_EQ(world.pending, 0);
        EXPECT_EQ(world.cluster.probes, 2U);
        world.cluster.expire_timers();
        EXPECT_EQ(world.cluster.probes, 2U);
    }
}

TEST(GatewayReadCache, a_slow_freshness_check_delays_the_next_batch_of_reads_only_until_a_timeout) {
    World world;
    probe_for_reads(world, 16);
    world.read(key("a/1"));
    world.cluster.expire_timers();
    EXPECT_EQ(world.cluster.probes, 2U);
    EXPECT_EQ(world.pending, 17);
    world.cluster.settle();
    EXPECT_EQ(world.pending, 0);
}

TEST(GatewayReadCache, reads_bypass_the_cache_if_replicas_send_no_watch_progress_notifications) {
    World world;
    ASSERT_TRUE(world.warm(key("a/1")));
    world.cluster.reports_progress = false;
    for (int i = 0; i < 100; ++i) {
        world.cluster.write("other", "");
        EXPECT_FALSE(world.hits(key("a/1")));
    }
    EXPECT_EQ(world.cache.prefixes(), 0U);
}

TEST(GatewayReadCache, a_permission_denial_rollback_or_failed_watch_evicts_the_cached_prefix) {
    const std::vector<void (*)(World&)> causes{
        [](World& world) { world.cluster.denies = true; },
        [](World& world) { world.cluster.history.pop_back(); },
        [](World& world) { world.cluster.tell_all(client::WatchNews::Kind::behind); },
        [](World& world) { world.cluster.tell_all(client::WatchNews::Kind::ended); },
        [](World& world) { world.cache.clear(); },
    };
    for (const auto cause : causes) {
        World world;
        ASSERT_TRUE(world.warm(key("a/1")));
        cause(world);
        EXPECT_FALSE(world.hits(key("a/1")));
        EXPECT_EQ(world.cache.bytes() + world.cluster.watches.size(), 0U);
    }
}

TEST(GatewayReadCache, opens_no_invalidation_watch_if_caching_is_disabled_or_the_key_changes_between_all_reads) {
    World off(1, 0), changing;
    for (int i = 0; i < 300; ++i) {
        changing.cluster.write("a/1", "");
        EXPECT_FALSE(off.hits(key("a/1")) || changing.hits(key("a/1")));
    }
    EXPECT_EQ(off.cluster.watches_begun + changing.cluster.watches_begun, 0U);
}

TEST(GatewayReadCache, a_prefix_with_many_writes_and_few_hits_is_evicted_and_cached_again_later) {
    World world;
    ASSERT_TRUE(world.warm(key("a/1")));
    for (int i = 0; i < 50; ++i) {
        world.cluster.write("a/1", "");
        world.cluster.advance_all();
    }
    EXPECT_FALSE(world.warm(key("a/1")));
    for (int i = 0; i < 10; ++i) {
        world.cache.tick();
    }
    EXPECT_TRUE(world.warm(key("a/1")));
    for (int i = 0; i <= cache_cost::credit_max / cache_cost::tick; ++i) {
        world.cache.tick();
    }
    EXPECT_TRUE(world.cluster.watches.empty());
}

TEST(GatewayReadCache, large_reads_bypass_the_cache_while_too_many_cached_responses_are_unsent) {
    World world(1, 8U << 20U);
    world.cluster.write("a/1", std::string(1U << 20U, 'v'));
    ASSERT_TRUE(world.warm(key("a/1")));
    const std::uint64_t before = world.cache.counters().hits;
    std::vector<EncodedRange> unsent;
    for (int i = 0; i < 70; ++i) {
        world.cache.read(key("a/1"), {}, [&](const auto& result) { unsent.push_back(result.value()); });
        world.cluster.settle();
    }
    EXPECT_EQ(unsent.size(), 70U);
    EXPECT_EQ(world.cache.counters().hits - before, 64U);
    unsent.clear();
    EXPECT_TRUE(world.hits(key("a/1")));
}

TEST(GatewayReadCache, a_read_in_flight_is_a_miss_if_the_cache_is_cleared) {
    World world;
    ASSERT_TRUE(world.warm(key("a/1")));
    const std::uint64_t before = world.cache.counters().hits;
    world.read(key("a/1"));
    ASSERT_TRUE(world.cluster.step() && world.cluster.step());
    world.cache.clear();
    world.cluster.settle();
    EXPECT_EQ(world.pending, 0);
    EXPECT_EQ(world.cache.counters().hits, before);
}

void act_randomly(World& world) {
    ModelCluster& cluster = world.cluster;
    const std::string name = "a/" + std::to_string(cluster.below(8));
    const std::uint64_t action = cluster.below(100);
    if (action < 4) {
        cluster.write(action == 0 ? "other" : name, std::string(cluster.below(1'000), 'v'));
    } else if (action < 5) {
        cluster.write(name, std::nullopt);
    } else if (action < 6) {
        cluster.compacted = std::max(cluster.compacted, cluster.revision().minus(cluster.below(4)));
    } else if (action < 8) {
        cluster.reports_progress = cluster.below(3) != 0;
        cluster.answers_probes = cluster.below(10) != 0;
    } else if (action < 12) {
        cluster.advance_one();
    } else if (action < 40) {
        Range range = action < 22 ? key(name) : action < 32 ? span("a/", "a0") : span(name, "a/6");
        range.limit = static_cast<std::uint32_t>(cluster.below(4));
        if (cluster.below(4) == 0) {
            range.revision = cluster.revision().minus(cluster.below(5)).next();
        }
        for (std::uint64_t copies = action == 12 ? 16 : 1; copies > 0; --copies) {  // A burst delays the next batch.
            world.read(range);
        }
    } else if (action < 42) {
        cluster.expire_timers();
    } else {
        cluster.step();
    }
}

TEST(GatewayReadCache, is_linearizable_and_bounded_in_any_order_of_responses_and_events) {
    std::uint64_t hits = 0;
    for (std::uint64_t seed = 1; seed <= 300 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        const std::size_t bytes_max = seed % 2 == 0 ? 4'000 : 100'000;
        World world(seed, bytes_max);
        for (int i = 0; i < 8; i += 2) {
            world.cluster.write("a/" + std::to_string(i), "older than the feed");
        }
        ASSERT_TRUE(world.warm({.begin = bytes_of("a/"), .end = bytes_of("a0"), .limit = 1}));
        for (int step = 0; step < 700; ++step) {
            world.cluster.denies = step > 650;
            act_randomly(world);
            ASSERT_LE(world.cache.bytes(), bytes_max);
        }
        world.cluster.settle();
        ASSERT_EQ(world.pending, 0);
        hits += world.cache.counters().hits;
    }
    EXPECT_GT(hits, 5'000U);
}

}  // namespace
}  // namespace loyal::gateway
