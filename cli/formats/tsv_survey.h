// Decides whether a TSV file was written by `loyal export` or by a spreadsheet, because the two must be read
// differently:
// - In an export, \x{HH} is an escape. Carriage returns and quotes are ordinary data.
// - In a spreadsheet's file, a backslash is ordinary data. Carriage returns end lines, and quotes enclose fields.
// The whole file is usually enough to tell them apart. If it is not, the user must choose with an option. The order of
// the keys has no influence. This code does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "cli/formats/record.h"

namespace loyal::cli {

struct TsvVerdict {
    // True if each line is one record, as in an export. False if the file must be read as a spreadsheet table.
    bool plain = true;
    bool quotes = false;
    bool escapes = true;
    bool is_sorted = true;  // True if the keys ascend strictly, so that none is repeated.

    [[nodiscard]] bool is_export_format() const { return plain && escapes; }
};

// Returns true if `field` could be a spreadsheet's quoted field, or the first line of one.
[[nodiscard]] bool could_be_quoted(std::string_view field);

inline constexpr const char* unterminated_line_message =
    "the line does not end with a newline, so it may be truncated; add a newline if it is complete";

class TsvSurvey {
 public:
    // Examines the next line, given without its newline. `terminated` is false if the line had no newline.
    void take(std::string_view line, std::uint64_t number, bool terminated = true);
    // Decides, from the lines examined so far, how the TSV file should be read. `specified` holds the format options
    // that the user gave. Fails if the file is ambiguous and those options do not settle it.
    [[nodiscard]] Answer<TsvVerdict> verdict(const Dialect& specified) const;

 private:
    using Sign = LineTally;
    void see(Sign& sign) const;
    void look_at_quotes(std::string_view field, bool is_key);
    void look_at_backslashes(std::string_view line);

    // These two functions return true if quotes or backslashes are syntax, and false if they are data. `saved` is true
    // if there are signs that an editor or a spreadsheet saved the file.
    [[nodiscard]] Answer<bool> has_quotes(bool saved) const;
    [[nodiscard]] Answer<bool> has_escapes(bool saved) const;

    std::uint64_t number_ = 0;
    std::string last_key_;
    bool in_quotes_ = false;
    std::optional<std::string> header_prompt_;  // set if the first row is ambiguous
    Sign rows_, header_;
    Sign unsorted_;  // Counts the keys that are not greater than the previous key.
    // Counters for the rows with fewer than two columns (`narrow_`) and with more than two (`wide_`).
    Sign narrow_, wide_;
    // Counters for the lines that start with #: those without a tab (`comment_`) and the others (`hash_key_`).
    Sign comment_, hash_key_;
    Sign lf_, crlf_, cr_, unterminated_;
    Sign control_;
    Sign quoted_, quoted_key_, doubled_quote_, needless_quotes_, bare_quote_;
    Sign long_quote_;  // Counts the quoted fields that contain a tab or a line break.
    // Counters for the backslashes that start \t, \n or \\ (`short_escape_`), \x{HH} (`hex_escape_`), or no escape.
    Sign short_escape_, hex_escape_, bare_backslash_;
};

}  // namespace loyal::cli
