// Decides whether a TSV file was written by `loyal export` or by a spreadsheet, because the two must be read
// differently:
// - In an export, a backslash starts an escape. Carriage returns and quotes are ordinary data.
// - In a spreadsheet's file, a backslash is ordinary data. Carriage returns end lines, and quotes enclose fields.
// The whole file is usually enough to tell them apart. If it is not, the user must choose with an option. This code
// does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "cli/formats/header_row.h"
#include "cli/formats/record.h"

namespace loyal::cli {

struct TsvVerdict {
    // True if the file is plain TSV as written by `loyal export`. False if it must be read as a spreadsheet table.
    bool plain = true;
    bool quotes = false;
    bool escapes = true;
    bool is_sorted = true;  // True if the keys ascend strictly, as in an export.
    std::vector<std::string> warnings;
};

// Returns true if the backslash at `at` follows a drive letter, as in C:\temp.
[[nodiscard]] bool follows_drive(std::string_view field, std::size_t at);
// Returns true if `field` could be a spreadsheet's quoted field, or the first line of one.
[[nodiscard]] bool could_be_quoted(std::string_view field);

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
    void look_at_backslashes(std::string_view field);

    // Handles a sign of another program. A file in key order is taken for an export and gets a warning; any other file
    // is refused. `what` names the sign and the options that settle it.
    [[nodiscard]] Answer<void> doubt(TsvVerdict& verdict, const Sign& sign, const std::string& what) const;
    [[nodiscard]] Answer<void> assess_line_endings(TsvVerdict& verdict) const;
    // These two functions decide whether quotes and backslashes are syntax or data. `saved` is true if there are signs
    // that an editor or a spreadsheet saved the file.
    [[nodiscard]] Answer<void> assess_quotes(TsvVerdict& verdict, bool saved) const;
    [[nodiscard]] Answer<void> assess_backslashes(TsvVerdict& verdict, bool saved) const;

    std::uint64_t number_ = 0;
    std::string last_key_;
    bool in_quotes_ = false;
    HeaderSigns header_signs_;
    Sign rows_, header_;
    // Counters for the keys that are less than the previous key (`descending_`), and for those not greater
    // (`unsorted_`).
    Sign descending_, unsorted_;
    // Counters for the rows with fewer than two columns (`narrow_`) and with more than two (`wide_`).
    Sign narrow_, wide_;
    // Counters for the lines that start with #: those without a tab (`comment_`) and the others (`hash_key_`).
    Sign comment_, hash_key_;
    Sign lf_, crlf_, cr_;
    Sign control_;
    Sign quoted_, quoted_key_, doubled_quote_, needless_quotes_, bare_quote_;
    Sign long_quote_;  // Counts the quoted fields that contain a tab or a line break.
    Sign escape_, bad_escape_, windows_path_;
};

}  // namespace loyal::cli
