// The canonical encoding for all data that is hashed or signed (docs/internals/protocol/messages.md): fixed layout,
// little-endian, with no padding and no alternative forms. CanonicalWriter produces it. CanonicalReader never reads
// past the end of its input, and finish() fails unless every byte was consumed. A decoder that also validates its
// fields therefore accepts exactly one encoding of each value.
#pragma once

#include <endian.h>

#include <algorithm>
#include <array>
#include <concepts>
#include <cstdint>
#include <cstring>
#include <utility>

#include "base/bytes.h"
#include "crypto/digest.h"
#include "crypto/signature.h"

namespace loyal::crypto {

template <std::unsigned_integral... T>
[[nodiscard]] std::array<std::uint8_t, (sizeof(T) + ...)> little_endian(T... values) noexcept {
    std::array<std::uint8_t, (sizeof(T) + ...)> bytes{};
    std::size_t at = 0;
    const auto put = [&](auto value) {
        const std::uint64_t ordered = htole64(value);
        std::memcpy(bytes.data() + at, &ordered, sizeof value);
        at += sizeof value;
    };
    (put(values), ...);
    return bytes;
}

class CanonicalWriter {
 public:
    CanonicalWriter() = default;
    explicit CanonicalWriter(std::size_t reserve_bytes) { out_.reserve(reserve_bytes); }

    // Creates a writer that appends to the existing content of `out`.
    explicit CanonicalWriter(Bytes&& out) : out_(std::move(out)) {}

    template <std::unsigned_integral T>
    CanonicalWriter& number(T value) {
        return numbers(value);
    }
    // Writes several integers in order, with a single append.
    template <std::unsigned_integral... T>
    CanonicalWriter& numbers(T... values) {
        return raw(little_endian(values...));
    }
    CanonicalWriter& raw(ByteView bytes) {
        if (out_.capacity() == 0) {
            out_.reserve(std::max(first_bytes, bytes.size()));
        }
        out_.append_range(bytes);
        return *this;
    }
    CanonicalWriter& digest(const Digest& value) { return raw(value.bytes); }
    CanonicalWriter& signature(const Signature& value) { return raw(value.bytes); }
    // Writes the length as a u32, followed by the bytes.
    CanonicalWriter& sized(ByteView bytes) {
        number(static_cast<std::uint32_t>(bytes.size()));
        return raw(bytes);
    }

    [[nodiscard]] ByteView view() const noexcept { return out_; }
    [[nodiscard]] Bytes take() noexcept { return std::move(out_); }

 private:
    // Initial capacity of the output buffer. It avoids the eight reallocations needed to grow to this size from empty.
    static constexpr std::size_t first_bytes = 128;

    Bytes out_;
};

// Reads canonically encoded fields. After the first failed read, ok() is false and all further reads return zeros.
class CanonicalReader {
 public:
    explicit CanonicalReader(ByteView data) noexcept : rest_(data) {}

    // GCC does not inline this by itself in the loops that parse tree nodes, where the calls take 3% of a read.
    template <std::unsigned_integral T>
    [[nodiscard, gnu::always_inline]] T number() noexcept {
        const ByteView bytes = raw(sizeof(T));
        if (bytes.empty()) {
            return 0;
        }
        std::uint64_t value = 0;
        std::memcpy(&value, bytes.data(), sizeof(T));
        return static_cast<T>(le64toh(value));
    }
    // Returns the next `size` bytes. If fewer are left, returns an empty view and marks the reader as failed.
    [[nodiscard]] ByteView raw(std::size_t size) noexcept {
        if (!ok_ || size > rest_.size()) {
            ok_ = false;
            return {};
        }
        const ByteView bytes = rest_.first(size);
        rest_ = rest_.subspan(size);
        return bytes;
    }
    [[nodiscard]] Digest digest() noexcept { return fixed<Digest>(); }
    [[nodiscard]] Signature signature() noexcept { return fixed<Signature>(); }
    // Reads a u32 length and that many bytes. Fails if the length exceeds `size_max`.
    [[nodiscard]] ByteView sized(std::size_t size_max) noexcept {
        const auto size = number<std::uint32_t>();
        if (size > size_max) {
            ok_ = false;
        }
        return raw(size);
    }

    [[nodiscard]] bool ok() const noexcept { return ok_; }
    [[nodiscard]] std::size_t left() const noexcept { return rest_.size(); }
    // Returns true if all reads succeeded and the whole input was consumed.
    [[nodiscard]] bool finish() const noexcept { return ok_ && rest_.empty(); }
    void reject() noexcept { ok_ = false; }

 private:
    template <class T>
    [[nodiscard]] T fixed() noexcept {
        T value;
        const ByteView bytes = raw(value.bytes.size());
        if (!bytes.empty()) {
            std::memcpy(value.bytes.data(), bytes.data(), bytes.size());
        }
        return value;
    }

    ByteView rest_;
    bool ok_ = true;
};

}  // namespace loyal::crypto
