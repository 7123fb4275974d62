#include "wire/message_costs.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>

#include "crypto/canonical.h"
#include "wire/codec_support.h"

// The switches below must name every message.
#pragma GCC diagnostic error "-Wswitch-enum"

namespace loyal::wire {
namespace {

using std::chrono::nanoseconds;
using namespace std::chrono_literals;

constexpr nanoseconds small_message = 3us, signature_cost = 60us;
// Per byte: decoding and hashing, and verifying a message that consists of the shortest signed parts.
constexpr nanoseconds plain_byte = 2ns, signed_byte = signature_cost / 160;

struct Cost {
    nanoseconds fixed = small_message;
    nanoseconds per_byte = plain_byte;
};

// Returns the number of the frame's first field, or 0.
int first_field(ByteView frame) {
    if (frame.empty() || frame[0] < 0x80U) {
        return frame.empty() ? 0 : frame[0] >> 3U;
    }
    // The tags of fields 16 and above are varints of two bytes.
    return frame.size() < 2 ? 0 : ((frame[0] & 0x7F) | frame[1] << 7U) >> 3U;
}

Cost cost_of(v1::PeerFrame::MessageCase message) {
    using Frame = v1::PeerFrame;
    switch (message) {
        case Frame::kPropose:
        case Frame::kBlocks:
        case Frame::kViewChange:
        case Frame::kNewView:
        case Frame::kRecoverAck: return {signature_cost, signed_byte};
        case Frame::kEcho: return {2 * signature_cost};
        case Frame::kRelay: return {signature_cost};
        case Frame::kFetch:
        case Frame::kStateRequest: return {1ms};  // The response is read from the disk.
        case Frame::kVote:
        case Frame::kHeartbeat:
        case Frame::kPreVote:
        case Frame::kPreVoteGrant:
        case Frame::kClockProbe:
        case Frame::kClockAnswer:
        case Frame::kRecover:
        case Frame::kStateChunk:
        case Frame::MESSAGE_NOT_SET: break;
    }
    return {};
}

Cost cost_of(v1::ClientFrame::MessageCase message) {
    using Frame = v1::ClientFrame;
    switch (message) {
        case Frame::kSubmit:
        case Frame::kReceiptAsk: return {signature_cost};
        case Frame::kStatusRequest:
        case Frame::kControl:
        case Frame::kCheckpointAsk:
        case Frame::kStateAsk:
        case Frame::kStateProofAsk: return {500us};
        case Frame::kRead:
        case Frame::kWatch:
        case Frame::kUnwatch:
        case Frame::MESSAGE_NOT_SET: break;
    }
    return {};
}

// `last` is the highest field number of the frame's messages.
template <class MessageCase>
nanoseconds frame_cost(ByteView frame, MessageCase last) {
    const int field = first_field(frame);
    const Cost cost = field <= last ? cost_of(static_cast<MessageCase>(field)) : Cost();
    return cost.fixed + cost.per_byte * static_cast<std::int64_t>(frame.size());
}

}  // namespace

nanoseconds peer_frame_cost(ByteView frame) {
    return frame_cost(frame, v1::PeerFrame::kStateChunk);
}

nanoseconds client_frame_cost(ByteView frame) {
    return frame_cost(frame, v1::ClientFrame::kUnwatch);
}

bool begins_as_submit(ByteView client_frame) {
    return first_field(client_frame) == v1::ClientFrame::kSubmitFieldNumber;
}

std::size_t submitted_operations(ByteView client_frame) {
    constexpr std::uint32_t submit_tag = v1::ClientFrame::kSubmitFieldNumber << 3U | 2U;  // length-delimited
    constexpr std::size_t count_offset = 16 + 32 + 8 + 8;                                 // consensus/envelope.h
    google::protobuf::io::CodedInputStream input(client_frame.data(), static_cast<int>(client_frame.size()));
    std::uint32_t size = 0;
    if (input.ReadTag() != submit_tag || !input.ReadVarint32(&size) || size < count_offset ||
        size != client_frame.size() - static_cast<std::size_t>(input.CurrentPosition())) {
        return limits::envelope_ops_max;
    }
    crypto::CanonicalReader envelope(client_frame.last(size - count_offset));
    return std::min<std::size_t>(envelope.number<std::uint16_t>(), limits::envelope_ops_max);
}

}  // namespace loyal::wire
