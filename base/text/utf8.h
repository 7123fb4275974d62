// Tests whether bytes are UTF-8.
#pragma once

#include <cstddef>
#include <string_view>

#include "base/safe_text.h"

namespace loyal {

// Returns the length of the longest prefix of `text` that is valid UTF-8.
[[nodiscard]] inline std::size_t valid_utf8_bytes(std::string_view text) {
    std::size_t at = 0;
    for (std::size_t length = 1; at < text.size() && length > 0; at += length) {
        length = static_cast<unsigned char>(text[at]) < 0x80 ? 1 : character_at(text.substr(at)).length;
    }
    return at;
}

}  // namespace loyal
