// Keys and values on the command line: plain text, --hex or --base64; a value may also come from standard input (`-`)
// or from a file (`@file`), both as raw bytes.
#pragma once

#include <cstddef>
#include <string>

#include "base/bytes.h"
#include "cli/terminal/failure.h"
#include "cli/terminal/output.h"

namespace loyal::cli {

[[nodiscard]] Answer<Bytes> decode_text(const std::string& text, TextForm form, std::string_view what);
[[nodiscard]] Answer<Bytes> key_argument(const std::string& text, TextForm form);
// Text alone, within the limit of a value.
[[nodiscard]] Answer<Bytes> value_text(const std::string& text, TextForm form);
// Reads at most value_bytes_max + 1 bytes and refuses what is longer.
[[nodiscard]] Answer<Bytes> value_file(const std::string& path);
// Text or @file. `literally`: what to do for a text that begins with @.
[[nodiscard]] Answer<Bytes> text_or_file(const std::string& text, TextForm form, std::string_view literally);
// Text, @file or -.
[[nodiscard]] Answer<Bytes> value_argument(const std::string& text, TextForm form);

// Standard input, for a command that was told to read it (`-`). Exit 2 when it is the script of a shell, which has been
// taken by then.
[[nodiscard]] Answer<void> check_standard_input();
void take_standard_input();

// The value of a hexadecimal digit in either case; -1 for any other character.
[[nodiscard]] int hex_digit(char c);

}  // namespace loyal::cli
