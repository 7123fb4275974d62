// Frames that start like the peer messages of each send class, and their fragments.
#pragma once

#include <memory>

#include "replica/links/send_queue.h"

namespace loyal::replica::links_test {

// The first byte of each message's Protobuf tag (wire/loyal.proto). Tags above 127 have a second byte, which is 1.
enum class Tag : std::uint8_t {
    proposal = 0x0A,
    vote = 0x12,
    view_change = 0x1A,
    new_view = 0x22,
    relay = 0x2A,
    blocks = 0x5A,
    heartbeat = 0x6A,
    clock_probe = 0xB2,
    state_chunk = 0xCA,
};

// Returns a frame of `size` bytes, at least 4, whose content depends on `name` and on the position.
inline SharedBytes sample_frame(Tag tag, std::size_t size, std::uint8_t name = 0) {
    Bytes bytes(size, name);
    for (std::size_t i = 3; i < size; i += 1'000) {
        bytes[i] = static_cast<std::uint8_t>(i / 1'000);
    }
    bytes[0] = static_cast<std::uint8_t>(tag);
    bytes[1] = 1;
    return std::make_shared<const Bytes>(std::move(bytes));
}

inline void enqueue(SendQueue& queue, const SharedBytes& frame) {
    queue.push(frame, wire::kind_of(*frame));
}

// Returns the plaintext that a connection sends for `piece`.
inline Bytes plaintext_of(const SendQueue::Piece& piece) {
    Bytes bytes;
    if (piece.is_fragment()) {
        const wire::FragmentHeader header = wire::fragment_header(piece.send_class, piece.frame->size());
        bytes.assign(header.begin(), header.end());
    }
    const ByteView content = piece.content();
    bytes.insert(bytes.end(), content.begin(), content.end());
    return bytes;
}

inline std::vector<Bytes> fragments_of(const SharedBytes& frame) {
    SendQueue queue;
    enqueue(queue, frame);
    std::vector<Bytes> fragments;
    while (!queue.empty()) {
        fragments.push_back(plaintext_of(queue.pop()));
    }
    return fragments;
}

}  // namespace loyal::replica::links_test
