// Reassembly of fragments and the timing of large messages (protocol rule W2), without sockets.
#include "replica/links/peer_receiver.h"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "base/limits.h"
#include "tests/unit/replica/links/sample_frames.h"

namespace loyal::replica::links_test {
namespace {

class PeerReceiverTest : public ::testing::Test {
 protected:
    // Feeds one read that advances at most one large message, and keeps the frames that it delivers.
    std::optional<Arrival> read(std::vector<Bytes> frames, std::uint64_t now_us = 0, std::size_t buffered = 0) {
        const std::vector<Arrival> arrivals = receiver_.read(frames, buffered, now_us);
        EXPECT_LE(arrivals.size(), 1U);
        delivered_.insert(delivered_.end(), frames.begin(), frames.end());
        return arrivals.empty() ? std::nullopt : std::optional(arrivals.front());
    }
    static Bytes with_offer(Tag tag, const Bytes& field = {}) {
        Bytes bytes = *sample_frame(tag, 10);
        bytes.insert(bytes.end(), field.begin(), field.end());
        const ByteView offer = wire::fragments_offer();
        bytes.insert(bytes.end(), offer.begin(), offer.end());
        return bytes;
    }

    PeerReceiver receiver_;
    std::vector<Bytes> delivered_;
};

TEST_F(PeerReceiverTest, the_process_id_of_a_peer_is_taken_only_from_its_first_control_frame) {
    read({with_offer(Tag::relay, wire::process_field(1)), with_offer(Tag::heartbeat, wire::process_field(2)),
          with_offer(Tag::heartbeat, wire::process_field(3))});
    EXPECT_EQ(receiver_.process_id(), 2U);
    EXPECT_EQ(delivered_.at(1), *sample_frame(Tag::heartbeat, 10));
}

TEST_F(PeerReceiverTest, the_process_id_of_a_peer_needs_no_offer) {
    read({bytes_of(string_of(*sample_frame(Tag::heartbeat, 10)) + string_of(wire::process_field(2)))});
    EXPECT_EQ(receiver_.process_id(), 2U);
    EXPECT_EQ(delivered_.at(0), *sample_frame(Tag::heartbeat, 10));
}

TEST_F(PeerReceiverTest, a_peer_process_id_of_the_wrong_length_is_ignored) {
    Bytes field = wire::process_field(1);
    field.push_back(0);
    read({with_offer(Tag::heartbeat, field)});
    EXPECT_EQ(receiver_.process_id(), 0U);
}

TEST_F(PeerReceiverTest, the_end_of_a_relayed_client_request_is_never_taken_for_an_offer) {
    read({with_offer(Tag::relay), *sample_frame(Tag::heartbeat, 10), with_offer(Tag::vote)});
    EXPECT_EQ(delivered_.at(0), with_offer(Tag::relay));
}

TEST_F(PeerReceiverTest, an_invalid_fragment_bypasses_reassembly_and_is_rejected_by_the_message_decoder) {
    const auto fragment = [](wire::SendClass send_class, Tag tag, std::size_t frame_bytes, std::size_t size) {
        const wire::FragmentHeader header = wire::fragment_header(send_class, frame_bytes);
        Bytes bytes = *sample_frame(tag, size);
        bytes.insert(bytes.begin(), header.begin(), header.end());
        return bytes;
    };
    constexpr std::size_t full = wire::fragment_bytes;
    read({fragment(wire::SendClass::bulk, Tag::blocks, full + 10, full)});
    const std::vector<Bytes> invalid{
        Bytes{0},
        Bytes{0, 1, 0, 0, 1, 0},                                                 // no content
        fragment(wire::SendClass::control, Tag::vote, 2 * full, full),           // never fragmented
        fragment(static_cast<wire::SendClass>(4), Tag::blocks, 2 * full, full),  // unknown class
        fragment(wire::SendClass::proposal, Tag::blocks, 2 * full, full),        // content of another class
        fragment(wire::SendClass::proposal, Tag::proposal, full, full),          // needs no fragments
        fragment(wire::SendClass::proposal, Tag::proposal, 2 * full, 10),        // too short
        fragment(wire::SendClass::proposal, Tag::proposal, 2 * full, full + 1),  // too long
        fragment(wire::SendClass::proposal, Tag::proposal, limits::frame_bytes_max + 1, full),
        fragment(wire::SendClass::relay, Tag::relay, limits::frame_bytes_max, full),
        fragment(wire::SendClass::bulk, Tag::blocks, 2 * full, full),  // another frame's length
        fragment(wire::SendClass::bulk, Tag::blocks, full + 10, 11),   // beyond the end
    };
    EXPECT_FALSE(read(invalid));
    EXPECT_TRUE(delivered_ == invalid);
    EXPECT_EQ(receiver_.buffered_bytes(), full);
    for (const Bytes& each : invalid) {
        EXPECT_FALSE(wire::decode_peer({}, each));
    }
}

RC_GTEST_PROP(FrameReassemblyProperty, bad_fragments_cannot_inflate_memory_or_change_the_traffic_class, ()) {
    static const std::vector<Bytes> pool = [] {
        std::vector<Bytes> all;
        for (const Tag tag : {Tag::proposal, Tag::relay, Tag::blocks}) {
            const std::vector<Bytes> fragments = fragments_of(sample_frame(tag, 40'000));
            all.insert(all.end(), fragments.begin(), fragments.end());
        }
        return all;
    }();
    const auto below = [](std::size_t bound) { return *rc::gen::resize(100, rc::gen::inRange<std::size_t>(0, bound)); };
    wire::Reassembler reassembler;
    std::size_t held = 0;
    for (int step = 0; step < 40; ++step) {
        Bytes fragment = pool[below(pool.size())];
        if (const std::size_t at = below(32); at < 8) {
            fragment[at] = static_cast<std::uint8_t>(below(256));
        } else if (at == 8) {
            fragment.resize(below(2 * fragment.size()));
        }
        const auto progress = reassembler.add(fragment);
        held += progress ? fragment.size() - wire::fragment_header_bytes : 0;
        if (progress && progress->frame) {
            const Bytes& whole = *progress->frame;
            const bool is_of_class = wire::send_class_of(wire::kind_of(whole), whole.size()) == progress->send_class;
            RC_ASSERT(is_of_class);
            held -= whole.size();
        }
        RC_ASSERT(reassembler.buffered_bytes() == held);
    }
}

TEST_F(PeerReceiverTest, bandwidth_samples_exclude_the_first_fragment_unrelated_frames_and_read_pauses) {
    const auto fragments = fragments_of(sample_frame(Tag::proposal, 40'000));
    const auto first = read({fragments[0]}, 1'000);
    ASSERT_TRUE(first);
    EXPECT_EQ(first->bytes + first->elapsed_us, 0U);
    EXPECT_TRUE(first->is_proposal);
    EXPECT_FALSE(read({*sample_frame(Tag::vote, 200)}, 2'000, wire::fragment_bytes + 25)) << "an incomplete fragment";
    const auto second = read({fragments[1], *sample_frame(Tag::vote, 200)}, 5'000);
    ASSERT_TRUE(second);
    EXPECT_EQ(second->bytes, wire::fragment_bytes);
    EXPECT_EQ(second->elapsed_us, 4'000U);
    receiver_.was_paused_for(1'000'000);
    const auto last = read({fragments[2]}, 1'007'000);
    ASSERT_TRUE(last);
    EXPECT_EQ(last->bytes, 40'000 - 2 * wire::fragment_bytes);
    EXPECT_EQ(last->elapsed_us, 2'000U);
    EXPECT_FALSE(read(fragments, 2'000'000)) << "a message that arrives in one read";
}

TEST_F(PeerReceiverTest, bandwidth_samples_distinguish_relayed_client_requests_from_fetched_blocks) {
    for (const Tag tag : {Tag::relay, Tag::blocks}) {
        const auto fragments = fragments_of(sample_frame(tag, 20'000));
        for (const Bytes& fragment : fragments) {
            const auto arrival = read({fragment});
            ASSERT_TRUE(arrival);
            EXPECT_EQ(arrival->is_relay, tag == Tag::relay);
        }
    }
}

TEST_F(PeerReceiverTest, messages_with_interleaved_fragments_get_separate_bandwidth_samples) {
    const auto proposal = fragments_of(sample_frame(Tag::proposal, 9 * wire::fragment_bytes));
    const auto probe = fragments_of(sample_frame(Tag::clock_probe, 9 * wire::fragment_bytes));
    std::array<Arrival, 2> totals;
    for (std::size_t i = 0; i < 9; ++i) {
        std::vector<Bytes> frames{proposal[i], probe[i]};
        for (const Arrival& arrival : receiver_.read(frames, 0, i * 100)) {
            totals[arrival.is_proposal ? 1 : 0].bytes += arrival.bytes;
            totals[arrival.is_proposal ? 1 : 0].elapsed_us += arrival.elapsed_us;
        }
        EXPECT_EQ(frames.size(), i == 8 ? 2U : 0U);
    }
    for (const Arrival& total : totals) {
        EXPECT_EQ(total.bytes, 8 * wire::fragment_bytes);
        EXPECT_EQ(total.elapsed_us, 800U);
    }
}

TEST_F(PeerReceiverTest, a_partial_read_of_an_unfragmented_frame_yields_a_bandwidth_sample_unless_it_is_one_byte) {
    EXPECT_FALSE(read({}, 1'000, 1'000));
    const auto first = read({}, 3'000, 21'000);
    ASSERT_TRUE(first);
    EXPECT_TRUE(first->is_proposal);
    EXPECT_EQ(first->bytes, 20'000U);
    EXPECT_EQ(first->elapsed_us, 2'000U);
    EXPECT_FALSE(read({}, 4'000, 21'001));
    const auto last = read({*sample_frame(Tag::blocks, 30'000)}, 5'000);
    ASSERT_TRUE(last);
    EXPECT_NEAR(static_cast<double>(last->bytes), 9'000, 30);
    EXPECT_EQ(last->elapsed_us, 2'000U);
}

}  // namespace
}  // namespace loyal::replica::links_test
