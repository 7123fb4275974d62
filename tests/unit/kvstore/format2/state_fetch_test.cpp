// StateFetch against servers in memory: honest ones, every kind of liar, interruptions, loss.
#include "kvstore/format2/state_fetch.h"

#include <gtest/gtest.h>

#include <deque>
#include <functional>
#include <random>

#include "base/limits.h"
#include "kvstore/format2/linked_parts.h"
#include "kvstore/format2/old_state.h"
#include "tests/unit/kvstore/transfer/state_world.h"

namespace loyal::replica::state_test {
namespace {

constexpr std::uint64_t checkpoint = 64;

kvstore::FetchOptions options_of(std::size_t replicas = 4) {
    kvstore::FetchOptions options;
    options.self = ReplicaIndex(0);
    options.replicas = replicas;
    options.salt = test_salt();
    return options;
}

// What a server does with its true answer: none, one, or many chunks; of whatever content.
using Manner = std::function<std::vector<StateChunk>(const StateRequest&, StateChunk)>;

std::vector<StateChunk> honest(const StateRequest&, StateChunk chunk) {
    return {std::move(chunk)};
}

// A network in which an answer takes one step; time goes on by 10 ms a step.
class FetchWorld {
 public:
    explicit FetchWorld(MemoryState& state, std::size_t replicas = 4)
        : replicas_(replicas), manners_(replicas, honest) {
        kept.keep(checkpoint, &state);
        target = state.root(checkpoint);
    }
    void behave(std::uint16_t peer, Manner manner) { manners_[peer] = std::move(manner); }
    void start(kvstore::LocalState& local) { start(local, options_of(replicas_)); }
    void start(kvstore::LocalState& local, const kvstore::FetchOptions& options) {
        builder = std::make_unique<MemoryBuilder>(store, target);
        fetch = std::make_unique<kvstore::StateFetch>(options, target, *builder, local);
    }
    void step() {
        now_ms += 10;
        fetch->tick(now_ms);
        std::deque<std::pair<ReplicaIndex, StateChunk>> arriving = std::exchange(on_the_way_, {});
        for (const auto& [from, chunk] : arriving) {
            fetch->on_chunk(from, chunk);
        }
        while (fetch->work()) {
        }
        for (const auto& [to, request] : fetch->take_requests()) {
            ++asked[to.value];
            names_asked += request.names.size();
            outstanding_max = std::max(outstanding_max, fetch->progress().requests);
            if (loses && loses()) {
                continue;
            }
            kvstore::ServedPart served = kvstore::serve_state_part(kept, request);
            for (StateChunk& chunk : manners_[to.value](request, std::move(served.chunk))) {
                if (!loses || !loses()) {
                    on_the_way_.emplace_back(to, std::move(chunk));
                }
            }
        }
        for (kvstore::DroppedPeer& peer : fetch->take_dropped()) {
            dropped.insert(peer.peer.value);
            reasons += peer.why + "; ";
        }
    }
    // True when it was done within so many steps.
    [[nodiscard]] bool run(int steps = 20'000) {
        for (int i = 0; i < steps && !fetch->done() && !fetch->failed(); ++i) {
            step();
        }
        return fetch->done();
    }
    // For a failure's message.
    [[nodiscard]] std::string told() const {
        const kvstore::FetchProgress now = fetch->progress();
        return std::to_string(now_ms) + " ms, buckets " + std::to_string(now.buckets_done) + ", records " +
               std::to_string(now.records_fetched) + ", requests " + std::to_string(now.requests) + ", late " +
               std::to_string(now.late) + ", dropped " + reasons + (fetch->stale() ? " stale " : "") +
               (fetch->failed() ? fetch->failed()->message : "");
    }
    [[nodiscard]] bool has(const MemoryState& state) const {
        return store.records.size() == state.records().size() &&
               std::all_of(state.records().begin(), state.records().end(), [&](const auto& entry) {
                   const auto found = store.records.find(entry.first);
                   return found != store.records.end() && found->second.second == entry.second;
               });
    }

