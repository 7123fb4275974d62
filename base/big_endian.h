// Big-endian encoding of integers for table keys, so that bytewise key order equals numeric order.
#pragma once

#include <array>
#include <bit>
#include <concepts>
#include <cstdint>
#include <cstring>

#include "base/bytes.h"

namespace loyal {

// Converts between the machine's byte order and big-endian, in either direction.
template <std::unsigned_integral T>
[[nodiscard]] T swap_big_endian(T value) {
    return std::endian::native == std::endian::big ? value : std::byteswap(value);
}

template <std::unsigned_integral T>
void append_big_endian(Bytes& out, T value) {
    const auto bytes = std::bit_cast<std::array<std::uint8_t, sizeof(T)>>(swap_big_endian(value));
    out.insert(out.end(), bytes.begin(), bytes.end());
}

// Reads an integer from the start of `bytes`, which must hold at least sizeof(T) bytes.
template <std::unsigned_integral T>
[[nodiscard]] T read_big_endian(ByteView bytes) {
    T value = 0;
    std::memcpy(&value, bytes.first(sizeof(T)).data(), sizeof(T));
    return swap_big_endian(value);
}

}  // namespace loyal
