// A flag at the end of a stored record: the byte 1 if the flag is set, and no byte otherwise. A record without the flag
// therefore has the same encoding as in releases that do not know the flag.
#pragma once

#include "crypto/canonical.h"

namespace loyal::kvstore {

inline void write_trailing_flag(crypto::CanonicalWriter& out, bool is_set) {
    if (is_set) {
        out.number(std::uint8_t{1});
    }
}

[[nodiscard]] inline bool read_trailing_flag(crypto::CanonicalReader& in) {
    const bool is_set = in.ok() && in.left() > 0;
    if (is_set && in.number<std::uint8_t>() != 1) {
        in.reject();
    }
    return is_set;
}

}  // namespace loyal::kvstore
