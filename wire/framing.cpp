#include "wire/framing.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"

namespace loyal::wire {

namespace {

// Consumed bytes are removed from the buffer only when there are this many, or when no unconsumed bytes remain, so that
// data is rarely moved.
constexpr std::size_t compact_bytes = 64U << 10U;
// An empty buffer larger than this is freed, so that an idle connection does not keep the memory of its largest frame.
constexpr std::size_t keep_bytes = 1U << 20U;
// Growth factor of the buffer. It is large because each reallocation copies the content.
constexpr std::size_t growth = 4;

std::size_t length_at(ByteView prefix) {
    std::size_t length = 0;
    for (std::size_t i = 0; i < frame_prefix_bytes; ++i) {
        length |= static_cast<std::size_t>(prefix[i]) << (8U * i);
    }
    return length;
}

}  // namespace

void FrameReader::feed(ByteView bytes) {
    if (taken_ == buffer_.size()) {
        if (buffer_.capacity() > keep_bytes) {
            Bytes().swap(buffer_);
        }
        buffer_.clear();
        taken_ = 0;
    } else if (taken_ >= compact_bytes) {
        buffer_.erase(buffer_.begin(), buffer_.begin() + static_cast<std::ptrdiff_t>(taken_));
        taken_ = 0;
    }
    if (buffer_.size() + bytes.size() > buffer_.capacity()) {
        buffer_.reserve(capacity_for(bytes.size()));
    }
    buffer_.insert(buffer_.end(), bytes.begin(), bytes.end());
}

// The capacity is at most `growth` times the bytes actually received, whatever length a prefix announces. The steps are
// chosen so that the last one just holds the incomplete frame and one more chunk of this size. The consumed bytes count
// twice, so that a series of tiny frames cannot cause a reallocation for each.
std::size_t FrameReader::capacity_for(std::size_t chunk_bytes) const {
    const bool has_prefix = buffered_bytes() >= frame_prefix_bytes;
    const std::size_t length = has_prefix ? length_at(ByteView(buffer_).subspan(taken_)) : frame_bytes_max_;
    std::size_t capacity = 2 * taken_ + frame_prefix_bytes + std::min(length, frame_bytes_max_) + chunk_bytes;
    while (capacity > growth * (buffer_.size() + chunk_bytes)) {
        capacity /= growth;
    }
    return capacity;
}

void FrameReader::shrink() {
    const auto rest = buffer_.begin() + static_cast<std::ptrdiff_t>(std::exchange(taken_, 0));
    if (buffer_.capacity() > 2 * compact_bytes) {
        buffer_ = Bytes(rest, buffer_.end());
    } else {
        buffer_.erase(buffer_.begin(), rest);
    }
}

Result<std::optional<ByteView>> FrameReader::next() {
    if (broken_) {
        return fail(Errc::invalid_argument, "the stream is unusable after a frame with an invalid length");
    }
    const ByteView rest = ByteView(buffer_).subspan(taken_);
    if (rest.size() < frame_prefix_bytes) {
        return std::nullopt;
    }
    const std::size_t length = length_at(rest);
    if (length == 0 || length > frame_bytes_max_) {
        broken_ = true;
        return fail(Errc::invalid_argument, "a frame of " + std::to_string(length) +
                                                " bytes is outside the allowed range of 1 to " +
                                                std::to_string(frame_bytes_max_));
    }
    if (rest.size() - frame_prefix_bytes < length) {
        return std::nullopt;
    }
    taken_ += frame_prefix_bytes + length;
    return rest.subspan(frame_prefix_bytes, length);
}

void append_prefix(Bytes& out, std::size_t frame_bytes) {
    LOYAL_ASSERT(frame_bytes > 0 && frame_bytes <= 0xFFFFFFFFU, "a frame must have 1 to 2^32-1 bytes");
    for (std::size_t i = 0; i < frame_prefix_bytes; ++i) {
        out.push_back(static_cast<std::uint8_t>((frame_bytes >> (8U * i)) & 0xFFU));
    }
}

void append_frame(Bytes& out, ByteView frame) {
    append_prefix(out, frame.size());
    out.insert(out.end(), frame.begin(), frame.end());
}

Bytes with_prefix(ByteView frame) {
    Bytes out;
    out.reserve(frame_prefix_bytes + frame.size());
    append_frame(out, frame);
    return out;
}

}  // namespace loyal::wire
