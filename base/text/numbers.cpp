#include "base/text/numbers.h"

#include <sodium/utils.h>

namespace loyal {

bool parse_hex(std::string_view text, std::span<std::uint8_t> out) {
    // libsodium does not allow the null pointers that empty views may have.
    return text.size() == 2 * out.size() &&
           (out.empty() ||
            sodium_hex2bin(out.data(), out.size(), text.data(), text.size(), nullptr, nullptr, nullptr) == 0);
}

}  // namespace loyal
