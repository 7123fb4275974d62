// Send classes and fragments between replicas, over sockets (protocol rule W2).
#include "base/connection_estimate.h"
#include "tests/unit/replica/links/sample_frames.h"
#include "tests/unit/replica/links/transport_fixture.h"

namespace loyal::replica::links_test {
namespace {

class PeerMessagePriorityTest : public PeerTransportTest {
 protected:
    void connect_pair() {
        start();
        dial();
    }
    void send(const SharedBytes& message) {
        caller_->transport.send(ReplicaIndex(3), message);
        caller_->transport.flush();
    }
    [[nodiscard]] std::vector<std::size_t> sizes() const {
        std::vector<std::size_t> all;
        for (const auto& [from, message] : callee_->got) {
            all.push_back(message.size());
        }
        return all;
    }
};

TEST_F(PeerMessagePriorityTest, votes_and_new_view_messages_overtake_queued_proposals_but_not_each_other) {
    connect_pair();
    caller_->transport.send(ReplicaIndex(3), sample_frame(Tag::proposal, 100));
    caller_->transport.send(ReplicaIndex(3), sample_frame(Tag::new_view, 10));
    caller_->transport.send(ReplicaIndex(3), sample_frame(Tag::proposal, 101));
    send(sample_frame(Tag::vote, 11));
    ASSERT_TRUE(until([&] { return callee_->got.size() == 4; }));
    EXPECT_EQ(sizes(), (std::vector<std::size_t>{10, 11, 100, 101}));
}

TEST_F(PeerMessagePriorityTest, a_heartbeat_overtakes_a_proposal_that_the_kernel_cannot_send) {
    connect_pair();
    callee_->transport.pause_all(true);
    const SharedBytes proposal = sample_frame(Tag::proposal, limits::frame_bytes_max);
    send(proposal);
    EXPECT_FALSE(until([&] { return caller_->transport.outbound_bytes() == 0; }, 100ms));
    send(sample_frame(Tag::heartbeat, 10));
    callee_->transport.pause_all(false);
    ASSERT_TRUE(until([&] { return callee_->got.size() == 2; }));
    EXPECT_EQ(callee_->got[0].second.size(), 10U);
    EXPECT_TRUE(callee_->got[1].second == string_of(*proposal));
    EXPECT_EQ(callee_->transport.stats().frames_in, 2U);
    EXPECT_EQ(caller_->transport.stats().frames_out, 2U);
}

TEST_F(PeerMessagePriorityTest, votes_overtake_a_throttled_proposal_which_completes_once_the_limit_is_removed) {
    connect_pair();
    caller_->transport.limit_proposals(ReplicaIndex(3), 2 * wire::fragment_bytes);
    send(sample_frame(Tag::proposal, 100'000));
    send(sample_frame(Tag::vote, 10));
    EXPECT_FALSE(until([&] { return callee_->got.size() == 2; }, 100ms));
    ASSERT_TRUE(until([&] { return !callee_->got.empty(); }));
    EXPECT_EQ(caller_->transport.link_of(ReplicaIndex(3))->outbound_bytes_of(wire::SendClass::proposal),
              100'000 - 2 * wire::fragment_bytes);
    caller_->transport.limit_proposals(ReplicaIndex(3), std::nullopt);
    caller_->transport.flush();
    ASSERT_TRUE(until([&] { return callee_->got.size() == 2; }));
    EXPECT_EQ(sizes(), (std::vector<std::size_t>{10, 100'000}));
}

TEST_F(PeerMessagePriorityTest, a_replica_sends_its_offer_of_fragments_and_does_not_wait_for_that_of_the_peer) {
    start();
    const auto peer = call(2);
    ASSERT_TRUE(until([&] { return peer->up && callee_->transport.links_up() == 1; }));
    const SharedBytes proposal = sample_frame(Tag::proposal, 100'000);
    callee_->transport.send(ReplicaIndex(1), sample_frame(Tag::heartbeat, 10));
    callee_->transport.send(ReplicaIndex(1), proposal);
    callee_->transport.flush();
    ASSERT_TRUE(until([&] { return peer->frames.size() >= 2; }));
    EXPECT_TRUE(string_of(peer->frames[0]).ends_with(string_of(wire::fragments_offer())));
    EXPECT_TRUE(peer->frames[1] == fragments_of(proposal)[0]);
}

TEST_F(PeerMessagePriorityTest,
       receiving_a_clock_probe_with_padding_lets_the_replica_estimate_the_connection_bandwidth) {
    connect_pair();
    send(std::make_shared<const Bytes>(
        wire::encode(consensus::ClockProbe{0, consensus::ClockProbe::padding_bytes_max})));
    ASSERT_TRUE(until([&] { return callee_->got.size() == 1; }));
    ConnectionEstimate estimate;
    for (const consensus::Transfer& transfer : callee_->transfers) {
        EXPECT_FALSE(transfer.is_proposal);
        EXPECT_EQ(transfer.bytes == 0, transfer.elapsed_us == 0);
        estimate.add_transfer(transfer.bytes, transfer.elapsed_us);
    }
    EXPECT_TRUE(estimate.bytes_per_ms());
}

TEST_F(PeerMessagePriorityTest,
       a_vote_overtakes_a_large_proposal_that_is_sent_in_fragments_under_an_injected_rate_limit) {
    connect_pair();
    caller_->transport.limit_rate(ReplicaIndex(3), 500'000);
    const auto begin = std::chrono::steady_clock::now();
    send(sample_frame(Tag::proposal, 3'000'000));
    ASSERT_TRUE(until([&] { return callee_->transfers.size() == 2; }));
    EXPECT_GE(std::chrono::steady_clock::now() - begin, 60ms) << "two fragments at 500 kB/s";
    send(sample_frame(Tag::vote, 10));
    ASSERT_TRUE(until([&] { return !callee_->got.empty(); }));
    EXPECT_EQ(sizes(), std::vector<std::size_t>{10});
    caller_->transport.limit_rate(ReplicaIndex(3), 0);
    EXPECT_TRUE(until([&] { return callee_->got.size() == 2; }));
}

TEST_F(PeerMessagePriorityTest, partly_received_frames_complete_once_the_peer_is_below_its_input_quota_again) {
    connect_pair();
    callee_->handles = false;
    for (std::uint8_t i = 0; i < 3; ++i) {
        caller_->transport.send(ReplicaIndex(3), sample_frame(Tag::proposal, limits::frame_bytes_max, i));
    }
    send(sample_frame(Tag::blocks, limits::frame_bytes_max));
    ASSERT_TRUE(until([&] { return callee_->got.size() == 2; }));
    EXPECT_FALSE(until([&] { return callee_->got.size() > 2; }, 100ms));
    EXPECT_LE(callee_->transport.link_of(ReplicaIndex(0))->held_bytes(), limits::frame_bytes_max + 100'000);
    callee_->handles = true;
    callee_->unhandled.clear();
    EXPECT_TRUE(until([&] { return callee_->got.size() == 4; }));
}

}  // namespace
}  // namespace loyal::replica::links_test
