#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <set>

#include "base/limits.h"
#include "tests/unit/wire/arbitrary.h"
#include "wire/codec.h"
#include "wire/loyal.pb.h"

namespace loyal::wire {
namespace {

using namespace test;

Result<ReplicaMessage> decode(const v1::ReplicaFrame& frame) {
    const std::string bytes = frame.SerializeAsString();
    return decode_replica(view_of(bytes));
}

TEST(ReplicaResponseCodec, the_reply_flag_that_asks_the_client_for_a_copy_of_its_next_request_is_encoded_only_if_set) {
    Reply reply;
    reply.view = consensus::View(3);
    EXPECT_EQ(to_hex(encode(ReplicaMessage(reply))), "32021803");
    reply.wants_copy = true;
    EXPECT_EQ(to_hex(encode(ReplicaMessage(reply))), "320418033001");
    reply.outcomes.resize(limits::envelope_ops_max + 1);
    const std::vector<Bytes> frames = encode_frames(reply);
    ASSERT_EQ(frames.size(), 2U);
    EXPECT_TRUE(std::get<Reply>(decode_replica(frames[0]).value()).wants_copy) << "a split reply keeps the field";
}

RC_GTEST_PROP(ReplicaResponseCodec, every_message_round_trips, ()) {
    const ReplicaMessage message = any_replica_message();
    const auto decoded = decode_replica(encode(message));
    RC_ASSERT(decoded.has_value());
    const bool unchanged = same(message, *decoded);
    RC_ASSERT(unchanged);
}

RC_GTEST_PROP(ReplicaResponseCodec, truncated_or_corrupted_frames_never_crash_the_decoder, ()) {
    Bytes bytes = encode(any_replica_message());
    RC_PRE(!bytes.empty());
    const auto at = *rc::gen::inRange<std::size_t>(0, bytes.size());
    (void)decode_replica(ByteView(bytes).first(at));
    bytes[at] = static_cast<std::uint8_t>(bytes[at] ^ *rc::gen::inRange<int>(1, 256));
    if (const auto decoded = decode_replica(bytes)) {
        const auto again = decode_replica(encode(*decoded));
        RC_ASSERT(again.has_value());
    }
}

// What a client may ask for at once is more than a frame holds; nothing of it gets lost but the bulk.
RC_GTEST_PROP(ReplicaResponseCodec, a_large_reply_is_split_into_frames_that_each_fit_the_size_limit, ()) {
    Reply reply{any_replica(), consensus::SessionId(5), any_view(), consensus::Hlc(9), {}};
    const auto count = *rc::gen::inRange<std::uint64_t>(0, 20);
    for (std::uint64_t seq = 1; seq <= count; ++seq) {
        kvstore::Outcome outcome = any_outcome();
        outcome.seq = consensus::Seq(seq);
        outcome.result.resize(*rc::gen::inRange<std::size_t>(0, 3000));
        reply.outcomes.push_back({outcome.seq, outcome, kvstore::outcome_digest(outcome)});
    }
    constexpr std::size_t frame_max = 2048;
    std::set<std::uint64_t> seen;
    for (const Bytes& frame : encode_frames(ReplicaMessage(reply), frame_max)) {
        RC_ASSERT(frame.size() <= frame_max);
        const auto part = decode_replica(frame);
        RC_ASSERT(part.has_value());
        for (const OutcomeReply& each : std::get<Reply>(*part).outcomes) {
            const bool first = seen.insert(each.seq.value).second;
            RC_ASSERT(first);
            const OutcomeReply& original = reply.outcomes[each.seq.value - 1];
            RC_ASSERT(each.digest == original.digest);
            if (original.outcome->result.size() < 1500) {
                const bool whole = each.outcome == original.outcome;
                RC_ASSERT(whole);
            }
        }
    }
    RC_ASSERT(seen.size() == reply.outcomes.size());
}

TEST(ReplicaResponseCodec, a_large_read_result_is_encoded_as_protobuf_expects) {
    for (const std::size_t size : {2'047U, 2'048U, 16'383U, 16'384U, 2'097'152U}) {
        ReadReply reply;
        reply.nonce = size;
        reply.digest = crypto::digest_of("read", view_of("x"));
        reply.result = Bytes(size, 7);
        reply.result->back() = 8;
        const auto decoded = decode_replica(encode(ReplicaMessage(reply)));
        ASSERT_TRUE(decoded);
        EXPECT_EQ(std::get<ReadReply>(*decoded).nonce, size);
        EXPECT_EQ(std::get<ReadReply>(*decoded).digest, reply.digest);
        EXPECT_TRUE(std::get<ReadReply>(*decoded).result == reply.result);
    }
}

// The decoder copies a large result itself if it is the last field. Its output must not depend on that.
TEST(ReplicaResponseCodec, a_large_read_result_is_decoded_as_protobuf_would_in_any_layout) {
    const auto field = [](char tag, const std::string& value) {
        v1::ReadReply only_result;
        only_result.set_result(value);
        return tag + only_result.SerializeAsString().substr(1);
    };
    v1::ReadReply reply;
    reply.set_digest(std::string(32, 'd'));
    const std::string without_flag = reply.SerializeAsString();
    reply.set_has_result(true);
    const std::string head = reply.SerializeAsString(), large(3'000, 'r'), revision = "\x30\x07";
    const auto result = [&](const std::string& value) {
        return field(v1::ReadReply::kResultFieldNumber << 3 | 2, value);
    };
    const auto frame = [&](const std::string& value) {
        return field(v1::ReplicaFrame::kReadReplyFieldNumber << 3 | 2, value);
    };
    const std::string usual = frame(head + revision + result(large));
    for (const std::string& layout :
         {usual, frame(head + result(large) + revision), frame(head + revision + result("first") + result(large)),
          frame(head + revision + result(large + "first") + result(large)),
          frame(revision) + frame(head + result(large)), frame(head + result(large)) + frame(revision)}) {
        const auto decoded = decode_replica(view_of(layout));
        ASSERT_TRUE(decoded);
        EXPECT_EQ(std::get<ReadReply>(*decoded).revision.value, 7U);
        EXPECT_TRUE(std::get<ReadReply>(*decoded).result == bytes_of(large));
    }
    for (const std::string& invalid :
         {usual.substr(0, usual.size() - 1), usual + "x", frame(without_flag + result(large)), frame(result(large)),
          frame("\x20\x01" + result(large)), frame(head + result(large).substr(0, 2'500))}) {
        EXPECT_FALSE(decode_replica(view_of(invalid)));
    }
}

TEST(ReplicaResponseCodec, a_read_result_too_large_for_a_frame_is_replaced_by_its_digest) {
    ReadReply reply;
    reply.digest = crypto::digest_of("read", view_of("x"));
    reply.result = Bytes(limits::frame_bytes_max, 7);
    const auto frames = encode_frames(ReplicaMessage(reply));
    ASSERT_EQ(frames.size(), 1U);
    const auto decoded = decode_replica(frames.front());
    ASSERT_TRUE(decoded);
    EXPECT_FALSE(std::get<ReadReply>(*decoded).result);
    EXPECT_EQ(std::get<ReadReply>(*decoded).digest, reply.digest);
}

TEST(ReplicaResponseCodec, a_reply_with_more_results_than_the_maximum_number_of_operations_per_request_is_refused) {
    v1::ReplicaFrame frame;
    for (std::size_t i = 0; i < limits::envelope_ops_max; ++i) {
        frame.mutable_reply()->add_outcomes()->set_digest(std::string(32, 'd'));
    }
    EXPECT_TRUE(decode(frame));
    frame.mutable_reply()->add_outcomes()->set_digest(std::string(32, 'd'));
    EXPECT_FALSE(decode(frame));
}

TEST(ReplicaResponseCodec, fields_beyond_their_limits_are_refused) {
    v1::ReplicaFrame frame;
    frame.mutable_welcome()->set_replica(limits::replicas_max);
    EXPECT_FALSE(decode(frame));
    frame.mutable_welcome()->set_replica(0);
    frame.mutable_welcome()->set_view(limits::view_max + 1);
    EXPECT_FALSE(decode(frame));
    frame.mutable_refusal()->set_code(0);
    EXPECT_FALSE(decode(frame));
    frame.mutable_refusal()->set_code(10);
    EXPECT_FALSE(decode(frame));
    frame.mutable_refusal()->set_code(9);
    EXPECT_TRUE(decode(frame));
    frame.mutable_refusal()->set_why(std::string(513, 'w'));
    EXPECT_FALSE(decode(frame));
    frame.mutable_reply()->add_outcomes()->set_digest(std::string(31, 'd'));
    EXPECT_FALSE(decode(frame));
    frame.mutable_reply()->mutable_outcomes(0)->set_digest(std::string(32, 'd'));
    frame.mutable_reply()->mutable_outcomes(0)->mutable_outcome()->set_status(99);
    EXPECT_FALSE(decode(frame));
    frame.mutable_status_reply()->set_json(std::string((256U << 10U) + 1, 'j'));
    EXPECT_FALSE(decode(frame));
    frame.mutable_control_reply()->set_text(std::string(limits::control_text_bytes_max + 1, 'f'));
    EXPECT_FALSE(decode(frame));
    frame.mutable_read_reply()->set_digest(std::string(32, 'd'));
    EXPECT_TRUE(decode(frame));
    frame.mutable_read_reply()->set_result("hidden");
    EXPECT_FALSE(decode(frame));
}

TEST(ReplicaResponseCodec, an_overlong_error_message_is_truncated_when_encoded) {
    const Refusal refusal{consensus::ReplicaIndex(1), RefusalCode::busy, false, {}, 1, std::string(5'000, 'w')};
    const auto decoded = decode_replica(encode(ReplicaMessage(refusal)));
    ASSERT_TRUE(decoded) << decoded.error().message;
    EXPECT_EQ(std::get<Refusal>(*decoded).why.size(), 512U);
}

}  // namespace
}  // namespace loyal::wire
