// Catch-up by blocks over distant and narrow connections (docs/internals/protocol/normal-case.md, N10).
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "base/limits.h"
#include "consensus/core/fetch/block_source.h"
#include "consensus/core/fetch/fetched_blocks.h"
#include "consensus/core/fetch/proposal_flow.h"
#include "consensus/core/fetch_budget.h"
#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test::catch_up {
namespace {

constexpr std::size_t lagging = 3;
constexpr std::uint64_t line_bytes_per_ms = 6'250;  // 50 Mbit/s.

std::uint64_t bulk_bytes(const PeerMessage& message) {
    std::uint64_t bytes = 0;
    if (const auto* proposal = std::get_if<Propose>(&message)) {
        bytes = proposal->block->body->size() + header_bytes;
    } else if (const auto* response = std::get_if<Blocks>(&message)) {
        bytes = response->headers.size() * header_bytes;
        for (const BlockPtr& block : response->blocks) {
            bytes += block->body->size() + header_bytes;
        }
    }
    return bytes;
}

// Replicas 0 to 2 are close together. Replica 3 is distant, and its peers share its downlink. Proposals and blocks
// travel in order on each connection, and all other messages overtake them.
class DistantReplica {
 public:
    DistantReplica(std::uint64_t round_trip_ms, const std::vector<std::string>& rules_off = {})
        : cluster(shape(rules_off)), delay_ms_(round_trip_ms / 2) {}

