// StateFetch on a simulated network with delays and rates: its time against the line's capacity, and the bytes that it
// receives against those of the state.
#include <gtest/gtest.h>

#include <deque>

#include "base/limits.h"
#include "kvstore/format2/state_fetch.h"
#include "tests/unit/kvstore/transfer/state_world.h"

namespace loyal::replica::state_test {
namespace {

constexpr std::size_t mbit = 125;  // In bytes per millisecond.

// Servers respond in order, and share the fetcher's downlink equally.
class WideArea {
 public:
    struct Server {
        std::uint64_t round_trip_ms = 0;
        std::size_t bytes_per_ms = SIZE_MAX;  // The limit of the server's own uplink.
        std::uint64_t pause_ms = 0;           // The server waits this long between two responses.
        std::uint64_t next_ms = 0;
        struct Response {
            std::uint64_t due_ms = 0;
            StateChunk chunk;
            std::size_t bytes_left = 0;
        };
        std::deque<Response> responses = {};
        std::uint64_t received = 0;
    };

    WideArea(MemoryState& state, std::size_t downlink, const std::vector<std::uint64_t>& round_trips_ms,
             bool reports_arrivals = true)
        : downlink_(downlink), reports_arrivals_(reports_arrivals), builder_(store_, state.root(1)) {
        kept.keep(1, &state);
        for (const std::uint64_t round_trip_ms : round_trips_ms) {
            servers.push_back({round_trip_ms});
        }
        kvstore::FetchOptions options;
        options.self = ReplicaIndex(static_cast<std::uint16_t>(servers.size()));
        options.replicas = servers.size() + 1;
        options.salt = test_salt();
        options.peers.reports_arrivals = reports_arrivals;
        fetch = std::make_unique<kvstore::StateFetch>(options, state.root(1), builder_, local_);
        // The Merkle tree is part of what must be transferred.
        state_bytes = kvstore::buckets * sizeof(crypto::Digest);
        for (const auto& [name, record] : state.records()) {
            state_bytes += sizeof(Leaf) + record.key.size() + record.content.size();
        }
    }

    // Runs the transfer to its end, and calls `each_step` before every step.
    void run(const std::function<void()>& each_step = [] {}) {
        while (!fetch->done() && !fetch->failed() && now_ms < 300'000) {
            each_step();
            step();
        }
        EXPECT_TRUE(fetch->done());
        EXPECT_EQ(fetch->progress().peers_dropped, 0U);
    }
    [[nodiscard]] std::uint64_t line_ms() const { return state_bytes / downlink_; }
    [[nodiscard]] double bytes_per_byte() const {
        std::uint64_t received = 0;
        for (const Server& server : servers) {
            received += server.received;
        }
        return static_cast<double>(received) / static_cast<double>(state_bytes);
    }

    MemoryCheckpoints kept;
    std::vector<Server> servers;
    std::unique_ptr<kvstore::StateFetch> fetch;
    std::uint64_t now_ms = 0, state_bytes = 0;

 private:
    static constexpr std::uint64_t step_ms = 10;

    [[nodiscard]] bool sends(const Server& server) const {
        return !server.responses.empty() && std::max(server.responses.front().due_ms, server.next_ms) <= now_ms;
    }
    // Returns the number of bytes that arrived.
    std::size_t transmit(std::size_t index, std::size_t bytes_max) {
        Server& server = servers[index];
        const ReplicaIndex id(static_cast<std::uint16_t>(index));
        std::size_t bytes = 0;
        while (bytes < bytes_max && sends(server)) {
            Server::Response& response = server.responses.front();
            const std::size_t part = std::min(bytes_max - bytes, response.bytes_left);
            bytes += part;
            response.bytes_left -= part;
            if (response.bytes_left == 0) {
                fetch->on_chunk(id, response.chunk);
                server.responses.pop_front();
                server.next_ms = now_ms + server.pause_ms;
            } else if (reports_arrivals_) {
                fetch->on_arriving(id);
            }
        }
        server.received += bytes;
        return bytes;
    }
    void step() {
        now_ms += step_ms;
        fetch->tick(now_ms);
        std::vector<std::size_t> sending;
        for (std::size_t i = 0; i < servers.size(); ++i) {
            if (sends(servers[i])) {
                sending.push_back(i);
            }
        }
        std::size_t left = downlink_ * step_ms;
        for (std::size_t i = 0; i < sending.size(); ++i) {
            const std::size_t own = std::min(servers[sending[i]].bytes_per_ms, downlink_) * step_ms;
            left -= transmit(sending[i], std::min(own, left / (sending.size() - i)));
        }
        while (fetch->work()) {
        }
        for (const auto& [to, request] : fetch->take_requests()) {
            StateChunk chunk = kvstore::serve_state_part(kept, request).chunk;
            const std::size_t bytes = chunk.content->size() + 40;
            servers[to.value].responses.push_back({now_ms + servers[to.value].round_trip_ms, std::move(chunk), bytes});
        }
    }

