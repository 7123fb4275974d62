// The peer port refuses unknown keys and invalid bytes, counts them, and keeps working.
#include "tests/unit/replica/links/transport_fixture.h"
#include "wire/framing.h"

namespace loyal::replica::links_test {
namespace {

TEST_F(PeerTransportTest, an_unknown_key_is_refused_and_told_why) {
    start();
    const auto stranger = call(77);
    ASSERT_TRUE(until([&] { return stranger->closed; }));
    EXPECT_FALSE(stranger->up);
    EXPECT_FALSE(stranger->why.empty());
    ASSERT_TRUE(until([&] { return callee_->transport.stats().refused == 1; }));
    EXPECT_EQ(callee_->refused.at(0).refusal.reason, crypto::HandshakeRefusal::Reason::unknown_key);
    EXPECT_EQ(callee_->refused.at(0).refusal.claimed.key, identity_of(77).public_key());
    EXPECT_EQ(callee_->transport.links_up(), 0U);
    still_alive();
}

TEST_F(PeerTransportTest, a_client_key_cannot_connect_as_a_replica) {
    start();
    const auto client = call(101, crypto::LinkRole::client);
    ASSERT_TRUE(until([&] { return client->closed; }));
    EXPECT_FALSE(client->up);
    still_alive();
}

TEST_F(PeerTransportTest, another_cluster_is_refused) {
    start();
    config::Cluster mine = cluster_;
    cluster_.cluster_id.bytes[0] ^= 1;
    const auto foreign = call(2);
    ASSERT_TRUE(until([&] { return foreign->closed; }));
    EXPECT_FALSE(foreign->up);
    ASSERT_TRUE(until([&] { return callee_->refused.size() == 1; }));
    EXPECT_EQ(callee_->refused[0].host, "127.0.0.1");
    EXPECT_EQ(callee_->refused[0].refusal.reason, crypto::HandshakeRefusal::Reason::wrong_cluster);
    EXPECT_NE(callee_->refused[0].why.find("wrong cluster"), std::string::npos) << callee_->refused[0].why;
    cluster_ = mine;
    still_alive();
}

TEST_F(PeerTransportTest, connections_with_a_malformed_oversized_or_truncated_handshake_are_closed_and_counted) {
    start({.handshake_timeout = 200ms});
    const std::vector<Bytes> openings = {
        Bytes(1'000, 0xFF),                             // a length over every bound
        Bytes{0, 0, 0, 0, 1, 2, 3},                     // length zero
        wire::with_prefix(Bytes(300, 0x07)),            // a whole frame of nonsense
        Bytes{200, 0, 0, 0, 1, 2, 3},                   // a frame that never ends: the handshake times out
        {},                                             // nothing at all
        bytes_of("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),  // another protocol
    };
    for (std::size_t i = 0; i < openings.size(); ++i) {
        Socket socket = connect(port_);
        write(socket, openings[i]);
        EXPECT_TRUE(closed(socket)) << "opening " << i;
        EXPECT_TRUE(until([&] { return callee_->transport.stats().refused == i + 1; })) << "opening " << i;
    }
    EXPECT_EQ(callee_->transport.links_up(), 0U);
    still_alive();
}

TEST_F(PeerTransportTest, a_connection_closed_during_the_handshake_is_counted_as_refused) {
    start();
    {
        Socket socket = connect(port_);
        write(socket, Bytes{200, 0, 0, 0, 1});
    }
    ASSERT_TRUE(until([&] { return callee_->transport.stats().refused == 1; }));
    still_alive();
}

TEST_F(PeerTransportTest, connections_that_never_start_a_handshake_are_evicted_silently_and_do_not_lock_out_a_peer) {
    start({.handshake_timeout = 1h});
    callee_->transport.limit_handshakes(3);
    std::vector<Socket> idle;
    for (int i = 0; i < 10; ++i) {
        idle.push_back(connect(port_));
    }
    ASSERT_TRUE(until([&] { return callee_->transport.stats().refused == 7; }));
    still_alive();
    EXPECT_TRUE(callee_->refused.empty());
}

TEST_F(PeerTransportTest, a_replayed_frame_ends_the_connection) {
    start();
    const auto peer = call(2);
    ASSERT_TRUE(until([&] { return peer->up; }));
    const Bytes sealed = peer->seal("once");
    peer->write(sealed);
    ASSERT_TRUE(until([&] { return callee_->got.size() == 1; }));
    peer->write(sealed);
    ASSERT_TRUE(until([&] { return peer->closed && callee_->transport.links_up() == 0; }));
    EXPECT_EQ(callee_->got.size(), 1U) << "taken once";
    EXPECT_EQ(callee_->transport.stats().expelled, 1U);
    still_alive();
}

TEST_F(PeerTransportTest, a_tampered_frame_closes_the_connection) {
    start();
    const auto peer = call(2);
    ASSERT_TRUE(until([&] { return peer->up; }));
    Bytes sealed = peer->seal("text");
    sealed.back() ^= 1;
    peer->write(sealed);
    ASSERT_TRUE(until([&] { return peer->closed; }));
    EXPECT_TRUE(callee_->got.empty());
    still_alive();
}

TEST_F(PeerTransportTest, an_oversized_frame_after_the_handshake_ends_the_connection) {
    start();
    const auto peer = call(2);
    ASSERT_TRUE(until([&] { return peer->up; }));
    peer->write(Bytes{0xFF, 0xFF, 0xFF, 0x7F, 1});
    ASSERT_TRUE(until([&] { return peer->closed; }));
    still_alive();
}

// docs/internals/protocol/model.md.
TEST_F(PeerTransportTest, three_bad_messages_disconnect_and_temporarily_ban_a_peer) {
    start();
    const auto peer = call(2);
    ASSERT_TRUE(until([&] { return peer->up && callee_->transport.links_up() == 1; }));
    callee_->transport.strike(ReplicaIndex(1), "bad");
    callee_->transport.strike(ReplicaIndex(1), "bad");
    EXPECT_EQ(callee_->transport.links_up(), 1U);
    callee_->transport.strike(ReplicaIndex(1), "bad");
    ASSERT_TRUE(until([&] { return peer->closed; }));
    EXPECT_EQ(callee_->transport.stats().expelled, 1U);
    const auto again = call(2);
    ASSERT_TRUE(until([&] { return again->closed; }));
    EXPECT_FALSE(again->up);
    ASSERT_TRUE(until([&] { return !callee_->refused.empty(); }));
    EXPECT_EQ(callee_->refused[0].refusal.reason, crypto::HandshakeRefusal::Reason::banned);
    EXPECT_EQ(callee_->refused[0].why, "temporarily banned for sending invalid messages") << "its key is a known one";
    std::unique_ptr<Caller> later;
    EXPECT_TRUE(until([&] {
        if (!later || later->closed) {
            later = call(2);
        }
        return later->up;
    })) << "the ban ends";
}

}  // namespace
}  // namespace loyal::replica::links_test
