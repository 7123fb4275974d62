#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "base/limits.h"
#include "tests/unit/wire/arbitrary.h"
#include "wire/codec.h"
#include "wire/fragments.h"
#include "wire/loyal.pb.h"

namespace loyal::wire {
namespace {

using namespace test;
using namespace consensus;

std::string serialized(const v1::PeerFrame& frame) {
    return frame.SerializeAsString();
}
Result<PeerMessage> decode(const v1::PeerFrame& frame) {
    const std::string bytes = serialized(frame);
    return decode_peer(context(), view_of(bytes));
}

RC_GTEST_PROP(PeerMessageCodec, every_message_round_trips, ()) {
    const PeerMessage message = any_peer_message();
    RC_TAG(std::string(name_of(message)));
    const auto decoded = decode_peer(context(), encode(message));
    RC_ASSERT(decoded.has_value());
    const bool unchanged = same(message, *decoded);
    RC_ASSERT(unchanged);
}

RC_GTEST_PROP(PeerMessageCodec, a_truncated_frame_never_crashes_the_decoder, ()) {
    const Bytes whole = encode(any_peer_message());
    const auto size = *rc::gen::inRange<std::size_t>(0, whole.size());
    const auto decoded = decode_peer(context(), ByteView(whole).first(size));
    if (decoded) {
        // A prefix that ends between two Protobuf fields may be a message by itself; then it is one in full.
        const auto again = decode_peer(context(), encode(*decoded));
        RC_ASSERT(again.has_value());
    }
}

RC_GTEST_PROP(PeerMessageCodec, a_changed_byte_never_crashes_the_decoder, ()) {
    Bytes bytes = encode(any_peer_message());
    RC_PRE(!bytes.empty());
    const auto at = *rc::gen::inRange<std::size_t>(0, bytes.size());
    bytes[at] = static_cast<std::uint8_t>(bytes[at] ^ *rc::gen::inRange<int>(1, 256));
    const auto decoded = decode_peer(context(), bytes);
    if (decoded) {
        const auto again = decode_peer(context(), encode(*decoded));
        RC_ASSERT(again.has_value());
    }
}

RC_GTEST_PROP(PeerMessageCodec, garbage_never_crashes, (const std::vector<std::uint8_t>& garbage)) {
    (void)decode_peer(context(), garbage);
}

TEST(PeerMessageCodec, the_requests_of_a_decoded_block_point_into_the_block_body_instead_of_being_copied) {
    EXPECT_TRUE(rc::check([] {
        const BlockPtr block = any_block();
        const auto decoded = decode_peer(context(), encode(PeerMessage(Propose{block, Height(0)})));
        RC_ASSERT(decoded.has_value());
        const BlockPtr& got = std::get<Propose>(*decoded).block;
        for (const Envelope& envelope : got->envelopes) {
            const bool inside = envelope.bytes.data() >= got->body->data() &&
                                envelope.bytes.data() + envelope.bytes.size() <= got->body->data() + got->body->size();
            RC_ASSERT(inside);
        }
    }));
}

TEST(PeerMessageCodec, unknown_fields_are_ignored) {
    v1::PeerFrame frame;
    frame.mutable_heartbeat()->set_committed(7);
    std::string bytes = serialized(frame);
    bytes += std::string("\xF2\x3F\x03xyz", 6);  // field 1022, 3 bytes
    const auto decoded = decode_peer(context(), view_of(bytes));
    ASSERT_TRUE(decoded) << decoded.error().message;
    EXPECT_EQ(std::get<Heartbeat>(*decoded).committed, Height(7));
}

RC_GTEST_PROP(PeerMessageCodec, advertising_fragmentation_support_in_a_frame_does_not_change_its_decoded_message, ()) {
    const PeerMessage message = any_peer_message();
    const std::string bytes = string_of(encode(message)) + string_of(fragments_offer());
    v1::PeerFrame frame;
    RC_ASSERT(frame.ParseFromString(bytes) && frame.offer() == "loyal-frag1");
    const auto decoded = decode_peer(context(), view_of(bytes));
    const bool unchanged = decoded && same(message, *decoded);
    RC_ASSERT(unchanged);
}

// Release 0.3.0 removes only the offer, and then classifies and decodes the rest.
RC_GTEST_PROP(PeerMessageCodec, a_message_decodes_the_same_with_or_without_a_trailing_sender_process_id, ()) {
    const PeerMessage message = any_peer_message();
    const std::string bytes = string_of(encode(message)) + string_of(process_field(0x3132333435363738));
    v1::PeerFrame frame;
    RC_ASSERT(frame.ParseFromString(bytes) && frame.process() == "loyal-proc12345678");
    const auto decoded = decode_peer(context(), view_of(bytes));
    const bool unchanged = decoded && same(message, *decoded);
    RC_ASSERT(unchanged);
}

TEST(PeerMessageCodec, a_clock_probe_with_a_process_id_is_still_small_enough_to_be_sent_with_control_priority) {
    const std::size_t bytes = encode(ClockProbe{UINT64_MAX, 0}).size() + process_field(1).size();
    EXPECT_EQ(send_class_of(PeerFrameKind::clock_probe, bytes), SendClass::control);
}

TEST(PeerMessageCodec, a_frame_with_two_messages_of_different_priority_classes_is_refused) {
    const std::string bytes = string_of(encode(Heartbeat{})) + string_of(encode(ClockProbe{1, 1'000}));
    EXPECT_FALSE(decode_peer(context(), view_of(bytes)));
}

TEST(PeerMessageCodec, a_heartbeat_is_refused_unless_its_proposed_block_id_is_empty_or_32_bytes_long) {
    v1::PeerFrame frame;
    for (const std::size_t size : {0U, 1U, 31U, 32U, 33U}) {
        frame.mutable_heartbeat()->set_proposed(std::string(size, 'x'));
        EXPECT_EQ(decode(frame).has_value(), size == 0 || size == 32) << size;
    }
}

TEST(PeerMessageCodec, a_clock_probe_with_more_than_the_maximum_padding_is_refused) {
    EXPECT_TRUE(decode_peer(context(), encode(ClockProbe{1, ClockProbe::padding_bytes_max})));
    EXPECT_FALSE(decode_peer(context(), encode(ClockProbe{1, ClockProbe::padding_bytes_max + 1})));
    EXPECT_LT(encode(ClockProbe{1, UINT32_MAX}).size(), ClockProbe::padding_bytes_max + 100);
    const Bytes plain = encode(ClockProbe{UINT64_MAX});
    EXPECT_EQ(send_class_of(kind_of(plain), plain.size()), SendClass::control);
}

// The expected bytes are those of the releases that lack these fields.
TEST(PeerMessageCodec, messages_that_leave_newer_fields_unset_are_encoded_exactly_as_in_older_releases) {
    EXPECT_EQ(to_hex(encode(Heartbeat{View(3), View(4), Height(38), Height(40)})), "6a080803100418262028");
    EXPECT_EQ(to_hex(encode(Fetch{Fetch::What::committed, Height(12), {}})), "52040801100c");
    EXPECT_EQ(to_hex(encode(ClockProbe{7})), "b201020807");
}

TEST(PeerMessageCodec, a_frame_without_a_message_is_refused) {
    const auto empty = decode_peer(context(), {});
    ASSERT_FALSE(empty);
    EXPECT_EQ(empty.error().code, Errc::invalid_argument);
    const std::string unknown("\xF2\x3F\x03xyz", 6);
    EXPECT_FALSE(decode_peer(context(), view_of(unknown)));
}

TEST(PeerMessageCodec, views_and_heights_out_of_range_are_refused) {
    v1::PeerFrame frame;
    frame.mutable_heartbeat()->set_entered(limits::view_max + 1);
    EXPECT_FALSE(decode(frame));
    frame.mutable_heartbeat()->set_entered(limits::view_max);
    EXPECT_TRUE(decode(frame));
    frame.mutable_heartbeat()->set_prepared(limits::height_max + 1);
    EXPECT_FALSE(decode(frame));
    v1::PeerFrame vote;
    vote.mutable_pre_vote()->set_new_view(limits::view_max + 1);
    EXPECT_FALSE(decode(vote));
}

TEST(PeerMessageCodec, a_fetch_request_with_too_many_block_ids_a_truncated_id_or_an_unknown_kind_is_refused) {
    v1::PeerFrame frame;
    v1::Fetch& fetch = *frame.mutable_fetch();
    fetch.set_what(2);
    fetch.set_ids(std::string(32 * 2 * limits::window_max, 'x'));
    EXPECT_TRUE(decode(frame));
    fetch.mutable_ids()->append(32, 'x');
    EXPECT_FALSE(decode(frame));
    fetch.set_ids(std::string(33, 'x'));
    EXPECT_FALSE(decode(frame));
    fetch.set_ids("");
    fetch.set_what(4);
    EXPECT_FALSE(decode(frame));
    fetch.set_what(0);
    EXPECT_FALSE(decode(frame));
}

TEST(PeerMessageCodec, a_block_whose_body_does_not_match_its_header_is_refused) {
    EXPECT_TRUE(rc::check([] {
        const Bytes good = encode(PeerMessage(Propose{any_block(), Height(0)}));
        v1::PeerFrame frame;
        RC_ASSERT(frame.ParseFromArray(good.data(), static_cast<int>(good.size())));
        frame.mutable_propose()->mutable_block()->mutable_body()->push_back('\0');
        RC_ASSERT(!decode(frame).has_value());
        RC_ASSERT(frame.ParseFromArray(good.data(), static_cast<int>(good.size())));
        frame.mutable_propose()->mutable_block()->mutable_signature()->pop_back();
        RC_ASSERT(!decode(frame).has_value());
        RC_ASSERT(frame.ParseFromArray(good.data(), static_cast<int>(good.size())));
        frame.mutable_propose()->mutable_block()->mutable_header()->push_back('\0');
        RC_ASSERT(!decode(frame).has_value());
    }));
}

TEST(PeerMessageCodec, a_forwarded_client_request_over_the_size_limit_is_refused) {
    v1::PeerFrame frame;
    frame.set_relay(std::string(limits::envelope_bytes_max + 1, 'x'));
    const auto decoded = decode(frame);
    ASSERT_FALSE(decoded);
    EXPECT_NE(decoded.error().message.find("too large"), std::string::npos);
}

TEST(PeerMessageCodec, a_vote_with_trailing_bytes_is_refused) {
    EXPECT_TRUE(rc::check([] {
        const Bytes good = encode(PeerMessage(any_vote()));
        v1::PeerFrame frame;
        RC_ASSERT(frame.ParseFromArray(good.data(), static_cast<int>(good.size())));
        frame.mutable_vote()->push_back('\0');
        RC_ASSERT(!decode(frame).has_value());
    }));
}

TEST(PeerMessageCodec, errors_name_the_field_and_its_limit) {
    v1::PeerFrame frame;
    const auto why = [&] {
        const auto decoded = decode(frame);
        return decoded ? "" : decoded.error().message;
    };
    v1::StateRequest& request = *frame.mutable_state_request();
    request.set_checkpoint(limits::height_max + 1);
    EXPECT_TRUE(why().starts_with("STATE-REQUEST: the checkpoint height is"));
    request.set_checkpoint(1);
    EXPECT_EQ(why(), "STATE-REQUEST: unknown state part 0");
    request.set_part(1);
    request.set_index(65536);
    EXPECT_EQ(why(), "STATE-REQUEST: the index is 65536, but the limit is 65535");
    request.set_index(65535);
    request.set_count(65);
    EXPECT_EQ(why(), "STATE-REQUEST: the number of buckets is 65, but the limit is 64");
    request.set_count(2);
    EXPECT_EQ(why(), "STATE-REQUEST: the last bucket index is 65536, but the limit is 65535");
    request.set_names(std::string(17, 'x'));
    EXPECT_TRUE(why().ends_with("17 bytes is not a multiple of 16"));
    request.set_names(std::string(16 * (limits::state_names_max + 1), 'x'));
    EXPECT_EQ(why(), "STATE-REQUEST: the number of record names is 1025, but the limit is 1024");
}

}  // namespace
}  // namespace loyal::wire