    std::size_t downlink_;
    bool reports_arrivals_;
    MemoryBuilder::Store store_;
    MemoryBuilder builder_;
    kvstore::NoLocalState local_;
};

MemoryState medium_records() {
    return sample_state(1'200, "", 16U << 10U);
}

TEST(WanStateTransferTest, saturates_the_bandwidth_by_fetching_from_all_peers) {
    MemoryState state = medium_records();
    for (const std::size_t rate : {10 * mbit, 50 * mbit}) {
        WideArea net(state, rate, {70, 160, 300});
        net.run();
        EXPECT_LT(net.now_ms, net.line_ms() * 11 / 10 + 2'000) << rate;
        EXPECT_LT(net.bytes_per_byte(), 1.02) << rate;
        EXPECT_EQ(net.fetch->progress().late, 0U) << rate;
        for (const WideArea::Server& server : net.servers) {
            EXPECT_GT(server.received, net.state_bytes / 10) << rate;
        }
    }
}

TEST(WanStateTransferTest, state_transfer_of_many_small_records_takes_few_round_trips) {
    MemoryState state = sample_state(10'000);
    WideArea net(state, 1'000 * mbit, {300, 300, 300});
    net.run();
    EXPECT_LT(net.now_ms, 18U * 300);
}

TEST(WanStateTransferTest, large_records_on_a_slow_network_are_requested_once) {
    MemoryState state = sample_state(300);
    for (int i = 0; i < 12; ++i) {
        state.put("large-" + std::to_string(i), std::string(limits::value_bytes_max - 100, 'v'));
    }
    for (const bool reports_arrivals : {true, false}) {
        WideArea net(state, 10 * mbit, {300, 300, 300}, reports_arrivals);
        net.run();
        EXPECT_EQ(net.fetch->progress().late, 0U);
        EXPECT_LT(net.now_ms, net.line_ms() * 11 / 10 + 2'000);
    }
}

TEST(WanStateTransferTest, a_drop_in_bandwidth_causes_few_duplicate_requests) {
    MemoryState state = medium_records();
    WideArea net(state, 100 * mbit, {100, 100, 100});
    net.run([&] {
        for (WideArea::Server& server : net.servers) {
            server.bytes_per_ms = server.received > net.state_bytes / 6 ? 2 * mbit : SIZE_MAX;
        }
    });
    EXPECT_LT(net.bytes_per_byte(), 1.3);
}

TEST(WanStateTransferTest, state_transfer_accepts_responses_that_arrive_after_their_timeout) {
    MemoryState state = sample_state(5);
    WideArea net(state, 10 * mbit, {10'000, 10'000, 10'000});  // Longer than the longest timeout.
    net.run();
    EXPECT_GT(net.fetch->progress().late, 0U);
    EXPECT_LT(net.now_ms, 60'000U);
}

TEST(WanStateTransferTest, a_local_process_stall_during_state_transfer_causes_no_peer_timeouts_or_retries) {
    MemoryState state = sample_state(50);
    WideArea net(state, 10 * mbit, {100, 100, 100});
    net.run([&] {
        if (net.now_ms == 300) {
            net.now_ms += 5'000;
            net.fetch->tick(net.now_ms);
            EXPECT_TRUE(net.fetch->take_requests().empty());
        }
    });
    EXPECT_EQ(net.fetch->progress().late, 0U);
}

struct Sabotage {
    const char* name;
    std::uint64_t honest_bytes;  // The server behaves until it has sent this much.
    std::size_t bytes_per_ms;
    std::uint64_t pause_ms;
};

TEST(WanStateTransferTest, a_byzantine_server_causes_a_bounded_delay) {
    MemoryState state = medium_records();
    for (const Sabotage& sabotage :
         {Sabotage{"silent", 0, 0, 0}, Sabotage{"trickles", 0, 1, 0}, Sabotage{"falls silent", 3'000'000, 0, 0},
          Sabotage{"begins to trickle", 3'000'000, 20, 0}, Sabotage{"responds just in time", 0, SIZE_MAX, 480}}) {
        WideArea net(state, 50 * mbit, {20, 100, 200});
        net.run([&] {
            if (WideArea::Server& server = net.servers[0]; server.received >= sabotage.honest_bytes) {
                server.bytes_per_ms = sabotage.bytes_per_ms;
                server.pause_ms = sabotage.pause_ms;
            }
        });
        EXPECT_LT(net.now_ms, 2 * net.line_ms() + 2'000) << sabotage.name;
        EXPECT_LT(net.bytes_per_byte(), 1.1) << sabotage.name;
    }
}

// Every checkpoint changes 2 % of the records, and replaces its predecessor long before the transfer is complete.
TEST(WanStateTransferTest, a_transfer_stays_efficient_while_peers_keep_replacing_their_checkpoint) {
    constexpr std::size_t keys = 1'200;
    MemoryState state = medium_records();
    WideArea net(state, 10 * mbit, {100, 200, 300});
    std::uint64_t height = 1;
    MemoryState next = state;
    net.run([&] {
        if (net.now_ms % 4'000 != 3'990 || net.fetch->target().height.value != height) {
            return;
        }
        net.kept.forget(height++);
        for (std::size_t i = 0; i < keys / 50; ++i) {
            next.put("key-" + std::to_string((height * 101 + i * 7) % keys),
                     std::to_string(height) + std::string(16U << 10U, 'w'));
        }
        net.kept.keep(height, &next);
        net.fetch->want(next.root(height));
    });
    EXPECT_GT(height, 4U);
    EXPECT_LT(net.bytes_per_byte(), 1.3);
    EXPECT_LT(net.now_ms, 2 * net.line_ms());
}

}  // namespace
}  // namespace loyal::replica::state_test
