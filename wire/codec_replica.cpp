// Encodes and decodes the messages that a replica sends to a client.
#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <array>
#include <numeric>

#include "kvstore/operation/encrypted_prefixes.h"
#include "wire/codec.h"
#include "wire/codec_numbers.h"
#include "wire/codec_recovery.h"
#include "wire/codec_support.h"
#include "wire/codec_watch.h"

namespace loyal::wire {

namespace {

using namespace detail;
using consensus::Seq;

constexpr std::size_t why_bytes_max = 512;
constexpr std::size_t status_bytes_max = 256U << 10U;
// Upper bounds for the encoded size of an OutcomeReply or ReadReply without its result, and of a Reply without its
// outcomes. They cover the numeric fields (at most 11 bytes each), a digest, tags and lengths.
constexpr std::size_t outcome_overhead_bytes = 192;
constexpr std::size_t reply_overhead_bytes = 128;

constexpr std::size_t large_result_bytes = 2048;
constexpr std::uint32_t read_reply_tag = v1::ReplicaFrame::kReadReplyFieldNumber << 3U | 2U;
constexpr std::uint32_t result_tag = v1::ReadReply::kResultFieldNumber << 3U | 2U;

// ---- Encoding

void fill(v1::OutcomeReply& out, const OutcomeReply& reply) {
    out.set_seq(reply.seq.value);
    assign(out.mutable_digest(), reply.digest.bytes);
    if (!reply.outcome) {
        return;
    }
    v1::Outcome& outcome = *out.mutable_outcome();
    put_numbers(outcome, *reply.outcome);
    outcome.set_status(static_cast<std::uint32_t>(reply.outcome->status));
    if (!reply.outcome->result.empty()) {
        assign(outcome.mutable_result(), reply.outcome->result);
    }
}

void fill(v1::ReplicaFrame& out, const Welcome& message) {
    put_numbers(*out.mutable_welcome(), message);
    assign(out.mutable_welcome()->mutable_encrypted_prefixes(), message.encrypted_prefixes);
}

void fill(v1::ReplicaFrame& out, const Reply& message) {
    v1::Reply& reply = *out.mutable_reply();
    put_numbers(reply, message);
    for (const OutcomeReply& each : message.outcomes) {
        fill(*reply.add_outcomes(), each);
    }
}

void fill(v1::ReplicaFrame& out, const Refusal& message) {
    v1::Refusal& refusal = *out.mutable_refusal();
    put_numbers(refusal, message);
    refusal.set_code(static_cast<std::uint32_t>(message.code));
    refusal.set_why(message.why.substr(0, why_bytes_max));
}

void fill_all_but_result(v1::ReadReply& reply, const ReadReply& message) {
    put_numbers(reply, message);
    assign(reply.mutable_digest(), message.digest.bytes);
    reply.set_has_result(message.result.has_value());
}

void fill(v1::ReplicaFrame& out, const ReadReply& message) {
    fill_all_but_result(*out.mutable_read_reply(), message);
    if (message.result) {
        assign(out.mutable_read_reply()->mutable_result(), *message.result);
    }
}

void append_field_head(Bytes& out, std::uint32_t tag, std::size_t size) {
    using google::protobuf::io::CodedOutputStream;
    std::array<std::uint8_t, 10> head{};
    std::uint8_t* end = CodedOutputStream::WriteVarint32ToArray(static_cast<std::uint32_t>(size),
                                                                CodedOutputStream::WriteTagToArray(tag, head.data()));
    out.insert(out.end(), head.data(), end);
}

// Appends the result as the last field, so that it is copied once instead of twice into a zeroed buffer.
Bytes encode_with_large_result(const ReadReply& message) {
    v1::ReadReply reply;
    fill_all_but_result(reply, message);
    Bytes head = serialize(reply);
    append_field_head(head, result_tag, message.result->size());
    Bytes frame;
    frame.reserve(10 + head.size() + message.result->size());
    append_field_head(frame, read_reply_tag, head.size() + message.result->size());
    frame.insert(frame.end(), head.begin(), head.end());
    frame.insert(frame.end(), message.result->begin(), message.result->end());
    return frame;
}

void fill(v1::ReplicaFrame& out, const StatusReply& message) {
    out.mutable_status_reply()->set_nonce(message.nonce);
    out.mutable_status_reply()->set_json(message.json.substr(0, status_bytes_max));
}

void fill(v1::ReplicaFrame& out, const ControlReply& message) {
    out.mutable_control_reply()->set_nonce(message.nonce);
    out.mutable_control_reply()->set_text(message.text.substr(0, limits::control_text_bytes_max));
}

void fill(v1::ReplicaFrame& out, const CheckpointAnswer& message) {
    v1::CheckpointAnswer& answer = *out.mutable_checkpoint_answer();
    put_numbers(answer, message);
    if (message.proof) {
        assign(answer.mutable_proof(), consensus::encode_checkpoint_proof(*message.proof));
    }
    if (message.snapshot) {
        assign(answer.mutable_snapshot(), kvstore::encode_snapshot_proof(*message.snapshot));
    }
}

void fill(v1::ReplicaFrame& out, const StateAnswer& message) {
    out.mutable_state_answer()->set_nonce(message.nonce);
    detail::fill(*out.mutable_state_answer()->mutable_chunk(), message.chunk);
}

void fill(v1::ReplicaFrame& out, const ReceiptAnswer& message) {
    v1::ReceiptAnswer& answer = *out.mutable_receipt_answer();
    answer.set_nonce(message.nonce);
    assign(answer.mutable_receipt(), kvstore::encode_receipt(message.receipt));
    assign(answer.mutable_signature(), message.signature.bytes);
}

void fill(v1::ReplicaFrame& out, const StateProofAnswer& message) {
    v1::StateProofAnswer& answer = *out.mutable_state_proof_answer();
    answer.set_nonce(message.nonce);
    if (message.page) {
        assign(answer.mutable_page(), kvstore::encode_range_proof(*message.page));
    } else if (message.gap) {
        assign(answer.mutable_gap(), kvstore::gap_content(message.gap->statement));
        assign(answer.mutable_signature(), message.gap->signature.bytes);
    } else {
        assign(answer.mutable_proof(), kvstore::encode_state_proof(message.proof));
    }
}

// ---- Decoding

Result<OutcomeReply> outcome_from(const v1::OutcomeReply& in) {
    OutcomeReply reply;
    reply.seq = Seq(in.seq());
    if (!fixed_bytes(in.digest(), reply.digest)) {
        return malformed("REPLY", "a digest that is not 32 bytes");
    }
    if (!in.has_outcome()) {
        return reply;
    }
    const v1::Outcome& outcome = in.outcome();
    if (outcome.status() > 0xFF || !kvstore::is_status(static_cast<std::uint8_t>(outcome.status()))) {
        return malformed("REPLY", "an unknown status");
    }
    reply.outcome = TRY(numbers_from<Outcome>("REPLY", outcome));
    reply.outcome->seq = reply.seq;
    reply.outcome->status = static_cast<kvstore::Status>(outcome.status());
    reply.outcome->result = owned(outcome.result());
    return reply;
}

Result<ReplicaMessage> reply_from(const v1::Reply& in) {
    Reply reply = TRY(numbers_from<Reply>("REPLY", in));
    if (static_cast<std::size_t>(in.outcomes_size()) > limits::envelope_ops_max) {
        return malformed("REPLY", std::to_string(in.outcomes_size()) + " outcomes exceed the limit");
    }
    reply.outcomes.reserve(static_cast<std::size_t>(in.outcomes_size()));
    for (const v1::OutcomeReply& each : in.outcomes()) {
        OutcomeReply outcome = TRY(outcome_from(each));
        reply.outcomes.push_back(std::move(outcome));
    }
    return reply;
}

Result<ReplicaMessage> welcome_from(const v1::Welcome& in) {
    Welcome welcome = TRY(numbers_from<Welcome>("WELCOME", in));
    if (in.encrypted_prefixes().size() > kvstore::encrypted_list_bytes_max) {
        return malformed("WELCOME", "the list of encrypted prefixes is too long");
    }
    welcome.encrypted_prefixes = bytes_of(in.encrypted_prefixes());
    return welcome;
}

Result<ReplicaMessage> refusal_from(const v1::Refusal& in) {
    Refusal refusal = TRY(numbers_from<Refusal>("REFUSAL", in));
    if (in.code() < static_cast<std::uint32_t>(RefusalCode::busy) ||
        in.code() > static_cast<std::uint32_t>(RefusalCode::starting)) {
        return malformed("REFUSAL", "an unknown code");
    }
    if (in.why().size() > why_bytes_max) {
        return malformed("REFUSAL", "reason text is too long: " + std::to_string(in.why().size()) + " bytes");
    }
    refusal.code = static_cast<RefusalCode>(in.code());
    refusal.why = in.why();
    return refusal;
}

Result<ReplicaMessage> read_reply_from(const v1::ReadReply& in) {
    ReadReply reply = TRY(numbers_from<ReadReply>("READ-REPLY", in));
    if (!fixed_bytes(in.digest(), reply.digest)) {
        return malformed("READ-REPLY", "a digest that is not 32 bytes");
    }
    if (!in.has_result() && !in.result().empty()) {
        return malformed("READ-REPLY", "contains a result although has_result is false");
    }
    if (in.has_result()) {
        reply.result = owned(in.result());
    }
    return reply;
}

// Decodes a frame with the layout of encode_with_large_result(), and copies its result once instead of twice. Returns
// nullopt for any other frame, even a valid one.
std::optional<Result<ReplicaMessage>> decode_with_large_result(ByteView frame) {
    const auto whole = split_last_field(frame, read_reply_tag);
    const auto parts = whole && whole->before.empty() ? split_last_field(whole->value, result_tag) : std::nullopt;
    v1::ReadReply head;
    if (!parts || !parse(head, parts->before, "replica frame") || !head.has_result()) {
        return std::nullopt;
    }
    return read_reply_from(head).transform([&](ReplicaMessage&& message) {
        std::get<ReadReply>(message).result.emplace(parts->value.begin(), parts->value.end());
        return std::move(message);
    });
}

Result<ReplicaMessage> status_reply_from(const v1::StatusReply& in) {
    if (in.json().size() > status_bytes_max) {
        return malformed("STATUS-REPLY", std::to_string(in.json().size()) + " bytes exceed the limit");
    }
    return StatusReply{in.nonce(), in.json()};
}

Result<ReplicaMessage> control_reply_from(const v1::ControlReply& in) {
    if (in.text().size() > limits::control_text_bytes_max) {
        return malformed("CONTROL-REPLY", "text is too long: " + std::to_string(in.text().size()) + " bytes");
    }
    return ControlReply{in.nonce(), in.text()};
}

Result<ReplicaMessage> checkpoint_answer_from(const v1::CheckpointAnswer& in) {
    CheckpointAnswer answer = TRY(numbers_from<CheckpointAnswer>("CHECKPOINT-ANSWER", in));
    if (!in.proof().empty()) {
        answer.proof = TRY(part_of("CHECKPOINT-ANSWER", consensus::decode_checkpoint_proof(view(in.proof()))));
    }
    if (!in.snapshot().empty()) {
        answer.snapshot = TRY(part_of("CHECKPOINT-ANSWER", kvstore::decode_snapshot_proof(view(in.snapshot()))));
    }
    return answer;
}

Result<ReplicaMessage> state_answer_from(const v1::StateAnswer& in) {
    StateAnswer answer{in.nonce(), {}};
    answer.chunk = TRY(state_chunk_from(in.chunk()));
    return answer;
}

Result<ReplicaMessage> receipt_answer_from(const v1::ReceiptAnswer& in) {
    ReceiptAnswer answer{in.nonce(), {}, {}};
    answer.receipt = TRY(part_of("RECEIPT", kvstore::decode_receipt(view(in.receipt()))));
    if (!fixed_bytes(in.signature(), answer.signature)) {
        return malformed("RECEIPT", "a signature that is not 64 bytes");
    }
    return answer;
}

Result<ReplicaMessage> state_proof_answer_from(const v1::StateProofAnswer& in) {
    StateProofAnswer answer{in.nonce(), {}};
    if (int{!in.proof().empty()} + int{!in.page().empty()} + int{!in.gap().empty()} > 1) {
        return malformed("STATE-PROOF", "contains more than one of a proof, a page and a gap");
    }
    if (!in.page().empty()) {
        answer.page = TRY(part_of("STATE-PROOF", kvstore::decode_range_proof(view(in.page()))));
    } else if (!in.gap().empty()) {
        kvstore::SignedGap& gap = answer.gap.emplace();
        gap.statement = TRY(part_of("STATE-PROOF", kvstore::decode_gap_content(view(in.gap()))));
        if (!fixed_bytes(in.signature(), gap.signature)) {
            return malformed("STATE-PROOF", "a signature that is not 64 bytes");
        }
    } else {
        answer.proof = TRY(part_of("STATE-PROOF", kvstore::decode_state_proof(view(in.proof()))));
    }
    return answer;
}

// ---- Splitting large replies into several frames

std::size_t frame_cost(const OutcomeReply& reply) {
    return outcome_overhead_bytes + (reply.outcome ? reply.outcome->result.size() : 0);
}

bool fits(const Reply& message, std::size_t bytes_max) {
    const auto add = [](std::size_t bytes, const OutcomeReply& each) { return bytes + frame_cost(each); };
    return message.outcomes.size() <= limits::envelope_ops_max &&
           std::accumulate(message.outcomes.begin(), message.outcomes.end(), reply_overhead_bytes, add) <= bytes_max;
}

std::vector<Bytes> reply_frames(const Reply& message, std::size_t bytes_max) {
    std::vector<Bytes> frames;
    Reply part{message.replica, message.session, message.view, message.hlc, {}, message.wants_copy};
    std::size_t bytes = reply_overhead_bytes;
    for (const OutcomeReply& each : message.outcomes) {
        const bool too_long = reply_overhead_bytes + frame_cost(each) > bytes_max;
        const std::size_t cost = too_long ? outcome_overhead_bytes : frame_cost(each);
        if (!part.outcomes.empty() && (bytes + cost > bytes_max || part.outcomes.size() == limits::envelope_ops_max)) {
            frames.push_back(encode(ReplicaMessage(part)));
            part.outcomes.clear();
            bytes = reply_overhead_bytes;
        }
        part.outcomes.push_back(too_long ? OutcomeReply{each.seq, {}, each.digest} : each);
        bytes += cost;
    }
    frames.push_back(encode(ReplicaMessage(std::move(part))));
    return frames;
}

}  // namespace

Bytes encode(const ReplicaMessage& message) {
    if (const auto* read = std::get_if<ReadReply>(&message);
        read != nullptr && read->result && read->result->size() >= large_result_bytes) {
        return encode_with_large_result(*read);
    }
    FrameArena<v1::ReplicaFrame> arena;
    v1::ReplicaFrame& frame = arena.frame();
    std::visit([&frame](const auto& each) { fill(frame, each); }, message);
    return serialize(frame);
}

std::vector<Bytes> encode_frames(const ReplicaMessage& message, std::size_t frame_bytes_max) {
    const std::size_t bytes_max = frame_bytes_max == 0 ? limits::frame_bytes_max : frame_bytes_max;
    LOYAL_ASSERT(bytes_max >= 1024, "frame_bytes_max must be at least 1 KiB");
    if (const auto* reply = std::get_if<Reply>(&message); reply != nullptr && !fits(*reply, bytes_max)) {
        return reply_frames(*reply, bytes_max);
    }
    const auto* read = std::get_if<ReadReply>(&message);
    if (read != nullptr && read->result && outcome_overhead_bytes + read->result->size() > bytes_max) {
        ReadReply digest_only = *read;
        digest_only.result.reset();
        return {encode(ReplicaMessage(std::move(digest_only)))};
    }
    std::vector<Bytes> whole;
    whole.push_back(encode(message));
    return whole;
}

Result<ReplicaMessage> decode_replica(ByteView bytes) {
    if (auto read = bytes.size() >= large_result_bytes ? decode_with_large_result(bytes) : std::nullopt) {
        return std::move(*read);
    }
    if (count_elements(bytes, v1::ReplicaFrame::kReplyFieldNumber, v1::Reply::kOutcomesFieldNumber,
                       limits::envelope_ops_max) > limits::envelope_ops_max) {
        return malformed("replica frame", "malformed, or too many outcomes");
    }
    if (!watch_events_bounded(bytes)) {
        return malformed("replica frame", "malformed, or too many changes");
    }
    FrameArena<v1::ReplicaFrame> arena;
    v1::ReplicaFrame& frame = arena.frame();
    TRY(parse(frame, bytes, "replica frame"));
    switch (frame.message_case()) {
        case v1::ReplicaFrame::kReply: return reply_from(frame.reply());
        case v1::ReplicaFrame::kReadReply: return read_reply_from(frame.read_reply());
        case v1::ReplicaFrame::kWelcome: return welcome_from(frame.welcome());
        case v1::ReplicaFrame::kRefusal: return refusal_from(frame.refusal());
        case v1::ReplicaFrame::kStatusReply: return status_reply_from(frame.status_reply());
        case v1::ReplicaFrame::kControlReply: return control_reply_from(frame.control_reply());
        case v1::ReplicaFrame::kCheckpointAnswer: return checkpoint_answer_from(frame.checkpoint_answer());
        case v1::ReplicaFrame::kStateAnswer: return state_answer_from(frame.state_answer());
        case v1::ReplicaFrame::kReceiptAnswer: return receipt_answer_from(frame.receipt_answer());
        case v1::ReplicaFrame::kStateProofAnswer: return state_proof_answer_from(frame.state_proof_answer());
        case v1::ReplicaFrame::kWatchEvents: return watch_events_from(frame.watch_events());
        case v1::ReplicaFrame::kWatchProgress: return watch_progress_from(frame.watch_progress());
        case v1::ReplicaFrame::kWatchEnd: return watch_end_from(frame.watch_end());
        case v1::ReplicaFrame::MESSAGE_NOT_SET: break;
    }
    return malformed("replica frame", "contains no known message");
}

}  // namespace loyal::wire
