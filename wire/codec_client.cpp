// Encodes and decodes the messages that a client sends to a replica.
#include "wire/codec.h"
#include "wire/codec_numbers.h"
#include "wire/codec_recovery.h"
#include "wire/codec_support.h"
#include "wire/codec_watch.h"
#include "wire/message_costs.h"

namespace loyal::wire {

namespace {

using namespace detail;

constexpr std::size_t arena_frame_bytes_max = 4096;

void fill(v1::ClientFrame& out, const Submit& message) {
    assign(out.mutable_submit(), message.envelope.bytes);
}
void fill(v1::ClientFrame& out, const Read& message) {
    v1::Read& read = *out.mutable_read();
    put_numbers(read, message);
    assign(read.mutable_query(), kvstore::encode_query(message.query));
}
void fill(v1::ClientFrame& out, const Control& message) {
    out.mutable_control()->set_nonce(message.nonce);
    out.mutable_control()->set_command(message.command);
}
void fill(v1::ClientFrame& out, const StateAsk& message) {
    out.mutable_state_ask()->set_nonce(message.nonce);
    detail::fill(*out.mutable_state_ask()->mutable_request(), message.request);
}
void fill(v1::ClientFrame& out, const StateProofAsk& message) {
    v1::StateProofAsk& request = *out.mutable_state_proof_ask();
    request.set_nonce(message.nonce);
    assign(request.mutable_key(), message.key);
    request.set_knows_format_3(message.knows_format_3);
    request.set_has_end(message.end.has_value());
    if (message.end) {
        assign(request.mutable_end(), *message.end);
    }
    request.set_limit(message.limit);
    request.set_reverse(message.reverse);
    request.set_checkpoint(message.checkpoint.value);
    request.set_wants_gap(message.wants_gap);
    request.set_from_snapshot(message.from_snapshot);
}

Result<ClientMessage> submit_from(const std::string& in) {
    if (in.size() > limits::envelope_bytes_max) {
        return malformed("SUBMIT", "envelope is too large: " + std::to_string(in.size()) + " bytes");
    }
    consensus::Envelope envelope = TRY(part_of("SUBMIT", consensus::parse_envelope(shared(in))));
    return Submit{std::move(envelope)};
}

Result<ClientMessage> read_from(const v1::Read& in) {
    Read read = TRY(numbers_from<Read>("READ", in));
    read.query = TRY(part_of("READ", kvstore::decode_query(view(in.query()))));
    return read;
}

Result<ClientMessage> control_from(const v1::Control& in) {
    if (in.command().size() > limits::control_command_bytes_max) {
        return malformed("CONTROL", "command is too long: " + std::to_string(in.command().size()) + " bytes");
    }
    return Control{in.nonce(), in.command()};
}

Result<ClientMessage> state_ask_from(const v1::StateAsk& in) {
    StateAsk message{in.nonce(), {}};
    message.request = TRY(state_request_from(in.request()));
    return message;
}

Result<ClientMessage> state_proof_ask_from(const v1::StateProofAsk& in) {
    constexpr const char* name = "STATE-PROOF-ASK";
    if (in.key().empty() && !in.has_end()) {
        return malformed(name, "the key is empty");
    }
    TRY(check_at_most(name, "the key size in bytes", in.key().size(),
                      in.has_end() ? kvstore::proof_bound_bytes_max : limits::tree_key_bytes_max));
    TRY(check_at_most(name, "the size of the range end in bytes", in.end().size(), kvstore::proof_bound_bytes_max));
    TRY(check_at_most(name, "the checkpoint's height", in.checkpoint(), limits::height_max));
    return StateProofAsk{in.nonce(),
                         owned(in.key()),
                         in.knows_format_3(),
                         in.has_end() ? std::optional(owned(in.end())) : std::nullopt,
                         in.limit(),
                         in.reverse(),
                         consensus::Height(in.checkpoint()),
                         in.wants_gap(),
                         in.from_snapshot()};
}

}  // namespace

Bytes encode(const ClientMessage& message) {
    FrameArena<v1::ClientFrame> arena;
    v1::ClientFrame& frame = arena.frame();
    std::visit([&frame](const auto& each) { fill(frame, each); }, message);
    return serialize(frame);
}

Result<ClientMessage> decode_client(ByteView bytes) {
    TRY(check_field_count(bytes, "client frame"));
    // In an arena, recent Protobuf releases keep a string for every repetition of a field.
    FrameArena<v1::ClientFrame> arena;
    v1::ClientFrame long_frame;
    v1::ClientFrame& frame = bytes.size() <= arena_frame_bytes_max ? arena.frame() : long_frame;
    TRY(parse(frame, bytes, "client frame"));
    if (frame.has_submit() && !begins_as_submit(bytes)) {
        return malformed("client frame", "contains more than one message");
    }
    switch (frame.message_case()) {
        case v1::ClientFrame::kSubmit: return submit_from(frame.submit());
        case v1::ClientFrame::kRead: return read_from(frame.read());
        case v1::ClientFrame::kStatusRequest:
            return numbers_from<StatusRequest>("STATUS-REQUEST", frame.status_request());
        case v1::ClientFrame::kControl: return control_from(frame.control());
        case v1::ClientFrame::kCheckpointAsk:
            return numbers_from<CheckpointAsk>("CHECKPOINT-ASK", frame.checkpoint_ask());
        case v1::ClientFrame::kStateAsk: return state_ask_from(frame.state_ask());
        case v1::ClientFrame::kReceiptAsk: return numbers_from<ReceiptAsk>("RECEIPT-ASK", frame.receipt_ask());
        case v1::ClientFrame::kStateProofAsk: return state_proof_ask_from(frame.state_proof_ask());
        case v1::ClientFrame::kWatch: return watch_from(frame.watch());
        case v1::ClientFrame::kUnwatch: return numbers_from<Unwatch>("UNWATCH", frame.unwatch());
        case v1::ClientFrame::MESSAGE_NOT_SET: break;
    }
    return malformed("client frame", "contains no known message");
}

}  // namespace loyal::wire
