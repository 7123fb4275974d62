// The timeouts and penalties of a state transfer (protocol rule S6), one request at a time.
#include <gtest/gtest.h>

#include "kvstore/format2/state_fetch.h"
#include "tests/unit/kvstore/transfer/state_world.h"

namespace loyal::replica::state_test {
namespace {

// A transfer from a single server, which has been asked for the top of the Merkle tree.
class StateTransferTimeoutTest : public ::testing::Test {
 protected:
    StateTransferTimeoutTest() {
        kept_.keep(1, &state_);
        kvstore::FetchOptions options;
        options.self = ReplicaIndex(1);
        options.replicas = 2;
        options.salt = test_salt();
        fetch_ = std::make_unique<kvstore::StateFetch>(options, state_.root(1), builder_, local_);
        step();
    }
    void step(std::uint64_t ms = 0) {
        fetch_->tick(now_ms_ += ms);
        while (fetch_->work()) {
        }
        for (auto& [to, request] : fetch_->take_requests()) {
            requests_.push_back(std::move(request));
        }
    }
    void wait(std::uint64_t ms, bool sends_padding = false) {
        for (std::uint64_t waited = 0; waited < ms; waited += 10) {
            if (sends_padding) {
                fetch_->on_arriving(ReplicaIndex(0));
            }
            step(10);
        }
    }
    void respond() {
        fetch_->on_chunk(ReplicaIndex(0), kvstore::serve_state_part(kept_, requests_.at(0)).chunk);
        step();
    }
    void refuse_and_switch() {
        kept_.forget(1);
        fetch_->want(state_.root(2));
        respond();
        EXPECT_EQ(fetch_->target().height.value, 2U);
    }
    // Returns true if the outstanding requests time out sooner than those to a peer without a measured round trip.
    bool has_short_round_trip() {
        const std::uint64_t before = fetch_->progress().late;
        wait(kvstore::FetchPeerLimits().timeout_first_ms - 10);
        return fetch_->progress().late > before;
    }

    MemoryState state_ = sample_state(5);
    MemoryCheckpoints kept_;
    MemoryBuilder::Store store_;
    MemoryBuilder builder_{store_, state_.root(1)};
    kvstore::NoLocalState local_;
    std::unique_ptr<kvstore::StateFetch> fetch_;
    std::vector<consensus::StateRequest> requests_;
    std::uint64_t now_ms_ = 0;
};

TEST_F(StateTransferTimeoutTest, a_peer_that_promptly_refuses_one_checkpoint_is_asked_for_the_next_without_backoff) {
    wait(100);
    refuse_and_switch();
    EXPECT_EQ(requests_.size(), 2U);
}

TEST_F(StateTransferTimeoutTest, a_peer_that_is_slow_to_refuse_one_checkpoint_is_asked_for_the_next_after_a_backoff) {
    wait(kvstore::FetchPeerLimits().timeout_first_ms + 10, true);
    ASSERT_EQ(fetch_->progress().late, 0U);
    refuse_and_switch();
    EXPECT_EQ(requests_.size(), 1U);
    wait(kvstore::FetchPeerLimits().retry_after_ms);
    EXPECT_EQ(requests_.size(), 2U);
}

TEST_F(StateTransferTimeoutTest, a_timely_state_transfer_response_updates_the_rtt_estimate) {
    wait(100);
    respond();
    EXPECT_TRUE(has_short_round_trip());
}

TEST_F(StateTransferTimeoutTest, a_response_received_after_a_local_process_stall_does_not_update_the_rtt_estimate) {
    step(5'000);
    respond();
    EXPECT_FALSE(has_short_round_trip());
}

TEST_F(StateTransferTimeoutTest, a_response_to_a_retransmitted_request_does_not_update_the_rtt_estimate) {
    wait(kvstore::FetchPeerLimits().timeout_first_ms + 10);
    ASSERT_EQ(requests_.size(), 2U);
    respond();
    EXPECT_FALSE(has_short_round_trip());
}

class StateTransferPeerPenaltyTest : public ::testing::Test {
 protected:
    // Sends a window of requests to the suspect, and lets all of them time out. Returns the last one.
    kvstore::FetchPeers::Ticket lose_window() {
        std::vector<kvstore::FetchPeers::Ticket> tickets(8);
        for (auto& ticket : tickets) {
            ticket = peers_.request_sent(suspect_, {}, 0);
        }
        for (const auto& ticket : tickets) {
            peers_.late(ticket, 0);
        }
        return tickets.back();
    }
    bool is_asked(std::uint64_t now_ms) {
        return peers_.pick(std::nullopt, now_ms, [&](ReplicaIndex peer) { return peer != suspect_; }).has_value();
    }

    ReplicaIndex suspect_{1};
    kvstore::FetchPeers peers_{ReplicaIndex(0), 4, {}};
};

TEST_F(StateTransferPeerPenaltyTest, state_transfer_times_out_a_consistently_slow_peer_unless_it_is_the_only_source) {
    peers_.has_no_checkpoint(ReplicaIndex(3), 0);
    peers_.answered(peers_.request_sent(ReplicaIndex(2), {}, 0), 1'000'000, 100);
    peers_.answered(peers_.request_sent(suspect_, {}, 0), 32'000, 2'000);
    const auto ticket = peers_.request_sent(suspect_, {128'000, 128'000}, 2'000);
    peers_.arriving(suspect_, 5'000);
    EXPECT_TRUE(peers_.is_overdue(ticket, 5'000));
    peers_.has_no_checkpoint(ReplicaIndex(2), 5'000);
    EXPECT_FALSE(peers_.is_overdue(ticket, 5'000)) << "the only source may be slow";
}

TEST_F(StateTransferPeerPenaltyTest,
       state_transfer_backs_off_from_a_peer_after_repeated_connection_losses_but_not_after_one) {
    lose_window();
    EXPECT_TRUE(is_asked(0));
    lose_window();
    lose_window();
    EXPECT_FALSE(is_asked(10'000));
}

TEST_F(StateTransferPeerPenaltyTest, a_response_to_the_newest_timed_out_request_shortens_the_backoff) {
    const auto older = lose_window();
    lose_window();
    const auto newest = lose_window();
    const std::uint64_t soon_ms = kvstore::FetchPeerLimits().retry_after_ms;
    peers_.answered(older, 100, 0);
    EXPECT_FALSE(is_asked(soon_ms));
    peers_.answered(newest, 100, 0);
    EXPECT_TRUE(is_asked(soon_ms));
}

}  // namespace
}  // namespace loyal::replica::state_test
