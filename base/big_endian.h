// Big-endian encoding of integers for table keys, so that bytewise key order equals numeric order.
#pragma once

#include <concepts>
#include <cstdint>

#include <boost/endian/conversion.hpp>

#include "base/bytes.h"

namespace loyal {

template <std::unsigned_integral T>
void append_big_endian(Bytes& out, T value) {
    out.resize(out.size() + sizeof(T));
    boost::endian::endian_store<T, sizeof(T), boost::endian::order::big>(&out[out.size() - sizeof(T)], value);
}

// Reads an integer from the start of `bytes`, which must hold at least sizeof(T) bytes.
template <std::unsigned_integral T>
[[nodiscard]] T read_big_endian(ByteView bytes) {
    return boost::endian::endian_load<T, sizeof(T), boost::endian::order::big>(bytes.first(sizeof(T)).data());
}

}  // namespace loyal
