#include "cli/terminal/bytes_argument.h"

#include <fmt/format.h>

#include "cli/terminal/connection.h"
#include "crypto/identity.h"

namespace loyal::cli {

namespace {

bool standard_input_taken = false;

Answer<Bytes> from_hex(const std::string& text, std::string_view what) {
    if (text.size() % 2 != 0) {
        return refuse_input(fmt::format("{}: odd number of hexadecimal digits; each byte needs two", what));
    }
    Bytes bytes;
    bytes.reserve(text.size() / 2);
    for (std::size_t i = 0; i < text.size(); i += 2) {
        const int high = hex_digit(text[i]);
        const int low = hex_digit(text[i + 1]);
        if (high < 0 || low < 0) {
            return refuse_input(
                fmt::format("{}: character {} is not a hexadecimal digit", what, high < 0 ? i + 1 : i + 2));
        }
        bytes.push_back(static_cast<std::uint8_t>(high * 16 + low));
    }
    return bytes;
}

}  // namespace

Answer<Bytes> decode_text(const std::string& text, TextForm form, std::string_view what) {
    if (form == TextForm::hex) {
        return from_hex(text, what);
    }
    if (form == TextForm::base64) {
        Result<Bytes> decoded = crypto::from_base64(text);
        if (!decoded) {
            return refuse_input(fmt::format("{}: {}", what, decoded.error().message));
        }
        return std::move(*decoded);
    }
    return bytes_of(text);
}

Answer<Bytes> key_argument(const std::string& text, TextForm form) {
    Bytes key = TRY(decode_text(text, form, "key"));
    TRY(check_key(key));
    return key;
}

Answer<void> check_standard_input() {
    if (standard_input_taken) {
        return refuse_input(
            "cannot read from standard input because it already supplies a script or a value; use a file instead of -");
    }
    return {};
}

void take_standard_input() {
    standard_input_taken = true;
}

int hex_digit(char c) {
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    if (c >= 'a' && c <= 'f') {
        return c - 'a' + 10;
    }
    return c >= 'A' && c <= 'F' ? c - 'A' + 10 : -1;
}

}  // namespace loyal::cli
