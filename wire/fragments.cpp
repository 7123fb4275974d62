#include "wire/fragments.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "base/big_endian.h"
#include "base/limits.h"

namespace loyal::wire {
namespace {

constexpr std::size_t unpadded_probe_bytes_max = 64;
constexpr std::size_t relay_frame_bytes_max = limits::envelope_bytes_max + 16;  // Includes Protobuf's tag and length.
constexpr std::size_t fragment_length_at = 2;
// Growth factor of an incomplete frame's buffer. It is large because each reallocation copies the content.
constexpr std::size_t reassembly_growth = 4;
// The tag and length of PeerFrame.process, and the text that precedes the ID in it.
constexpr std::string_view process_field_start = "\xF2\x01\x12loyal-proc";

// The content must belong to the class, so that a peer cannot make other data look like a proposal in transit.
bool may_begin_frame(SendClass send_class, std::size_t frame_bytes, ByteView content) {
    const std::size_t bytes_max = send_class == SendClass::relay ? relay_frame_bytes_max : limits::frame_bytes_max;
    return frame_bytes > fragment_bytes && frame_bytes <= bytes_max &&
           send_class_of(kind_of(content), frame_bytes) == send_class;
}

}  // namespace

SendClass send_class_of(PeerFrameKind kind, std::size_t frame_bytes) {
    switch (kind) {
        case PeerFrameKind::proposal: return SendClass::proposal;
        case PeerFrameKind::relay: return SendClass::relay;
        case PeerFrameKind::blocks:
        case PeerFrameKind::state_chunk: return SendClass::bulk;
        case PeerFrameKind::clock_probe:
            return frame_bytes > unpadded_probe_bytes_max ? SendClass::bulk : SendClass::control;
        default: return SendClass::control;
    }
}

FragmentHeader fragment_header(SendClass send_class, std::size_t frame_bytes) {
    FragmentHeader header{0, static_cast<std::uint8_t>(send_class)};
    for (std::size_t i = fragment_length_at; i < header.size(); ++i, frame_bytes >>= 8U) {
        header[i] = static_cast<std::uint8_t>(frame_bytes & 0xFFU);
    }
    return header;
}

// The text is long enough that no control frame ends with it by chance.
ByteView fragments_offer() {
    return view_of(std::string_view("\xFA\x01\x0Bloyal-frag1"));
}

Bytes process_field(std::uint64_t id) {
    if (id == 0) {
        return {};
    }
    Bytes field = bytes_of(process_field_start);
    append_big_endian(field, id);
    return field;
}

std::uint64_t take_process_field(Bytes& frame) {
    constexpr std::size_t field_bytes = process_field_start.size() + sizeof(std::uint64_t);
    if (frame.size() <= field_bytes) {
        return 0;
    }
    const ByteView field = ByteView(frame).last(field_bytes);
    if (!std::ranges::equal(field.first(process_field_start.size()), view_of(process_field_start))) {
        return 0;
    }
    const auto id = read_big_endian<std::uint64_t>(field.last(sizeof(std::uint64_t)));
    frame.resize(frame.size() - field_bytes);
    return id;
}

std::optional<Reassembler::Progress> Reassembler::add(ByteView fragment) {
    if (fragment.size() <= fragment_header_bytes || fragment[0] != 0 || fragment[1] == 0 ||
        fragment[1] >= send_classes) {
        return std::nullopt;
    }
    const auto send_class = static_cast<SendClass>(fragment[1]);
    std::size_t frame_bytes = 0;
    for (std::size_t i = fragment_header_bytes; i > fragment_length_at; --i) {
        frame_bytes = frame_bytes << 8U | fragment[i - 1];
    }
    const ByteView content = fragment.subspan(fragment_header_bytes);
    Incomplete& incomplete = incomplete_[fragment[1]];
    Bytes& bytes = incomplete.bytes;
    const bool belongs =
        bytes.empty() ? may_begin_frame(send_class, frame_bytes, content) : frame_bytes == incomplete.frame_bytes;
    // The fixed size keeps a peer from flooding the receiver with tiny fragments, which no queue limit counts.
    if (!belongs || content.size() != std::min(fragment_bytes, frame_bytes - bytes.size())) {
        return std::nullopt;
    }
    incomplete.frame_bytes = frame_bytes;
    const std::size_t arrived = bytes.size() + content.size();
    if (arrived > bytes.capacity()) {
        bytes.reserve(std::min(reassembly_growth * arrived, frame_bytes));
    }
    bytes.insert(bytes.end(), content.begin(), content.end());
    if (arrived < frame_bytes) {
        return Progress{send_class, arrived, std::nullopt};
    }
    return Progress{send_class, arrived, std::exchange(bytes, {})};
}

std::size_t Reassembler::buffered_bytes() const {
    std::size_t total = 0;
    for (const Incomplete& incomplete : incomplete_) {
        total += incomplete.bytes.size();
    }
    return total;
}

}  // namespace loyal::wire
