// Output helpers for `loyal`: JSON, aligned tables, and writing to standard output with error detection, so that
// redirecting to a full disk does not look like success.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "base/bytes.h"
#include "base/safe_text.h"
#include "cli/terminal/failure.h"
#include "client/proof/journal_json.h"
#include "consensus/types.h"

namespace loyal::cli {

using consensus::MemberNumber;
// A JSON value whose object fields keep their insertion order.
using Json = nlohmann::ordered_json;

enum class OutputFormat : std::uint8_t { simple, json, table };
// The encoding of keys and values in command-line arguments and in all output formats except JSON.
enum class TextForm : std::uint8_t { plain, hex, base64 };

using proof::json_of;
[[nodiscard]] Json json_of(const std::vector<consensus::ReplicaId>& replicas);

// Returns the time elapsed since `timestamp` according to the local clock, in ms. The result is negative if the
// timestamp is in the future.
[[nodiscard]] std::int64_t age_ms(consensus::Hlc timestamp);
// Encodes bytes as hexadecimal or base64, or returns them unchanged for TextForm::plain.
[[nodiscard]] std::string text_in_form(ByteView bytes, TextForm form);
// Encodes bytes for a table cell or message. In plain form, control characters and other bytes that are unsafe on a
// terminal are escaped as \xNN (see base/safe_text.h).
[[nodiscard]] std::string printable(ByteView bytes, TextForm form);
// These two functions encode a key or a value for a list of stored data. A terminal gets shown_key() or shown_text() of
// base/safe_text.h, and a pipe gets printable(), because scripts compare it.
[[nodiscard]] std::string listed_key(ByteView key, TextForm form);
[[nodiscard]] std::string listed_value(ByteView value, TextForm form);

// Whether a message that names keys or values is meant for a person or a program. JSON output does not quote them.
enum class Audience : std::uint8_t { person, program };
// These two functions quote anything but a plain word for a person.
[[nodiscard]] std::string key_for(Audience audience, ByteView key);
[[nodiscard]] std::string value_for(Audience audience, ByteView value);

// The maximum width of a table cell when standard output is a terminal. Longer cells are truncated.
inline constexpr std::size_t cell_columns_max = 100;
// Formats rows as aligned columns separated by two spaces. The first row is the heading, and numeric columns are
// right-aligned.
[[nodiscard]] std::string table(const std::vector<std::vector<std::string>>& rows);
[[nodiscard]] std::string table(std::vector<std::vector<std::string>> rows, std::size_t cell_columns);

// Writes to standard output. Redirected output is written byte for byte. On a terminal, control characters other than
// newline and tab are escaped as \xNN.
void print(std::string_view text);
// Writes a JSON document and a newline to standard output.
void print_json(const Json& document);
// Writes to standard error. Control characters other than newline and tab are escaped even if it is redirected, because
// a pipe or a log file usually ends at a terminal too.
void print_error(std::string_view text);
// Writes to standard error without escaping, for the program's own terminal control sequences. Never pass it untrusted
// text.
void print_control(std::string_view text);
// Returns the width of the terminal attached to standard error, or 80 if there is none.
[[nodiscard]] std::size_t error_terminal_columns();
[[nodiscard]] bool output_is_terminal();
[[nodiscard]] bool error_is_terminal();
[[nodiscard]] bool input_is_terminal();
// Flushes standard output, and fails if any earlier write to it failed. Call it when a command finishes.
[[nodiscard]] Answer<void> finish_output();

}  // namespace loyal::cli
