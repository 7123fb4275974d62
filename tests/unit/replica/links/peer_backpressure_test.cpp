// The bounds on what a connection between replicas holds, in both directions.
#include "tests/unit/replica/links/transport_fixture.h"

namespace loyal::replica::links_test {
namespace {

TEST_F(PeerTransportTest, a_flooding_peer_cannot_reset_its_input_quota_by_reconnecting_or_block_other_peers) {
    start();
    callee_->handles = false;
    std::unique_ptr<Caller> flooder;
    for (std::size_t round = 1; round <= 3; ++round) {
        flooder = call(2);
        ASSERT_TRUE(until([&] { return flooder->up && callee_->ups.size() == round; }));
        Bytes burst;
        for (std::size_t i = 0; i < 2 * limits::party_inputs_max; ++i) {
            const Bytes sealed = flooder->seal("x");
            burst.insert(burst.end(), sealed.begin(), sealed.end());
        }
        const std::uint64_t bytes_before = callee_->transport.stats().bytes_in;
        flooder->write(burst);
        ASSERT_TRUE(until([&] {
            return callee_->transport.stats().bytes_in >= bytes_before + burst.size() &&
                   callee_->got.size() >= limits::party_inputs_max;
        }));
    }
    const auto other = call(3);
    ASSERT_TRUE(until([&] { return other->up; }));
    other->write(other->seal("vote"));
    ASSERT_TRUE(until([&] { return callee_->got.back().second == "vote"; }));
    EXPECT_EQ(callee_->got.size(), limits::party_inputs_max + 1);
    const auto throttled = callee_->scheduler.throttles().recent();
    ASSERT_EQ(throttled.size(), 1U);
    EXPECT_EQ(throttled[0].principal, consensus::Principal::member(ReplicaIndex(1)));
}

// Its window is closed, which a timeout of unacknowledged data would count as silence. Neither side receives a
// message for longer than the limit of rule W4, and only the busy side's keepalives arrive.
TEST_F(PeerTransportTest, a_peer_that_is_too_busy_to_read_keeps_its_connection) {
    for (const bool mutant : {false, true}) {
        PeerTransportOptions options;
        // Keepalives come every third of this. Each one restarts the kernel's probe timer of 200 ms, which must expire
        // once for the mutant's timeout to apply.
        options.silence_max = 1'500ms;
        start(options);
        options.must_read = mutant;
        dial(options);
        callee_->transport.pause_all(true);
        for (int i = 0; i < 8; ++i) {
            caller_->transport.send(ReplicaIndex(3), std::make_shared<const Bytes>(limits::frame_bytes_max, 0x41));
        }
        caller_->transport.flush();
        const auto lost = [&] { return std::count(caller_->downs.begin(), caller_->downs.end(), 3) > 0; };
        EXPECT_EQ(until(lost, mutant ? 20s : 4s), mutant);
        callee_->transport.pause_all(false);
        if (!mutant) {
            EXPECT_TRUE(until([&] { return callee_->got.size() == 8; })) << "and goes on where it was";
        }
        TearDown();
    }
}

TEST_F(PeerTransportTest, a_frame_of_the_largest_size_arrives_whole) {
    start();
    dial();
    caller_->transport.send(ReplicaIndex(3), std::make_shared<const Bytes>(limits::frame_bytes_max, 0x41));
    caller_->transport.flush();
    ASSERT_TRUE(until([&] { return callee_->got.size() == 1; }));
    EXPECT_EQ(callee_->got[0].second.size(), limits::frame_bytes_max);
    EXPECT_GT(callee_->transfers.size(), 8U) << "its progress was reported";
    EXPECT_LE(callee_->transfers.size(), limits::frame_bytes_max / wire::fragment_bytes);
    caller_->transport.send(ReplicaIndex(3), std::make_shared<const Bytes>(limits::frame_bytes_max + 1, 0x41));
    EXPECT_EQ(caller_->transport.stats().frames_dropped, 1U) << "too large for any frame: dropped, not asserted";
}

TEST_F(PeerTransportTest, the_queue_for_a_slow_peer_is_bounded_and_drops_the_oldest_frames) {
    start({.outbound_bytes_max = 1U << 20U});
    const auto peer = call(2);
    ASSERT_TRUE(until([&] { return peer->up && callee_->transport.links_up() == 1; }));
    peer->stop_reading();
    for (int i = 0; i < 200; ++i) {
        callee_->transport.send(ReplicaIndex(1), std::make_shared<const Bytes>(200'000, 0x41));
        callee_->transport.flush();
        EXPECT_LE(callee_->transport.outbound_bytes(), (std::size_t{1} << 20U) + 200'000);
        loop_.restart();
        loop_.poll();
    }
    EXPECT_GT(callee_->transport.stats().frames_dropped, 0U);
    EXPECT_EQ(callee_->transport.links_up(), 1U) << "slow is not gone";
}

// It would have to work them off before it gets the blocks that it asks for.
TEST_F(PeerTransportTest, proposals_queued_for_a_peer_that_stops_reading_are_bounded_and_the_excess_is_dropped) {
    start();
    const auto peer = call(2);
    ASSERT_TRUE(until([&] { return peer->up && callee_->transport.links_up() == 1; }));
    peer->stop_reading();
    const auto send = [&](std::uint8_t first_byte, std::size_t bytes) {
        callee_->transport.send(ReplicaIndex(1), std::make_shared<const Bytes>(bytes, first_byte));
        callee_->transport.flush();
        loop_.restart();
        loop_.poll();
    };
    constexpr std::uint8_t proposal = 0x0A, heartbeat = 0x6A;  // Protobuf's tags in wire/loyal.proto
    for (int i = 0; i < 200; ++i) {
        send(proposal, 100'000);
    }
    const std::size_t waiting = callee_->transport.outbound_bytes();
    EXPECT_GT(waiting, 0U);
    EXPECT_LE(waiting, 4 * cluster_.window * 100'000);
    const auto dropped = callee_->transport.stats().frames_dropped;
    EXPECT_GT(dropped, 0U);
    send(heartbeat, 100);
    EXPECT_EQ(callee_->transport.stats().frames_dropped, dropped) << "anything else is kept";
}

TEST_F(PeerTransportTest, a_paused_transport_reads_nothing_until_it_is_resumed) {
    start();
    dial();
    callee_->transport.pause_all(true);
    for (int i = 0; i < 50; ++i) {
        caller_->transport.send(ReplicaIndex(3), std::make_shared<const Bytes>(100'000, 0x41));
    }
    caller_->transport.flush();
    loop_.restart();
    loop_.run_for(200ms);
    EXPECT_LE(callee_->got.size(), 1U) << "what one read brings that was under way";
    callee_->transport.pause_all(false);
    EXPECT_TRUE(until([&] { return callee_->got.size() == 50; }));
}

TEST_F(PeerTransportTest, reading_from_a_connection_pauses_while_too_many_bytes_are_unprocessed) {
    start();
    dial();
    callee_->handles = false;
    constexpr std::size_t mebibyte = std::size_t{1} << 20U;
    constexpr std::size_t count = 2 * limits::party_input_bytes_max / mebibyte;
    for (std::size_t i = 0; i < count; ++i) {
        caller_->transport.send(ReplicaIndex(3), std::make_shared<const Bytes>(mebibyte, 0x41));
    }
    caller_->transport.flush();
    ASSERT_TRUE(until([&] { return callee_->got.size() * mebibyte >= limits::party_input_bytes_max; }));
    loop_.restart();
    loop_.run_for(200ms);
    const std::size_t unhandled = callee_->got.size();
    EXPECT_LE(unhandled, limits::party_input_bytes_max / mebibyte + 1);
    callee_->handles = true;
    callee_->unhandled.clear();
    EXPECT_TRUE(until([&] { return callee_->got.size() == count; }));
}

}  // namespace
}  // namespace loyal::replica::links_test
