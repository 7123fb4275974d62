// Helper functions shared by the codec's files. This header includes Protobuf, so no header outside the codec may
// include it.
#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/limits.h"
#include "base/result.h"
#include "consensus/types.h"
#include "crypto/digest.h"
#include "wire/loyal.pb.h"

namespace loyal::wire::detail {

[[nodiscard]] inline ByteView view(const std::string& text) {
    return view_of(text);
}
inline void assign(std::string* out, ByteView bytes) {
    out->assign(reinterpret_cast<const char*>(bytes.data()), bytes.size());
}
[[nodiscard]] inline Bytes owned(const std::string& text) {
    const ByteView bytes = view_of(text);
    return {bytes.begin(), bytes.end()};
}
// Copies a field into a shared buffer. Everything parsed from the field can then point into that buffer without another
// copy.
[[nodiscard]] inline SharedBytes shared(const std::string& text) {
    const ByteView bytes = view_of(text);
    return std::make_shared<const Bytes>(bytes.begin(), bytes.end());
}

// A Protobuf arena whose first block is on the stack. It saves several allocations per frame, and hundreds for a reply.
template <class Frame>
class FrameArena {  // NOLINT(cppcoreguidelines-pro-type-member-init): the arena writes before it reads
 public:
    // Arena::CreateMessage is missing from recent Protobuf, and Arena::Create ignores the arena for fields in old ones.
    Frame& frame() { return *Frame::default_instance().New(&arena_); }

 private:
    alignas(std::max_align_t) std::array<char, 8192> first_;
    google::protobuf::Arena arena_{first_.data(), first_.size()};
};

template <class Message>
[[nodiscard]] Bytes serialize(const Message& message) {
    Bytes out(message.ByteSizeLong());
    (void)message.SerializeWithCachedSizesToArray(out.data());
    return out;
}

// Counts the elements of a nested repeated Protobuf field without parsing the frame. `outer` is the number of the
// enclosing field, and `inner` that of the repeated field. Returns `limit` + 1 if there are more than `limit` elements
// or the bytes are malformed. Call it before parsing to bound memory use: an empty element takes 2 bytes on the wire
// but 50 in memory.
[[nodiscard]] std::size_t count_elements(ByteView frame, int outer, int inner, std::size_t limit);
// Rejects a frame with many fields before it is parsed. Protobuf would allocate a message for each repetition of a
// oneof.
[[nodiscard]] Result<void> check_field_count(ByteView frame, const char* what);

struct LastField {
    ByteView before, value;
};
// Splits a message in front of its first field with `tag`, which must be the tag of a length-delimited field. Returns
// nullopt unless that field ends the message.
[[nodiscard]] std::optional<LastField> split_last_field(ByteView message, std::uint32_t tag);

template <class Message>
[[nodiscard]] Result<void> parse(Message& message, ByteView frame, const char* what) {
    if (frame.empty() || frame.size() > limits::frame_bytes_max) {
        return fail(Errc::invalid_argument,
                    std::string(what) + ": invalid frame size: " + std::to_string(frame.size()) + " bytes");
    }
    if (!message.ParseFromArray(frame.data(), static_cast<int>(frame.size()))) {
        return fail(Errc::invalid_argument, std::string(what) + ": not a valid Protobuf message of this type");
    }
    return {};
}

[[nodiscard]] inline std::unexpected<Error> malformed(const char* message, const std::string& why) {
    return fail(Errc::invalid_argument, std::string(message) + ": " + why);
}
// Fails if `value` is greater than `most`. `what` names the value in the error message.
[[nodiscard]] inline Result<void> check_at_most(const char* message, const char* what, std::uint64_t value,
                                                std::uint64_t most) {
    if (value > most) {
        return malformed(
            message, std::string(what) + " is " + std::to_string(value) + ", but the limit is " + std::to_string(most));
    }
    return {};
}
// Fails unless `list` consists of at most `most` whole entries of `entry_bytes` each. `what` names their number in the
// error message.
[[nodiscard]] inline Result<void> check_packed_list(const char* message, const char* what, const std::string& list,
                                                    std::size_t entry_bytes, std::size_t most) {
    if (list.size() % entry_bytes != 0) {
        return malformed(message, std::string(what) + " is not whole: " + std::to_string(list.size()) +
                                      " bytes is not a multiple of " + std::to_string(entry_bytes));
    }
    return check_at_most(message, what, list.size() / entry_bytes, most);
}
// Adds context to a decoding error. `part` is the result of decoding one field of a message. A success is returned
// unchanged, and an error is returned with the message's name (`message`) in front of its text.
template <class Part>
[[nodiscard]] Result<Part> part_of(const char* message, Result<Part> part) {
    if (!part) {
        part.error().message = std::string(message) + ": " + part.error().message;
    }
    return part;
}

template <class Fixed>
[[nodiscard]] bool fixed_bytes(const std::string& text, Fixed& out) {
    if (text.size() != out.bytes.size()) {
        return false;
    }
    std::memcpy(out.bytes.data(), text.data(), text.size());
    return true;
}

// These functions return true if a decoded view or height is within its allowed range.
[[nodiscard]] inline bool view_ok(std::uint64_t view) {
    return view <= limits::view_max;
}
[[nodiscard]] inline bool height_ok(std::uint64_t height) {
    return height <= limits::height_max;
}

}  // namespace loyal::wire::detail