    MemoryCheckpoints kept;
    StateRoot target;
    MemoryBuilder::Store store;
    std::unique_ptr<MemoryBuilder> builder;
    std::unique_ptr<kvstore::StateFetch> fetch;
    std::uint64_t now_ms = 0;
    std::map<std::uint16_t, std::uint64_t> asked;
    std::uint64_t names_asked = 0, outstanding_max = 0;
    std::set<std::uint16_t> dropped;
    std::string reasons;
    std::function<bool()> loses;

 private:
    std::size_t replicas_;
    std::vector<Manner> manners_;
    std::deque<std::pair<ReplicaIndex, StateChunk>> on_the_way_;
};

TEST(StateTransferFetchTest, an_empty_replica_fetches_everything_from_all_peers_at_once) {
    MemoryState state = sample_state(3'000);
    FetchWorld world(state);
    kvstore::NoLocalState local;
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(state));
    EXPECT_EQ(world.fetch->progress().records_fetched, 3'000U);
    EXPECT_EQ(world.fetch->progress().buckets_done, kvstore::buckets);
    EXPECT_TRUE(world.dropped.empty()) << world.reasons;
    for (std::uint16_t peer = 1; peer < 4; ++peer) {
        EXPECT_GT(world.asked[peer], 20U) << peer;
    }
    EXPECT_EQ(world.asked[0], 0U) << "it does not ask itself";
}

TEST(StateTransferFetchTest, the_transfer_of_an_empty_state_completes_without_any_request_to_a_peer) {
    MemoryState state;
    FetchWorld world(state);
    kvstore::NoLocalState local;
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.asked.empty());
}

TEST(StateTransferFetchTest, the_transfer_completes_with_records_of_one_mebibyte) {
    MemoryState state = sample_state(24, "", limits::value_bytes_max - 100);
    FetchWorld world(state);
    kvstore::NoLocalState local;
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(state));
    EXPECT_TRUE(world.dropped.empty()) << world.reasons;
}

TEST(StateTransferFetchTest, only_records_that_differ_are_requested) {
    MemoryState state = sample_state(3'000);
    MemoryState old = sample_state(3'000);
    for (int i = 0; i < 40; ++i) {
        old.put("key-" + std::to_string(i * 7), "another value");
    }
    FetchWorld world(state);
    MemoryLocal local(&old);
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(state));
    EXPECT_EQ(world.fetch->progress().records_fetched, 40U);
    EXPECT_EQ(world.names_asked, 40U);
    EXPECT_EQ(world.fetch->progress().records_local, 2'960U);
}

TEST(StateTransferFetchTest, corrupt_local_records_are_not_reused) {
    MemoryState state = sample_state(500);
    MemoryState old = sample_state(500);
    MemoryLocal local(&old);
    int i = 0;
    for (const auto& [name, record] : old.records()) {
        if (++i % 50 == 0) {
            (i % 100 == 0 ? local.rotten : local.unreadable).insert(name);
        }
    }
    FetchWorld world(state);
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(state));
    EXPECT_EQ(world.fetch->progress().records_fetched, 10U);
    EXPECT_EQ(world.fetch->progress().records_local, 490U);
}

// ---- Liars

Bytes spoilt(const StateChunk& chunk, std::size_t at) {
    Bytes content = *chunk.content;
    if (!content.empty()) {
        content[at % content.size()] ^= 1U;
    }
    return content;
}

struct Lie {
    const char* name;
    Manner manner;
};
void PrintTo(const Lie& lie, std::ostream* out) {
    *out << lie.name;
}

class StateTransferByzantinePeer : public ::testing::TestWithParam<Lie> {};

StateChunk with_content(StateChunk chunk, Bytes content) {
    chunk.content = std::make_shared<const Bytes>(std::move(content));
    return chunk;
}

Manner spoils(StatePart part) {
    return [part, n = std::make_shared<std::size_t>(5)](const StateRequest&, StateChunk chunk) {
        *n = *n * 1'103 + 7;
        return chunk.part == part ? std::vector{with_content(chunk, spoilt(chunk, *n))} : std::vector{chunk};
    };
}

INSTANTIATE_TEST_SUITE_P(
    Kinds, StateTransferByzantinePeer,
    ::testing::Values(
        Lie{"digests", spoils(StatePart::subtree)}, Lie{"leaves", spoils(StatePart::leaves)},
        Lie{"records", spoils(StatePart::records)},
        Lie{"nothing_at_all",
            [](const StateRequest&, StateChunk chunk) { return std::vector{with_content(std::move(chunk), {})}; }},
        Lie{"no_content",
            [](const StateRequest&, StateChunk chunk) {
                chunk.content = nullptr;
                return std::vector{chunk};
            }},
        Lie{"records_of_another_bucket",
            [last = std::make_shared<SharedBytes>()](const StateRequest&, StateChunk chunk) {
                if (chunk.part == StatePart::records) {
                    const SharedBytes now = chunk.content;
                    chunk.content = *last ? *last : std::make_shared<const Bytes>();
                    *last = now;
                }
                return std::vector{chunk};
            }},
        Lie{"one_record_at_a_time",
            [](const StateRequest&, StateChunk chunk) {
                if (chunk.part == StatePart::records) {
                    const auto records = kvstore::decode_records(*chunk.content);
                    if (records && records->size() > 1) {
                        return std::vector{with_content(chunk, kvstore::encode_records({records->front()}))};
                    }
                }
                return std::vector{chunk};
            }},
        Lie{"one_bucket_at_a_time",
            [](const StateRequest& request, StateChunk chunk) {
                if (chunk.part == StatePart::leaves) {
                    const auto groups = kvstore::decode_buckets(request.index, request.count, *chunk.content);
                    if (groups && groups->size() > 1) {
                        return std::vector{with_content(chunk, kvstore::encode_buckets({groups->front()}))};
                    }
                }
                return std::vector{chunk};
            }},
        Lie{"endless",
            [](const StateRequest&, const StateChunk& chunk) { return std::vector<StateChunk>(30, chunk); }}),
    [](const auto& parameter) { return std::string(parameter.param.name); });

TEST_P(StateTransferByzantinePeer, a_byzantine_peer_is_dropped_and_reported_and_the_fetched_state_is_correct) {
    MemoryState state = sample_state(6'000);
    FetchWorld world(state);
    world.behave(2, GetParam().manner);
    kvstore::NoLocalState local;
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(state));
    EXPECT_EQ(world.dropped, std::set<std::uint16_t>{2}) << world.reasons;
    EXPECT_EQ(world.fetch->progress().peers_dropped, 1U);
}

TEST(StateTransferFetchTest, the_transfer_completes_with_f_byzantine_peers_of_seven) {
    MemoryState state = sample_state(2'000);
    FetchWorld world(state, 7);
    world.behave(1, spoils(StatePart::records));
    world.behave(6, [](const StateRequest&, const StateChunk&) { return std::vector<StateChunk>(); });
    kvstore::NoLocalState local;
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(state));
    EXPECT_EQ(world.dropped, std::set<std::uint16_t>{1});
}

TEST(StateTransferFetchTest, a_peer_that_withholds_responses_gets_fewer_requests_and_is_not_awaited) {
    MemoryState state = sample_state(6'000);
    FetchWorld world(state);
    world.behave(3, [](const StateRequest&, const StateChunk&) { return std::vector<StateChunk>(); });
    kvstore::NoLocalState local;
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(state));
    EXPECT_GT(world.fetch->progress().late, 0U);
    EXPECT_LT(world.asked[3] * 10, world.asked[1]);
    EXPECT_TRUE(world.dropped.empty()) << "slow is not false";
}

TEST(StateTransferFetchTest, a_slow_peer_is_not_reported_as_byzantine) {
    MemoryState state = sample_state(3'000);
    FetchWorld world(state);
    auto held = std::make_shared<std::deque<StateChunk>>();
    world.behave(2, [held](const StateRequest&, StateChunk chunk) {
        held->push_back(std::move(chunk));
        std::vector<StateChunk> out;
        if (held->size() > 6) {  // each answer comes six requests later
            out.push_back(held->front());
            held->pop_front();
        }
        return out;
    });
    kvstore::NoLocalState local;
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(state));
    EXPECT_TRUE(world.dropped.empty()) << world.reasons;
}

TEST(StateTransferFetchTest, if_peers_delete_the_checkpoint_the_transfer_resumes_with_a_newer_one_and_blames_no_peer) {
    MemoryState state = sample_state(3'000);
    FetchWorld world(state);
    kvstore::NoLocalState local;
    world.start(local);
    while (world.fetch->progress().records_fetched < 500) {
        world.step();
    }
    EXPECT_FALSE(world.fetch->stale());
    world.kept.forget(checkpoint);
    for (int i = 0; i < 200 && !world.fetch->stale(); ++i) {
        world.step();
    }
    EXPECT_TRUE(world.fetch->stale());
    EXPECT_TRUE(world.dropped.empty());
    // The newer one differs a little: what is done stays done.
    MemoryState newer = sample_state(3'000);
    newer.put("key-1", "changed");
    newer.put("and", "one more");
    world.kept.keep(2 * checkpoint, &newer);
    world.target = newer.root(2 * checkpoint);
    const std::uint64_t before = world.fetch->progress().records_fetched;
    world.fetch->want(world.target);
    EXPECT_FALSE(world.fetch->stale());
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(newer));
    EXPECT_LE(world.fetch->progress().records_fetched, 3'001U + 300U) << "what was there of " << before << " stayed";
    EXPECT_TRUE(world.dropped.empty()) << world.reasons;
}

TEST(StateTransferFetchTest, the_transfer_completes_if_one_peer_lacks_the_checkpoint) {
    MemoryState state = sample_state(1'000);
    FetchWorld world(state);
    world.behave(1, [](const StateRequest& request, const StateChunk&) {
        return std::vector{kvstore::no_such_checkpoint(request)};
    });
    kvstore::NoLocalState local;
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_FALSE(world.fetch->stale());
    EXPECT_TRUE(world.dropped.empty());
}

TEST(StateTransferFetchTest, an_interrupted_transfer_resumes) {
    MemoryState state = sample_state(1'500);
    FetchWorld world(state);
    std::uint64_t fetched = 0;
    int lives = 0;
    // A new process every few messages: only the store outlives it.
    for (bool done = false; !done && lives < 60; ++lives) {
        kvstore::NoLocalState local;
        world.start(local);
        for (int step = 0; step < 4 + lives && !world.fetch->done(); ++step) {
            world.step();
        }
        fetched += world.fetch->progress().records_fetched;
        done = world.fetch->done();
    }
    EXPECT_GT(lives, 2);
    EXPECT_LT(lives, 60);
    EXPECT_TRUE(world.has(state));
    EXPECT_LT(fetched, 4'000U) << "buckets that were complete are not fetched again";
    EXPECT_TRUE(world.dropped.empty()) << world.reasons;
}

TEST(StateTransferFetchTest, the_transfer_finishes_its_checkpoint_before_it_fetches_the_differences_to_a_newer_one) {
    MemoryState first = sample_state(2'000);
    MemoryState second = sample_state(2'000);
    second.put("key-7", "changed");
    FetchWorld world(first);
    world.kept.keep(2 * checkpoint, &second);
    kvstore::NoLocalState local;
    world.start(local);
    while (world.fetch->progress().records_fetched < 300) {
        world.step();
    }
    const StateRoot before = world.target;
    world.target = second.root(2 * checkpoint);
    world.fetch->want(world.target);
    while (world.fetch->progress().records_fetched < 2'000) {
        ASSERT_EQ(world.fetch->target(), before);
        world.step();
    }
    ASSERT_TRUE(world.run());
    EXPECT_EQ(world.fetch->target(), world.target);
    EXPECT_TRUE(world.has(second));
    EXPECT_EQ(world.fetch->progress().records_fetched, 2'001U);
}

TEST(StateTransferFetchTest, only_differences_are_fetched_if_a_newer_checkpoint_appears_as_the_transfer_finishes) {
    MemoryState first = sample_state(800);
    std::deque<MemoryState> newer;
    FetchWorld world(first);
    kvstore::NoLocalState local;
    world.start(local);
    int settled = 0;
    world.builder->settling = [&] {
        ++settled;
        newer.push_back(sample_state(800));
        newer.back().put("key-1", "changed");
        world.kept.keep(2 * checkpoint, &newer.back());
        world.kept.forget(checkpoint);
        world.fetch->want(newer.back().root(2 * checkpoint));
    };
    ASSERT_TRUE(world.run());
    EXPECT_EQ(settled, 1) << "the whole of it is read back once";
    EXPECT_EQ(world.fetch->target().height, Height(2 * checkpoint));
    EXPECT_TRUE(world.has(newer.back()));
    EXPECT_EQ(world.fetch->progress().records_fetched, 801U);
}

// Peers keep two checkpoints, and a new one comes long before everything is fetched.
TEST(StateTransferFetchTest, the_transfer_completes_although_peers_keep_advancing_to_newer_checkpoints) {
    constexpr std::size_t keys = 5'000, changed_each = 60;
    constexpr int steps_each = 12;
    std::deque<MemoryState> states;
    states.push_back(sample_state(keys));
    FetchWorld world(states.front());
    kvstore::NoLocalState local;
    kvstore::FetchOptions options = options_of();
    options.names_per_request = 16;
    options.peers.requests_per_peer = 8;
    world.start(local, options);
    std::uint64_t height = checkpoint;
    for (int step = 1; step < 4'000 && !world.fetch->done(); ++step) {
        world.step();
        if (step % steps_each != 0) {
            continue;
        }
        MemoryState next = states.back();
        for (std::size_t i = 0; i < changed_each; ++i) {
            next.put("key-" + std::to_string((height * 31 + i * 7) % keys), "of " + std::to_string(height));
        }
        height += checkpoint;
        states.push_back(std::move(next));
        world.kept.keep(height, &states.back());
        if (height > 2 * checkpoint) {
            world.kept.forget(height - 2 * checkpoint);
        }
        world.fetch->want(states.back().root(height));
    }
    ASSERT_TRUE(world.fetch->done()) << world.told();
    EXPECT_GT(height, 5 * checkpoint) << "it did not move while it was fetched";
    EXPECT_GE(world.fetch->target().height.value + 2 * checkpoint, height) << "what is missing in the end is little";
    EXPECT_LT(world.fetch->progress().records_fetched, 2 * keys);
    EXPECT_TRUE(world.dropped.empty()) << world.reasons;
    EXPECT_TRUE(world.has(states.at(world.fetch->target().height.value / checkpoint - 1)));
}

// One of three peers may be faulty: that it alone still answers, however slowly, keeps nobody from the newer state.
TEST(StateTransferFetchTest, the_last_peer_that_serves_an_old_checkpoint_cannot_stall_the_transfer) {
    MemoryState first = sample_state(2'000);
    MemoryState second = sample_state(2'000);
    second.put("key-7", "changed");
    FetchWorld world(first);
    bool moved_on = false;
    for (std::uint16_t peer = 1; peer < 3; ++peer) {
        world.behave(peer, [&](const StateRequest& request, StateChunk chunk) {
            return std::vector{moved_on && request.checkpoint == Height(checkpoint)
                                   ? kvstore::no_such_checkpoint(request)
                                   : std::move(chunk)};
        });
    }
    kvstore::NoLocalState local;
    world.start(local);
    while (world.fetch->progress().records_fetched < 300) {
        world.step();
    }
    moved_on = true;
    world.kept.keep(2 * checkpoint, &second);
    world.target = second.root(2 * checkpoint);
    world.fetch->want(world.target);
    for (int i = 0; i < 10 && world.fetch->target() != world.target; ++i) {
        world.step();
    }
    EXPECT_EQ(world.fetch->target(), world.target);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(second));
    EXPECT_TRUE(world.dropped.empty()) << world.reasons;
}

TEST(StateTransferFetchTest, only_subtrees_that_differ_from_the_local_tree_are_requested) {
    MemoryState old = sample_state(3'000);
    MemoryState state = sample_state(3'000);
    state.put("key-1", "changed");
    FetchWorld world(state);
    std::uint64_t subtrees = 0;
    for (std::uint16_t peer = 1; peer < 4; ++peer) {
        world.behave(peer, [&](const StateRequest& request, StateChunk chunk) {
            subtrees += request.part == StatePart::subtree ? 1U : 0U;
            return std::vector{std::move(chunk)};
        });
    }
    MemoryLocal local(&old);
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(state));
    EXPECT_EQ(subtrees, 2U) << "the root's part and the one that the changed bucket is in";
}

TEST(StateTransferFetchTest, the_transfer_can_switch_to_a_newer_checkpoint_at_any_moment) {
    MemoryState first = sample_state(400);
    MemoryState second = sample_state(400, "new ");
    for (int moment = 0; moment < 25; ++moment) {
        FetchWorld world(first);
        world.kept.keep(2 * checkpoint, &second);
        kvstore::NoLocalState local;
        world.start(local);
        for (int i = 0; i < moment && !world.fetch->done(); ++i) {
            world.step();
        }
        const bool too_late = world.fetch->done();
        world.fetch->want(second.root(2 * checkpoint));
        ASSERT_TRUE(world.run()) << moment;
        EXPECT_TRUE(world.has(too_late ? first : second)) << moment;
        EXPECT_TRUE(world.dropped.empty()) << world.reasons;
    }
}

TEST(StateTransferFetchTest, the_transfer_completes_despite_message_loss_and_a_byzantine_peer) {
    MemoryState state = sample_state(600);
    for (std::uint32_t seed = 1; seed <= 12; ++seed) {
        std::mt19937 random(seed);
        FetchWorld world(state);
        world.loses = [&] { return random() % 100 < 25; };
        world.behave(static_cast<std::uint16_t>(1 + seed % 3), [&](const StateRequest&, StateChunk chunk) {
            return random() % 4 == 0 ? std::vector{with_content(chunk, spoilt(chunk, random()))} : std::vector{chunk};
        });
        kvstore::NoLocalState local;
        world.start(local);
        ASSERT_TRUE(world.run(60'000)) << "seed " << seed << ": " << world.told();
        EXPECT_TRUE(world.has(state)) << "seed " << seed;
        for (const std::uint16_t peer : world.dropped) {
            EXPECT_EQ(peer, 1 + seed % 3) << "seed " << seed << ": " << world.reasons;
        }
    }
}

TEST(StateTransferFetchTest, all_peers_are_retried_once_all_have_been_dropped) {
    MemoryState state = sample_state(300);
    FetchWorld world(state);
    auto lies = std::make_shared<int>(3);
    for (std::uint16_t peer = 1; peer < 4; ++peer) {
        world.behave(peer, [lies, own = std::make_shared<bool>(true)](const StateRequest&, StateChunk chunk) {
            if (std::exchange(*own, false) && (*lies)-- > 0) {
                return std::vector{with_content(chunk, spoilt(chunk, 3))};
            }
            return std::vector{chunk};
        });
    }
    kvstore::NoLocalState local;
    world.start(local);
    ASSERT_TRUE(world.run());
    EXPECT_TRUE(world.has(state));
    EXPECT_EQ(world.dropped.size(), 3U);
}

TEST(StateTransferFetchTest, an_error_of_the_state_builder_fails_the_transfer) {
    MemoryState state = sample_state(300);
    FetchWorld world(state);
    kvstore::NoLocalState local;
    world.start(local);
    world.builder->full = true;
    EXPECT_FALSE(world.run(500));
    ASSERT_TRUE(world.fetch->failed());
    EXPECT_EQ(world.fetch->failed()->code, Errc::disk_full);
    EXPECT_TRUE(world.fetch->take_requests().empty());
}

TEST(StateTransferFetchTest, outstanding_requests_are_bounded) {
    MemoryState state = sample_state(6'000);
    FetchWorld world(state);
    kvstore::NoLocalState local;
    kvstore::FetchOptions options = options_of();
    options.peers.requests_max = 10;
    options.peers.requests_per_peer = 5;
    world.start(local, options);
    std::uint64_t before = 0;
    for (int i = 0; i < 20'000 && !world.fetch->done(); ++i) {
        world.step();
        EXPECT_LE(world.fetch->progress().requests - before, 10U);
        before = world.fetch->progress().requests;
    }
    EXPECT_TRUE(world.fetch->done());
}

// ---- Encoding

// A store in which one record rotted: who asks for it gets an error, whatever else was asked for.
class RottenCheckpoints final : public kvstore::Checkpoints {
 public:
    RottenCheckpoints(const MemoryCheckpoints& intact, const LeafName& rotten) : intact_(intact), rotten_(rotten) {}
    [[nodiscard]] Result<bool> work(std::size_t) override { return false; }
    [[nodiscard]] std::vector<StateRoot> roots() const override { return intact_.roots(); }
    void release_below(Height) override {}
    [[nodiscard]] consensus::StateFormat format_at(Height) const override {
        return consensus::StateFormat::linked_tables;
    }
    [[nodiscard]] Result<std::vector<crypto::Digest>> subtree(Height at, std::uint32_t index) const override {
        return intact_.subtree(at, index);
    }
    [[nodiscard]] Result<std::vector<Leaf>> leaves(Height at, Bucket bucket) const override {
        return intact_.leaves(at, bucket);
    }
    [[nodiscard]] Result<std::vector<StateRecord>> records(Height at, const std::vector<LeafName>& names,
                                                           std::size_t bytes_max) const override {
        if (std::find(names.begin(), names.end(), rotten_) != names.end()) {
            return fail(Errc::corrupted, "a record rotted");
        }
        return intact_.records(at, names, bytes_max);
    }
    [[nodiscard]] Result<ScrubStep> scrub(std::size_t) override { return ScrubStep{}; }

 private:
    const MemoryCheckpoints& intact_;
    LeafName rotten_;
};

TEST(StateTransferLocalReuseTest, state_transfer_can_reuse_the_intact_local_records_if_one_local_record_is_corrupt) {
    MemoryState state = sample_state(40'000);
    MemoryCheckpoints intact;
    intact.keep(checkpoint, &state);
    Bucket bucket = 0;
    while (state.leaves_of(bucket).size() < 2) {
        ++bucket;
    }
    const std::vector<Leaf> leaves = state.leaves_of(bucket);
    kvstore::OldState whole(&intact);
    EXPECT_EQ(whole.leaves(bucket).at(0), leaves);
    EXPECT_EQ(whole.records(leaves).size(), leaves.size());
    EXPECT_EQ(kvstore::node_digest(whole.subtrees(0).at(0)), state.root(checkpoint).root);
    const RottenCheckpoints rotten(intact, leaves.front().name);
    kvstore::OldState damaged(&rotten);
    EXPECT_EQ(damaged.records(leaves).size(), leaves.size() - 1);
    kvstore::OldState nothing(nullptr);
    EXPECT_TRUE(nothing.subtrees(0).empty() && nothing.leaves(bucket).empty() && nothing.records(leaves).empty());
}

TEST(StateTransferServerTest, the_merkle_leaves_of_several_hash_buckets_round_trip_through_their_encoding) {
    MemoryState state = sample_state(2'000);
    std::vector<std::vector<Leaf>> groups;
    for (Bucket bucket = 100; bucket < 164; ++bucket) {
        groups.push_back(state.leaves_of(bucket));
    }
    const Bytes bytes = kvstore::encode_buckets(groups);
    const auto back = kvstore::decode_buckets(100, 64, bytes);
    ASSERT_TRUE(back);
    EXPECT_EQ(*back, groups);
    EXPECT_FALSE(kvstore::decode_buckets(100, 63, bytes)) << "more than were asked for";
    EXPECT_FALSE(kvstore::decode_buckets(101, 64, bytes)) << "of other buckets";
    EXPECT_FALSE(kvstore::decode_buckets(100, 64, {}));
    for (std::size_t cut = 1; cut < bytes.size(); cut += 97) {
        const auto part = kvstore::decode_buckets(100, 64, ByteView(bytes).first(cut));
        EXPECT_TRUE(!part || part->size() < groups.size()) << cut;
    }
}

TEST(StateTransferServerTest, a_request_for_a_missing_checkpoint_or_an_out_of_range_chunk_is_answered_as_unavailable) {
    MemoryState state = sample_state(10);
    MemoryCheckpoints kept;
    kept.keep(64, &state);
    EXPECT_TRUE(kvstore::serve_state_part(kept, {Height(64), StatePart::subtree, 256, {}}).chunk.available);
    EXPECT_FALSE(kvstore::serve_state_part(kept, {Height(64), StatePart::subtree, 257, {}}).chunk.available);
    EXPECT_FALSE(kvstore::serve_state_part(kept, {Height(65), StatePart::subtree, 0, {}}).chunk.available);
    EXPECT_FALSE(
        kvstore::serve_state_part(kept, {Height(64), StatePart::leaves, kvstore::buckets, {}}).chunk.available);
    const kvstore::ServedPart served =
        kvstore::serve_state_part(kept, {Height(64), StatePart::leaves, kvstore::buckets - 1, {}, 64});
    EXPECT_TRUE(served.chunk.available);
    EXPECT_FALSE(served.error);
}

TEST(StateTransferPeerChoiceTest, a_disconnected_peer_is_neither_asked_nor_awaited) {
    using consensus::ReplicaIndex;
    ReplicaIndex linked(1);
    kvstore::FetchPeers peers(ReplicaIndex(0), 4, {}, [&linked](ReplicaIndex peer) { return peer == linked; });
    const auto next = [&peers] { return peers.pick(std::nullopt, 0, [](ReplicaIndex) { return false; }); };
    EXPECT_EQ(next(), ReplicaIndex(1));
    EXPECT_EQ(next(), ReplicaIndex(1));
    linked = ReplicaIndex(3);
    EXPECT_EQ(next(), ReplicaIndex(3));
    peers.drop(ReplicaIndex(3));
    peers.forgive_if_all_are_dropped();
    EXPECT_EQ(next(), ReplicaIndex(3));
    peers.has_no_checkpoint(ReplicaIndex(3), 0);
    EXPECT_TRUE(peers.nobody_has_it());
}

TEST(StateTransferPeerChoiceTest,
     state_transfer_still_avoids_an_unresponsive_peer_after_switching_to_a_newer_checkpoint) {
    const consensus::ReplicaIndex dead(1), alive(2);
    const kvstore::FetchPeerLimits bounds;
    kvstore::FetchPeers peers(consensus::ReplicaIndex(0), 3, bounds);
    peers.answered(peers.request_sent(alive, {}, 0), 1, 0);
    for (int i = 0; i < 3; ++i) {
        peers.late(peers.request_sent(dead, {}, 0), 0);
    }
    peers.retarget();
    const auto is_busy = [&](consensus::ReplicaIndex peer) { return peer == alive; };
    EXPECT_EQ(peers.pick(std::nullopt, bounds.timeout_max_ms, is_busy), std::nullopt);
    EXPECT_EQ(peers.pick(std::nullopt, 3 * bounds.timeout_max_ms, is_busy), dead) << "it may be back";
}

}  // namespace
}  // namespace loyal::replica::state_test
