// Reads the rows of a CSV or TSV table, skips its comments, and checks that the rows have the same number of fields.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cli/formats/record.h"
#include "cli/formats/text_file.h"

namespace loyal::cli {

struct RowSyntax {
    char delimiter = ',';
    bool quotes = true;
    bool trim = false;  // If true, spaces around each field are removed. Spaces inside quotes are kept.
    // Whether lines that start with # are skipped. If not set, plain comments are skipped and doubtful ones are errors.
    std::optional<bool> comments = std::nullopt;
    bool expects_header = false;  // If true, a comment before the first row is doubtful, because it may be the header.
};

struct TableRow {
    std::vector<std::string> fields;
    std::uint64_t line = 0;  // number of the line on which the row starts
    // True if the row starts with a quote although the table's first row does not. The writer then chose the quotes,
    // and meant the row exactly as written.
    bool deliberate = false;
};
using OnRow = std::function<Answer<void>(const TableRow&)>;

// Parses a table and calls `on_row` for each row that is not blank. Every row must be valid UTF-8. All rows must have
// the same number of fields, and at least two. Error messages, including those from `on_row`, start with the line
// number. Returns the comment lines that were skipped.
[[nodiscard]] Answer<LineTally> read_rows(const TextFile& text, const RowSyntax& syntax, const OnRow& on_row);

// Returns the name of a delimiter for use in messages: "comma", "semicolon", "tab", or the character in quotes.
[[nodiscard]] std::string delimiter_name(char delimiter);

}  // namespace loyal::cli
