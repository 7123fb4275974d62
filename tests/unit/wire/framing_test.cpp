#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "wire/framing.h"

namespace loyal::wire {
namespace {

std::vector<Bytes> all_frames(FrameReader& reader) {
    std::vector<Bytes> frames;
    for (;;) {
        const auto frame = reader.next();
        if (!frame || !frame->has_value()) {
            return frames;
        }
        frames.emplace_back((*frame)->begin(), (*frame)->end());
    }
}

RC_GTEST_PROP(WireFraming, any_split_of_the_stream_gives_the_same_frames, ()) {
    const auto frames = *rc::gen::container<std::vector<Bytes>>(rc::gen::nonEmpty(rc::gen::arbitrary<Bytes>()));
    Bytes stream;
    for (const Bytes& frame : frames) {
        append_frame(stream, frame);
    }
    FrameReader reader(1'000);
    std::vector<Bytes> got;
    std::size_t at = 0;
    while (at < stream.size()) {
        const auto size = *rc::gen::inRange<std::size_t>(1, stream.size() - at + 1);
        reader.feed(ByteView(stream).subspan(at, size));
        at += size;
        for (Bytes& frame : all_frames(reader)) {
            got.push_back(std::move(frame));
        }
    }
    RC_ASSERT(got == frames);
    RC_ASSERT(reader.buffered_bytes() == 0U);
}

TEST(WireFraming, the_length_prefix_of_a_frame_is_four_bytes_little_endian) {
    EXPECT_EQ(with_prefix(Bytes(258, 9)).at(0), 2);
    EXPECT_EQ(with_prefix(Bytes(258, 9)).at(1), 1);
    EXPECT_EQ(with_prefix(Bytes(258, 9)).size(), 262U);
}

TEST(WireFraming, a_zero_length_prefix_is_an_error_and_no_later_frame_is_delivered) {
    FrameReader reader(100);
    reader.feed(Bytes{0, 0, 0, 0, 1, 0, 0, 0, 9});
    EXPECT_FALSE(reader.next());
    EXPECT_FALSE(reader.next()) << "what follows a broken frame is not trusted";
}

TEST(WireFraming, an_oversized_length_prefix_is_refused_before_the_payload_arrives) {
    FrameReader reader(100);
    reader.feed(Bytes{101, 0, 0, 0});
    const auto frame = reader.next();
    ASSERT_FALSE(frame);
    EXPECT_EQ(frame.error().code, Errc::invalid_argument);
    EXPECT_NE(frame.error().message.find("101"), std::string::npos);
    FrameReader other(100);
    other.feed(Bytes{0xFF, 0xFF, 0xFF, 0xFF});
    EXPECT_FALSE(other.next());
}

TEST(WireFraming, a_frame_of_exactly_the_maximum_size_is_accepted) {
    FrameReader reader(100);
    reader.feed(with_prefix(Bytes(100, 7)));
    const auto frame = reader.next();
    ASSERT_TRUE(frame);
    ASSERT_TRUE(frame->has_value());
    EXPECT_EQ((*frame)->size(), 100U);
}

TEST(WireFraming, the_frame_size_limit_can_change_between_two_buffered_frames) {
    FrameReader reader(10);
    Bytes stream = with_prefix(Bytes(10, 1));
    append_frame(stream, Bytes(50, 2));
    reader.feed(stream);
    ASSERT_TRUE(reader.next()->has_value());
    reader.set_frame_bytes_max(50);
    const auto second = reader.next();
    ASSERT_TRUE(second);
    EXPECT_EQ((*second)->size(), 50U);
}

TEST(WireFraming, a_long_stream_of_unaligned_reads_yields_every_frame) {
    FrameReader reader(1'000);
    Bytes stream;
    for (int i = 0; i < 10; ++i) {
        append_frame(stream, Bytes(900, 3));
    }
    // Never at a frame's end, so that something is always left over.
    std::size_t at = 0;
    std::size_t frames = 0;
    for (int round = 0; round < 2'000; ++round) {
        Bytes piece;
        for (int i = 0; i < 500; ++i) {
            piece.push_back(stream[at]);
            at = (at + 1) % stream.size();
        }
        reader.feed(piece);
        frames += all_frames(reader).size();
        ASSERT_LE(reader.buffered_bytes(), 1'004U);
    }
    EXPECT_EQ(frames, 2'000U * 500 / 904);
}

TEST(WireFraming, tiny_frames_that_arrive_after_their_prefix_cause_few_reallocations) {
    const Bytes frame = with_prefix(Bytes(17, 3));
    Bytes rest_and_next_prefix(17, 3);
    append_prefix(rest_and_next_prefix, 17);
    FrameReader reader(1'000'000);
    reader.feed(ByteView(frame).first(frame_prefix_bytes));
    int reallocations = 0;
    for (int i = 0; i < 3'000; ++i) {
        const std::size_t before = reader.allocated_bytes();
        reader.feed(rest_and_next_prefix);
        reallocations += reader.allocated_bytes() != before ? 1 : 0;
        ASSERT_EQ(all_frames(reader).size(), 1U);
    }
    EXPECT_LT(reallocations, 20);
}

RC_GTEST_PROP(WireFraming, the_buffer_is_bounded_by_the_bytes_received_and_by_the_size_of_the_frame, ()) {
    const auto chunk_bytes = *rc::gen::inRange<std::size_t>(1, 5'000);
    const Bytes stream = with_prefix(Bytes(*rc::gen::inRange<std::size_t>(20'000, 100'000), 3));
    FrameReader reader(1'000'000);
    for (std::size_t fed = 0; fed < stream.size();) {
        RC_ASSERT(all_frames(reader).empty());
        const ByteView chunk = ByteView(stream).subspan(fed, std::min(chunk_bytes, stream.size() - fed));
        reader.feed(chunk);
        fed += chunk.size();
        RC_ASSERT(reader.allocated_bytes() <= std::min(4 * fed, stream.size() + chunk_bytes));
    }
    RC_ASSERT(all_frames(reader).size() == 1U);
}

}  // namespace
}  // namespace loyal::wire
