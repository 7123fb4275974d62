// How replicas connect to each other, and reconnect.
#include "net/vanished.h"
#include "tests/unit/replica/links/transport_fixture.h"

namespace loyal::replica::links_test {
namespace {

TEST_F(PeerTransportTest, two_replicas_connect_and_send_in_both_directions) {
    start();
    dial();
    caller_->transport.send(ReplicaIndex(3), frame("hello"));
    caller_->transport.send(ReplicaIndex(3), frame("again"));
    callee_->transport.send(ReplicaIndex(0), frame("back"));
    caller_->transport.flush();
    callee_->transport.flush();
    ASSERT_TRUE(until([&] { return callee_->got.size() == 2 && caller_->got.size() == 1; }));
    EXPECT_EQ(callee_->got[0], (std::pair<std::uint16_t, std::string>{0, "hello"}));
    EXPECT_EQ(callee_->got[1].second, "again");
    EXPECT_EQ(caller_->got[0], (std::pair<std::uint16_t, std::string>{3, "back"}));
    EXPECT_GT(callee_->transport.stats().bytes_in, 0U);
    EXPECT_EQ(callee_->transport.stats().frames_in, 2U);
}

TEST(DeadPeerHostDetection, a_host_counts_as_gone_if_it_acknowledges_neither_data_nor_probes) {
    const auto after = [](unsigned repeats, unsigned probes, unsigned silence_ms) {
        tcp_info info{};
        info.tcpi_retransmits = static_cast<std::uint8_t>(repeats);
        info.tcpi_probes = static_cast<std::uint8_t>(probes);
        info.tcpi_last_ack_recv = silence_ms;
        return net::has_vanished(info, 6s);
    };
    EXPECT_TRUE(after(5, 0, 6'000));
    EXPECT_TRUE(after(0, 2, 6'000));
    EXPECT_FALSE(after(5, 0, 5'000)) << "it may still answer";
    EXPECT_FALSE(after(0, 0, 60'000)) << "its window is closed, and it said so when it was asked last";
    EXPECT_FALSE(after(1, 0, 60'000)) << "idle until now, and one packet was lost";
}

// The caller's kernel acknowledges every byte, as a proxy does that delivers none.
TEST_F(PeerTransportTest, a_silent_connection_is_closed_and_an_idle_one_is_kept) {
    start({.silence_max = 240ms});
    dial({.silence_max = 240ms});
    const auto silent = call(2);
    ASSERT_TRUE(until([&] { return silent->closed; }));
    EXPECT_TRUE(silent->up);
    EXPECT_GE(silent->frames.size(), 2U) << "keepalives";
    EXPECT_EQ(std::count(caller_->ups.begin(), caller_->ups.end(), 3), 1);
    EXPECT_EQ(std::count(callee_->downs.begin(), callee_->downs.end(), 0), 0);
    EXPECT_TRUE(callee_->got.empty()) << "a keepalive is not delivered";
}

TEST_F(PeerTransportTest, a_lost_connection_is_dialled_again) {
    start();
    dial();
    callee_->transport.link_of(ReplicaIndex(0))->close("test");
    ASSERT_TRUE(until([&] { return caller_->ups.size() == 2 && callee_->transport.links_up() == 1; }));
    caller_->transport.send(ReplicaIndex(3), frame("after"));
    caller_->transport.flush();
    EXPECT_TRUE(until([&] { return callee_->got.size() == 1; }));
}

TEST_F(PeerTransportTest, a_replica_that_starts_later_is_reached) {
    start();
    callee_->transport.stop();
    loop_.restart();
    loop_.run_for(20ms);
    callee_.reset();
    caller_ = std::make_unique<Peer>(loop_, cluster_, 0);
    caller_->transport.dial_all();
    ASSERT_TRUE(until([&] { return caller_->downs.size() >= 6; })) << "refused, and tried again";
    EXPECT_EQ(caller_->transport.links_up(), 0U);
    cluster_.replicas[3].peer_port = port_;
    callee_ = std::make_unique<Peer>(loop_, cluster_, 3);
    ASSERT_TRUE(callee_->transport.listen(callee_->cluster.replicas[3]));
    EXPECT_TRUE(until([&] { return caller_->transport.link_of(ReplicaIndex(3)) != nullptr; }));
}

TEST_F(PeerTransportTest, a_peer_address_override_takes_effect_on_the_next_connection_attempt) {
    start();
    cluster_.replicas[3].advertise = "127.0.0.2";
    caller_ = std::make_unique<Peer>(loop_, cluster_, 0);
    caller_->transport.dial_all();
    ASSERT_TRUE(until([&] { return std::ranges::count(caller_->downs, 3) > 0; }));
    caller_->transport.set_overrides(*config::AddressOverrides::parse({"3@127.0.0.2=127.0.0.1"}));
    EXPECT_TRUE(until([&] { return caller_->transport.link_of(ReplicaIndex(3)) != nullptr; }));
}

TEST_F(PeerTransportTest, a_replica_that_cannot_be_dialed_uses_an_outbound_connection_until_its_peer_can_reach_it) {
    start({.reverse_after = 1ms});
    cluster_.replicas[0].peer_port = 0;
    cluster_.replicas[3].advertise = "127.0.0.2";
    caller_ = std::make_unique<Peer>(loop_, cluster_, 0);
    caller_->transport.dial_all();
    ASSERT_TRUE(caller_->transport.listen(caller_->cluster.replicas[0]));
    callee_->cluster.replicas[0].peer_port = caller_->transport.port();
    callee_->transport.dial_all();
    const auto link = [&] { return callee_->transport.link_of(ReplicaIndex(0)); };
    ASSERT_TRUE(until([&] { return link() != nullptr && caller_->transport.links_up() == 1; }));
    EXPECT_TRUE(link()->is_outgoing());

    caller_->transport.set_overrides(*config::AddressOverrides::parse({"3@127.0.0.2=127.0.0.1"}));
    ASSERT_TRUE(until([&] { return link() != nullptr && !link()->is_outgoing(); }));
    const std::uint64_t regular = link()->id();
    Caller late(loop_, cluster_, 4, crypto::LinkRole::replica, cluster_.replicas[0].public_key,
                caller_->transport.port());
    ASSERT_TRUE(until([&] { return late.up; }));
    late.write(late.seal("never delivered"));
    ASSERT_TRUE(until([&] { return late.closed; })) << "a reverse connection does not replace a regular one";
    callee_->transport.send(ReplicaIndex(0), frame("still here"));
    callee_->transport.flush();
    ASSERT_TRUE(until([&] { return caller_->got.size() == 1; }));
    EXPECT_EQ(link()->id(), regular);
}

TEST_F(PeerTransportTest,
       dialing_a_peer_successfully_replaces_an_inbound_connection_from_a_stale_process_with_its_key) {
    start();
    cluster_.replicas[0].peer_port = 0;
    cluster_.replicas[3].advertise = "127.0.0.2";
    caller_ = std::make_unique<Peer>(loop_, cluster_, 0, PeerTransportOptions{.backoff_min = 5ms, .backoff_max = 5ms});
    PeerTransport& lower = caller_->transport;
    ASSERT_TRUE(lower.listen(caller_->cluster.replicas[0]));
    lower.dial_all();
    Caller stale(loop_, cluster_, 4, crypto::LinkRole::replica, cluster_.replicas[0].public_key, lower.port());
    ASSERT_TRUE(until([&] { return lower.link_of(ReplicaIndex(3)) != nullptr; }));
    const auto downs_of = [&](int id) { return std::ranges::count(caller_->downs, id); };
    const auto of_member = downs_of(3), of_absent = downs_of(1);
    ASSERT_TRUE(until([&] { return downs_of(1) >= of_absent + 3; }));
    EXPECT_EQ(downs_of(3), of_member) << "a failed attempt does not report a connected peer as down";

    lower.set_overrides(*config::AddressOverrides::parse({"3@127.0.0.2=127.0.0.1"}));
    ASSERT_TRUE(until([&] { return stale.closed && callee_->transport.links_up() == 1; }));
    ASSERT_NE(lower.link_of(ReplicaIndex(3)), nullptr);
    EXPECT_TRUE(lower.link_of(ReplicaIndex(3))->is_outgoing());
}

TEST_F(PeerTransportTest, a_newer_connection_of_the_same_replica_replaces_the_older) {
    start();
    const auto first = call(2);
    ASSERT_TRUE(until([&] { return first->up && callee_->transport.links_up() == 1; }));
    const auto second = call(2);
    ASSERT_TRUE(until([&] { return second->up && first->closed; }));
    EXPECT_EQ(callee_->transport.links_up(), 1U);
    second->write(second->seal("mine"));
    ASSERT_TRUE(until([&] { return callee_->got.size() == 1; }));
}

// ---- Clones

TEST(DuplicateReplicaDetector, restarts_reconnections_and_late_frames_are_not_reported_as_a_replica_running_twice) {
    CloneDetector detector;
    CloneDetector::Time now;
    for (std::uint64_t process = 1; process < 50; ++process, now += 1min) {
        for (const std::uint64_t sender : {process, process, process + 1, process, std::uint64_t{0}, process + 1}) {
            detector.saw(sender, "host", now);
            EXPECT_FALSE(detector.has_clone(now));
        }
    }
    for (std::uint64_t process = 100; process < 200; ++process) {
        detector.saw(process, "host", now);
        EXPECT_FALSE(detector.has_clone(now)) << "a crash loop";
    }
}

TEST(DuplicateReplicaDetector, two_processes_that_alternately_send_as_the_same_replica_are_reported_until_one_stops) {
    CloneDetector detector;
    CloneDetector::Time now;
    for (int i = 0; i < 4; ++i) {
        now += 2s;
        detector.saw(1, "a", now);
        detector.saw(2, "b", now);
    }
    EXPECT_TRUE(detector.has_clone(now));
    EXPECT_EQ(detector.addresses(), "a and b");
    now += CloneDetector::forget_after;
    detector.saw(2, "b", now);
    EXPECT_FALSE(detector.has_clone(now));
}

class DuplicateReplicaTransportTest : public PeerTransportTest {
 protected:
    void TearDown() override {
        if (clone_) {
            clone_->transport.stop();
        }
        PeerTransportTest::TearDown();
    }
    // Lets `original` and the clone send to `observer` until it reports a clone of replica `cloned`.
    bool is_reported(Peer& original, ReplicaIndex cloned, Peer& observer, ReplicaIndex observer_id) {
        return until([&] {
            for (Peer* sender : {&original, clone_.get()}) {
                sender->transport.send(observer_id, frame(sender == &original ? "original" : "clone"));
                sender->transport.flush();
            }
            return observer.transport.clones_of(cloned).has_clone(std::chrono::steady_clock::now());
        });
    }

    std::unique_ptr<Peer> clone_;
};

class RedundantPeerConnection : public PeerTransportTest {
 protected:
    // Connects replica 0 to replica 3, and lets replica 0 accept reverse connections.
    void connect(PeerTransportOptions options) {
        start();
        cluster_.replicas[0].peer_port = 0;
        dial(options);
        ASSERT_TRUE(caller_->transport.listen(caller_->cluster.replicas[0]));
    }
    std::unique_ptr<Caller> call_in_reverse() {
        auto reverse = std::make_unique<Caller>(loop_, cluster_, 4, crypto::LinkRole::replica,
                                                cluster_.replicas[0].public_key, caller_->transport.port());
        EXPECT_TRUE(until([&] { return reverse->up; }));
        return reverse;
    }
};

TEST_F(RedundantPeerConnection, a_second_connection_from_an_already_connected_peer_is_closed_if_it_sends_nothing) {
    connect({.handshake_timeout = 1s});
    const auto reverse = call_in_reverse();
    EXPECT_TRUE(until([&] { return reverse->closed; }));
    EXPECT_EQ(caller_->ups.size(), 1U);
}

TEST_F(RedundantPeerConnection,
       a_second_connection_from_a_peer_is_closed_if_a_third_arrives_or_it_sends_a_large_frame) {
    connect({.handshake_timeout = 1h});
    const auto first = call_in_reverse(), second = call_in_reverse();
    ASSERT_TRUE(until([&] { return first->closed; }));
    EXPECT_FALSE(second->closed);
    Bytes incomplete = second->seal(std::string(4 * wire::fragment_bytes, 'x'));
    incomplete.resize(2 * wire::fragment_bytes);
    second->write(incomplete);
    EXPECT_TRUE(until([&] { return second->closed; }));
    EXPECT_TRUE(caller_->transfers.empty());
    EXPECT_EQ(caller_->ups.size(), 1U);
}

TEST_F(DuplicateReplicaTransportTest, two_processes_that_dial_in_as_the_same_replica_are_reported_as_clones) {
    start({.process_id = 3});
    dial({.process_id = 1});
    clone_ = std::make_unique<Peer>(loop_, cluster_, 0, PeerTransportOptions{.process_id = 2});
    clone_->transport.dial_all();
    ASSERT_TRUE(is_reported(*caller_, ReplicaIndex(0), *callee_, ReplicaIndex(3)));
    EXPECT_FALSE(callee_->transport.clones_of(ReplicaIndex(1)).has_clone(std::chrono::steady_clock::now()));
}

TEST_F(DuplicateReplicaTransportTest,
       a_duplicate_process_of_an_already_dialed_peer_is_reported_and_its_frames_are_dropped) {
    start({.process_id = 1});
    cluster_.replicas[0].peer_port = 0;
    dial({.process_id = 3});
    ASSERT_TRUE(caller_->transport.listen(caller_->cluster.replicas[0]));
    cluster_.replicas[0].peer_port = caller_->transport.port();
    clone_ = std::make_unique<Peer>(loop_, cluster_, 3, PeerTransportOptions{.reverse_after = 20ms, .process_id = 2});
    clone_->transport.dial_all();
    ASSERT_TRUE(is_reported(*callee_, ReplicaIndex(3), *caller_, ReplicaIndex(0)));
    EXPECT_EQ(caller_->ups.size(), 1U);
    for (const auto& [from, text] : caller_->got) {
        ASSERT_EQ(text, "original");
    }
}

}  // namespace
}  // namespace loyal::replica::links_test
