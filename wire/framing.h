// Splits a byte stream into frames. Each frame is a little-endian u32 length, from 1 to frame_bytes_max, followed by
// that many bytes. This code does no I/O.
//
// FrameReader buffers the bytes that were fed but not yet returned. It holds at most one maximum-size frame plus the
// last chunk fed. Its memory use is at most a small multiple of the bytes actually received, whatever length the peer
// announces. It is not thread-safe.
#pragma once

#include <cstddef>
#include <optional>

#include "base/bytes.h"
#include "base/result.h"

namespace loyal::wire {

inline constexpr std::size_t frame_prefix_bytes = 4;

class FrameReader {
 public:
    explicit FrameReader(std::size_t frame_bytes_max) : frame_bytes_max_(frame_bytes_max) {}

    // Appends received bytes. Call next() until it returns nullopt before feeding more.
    void feed(ByteView bytes);
    // Returns the next complete frame without its length prefix, or nullopt if more bytes are needed. The view is valid
    // until the next call to feed(). Returns Errc::invalid_argument if the length is 0 or above the limit; the stream
    // is then unusable, and every later call fails too.
    [[nodiscard]] Result<std::optional<ByteView>> next();
    // Changes the size limit for all frames that have not been returned yet.
    void set_frame_bytes_max(std::size_t bytes) { frame_bytes_max_ = bytes; }
    // Frees the memory that frames which were already returned have needed. It invalidates the views of those frames.
    void shrink();
    [[nodiscard]] std::size_t buffered_bytes() const { return buffer_.size() - taken_; }
    [[nodiscard]] std::size_t allocated_bytes() const { return buffer_.capacity(); }

 private:
    // Returns the capacity that the buffer grows to when a chunk does not fit.
    [[nodiscard]] std::size_t capacity_for(std::size_t chunk_bytes) const;

    std::size_t frame_bytes_max_;
    Bytes buffer_;
    std::size_t taken_ = 0;  // Number of bytes at the start of buffer_ that were already returned.
    bool broken_ = false;
};

// Returns the frame with its length prefix in front. Asserts that the length is between 1 and 2^32-1.
[[nodiscard]] Bytes with_prefix(ByteView frame);
void append_frame(Bytes& out, ByteView frame);
// Appends only the length prefix for a frame of `frame_bytes` bytes, which the caller appends afterwards.
void append_prefix(Bytes& out, std::size_t frame_bytes);

}  // namespace loyal::wire
