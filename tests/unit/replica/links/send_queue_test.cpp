// The order in which a connection sends frames and fragments (protocol rule W2), without sockets.
#include "replica/links/send_queue.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <map>

#include "replica/links/catch_up_pacer.h"
#include "replica/links/peer_receiver.h"
#include "replica/links/unsent_limit.h"
#include "tests/unit/replica/links/sample_frames.h"

namespace loyal::replica::links_test {
namespace {

using wire::SendClass;

TEST(PeerSendQueue, each_message_type_gets_its_priority_class) {
    const auto class_of = [](Tag tag, std::size_t size) {
        return wire::send_class_of(wire::kind_of(*sample_frame(tag, size)), size);
    };
    for (const Tag tag : {Tag::vote, Tag::view_change, Tag::new_view, Tag::heartbeat}) {
        EXPECT_EQ(class_of(tag, 100'000), SendClass::control);
    }
    EXPECT_EQ(class_of(Tag::proposal, 10), SendClass::proposal);
    EXPECT_EQ(class_of(Tag::relay, 10), SendClass::relay);
    EXPECT_EQ(class_of(Tag::blocks, 10), SendClass::bulk);
    EXPECT_EQ(class_of(Tag::state_chunk, 10), SendClass::bulk);
    EXPECT_EQ(class_of(Tag::clock_probe, 14), SendClass::control);
    EXPECT_EQ(class_of(Tag::clock_probe, 1'000), SendClass::bulk);
}

TEST(PeerSendQueue, a_control_frame_waits_for_one_fragment_at_most) {
    SendQueue queue;
    enqueue(queue, sample_frame(Tag::proposal, 100'000));
    EXPECT_EQ(queue.pop().size, wire::fragment_bytes);
    enqueue(queue, sample_frame(Tag::new_view, 50'000));
    EXPECT_EQ(queue.pop().size, 50'000U);
    EXPECT_EQ(queue.pop().offset, wire::fragment_bytes);
}

TEST(PeerSendQueue, throttled_proposals_keep_their_order_and_do_not_delay_other_message_types) {
    SendQueue queue;
    enqueue(queue, sample_frame(Tag::proposal, 20'000));
    enqueue(queue, sample_frame(Tag::proposal, 100));
    queue.limit_proposals(1);
    EXPECT_EQ(queue.pop().size, wire::fragment_bytes);
    EXPECT_FALSE(queue.has_ready());
    enqueue(queue, sample_frame(Tag::blocks, 300));
    EXPECT_EQ(queue.pop().size, 300U);
    ASSERT_FALSE(queue.has_ready());
    queue.limit_proposals(std::nullopt);
    EXPECT_EQ(queue.pop().size, 20'000 - wire::fragment_bytes);
    EXPECT_EQ(queue.pop().size, 100U);
}

TEST(PeerSendQueue, bulk_data_competing_with_proposals_gets_a_quarter_of_the_bandwidth_even_after_idling) {
    SendQueue queue;
    for (int i = 0; i < 100; ++i) {
        enqueue(queue, sample_frame(Tag::proposal, 50'000));
    }
    while (queue.bytes() > 3'000'000) {
        (void)queue.pop();
    }
    enqueue(queue, sample_frame(Tag::blocks, 3'000'000));
    double bulk = 0, all = 0;
    while (all < 2'000'000) {
        const SendQueue::Piece piece = queue.pop();
        all += static_cast<double>(piece.size);
        bulk += piece.send_class == SendClass::bulk ? static_cast<double>(piece.size) : 0;
    }
    EXPECT_NEAR(bulk / all, 0.25, 0.02);
}

TEST(PeerSendQueue, a_retransmission_is_skipped_while_the_original_frame_is_still_queued) {
    for (const Tag tag : {Tag::relay, Tag::view_change, Tag::new_view}) {
        SendQueue queue;
        enqueue(queue, sample_frame(tag, 40'000));
        while (!queue.empty()) {
            const std::size_t before = queue.bytes();
            enqueue(queue, sample_frame(tag, 40'000));
            ASSERT_EQ(queue.bytes(), before);
            (void)queue.pop();
        }
        enqueue(queue, sample_frame(tag, 40'000));
        enqueue(queue, sample_frame(tag, 40'000, 1));
        EXPECT_EQ(queue.bytes(), 80'000U);
        ASSERT_TRUE(queue.drop_oldest());
        enqueue(queue, sample_frame(tag, 40'000));
        EXPECT_EQ(queue.bytes(), 80'000U) << "a dropped frame can be queued again";
    }
}

TEST(PeerSendQueue, an_injected_duplicate_is_sent_twice) {
    SendQueue queue;
    const SharedBytes relay = sample_frame(Tag::relay, 100);
    enqueue(queue, relay);
    enqueue(queue, relay);
    EXPECT_EQ(queue.frames(SendClass::relay), 2U);
}

TEST(PeerSendQueue, drops_the_oldest_data_then_control_frames_and_never_a_partly_sent_frame) {
    SendQueue queue;
    enqueue(queue, sample_frame(Tag::proposal, wire::fragment_bytes + 1));
    (void)queue.pop();
    enqueue(queue, sample_frame(Tag::new_view, 10));
    enqueue(queue, sample_frame(Tag::blocks, 1'000));
    enqueue(queue, sample_frame(Tag::proposal, 100));
    EXPECT_EQ(queue.bytes(wire::SendClass::bulk), 1'000U);
    for (const std::size_t left : {111U, 11U, 1U}) {
        ASSERT_TRUE(queue.drop_oldest());
        EXPECT_EQ(queue.bytes(), left);
    }
    EXPECT_EQ(queue.bytes(wire::SendClass::bulk), 0U);
    EXPECT_EQ(queue.bytes(wire::SendClass::proposal), 1U);
    EXPECT_FALSE(queue.drop_oldest());
}

// Random pushes, pops and drops.
RC_GTEST_PROP(PeerSendQueueProperty, frames_arrive_intact_in_class_order_and_never_before_an_earlier_control_frame,
              ()) {
    SendQueue queue;
    PeerReceiver receiver;
    std::vector<SharedBytes> sent;
    std::vector<std::size_t> arrived;
    std::size_t dropped = 0;
    const auto transmit = [&] {
        std::vector<Bytes> frames{plaintext_of(queue.pop())};
        (void)receiver.read(frames, 0, 0);
        for (const Bytes& whole : frames) {
            RC_ASSERT(whole[0] != 0);
            const bool is_intact = whole == *sent.at(whole[2]);
            RC_ASSERT(is_intact);
            arrived.push_back(whole[2]);
        }
    };
    constexpr std::array tags{Tag::proposal, Tag::heartbeat, Tag::new_view, Tag::relay, Tag::blocks, Tag::state_chunk};
    constexpr std::array<std::size_t, 6> sizes{4, 16'383, 16'384, 16'385, 32'768, 70'000};
    for (int step = 0; step < 80; ++step) {
        const int action = *rc::gen::resize(100, rc::gen::inRange(0, 16));
        if (action < 6) {
            const Tag tag = *rc::gen::elementOf(tags);
            sent.push_back(sample_frame(tag, *rc::gen::elementOf(sizes), static_cast<std::uint8_t>(sent.size())));
            enqueue(queue, sent.back());
        } else if (action == 6) {
            dropped += queue.drop_oldest() ? 1U : 0U;
        } else if (!queue.empty()) {
            transmit();
        }
    }
    while (!queue.empty()) {
        transmit();
    }
    RC_ASSERT(arrived.size() + dropped == sent.size());
    RC_ASSERT(receiver.buffered_bytes() == 0U);
    std::map<SendClass, std::size_t> next_of_class;
    std::size_t next_of_any = 0;
    for (const std::size_t number : arrived) {
        const SendClass send_class = wire::send_class_of(wire::kind_of(*sent[number]), sent[number]->size());
        RC_ASSERT(number >= (send_class == SendClass::control ? next_of_any : next_of_class[send_class]));
        next_of_class[send_class] = number + 1;
        next_of_any = std::max(next_of_any, number + 1);
    }
}

TEST(SocketUnsentBytesLimit, the_limit_on_unsent_socket_bytes_grows_with_the_connection_bandwidth) {
    const auto limit = [](std::uint32_t window_bytes, std::uint32_t round_trip_us) {
        tcp_info info{};
        info.tcpi_snd_mss = 1'000;
        info.tcpi_snd_cwnd = window_bytes / 1'000;
        info.tcpi_rtt = round_trip_us;
        return UnsentLimit::bytes_for(info);
    };
    EXPECT_EQ(limit(375'000, 300'000), wire::fragment_bytes) << "10 Mbit/s, 300 ms";
    EXPECT_EQ(limit(12'500'000, 100'000), 1U << 20U) << "1 Gbit/s, 100 ms";
    EXPECT_EQ(limit(650'000, 50), UnsentLimit::bytes_max) << "loopback";
    EXPECT_EQ(limit(10'000, 0), wire::fragment_bytes) << "not measured yet";
}

TEST(WatchCatchUpPacer, the_allowance_follows_what_the_connection_has_recently_sent) {
    constexpr std::uint64_t megabyte = 1'000'000;
    constexpr auto period = CatchUpPacer::period;
    const CatchUpPacer::Time start = CatchUpPacer::Time() + std::chrono::hours(1);
    CatchUpPacer pacer;
    EXPECT_EQ(pacer.allowance(0, start), CatchUpPacer::bytes_min);
    EXPECT_EQ(pacer.allowance(megabyte, start + period / 10), 2 * megabyte) << "it grows within a period";
    EXPECT_EQ(pacer.allowance(5 * megabyte, start + period), 10 * megabyte);
    EXPECT_EQ(pacer.allowance(4 * megabyte, start + period), 10 * megabyte) << "a count that is too low";
    EXPECT_EQ(pacer.allowance(6 * megabyte, start + 2 * period), 2 * megabyte) << "the connection slows down";
    EXPECT_EQ(pacer.allowance(9 * megabyte, start + 102 * period), CatchUpPacer::bytes_min) << "after a pause";
}

}  // namespace
}  // namespace loyal::replica::links_test
