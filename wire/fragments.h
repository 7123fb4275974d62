// Send classes and fragments on connections between replicas (protocol rule W2). A large frame is split into fragments,
// so that frames of other classes can be sent in between. This code does no I/O, and is not thread-safe.
//
// A fragment is a frame of its own: a zero byte, with which no Protobuf message starts; the send class (u8); the length
// of the whole frame (little-endian u32); and the next fragment_bytes of that frame, or its rest. Each class has at
// most one incomplete frame at a time.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/bytes.h"
#include "wire/codec.h"

namespace loyal::wire {

// A send class is a category of frames with its own queue on a connection (replica/links/send_queue.h). `relay` carries
// forwarded client envelopes; `bulk` carries fetched blocks, state chunks and padded clock probes; `control` carries
// everything else except proposals.
// The values are part of the wire format. Control frames are never fragmented, because nothing overtakes them.
enum class SendClass : std::uint8_t { control = 0, proposal = 1, relay = 2, bulk = 3 };
inline constexpr std::size_t send_classes = 4;
[[nodiscard]] SendClass send_class_of(PeerFrameKind kind, std::size_t frame_bytes);

inline constexpr std::size_t fragment_bytes = std::size_t{16} << 10U;
inline constexpr std::size_t fragment_header_bytes = 6;
using FragmentHeader = std::array<std::uint8_t, fragment_header_bytes>;
[[nodiscard]] FragmentHeader fragment_header(SendClass send_class, std::size_t frame_bytes);

// Returns the bytes that a replica appends to its first control frame on a connection, to state that it accepts
// fragments. They encode the field PeerFrame.offer. Release 0.7.0 reads a process ID only if they follow it.
[[nodiscard]] ByteView fragments_offer();
// Returns the encoded field PeerFrame.process, or no bytes if `id` is 0. `id` is not the OS's PID, but a random number
// that tells apart processes with the same replica key (replica/links/clone_detector.h). The first control frame
// consists of the message, this field and fragments_offer(), in that order.
[[nodiscard]] Bytes process_field(std::uint64_t id);
// Removes that field from the end of `frame`, and returns its ID. The caller must have removed the offer first.
// Returns 0 if the frame does not end with the field.
[[nodiscard]] std::uint64_t take_process_field(Bytes& frame);

// Rebuilds the frames that one connection receives in fragments. Memory grows with the bytes received, never with the
// announced length.
class Reassembler {
 public:
    struct Progress {
        SendClass send_class = SendClass::control;
        std::size_t bytes = 0;       // How much of the frame has arrived.
        std::optional<Bytes> frame;  // The whole frame, if this fragment was its last.
    };
    // Adds a fragment. Returns nullopt, and changes nothing, if the fragment is malformed or does not continue the
    // incomplete frame of its class.
    [[nodiscard]] std::optional<Progress> add(ByteView fragment);
    // Returns the total size of the incomplete frames so far.
    [[nodiscard]] std::size_t buffered_bytes() const;

 private:
    struct Incomplete {
        std::size_t frame_bytes = 0;
        Bytes bytes;
    };
    std::array<Incomplete, send_classes> incomplete_;
};

}  // namespace loyal::wire
