#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "base/limits.h"
#include "tests/unit/wire/arbitrary.h"
#include "wire/codec.h"
#include "wire/loyal.pb.h"
#include "wire/message_costs.h"

namespace loyal::wire {
namespace {

using namespace test;

Result<ClientMessage> decode(const v1::ClientFrame& frame) {
    const std::string bytes = frame.SerializeAsString();
    return decode_client(view_of(bytes));
}

RC_GTEST_PROP(ClientMessageCodec, every_message_round_trips, ()) {
    const ClientMessage message = any_client_message();
    const auto decoded = decode_client(encode(message));
    RC_ASSERT(decoded.has_value());
    const bool unchanged = same(message, *decoded);
    RC_ASSERT(unchanged);
}

RC_GTEST_PROP(ClientMessageCodec, truncated_or_corrupted_frames_never_crash_the_decoder, ()) {
    Bytes bytes = encode(any_client_message());
    RC_PRE(!bytes.empty());
    const auto at = *rc::gen::inRange<std::size_t>(0, bytes.size());
    (void)decode_client(ByteView(bytes).first(at));
    bytes[at] = static_cast<std::uint8_t>(bytes[at] ^ *rc::gen::inRange<int>(1, 256));
    if (const auto decoded = decode_client(bytes)) {
        const auto again = decode_client(encode(*decoded));
        RC_ASSERT(again.has_value());
    }
}

TEST(ClientMessageCodec, a_truncated_submit_request_is_refused_with_an_error_that_names_the_message_type) {
    EXPECT_TRUE(rc::check([] {
        const Bytes good = encode(ClientMessage(Submit{any_envelope()}));
        v1::ClientFrame frame;
        RC_ASSERT(frame.ParseFromArray(good.data(), static_cast<int>(good.size())));
        frame.mutable_submit()->pop_back();
        const auto decoded = decode(frame);
        RC_ASSERT(!decoded.has_value());
        RC_ASSERT(decoded.error().message.rfind("SUBMIT", 0) == 0);
    }));
}

TEST(ClientMessageCodec, fields_beyond_their_limits_are_refused) {
    v1::ClientFrame frame;
    frame.set_submit(std::string(limits::envelope_bytes_max + 1, 'x'));
    EXPECT_FALSE(decode(frame));
    frame.mutable_control()->set_command(std::string(limits::control_command_bytes_max, 'x'));
    EXPECT_TRUE(decode(frame));
    frame.mutable_control()->set_command(std::string(limits::control_command_bytes_max + 1, 'x'));
    EXPECT_FALSE(decode(frame));
    const Bytes query = kvstore::encode_query(kvstore::Range{{'k'}, {}, 0, false, false, false});
    frame.mutable_read()->set_query(string_of(query));
    EXPECT_TRUE(decode(frame));
    frame.mutable_read()->set_min_executed(limits::height_max + 1);
    EXPECT_FALSE(decode(frame));
    frame.mutable_read()->set_min_executed(0);
    frame.mutable_read()->set_query("");
    EXPECT_FALSE(decode(frame));
}

RC_GTEST_PROP(ClientMessageCodec, the_first_bytes_of_a_frame_distinguish_submit_requests_from_all_other_messages, ()) {
    const ClientMessage message = any_client_message();
    RC_ASSERT(begins_as_submit(encode(message)) == std::holds_alternative<Submit>(message));
}

RC_GTEST_PROP(ClientMessageCodec, counting_the_operations_in_a_malformed_request_returns_the_allowed_maximum, ()) {
    const Submit first{any_envelope()}, second{any_envelope()};
    Bytes frame = encode(ClientMessage(first));
    RC_ASSERT(submitted_operations(frame) == first.envelope.count);
    const auto cut = *rc::gen::inRange<std::size_t>(0, frame.size());
    RC_ASSERT(submitted_operations(ByteView(frame).first(cut)) == limits::envelope_ops_max);
    const Bytes more = encode(ClientMessage(second));  // Protobuf keeps the last value of a field.
    frame.insert(frame.end(), more.begin(), more.end());
    RC_ASSERT(submitted_operations(frame) == limits::envelope_ops_max);
}

TEST(ClientMessageCodec, a_frame_that_hides_a_submit_request_behind_a_read_request_is_refused) {
    const Bytes query = kvstore::encode_query(kvstore::Range{{'k'}, {}, 0, false, false, false});
    EXPECT_TRUE(rc::check([&query] {
        Bytes both = encode(ClientMessage(Read{1, *kvstore::decode_query(query), {}, true, false}));
        const Bytes envelope = encode(ClientMessage(Submit{any_envelope()}));
        both.insert(both.end(), envelope.begin(), envelope.end());
        RC_ASSERT(!begins_as_submit(both));
        const auto decoded = decode_client(both);
        RC_ASSERT(!decoded.has_value());
        RC_ASSERT(decoded.error().message.find("more than one message") != std::string::npos);
    }));
}

TEST(ClientMessageCodec, a_frame_over_the_limit_is_refused) {
    const Bytes bytes(limits::frame_bytes_max + 1, 0);
    EXPECT_FALSE(decode_client(bytes));
    EXPECT_FALSE(decode_replica(bytes));
    EXPECT_FALSE(decode_peer(context(), bytes));
}

TEST(ClientMessageCodec, the_decode_error_for_an_oversized_key_states_its_size_and_the_limit) {
    v1::ClientFrame frame;
    const auto why = [&] {
        const auto decoded = decode(frame);
        return decoded ? "" : decoded.error().message;
    };
    frame.mutable_state_proof_ask()->set_nonce(1);
    EXPECT_EQ(why(), "STATE-PROOF-ASK: the key is empty");
    frame.mutable_state_proof_ask()->set_key(std::string(limits::tree_key_bytes_max + 1, 'k'));
    EXPECT_EQ(why(), "STATE-PROOF-ASK: the key size in bytes is 4097, but the limit is 4096");
    frame.mutable_watch()->set_end(std::string(limits::tree_key_bytes_max + 1, 'k'));
    EXPECT_EQ(why(), "WATCH: the size of the range end in bytes is 4097, but the limit is 4096");
    frame.mutable_watch()->set_begin(std::string(limits::tree_key_bytes_max + 1, 'k'));
    EXPECT_EQ(why(), "WATCH: the key size in bytes is 4097, but the limit is 4096");
}

}  // namespace
}  // namespace loyal::wire
