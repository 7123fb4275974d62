// Carries a user's traitor file (docs/experiments/traitor-files.md) inside the text form of a fault. Users write
// `script=PATH`, and the program that they run replaces that word with `script=NAME:base64:CONTENT`. The fault parser
// accepts only the second form, so a fault that arrives over the network cannot make a process open a file.
#pragma once

#include <filesystem>
#include <string>
#include <string_view>

#include "faults/fault.h"

namespace loyal::faults {

inline constexpr std::string_view script_name = "script";
// The limit on a file without its comments. In base64, that much fits into one admin command.
inline constexpr std::size_t traitor_file_bytes_max = 2'800;

struct TraitorFile {
    std::string name;  // For display only.
    std::string text;
};

// Returns the text without a byte order mark, comments and trailing blanks, and with the same line numbers. Fails if
// the rest is too long or too deeply nested for the TOML parser.
[[nodiscard]] Result<std::string> stripped_text(const TraitorFile& file);
// Returns an error that names the file and the line. `why` may quote the file, because it is escaped and shortened.
[[nodiscard]] std::unexpected<Error> fail_at_line(std::string_view file, std::size_t line, std::string_view why);

// Returns the word `script=NAME:base64:CONTENT`.
[[nodiscard]] Result<std::string> pack_traitor_file(const TraitorFile& file);
// Decodes the part of that word after `script=`, but does not parse the rules.
[[nodiscard]] Result<TraitorFile> unpack_traitor_file(std::string_view argument);

// Returns true for `script=PATH` and for a bare `NAME.toml`.
[[nodiscard]] bool names_traitor_file(std::string_view word);
// Returns `line` with the content of each file that it names. Relative paths start at `directory`. A path may contain
// spaces if it is the whole line. Call this only for text that the local user gave to this process.
[[nodiscard]] Result<std::string> load_traitor_files(std::string_view line,
                                                     const std::filesystem::path& directory = {});

// Returns `line` for display, with only the name of each traitor file.
[[nodiscard]] std::string without_file_content(std::string line);
// Like to_string(), but keeps a traitor file's content, so that parsing the result always yields the same fault.
[[nodiscard]] std::string with_file_content(const Fault& fault);

}  // namespace loyal::faults