    void write(std::size_t bytes) {
        ++writes_;
        cluster.submit(0, std::to_string(writes_) + std::string(bytes, '.'), writes_);
    }
    // Commits blocks that replica 3 misses.
    void write_while_away(std::size_t blocks, std::size_t bytes) {
        for (std::size_t i = 0; i < blocks; ++i) {
            write(bytes);
            cluster.run(1, {0, 1, 2});
            cut(cluster);
            cluster.history.clear();
        }
        cluster.run(10, {0, 1, 2});
        cut(cluster);
    }
    void step() {
        now_ms += cluster.tick_ms;
        cluster.wall_ms += cluster.tick_ms;
        for (std::size_t replica = 0; replica <= lagging; ++replica) {
            cluster.set_clock(replica, cluster.wall_ms);
            cluster.tick(replica);
        }
        for (std::uint16_t peer = 0; has_probes && now_ms % 200 == 10 && peer < lagging; ++peer) {
            cluster.input(lagging, RoundTrip{ReplicaIndex(peer), 2 * delay_ms_ * 1'000});
        }
        carry();
        while (!cluster.bag.empty() || (!due_.empty() && due_.begin()->first <= now_ms)) {
            for (Packet& packet : std::exchange(cluster.bag, {})) {
                route(std::move(packet));
            }
            while (!due_.empty() && due_.begin()->first <= now_ms) {
                const Packet packet = std::move(due_.extract(due_.begin()).mapped());
                cluster.inject(packet.from.value, packet.to.value, packet.message);
            }
        }
        cluster.history.clear();
        cluster.injected.clear();
    }
    // Returns the time that replica 3 takes to commit all that is committed, with a write of `bytes` every `every_ms`.
    std::uint64_t catch_up(std::uint64_t every_ms = 0, std::size_t bytes = 0) {
        const std::uint64_t began_ms = now_ms;
        const std::uint64_t in_transit = every_ms == 0 ? 0 : 2 + 4 * delay_ms_ / every_ms;
        while (height(lagging).plus(in_transit) < height(0) && now_ms - began_ms < 30'000) {
            if (every_ms != 0 && now_ms % every_ms == 0) {
                write(bytes);
            }
            step();
        }
        cluster.check_agreement();
        return now_ms - began_ms;
    }
    [[nodiscard]] Height height(std::size_t replica) const { return cluster.status(replica).committed.height; }
    // Returns the bytes that were sent to replica 3, per byte of the blocks in the chain.
    [[nodiscard]] double overhead() const {
        std::uint64_t bytes = 0;
        for (const auto& [at, block] : cluster.replicas[0].executed_ever) {
            bytes += block->body->size() + header_bytes;
        }
        return static_cast<double>(sent[0] + sent[1] + sent[2]) / static_cast<double>(bytes);
    }

    TestCluster cluster;
    std::uint64_t now_ms = 0;
    bool has_probes = true;
    // May change a packet to or from replica 3, and returns false to drop it.
    std::function<bool(Packet&)> tamper = [](Packet&) { return true; };
    std::array<std::uint64_t, 3> bytes_per_ms{line_bytes_per_ms, line_bytes_per_ms, line_bytes_per_ms};
    std::array<std::uint64_t, 3> sent{};  // Bytes of proposals and responses, by sender.
    std::size_t fetches = 0;

 private:
    static Shape shape(const std::vector<std::string>& rules_off) {
        Shape shape = shape_of(rules_off, {});
        shape.tune = [](Options& options) { options.tenure_ms = 0; };
        return shape;
    }
    struct Queued {
        Packet packet;
        std::uint64_t start_ms = 0, bytes_left = 0;
    };
    void route(Packet packet) {
        const bool is_far = packet.from.value == lagging || packet.to.value == lagging;
        if (is_far && !tamper(packet)) {
            return;
        }
        fetches += packet.from.value == lagging && is<Fetch>(packet) ? 1 : 0;
        const std::uint64_t bytes = packet.to.value == lagging ? bulk_bytes(packet.message) : 0;
        const std::size_t from = packet.from.value;
        if (bytes == 0) {
            due_.emplace(now_ms + (is_far ? delay_ms_ : 0), std::move(packet));
            return;
        }
        sent[from] += bytes;
        queues_[2 * from + (is<Propose>(packet) ? 1 : 0)].push_back({std::move(packet), now_ms + delay_ms_, bytes});
    }
    void carry() {
        const auto sends = [&](const auto& queue) { return !queue.empty() && queue.front().start_ms <= now_ms; };
        const auto active = static_cast<std::uint64_t>(std::count_if(queues_.begin(), queues_.end(), sends));
        for (std::size_t i = 0; i < queues_.size() && active > 0; ++i) {
            std::uint64_t share = std::min(bytes_per_ms[i / 2], line_bytes_per_ms / active) * cluster.tick_ms;
            while (sends(queues_[i]) && share >= queues_[i].front().bytes_left) {
                share -= queues_[i].front().bytes_left;
                due_.emplace(now_ms, std::move(queues_[i].front().packet));
                queues_[i].pop_front();
            }
            if (sends(queues_[i])) {
                queues_[i].front().bytes_left -= share;
                cluster.input(lagging,
                              Transfer{queues_[i].front().packet.from, share, cluster.tick_ms * 1'000, i % 2 == 1});
            }
        }
    }

    std::uint64_t delay_ms_;
    std::uint64_t writes_ = 0;
    std::multimap<std::uint64_t, Packet> due_;
    std::array<std::deque<Queued>, 6> queues_;  // For each sender, its responses and its proposals.
};

constexpr std::size_t large = 600'000, large_blocks = 16;
constexpr std::uint64_t line_ms = large * large_blocks / line_bytes_per_ms;

TEST(BlockCatchUpOverWan, large_blocks_are_fetched_once_and_use_the_full_bandwidth) {
    for (const bool has_probes : {true, false}) {  // A learner has no clock probes.
        DistantReplica world(300);
        world.has_probes = has_probes;
        world.write_while_away(large_blocks, large);
        EXPECT_LT(world.catch_up(), line_ms + 2'000);
        EXPECT_LT(world.overhead(), 1.1);
        EXPECT_GT(std::min(world.sent[1], world.sent[2]), 4 * large);
        EXPECT_LT(world.sent[0], 2 * large) << "the primary's uplink is spared";
    }
}

TEST(BlockCatchUpOverWan, blocks_that_are_still_arriving_over_a_slow_connection_are_not_requested_again) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            DistantReplica world(80, off);
            world.bytes_per_ms = {500, 500, 500};
            world.write_while_away(4, large);
            (void)world.catch_up();
            return world.overhead() > 1.3;
        },
        {"N10-arrives"});
}

TEST(BlockCatchUpOverWan, small_blocks_are_requested_in_a_pipeline) {
    DistantReplica world(300);
    world.write_while_away(1'200, 10);
    EXPECT_LT(world.catch_up(), 3'000U) << "one response per round trip would take 5.7 s";
}

TEST(BlockCatchUpOverWan, a_lagging_replica_does_not_fetch_blocks_that_it_already_received_as_proposals) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            DistantReplica world(160, off);
            world.write_while_away(100, 60'000);
            return world.catch_up(40, 100'000) > 4'000 || world.overhead() > 1.1;
        },
        {"N10-gap"});
}

TEST(BlockCatchUpOverWan, a_source_that_ignores_the_limits_of_requests_does_not_prevent_catch_up) {
    DistantReplica world(160);
    world.tamper = [](Packet& packet) {
        if (auto* fetch = std::get_if<Fetch>(&packet.message); fetch != nullptr && packet.to.value == 1) {
            fetch->blocks_max = fetch->bytes_max = UINT32_MAX;
        }
        return true;
    };
    world.write_while_away(large_blocks, large);
    (void)world.catch_up();
    EXPECT_EQ(world.height(lagging), world.height(0));
}

TEST(BlockCatchUpOverWan, a_byzantine_source_causes_a_bounded_delay) {
    enum class Way { silent, trickles, tiny_responses, false_height };
    for (const Way way : {Way::silent, Way::trickles, Way::tiny_responses, Way::false_height}) {
        DistantReplica world(160);
        world.bytes_per_ms[1] = way == Way::trickles ? 20 : line_bytes_per_ms;
        world.tamper = [way](Packet& packet) {
            auto* response = packet.from.value == 1 ? std::get_if<Blocks>(&packet.message) : nullptr;
            auto* beat = packet.from.value == 1 ? std::get_if<Heartbeat>(&packet.message) : nullptr;
            if (response != nullptr && way == Way::tiny_responses && !response->blocks.empty()) {
                response->blocks.resize(1);
            }
            if (beat != nullptr && way == Way::false_height) {
                beat->committed = beat->prepared = Height(1ULL << 40U);
            }
            return response == nullptr || way == Way::trickles || way == Way::tiny_responses;
        };
        world.write_while_away(100, 50'000);
        EXPECT_LT(world.catch_up(), 5'000U) << static_cast<int>(way);
        EXPECT_LT(world.overhead(), 1.3) << static_cast<int>(way);
    }
}

TEST(BlockCatchUpOverWan, a_backup_replica_does_not_fetch_proposals_that_are_in_transit) {
    expect_rule_matters(
        [](const std::vector<std::string>& off) {
            DistantReplica world(160, off);
            world.bytes_per_ms[0] = 1'000;
            for (int i = 0; i < 400; ++i) {
                world.step();
                if (i % 20 == 0) {
                    world.write(i % 200 == 40 ? 1'000'000 : 100);
                }
            }
            EXPECT_LT(world.catch_up(), 1'000U);
            return world.fetches > 0;
        },
        {"N10-transit"});
}

TEST(BlockCatchUpOverWan, a_backup_fetches_blocks_promptly_if_the_primary_withholds_or_trickles_proposals) {
    for (const auto& [round_trip_ms, allowed_ms] : {std::pair(0U, 100U), std::pair(160U, 1'000U)}) {
        for (const bool trickles : {false, true}) {
            DistantReplica world(round_trip_ms);
            world.bytes_per_ms[0] = 1;
            world.tamper = [trickles](Packet& packet) { return trickles || !is<Propose>(packet); };
            for (int i = 0; i < 30; ++i) {
                world.step();
            }
            world.write(50'000);
            world.step();
            EXPECT_LE(world.catch_up(), allowed_ms + (trickles ? 60 : 0)) << round_trip_ms << " ms";
        }
    }
}

TEST(BlockCatchUpOverWan, a_proposal_that_arrives_slowly_is_not_fetched) {
    DistantReplica world(300);
    world.bytes_per_ms[0] = 100;
    for (int i = 0; i < 60; ++i) {
        world.step();
    }
    world.write(400'000);
    world.step();
    EXPECT_LT(world.catch_up(), 6'000U);
    EXPECT_LT(world.overhead(), 1.1);
}

TEST(ProposalStallDetection, a_large_proposal_slowed_by_tcp_slow_start_is_not_treated_as_stalled) {
    ProposalFlow flow;
    std::uint64_t now_ms = 0;
    for (std::uint64_t bytes = 14'000; bytes < 1'000'000; bytes *= 2) {
        flow.receives(bytes, 4'096, 350, 300, now_ms);
        now_ms += 300;
        EXPECT_TRUE(flow.is_arriving(now_ms)) << bytes;
    }
}

TEST(CatchUpPeerTracking, a_late_response_is_matched_to_the_request_whose_limits_it_fits) {
    const ConnectionEstimate connection;
    BlockSource source(ReplicaIndex(1), connection, {10, 50, 4});
    auto block = std::make_shared<Block>();
    block->header.height = Height(1);
    block->body = std::make_shared<const Bytes>(10);
    const Blocks response{{block->header}, {}, {block}, {}, {}};
    source.sent({RangeRequest::Kind::bodies, Height(1), 1}, 0);
    source.give_up(100);
    source.sent({RangeRequest::Kind::headers, Height(1), 1}, 200);
    EXPECT_EQ(source.take(response, false, 300).value().kind, RangeRequest::Kind::bodies);
    EXPECT_EQ(source.outstanding(), 1U);
    EXPECT_EQ(source.take(response, false, 400).value().kind, RangeRequest::Kind::headers);
    EXPECT_FALSE(source.take(response, false, 500));
}

TEST(BlockCatchUpOverWan, a_lagging_replica_stores_commit_certificates_so_that_it_can_serve_the_blocks_it_fetched) {
    DistantReplica world(0);
    world.write_while_away(200, 20'000);
    (void)world.catch_up();
    for (int i = 0; i < 10; ++i) {
        world.step();
    }
    Height certified;
    for (const LogRecord& record : world.cluster.replicas[lagging].log) {
        if (const auto* commit = std::get_if<CommitRecord>(&record); commit != nullptr && commit->certificate) {
            EXPECT_LE(commit->block.height, certified.plus(limits::fetch_blocks_max));
            certified = commit->block.height;
        }
    }
    EXPECT_EQ(certified, world.height(0));
}

TEST(CatchUpBlockBuffer, the_highest_blocks_are_dropped_at_the_memory_limit) {
    const auto body = std::make_shared<const Bytes>(FetchedBlocks::bytes_max / 4);
    const auto block_at = [&](std::uint64_t height) {
        auto block = std::make_shared<Block>();
        block->header.height = Height(height);
        block->id = header_id({}, block->header);
        block->body = body;
        return block;
    };
    FetchedBlocks buffer;
    for (std::uint64_t height = 10; height > 0; --height) {
        const BlockPtr block = block_at(height);
        buffer.add_certified({}, {{block->header}, {}, {block}, {}, {}}, [](const auto&) { return BlockPtr(); });
        buffer.add_proposal(block_at(100 + height), false);
        EXPECT_TRUE(buffer.within_bounds());
    }
    EXPECT_NE(buffer.certified(Height(4))->block, nullptr);
    EXPECT_EQ(buffer.certified(Height(5))->block, nullptr);
    EXPECT_NE(buffer.proposal(Height(104)), nullptr);
    EXPECT_EQ(buffer.proposal(Height(105)), nullptr);
}

// Replica 3 requests a large block on every tick for 30 s. Returns the bytes that replica 0 sends to it.
std::uint64_t bytes_of_a_flood(Fetch::What what, const std::vector<std::string>& off) {
    TestCluster cluster(shape_of(off));
    cluster.submit(0, std::string(large, '.'));
    cluster.run(10, {0, 1, 2});
    const Fetch fetch{what, Height(1), {cluster.status(0).committed.id}, 1, 1};
    std::uint64_t bytes = 0;
    for (int tick = 0; tick < 3'000; ++tick) {
        cluster.bag.clear();
        cluster.history.clear();
        cluster.inject(3, 0, fetch);
        cluster.tick(0);
        for (const Packet& packet : cluster.bag) {
            bytes += bulk_bytes(packet.message);
        }
    }
    return bytes;
}

TEST(BlockFetchRateLimit, a_peer_that_floods_a_replica_with_block_fetches_is_rate_limited_after_an_initial_burst) {
    const std::uint64_t allowed = FetchBudget::burst_bytes + 30'000 * ConnectionEstimate::uplink_bytes_per_ms_min / 6;
    for (const Fetch::What what : {Fetch::What::committed, Fetch::What::by_id}) {
        EXPECT_NEAR(static_cast<double>(bytes_of_a_flood(what, {})), static_cast<double>(allowed), 3.0 * large);
        EXPECT_GT(bytes_of_a_flood(what, {"N10-budget"}), allowed + 10 * large);
    }
}

TEST(BlockFetchRateLimit, each_peer_can_fetch_the_whole_log_once_without_waiting) {
    const TestCluster keys(shape_of({}));
    const consensus::Setup setup(Options{}, *keys.verifier, *keys.signers[0]);
    const Distances distances(setup);
    FetchBudget budget(setup, distances, Height(1'000));  // The first half of the log is from before a restart.
    Header header;
    header.body_bytes = limits::body_bytes_target;
    for (int i = 0; i < 1'000; ++i) {
        budget.committed(header, Height());
    }
    const auto blocks_served = [&](std::uint16_t peer) {
        std::uint64_t count = 0;
        for (; count < 2'000 && budget.has_credit(ReplicaIndex(peer), 0); ++count) {
            budget.charge({ReplicaIndex(peer), Height(count + 1), Height(2'000), {}, 1, BlockSource::request_bytes},
                          Height());
        }
        return count;
    };
    EXPECT_EQ(blocks_served(1), 2'000U);
    EXPECT_LT(blocks_served(1), 150U) << "only the surplus of an eighth and the burst are left";
    EXPECT_EQ(blocks_served(1), 0U);
    EXPECT_EQ(blocks_served(2), 2'000U);

    budget.committed(header, Height(5'000));
    for (int i = 0; i < 500; ++i) {
        budget.charge({ReplicaIndex(3), Height(1'500), Height(2'000), {}, 1, BlockSource::request_bytes},
                      Height(5'000));
    }
    EXPECT_TRUE(budget.has_credit(ReplicaIndex(3), 0)) << "requests for truncated blocks get only a proof";
}

TEST(BlockFetchRateLimit, fetches_of_checkpointed_blocks_count_toward_the_rate_limit_unless_the_blocks_were_truncated) {
    const TestCluster keys(shape_of({}));
    const consensus::Setup setup(Options{}, *keys.verifier, *keys.signers[0]);
    const Distances distances(setup);
    const auto keeps_credit = [&](Height started, Height log_first, Height from) {
        FetchBudget budget(setup, distances, started);
        Header header;
        header.body_bytes = limits::body_bytes_target;
        for (int i = 0; i < 10; ++i) {
            budget.committed(header, Height());
        }
        budget.log_begins_at(log_first);
        for (int i = 0; i < 100; ++i) {
            budget.charge({ReplicaIndex(1), from, Height(100), {}, 1, BlockSource::request_bytes}, Height(100));
        }
        return budget.has_credit(ReplicaIndex(1), 0);
    };
    EXPECT_TRUE(keeps_credit(Height(90), Height(100), Height(95))) << "the response is a proof";
    EXPECT_FALSE(keeps_credit(Height(90), Height(50), Height(95)));
    EXPECT_FALSE(keeps_credit(Height(90), Height(50), Height(60))) << "the block is from before a restart";
}

// More than f Byzantine replicas can certify any block. They can then corrupt the state, but must not abort a process.
TEST(CatchUpCertifiedBlocks, a_certified_block_with_a_decreasing_timestamp_does_not_abort_the_replica) {
    Shape shape;
    shape.traitors = {0, 1, 2};
    TestCluster cluster(shape);
    const BlockPtr first = cluster.block(0, View(0), cluster.genesis(), Hlc(cluster.wall_ms + 100, 0), "first");
    const BlockPtr second = cluster.block(0, View(0), first->ref(), Hlc(), "second");
    ASSERT_LT(second->header.hlc, first->header.hlc);
    Certificate commit{CertKind::commit, View(0), second->header, {}, {}};
    for (const std::size_t voter : shape.traitors) {
        commit.votes.push_back(cluster.vote(voter, View(0), second->ref(), second->ref()));
    }
    ASSERT_TRUE(cluster.inject(0, lagging, Blocks{{first->header, second->header}, commit, {first, second}, {}, {}}));
    cluster.end_batch(lagging);
    EXPECT_EQ(cluster.status(lagging).prep, second->ref());
}

}  // namespace
}  // namespace loyal::consensus::test::catch_up
