// Parses keys and values given on the command line as plain text, hexadecimal (--hex) or base64 (--base64).
#pragma once

#include <cstddef>
#include <string>

#include "base/bytes.h"
#include "cli/terminal/failure.h"
#include "cli/terminal/output.h"

namespace loyal::cli {

// Decodes `text` from the given encoding. `what` names the argument in error messages, for example "key".
[[nodiscard]] Answer<Bytes> decode_text(const std::string& text, TextForm form, std::string_view what);
// Decodes a key and checks that its length is within the limits.
[[nodiscard]] Answer<Bytes> key_argument(const std::string& text, TextForm form);

// Checks that a command may read standard input (`-`). Fails with exit code 2 if a script or a value has taken it.
[[nodiscard]] Answer<void> check_standard_input();
// Reserves standard input for a script or a value, so that check_standard_input() fails afterwards.
void take_standard_input();

// Returns the value of an upper- or lowercase hexadecimal digit, or -1 for any other character.
[[nodiscard]] int hex_digit(char c);

}  // namespace loyal::cli
