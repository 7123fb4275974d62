// Encodes and decodes the messages that replicas send to each other.
#include <cstring>

#include "wire/codec.h"
#include "wire/codec_numbers.h"
#include "wire/codec_recovery.h"
#include "wire/codec_support.h"

namespace loyal::wire {

namespace {

using namespace detail;
using namespace consensus;

// A BLOCKS message holds up to fetch_blocks_max committed blocks, plus one window of uncommitted blocks.
constexpr std::size_t blocks_max = limits::fetch_blocks_max + limits::window_max;
static_assert(limits::fetch_ids_max <= blocks_max);

// ---- Encoding

void fill(v1::Block& out, const Block& block) {
    assign(out.mutable_header(), encode_header(block.header));
    assign(out.mutable_signature(), block.signature.bytes);
    if (block.body) {
        assign(out.mutable_body(), *block.body);
    }
}

void fill(v1::PeerFrame& out, const Propose& message) {
    LOYAL_ASSERT(message.block, "a PROPOSE must have a block");
    fill(*out.mutable_propose()->mutable_block(), *message.block);
    out.mutable_propose()->set_committed(message.committed.value);
}
void fill(v1::PeerFrame& out, const Vote& message) {
    assign(out.mutable_vote(), encode_vote(message));
}
void fill(v1::PeerFrame& out, const ViewChange& message) {
    assign(out.mutable_view_change(), encode_view_change(message));
}
void fill(v1::PeerFrame& out, const NewView& message) {
    assign(out.mutable_new_view(), encode_new_view(message));
}
void fill(v1::PeerFrame& out, const Relay& message) {
    assign(out.mutable_relay(), message.envelope.bytes);
}
void fill(v1::PeerFrame& out, const Heartbeat& message) {
    put_numbers(*out.mutable_heartbeat(), message);
    if (!message.proposed.is_zero()) {
        assign(out.mutable_heartbeat()->mutable_proposed(), message.proposed.bytes);
    }
}
void fill(v1::PeerFrame& out, const ClockProbe& message) {
    put_numbers(*out.mutable_clock_probe(), message);
    // One byte over the limit is enough to represent any oversized probe that a fault model asks for.
    if (const auto bytes = std::min(message.padding_bytes, ClockProbe::padding_bytes_max + 1); bytes > 0) {
        out.mutable_clock_probe()->mutable_padding()->assign(bytes, '\0');
    }
}
void fill(v1::PeerFrame& out, const Fetch& message) {
    v1::Fetch& fetch = *out.mutable_fetch();
    fetch.set_what(static_cast<std::uint32_t>(message.what));
    fetch.set_from(message.from.value);
    fetch.set_blocks_max(message.blocks_max);
    fetch.set_bytes_max(message.bytes_max);
    for (const crypto::Digest& id : message.ids) {
        fetch.mutable_ids()->append(text_of(id.bytes));
    }
}
void fill(v1::PeerFrame& out, const Blocks& message) {
    v1::Blocks& blocks = *out.mutable_blocks();
    for (const Header& header : message.headers) {
        blocks.mutable_headers()->append(text_of(encode_header(header)));
    }
    if (message.commit) {
        assign(blocks.mutable_commit(), encode_certificate(*message.commit));
    }
    for (const BlockPtr& block : message.blocks) {
        LOYAL_ASSERT(block, "BLOCKS must not contain null blocks");
        fill(*blocks.add_blocks(), *block);
    }
    if (message.prepare) {
        assign(blocks.mutable_prepare(), encode_certificate(*message.prepare));
    }
    if (message.checkpoint) {
        assign(blocks.mutable_checkpoint(), encode_checkpoint_proof(*message.checkpoint));
    }
}

// ---- Decoding

Result<BlockPtr> block_from(const ClusterContext& context, const v1::Block& in, const char* what) {
    if (in.header().size() != header_bytes) {
        return malformed(what, "block header has the wrong size: " + std::to_string(in.header().size()) + " bytes");
    }
    if (in.body().size() > limits::body_bytes_max) {
        return malformed(what, "block body is too large: " + std::to_string(in.body().size()) + " bytes");
    }
    crypto::Signature signature;
    if (!fixed_bytes(in.signature(), signature)) {
        return malformed(what, "a block signature that is not 64 bytes");
    }
    const Header header = TRY(part_of(what, decode_header(view(in.header()))));
    return part_of(what, make_block(context, header, signature, shared(in.body())));
}

Result<PeerMessage> propose_from(const ClusterContext& context, const v1::Propose& in) {
    if (!height_ok(in.committed())) {
        return malformed("PROPOSE", "a committed height out of range");
    }
    auto block = TRY(block_from(context, in.block(), "PROPOSE"));
    return Propose{std::move(block), Height(in.committed())};
}

Result<PeerMessage> relay_from(const std::string& in) {
    if (in.size() > limits::envelope_bytes_max) {
        return malformed("RELAY", "envelope is too large: " + std::to_string(in.size()) + " bytes");
    }
    Envelope envelope = TRY(part_of("RELAY", parse_envelope(shared(in))));
    return Relay{std::move(envelope)};
}

Result<PeerMessage> heartbeat_from(const v1::Heartbeat& in) {
    Heartbeat heartbeat = TRY(numbers_from<Heartbeat>("HEARTBEAT", in));
    if (!in.proposed().empty() && !fixed_bytes(in.proposed(), heartbeat.proposed)) {
        return malformed("HEARTBEAT", "a block ID that is not 32 bytes");
    }
    return heartbeat;
}

Result<PeerMessage> clock_probe_from(const v1::ClockProbe& in) {
    if (in.padding().size() > ClockProbe::padding_bytes_max) {
        return malformed("CLOCK-PROBE", "padding is too large: " + std::to_string(in.padding().size()) + " bytes");
    }
    ClockProbe probe = TRY(numbers_from<ClockProbe>("CLOCK-PROBE", in));
    probe.padding_bytes = static_cast<std::uint32_t>(in.padding().size());
    return probe;
}

Result<PeerMessage> fetch_from(const v1::Fetch& in) {
    constexpr std::size_t id_bytes = sizeof(crypto::Digest::bytes);
    if (in.what() < 1 || in.what() > 3) {
        return malformed("FETCH", "unknown request type");
    }
    if (!height_ok(in.from())) {
        return malformed("FETCH", "a height out of range");
    }
    TRY(check_packed_list("FETCH", "the number of block IDs", in.ids(), id_bytes, limits::fetch_ids_max));
    Fetch fetch;
    fetch.what = static_cast<Fetch::What>(in.what());
    fetch.from = Height(in.from());
    fetch.blocks_max = in.blocks_max();
    fetch.bytes_max = in.bytes_max();
    fetch.ids.resize(in.ids().size() / id_bytes);
    for (std::size_t i = 0; i < fetch.ids.size(); ++i) {
        std::memcpy(fetch.ids[i].bytes.data(), in.ids().data() + i * id_bytes, id_bytes);
    }
    return fetch;
}

Result<std::optional<Certificate>> certificate_from(const std::string& in) {
    if (in.empty()) {
        return std::nullopt;
    }
    return part_of("BLOCKS", decode_certificate(view(in)));
}

Result<std::vector<Header>> headers_from(const std::string& in) {
    TRY(check_packed_list("BLOCKS", "the number of headers", in, header_bytes, limits::fetch_blocks_max));
    std::vector<Header> headers;
    headers.reserve(in.size() / header_bytes);
    for (std::size_t at = 0; at < in.size(); at += header_bytes) {
        const Header header = TRY(part_of("BLOCKS", decode_header(view(in).subspan(at, header_bytes))));
        headers.push_back(header);
    }
    return headers;
}

Result<PeerMessage> blocks_from(const ClusterContext& context, const v1::Blocks& in) {
    if (static_cast<std::size_t>(in.blocks_size()) > blocks_max) {
        return malformed("BLOCKS", std::to_string(in.blocks_size()) + " blocks exceed the limit");
    }
    Blocks blocks;
    blocks.headers = TRY(headers_from(in.headers()));
    blocks.commit = TRY(certificate_from(in.commit()));
    blocks.prepare = TRY(certificate_from(in.prepare()));
    if (!in.checkpoint().empty()) {
        blocks.checkpoint = TRY(part_of("BLOCKS", decode_checkpoint_proof(view(in.checkpoint()))));
    }
    for (const v1::Block& each : in.blocks()) {
        BlockPtr block = TRY(block_from(context, each, "BLOCKS"));
        blocks.blocks.push_back(std::move(block));
    }
    return blocks;
}

PeerFrameKind kind_of_field(int field) {
    switch (field) {
        case v1::PeerFrame::kVoteFieldNumber: return PeerFrameKind::vote;
        case v1::PeerFrame::kBlocksFieldNumber: return PeerFrameKind::blocks;
        case v1::PeerFrame::kProposeFieldNumber: return PeerFrameKind::proposal;
        case v1::PeerFrame::kRelayFieldNumber: return PeerFrameKind::relay;
        case v1::PeerFrame::kViewChangeFieldNumber: return PeerFrameKind::view_change;
        case v1::PeerFrame::kNewViewFieldNumber: return PeerFrameKind::new_view;
        case v1::PeerFrame::kClockProbeFieldNumber: return PeerFrameKind::clock_probe;
        case v1::PeerFrame::kStateChunkFieldNumber: return PeerFrameKind::state_chunk;
        default: return PeerFrameKind::other;
    }
}

}  // namespace

Bytes encode(const PeerMessage& message) {
    v1::PeerFrame frame;
    std::visit([&frame](const auto& each) { fill(frame, each); }, message);
    return serialize(frame);
}

PeerFrameKind kind_of(ByteView peer_frame) {
    constexpr unsigned length_delimited = 2;  // Protobuf's wire type for bytes and embedded messages.
    if (peer_frame.empty()) {
        return PeerFrameKind::other;
    }
    unsigned tag = peer_frame[0];
    if (tag == 0) {
        return PeerFrameKind::fragment;
    }
    if (tag >= 0x80U) {  // The tags of fields 16 and above are varints of two bytes.
        tag = peer_frame.size() < 2 ? 0 : (tag & 0x7FU) | static_cast<unsigned>(peer_frame[1]) << 7U;
    }
    return (tag & 7U) == length_delimited ? kind_of_field(static_cast<int>(tag >> 3U)) : PeerFrameKind::other;
}

Result<PeerMessage> decode_peer(const ClusterContext& context, ByteView bytes) {
    const PeerFrameKind kind = kind_of(bytes);
    if (kind == PeerFrameKind::fragment) {
        return malformed("peer frame", "an invalid fragment");
    }
    if (count_elements(bytes, v1::PeerFrame::kBlocksFieldNumber, v1::Blocks::kBlocksFieldNumber, blocks_max) >
        blocks_max) {
        return malformed("peer frame", "malformed, or too many blocks");
    }
    TRY(check_field_count(bytes, "peer frame"));
    if (count_elements(bytes, v1::PeerFrame::kRecoverAckFieldNumber, v1::RecoverAck::kViewChangesFieldNumber,
                       limits::replicas_max) > limits::replicas_max) {
        return malformed("RECOVER-ACK", "malformed, or too many view changes");
    }
    v1::PeerFrame frame;
    TRY(parse(frame, bytes, "peer frame"));
    if (kind != kind_of_field(static_cast<int>(frame.message_case()))) {
        return malformed("peer frame", "contains more than one message");
    }
    switch (frame.message_case()) {
        case v1::PeerFrame::kPropose: return propose_from(context, frame.propose());
        case v1::PeerFrame::kVote: return part_of("VOTE", decode_vote(view(frame.vote())));
        case v1::PeerFrame::kViewChange: return part_of("VIEW-CHANGE", decode_view_change(view(frame.view_change())));
        case v1::PeerFrame::kNewView: return part_of("NEW-VIEW", decode_new_view(view(frame.new_view())));
        case v1::PeerFrame::kRelay: return relay_from(frame.relay());
        case v1::PeerFrame::kFetch: return fetch_from(frame.fetch());
        case v1::PeerFrame::kBlocks: return blocks_from(context, frame.blocks());
        case v1::PeerFrame::kHeartbeat: return heartbeat_from(frame.heartbeat());
        case v1::PeerFrame::kPreVote: return numbers_from<PreVote>("PRE-VOTE", frame.pre_vote());
        case v1::PeerFrame::kPreVoteGrant: return numbers_from<PreVoteGrant>("PRE-VOTE-GRANT", frame.pre_vote_grant());
        case v1::PeerFrame::kClockProbe: return clock_probe_from(frame.clock_probe());
        case v1::PeerFrame::kClockAnswer: return numbers_from<ClockAnswer>("CLOCK-ANSWER", frame.clock_answer());
        case v1::PeerFrame::kEcho: return echo_from(frame.echo());
        case v1::PeerFrame::kRecover: return numbers_from<Recover>("RECOVER", frame.recover());
        case v1::PeerFrame::kRecoverAck: return recover_ack_from(frame.recover_ack());
        case v1::PeerFrame::kStateRequest: return state_request_from(frame.state_request());
        case v1::PeerFrame::kStateChunk: return state_chunk_from(frame.state_chunk());
        case v1::PeerFrame::MESSAGE_NOT_SET: break;
    }
    return malformed("peer frame", "contains no known message");
}

}  // namespace loyal::wire
