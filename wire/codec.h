// Converts between typed messages and the bytes of a frame (Protobuf, see loyal.proto). The functions are thread-safe,
// and encoding never fails.
//
// Decoding is safe for untrusted input. It checks all sizes first, allocates at most a small multiple of the frame
// size, and returns a descriptive error instead of throwing. Unknown Protobuf fields are ignored for forward
// compatibility. No signature depends on Protobuf's output.
#pragma once

#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/messages.h"
#include "wire/client_messages.h"

namespace loyal::wire {

[[nodiscard]] Bytes encode(const consensus::PeerMessage& message);
[[nodiscard]] Result<consensus::PeerMessage> decode_peer(const consensus::ClusterContext& context, ByteView frame);
// kind_of() classifies a peer's frame by its first bytes, without decoding it. decode_peer() rejects a frame whose
// content does not match this classification.
enum class PeerFrameKind : std::uint8_t {
    other,
    vote,
    blocks,
    proposal,
    relay,
    view_change,
    new_view,
    clock_probe,
    state_chunk,
    fragment,  // A part of a frame (fragments.h), which cannot be decoded by itself.
};
[[nodiscard]] PeerFrameKind kind_of(ByteView peer_frame);

[[nodiscard]] Bytes encode(const ClientMessage& message);
[[nodiscard]] Result<ClientMessage> decode_client(ByteView frame);

[[nodiscard]] Bytes encode(const ReplicaMessage& message);
// Encodes a response to a client into one or more frames, because the results can exceed the size of a single frame. A
// large Reply is split across several frames. A single result that is too large for any frame is replaced by its hash.
// `frame_bytes_max` is the size limit per frame: at least 1 KiB, or 0 for limits::frame_bytes_max.
[[nodiscard]] std::vector<Bytes> encode_frames(const ReplicaMessage& message, std::size_t frame_bytes_max = 0);
[[nodiscard]] Result<ReplicaMessage> decode_replica(ByteView frame);

}  // namespace loyal::wire
