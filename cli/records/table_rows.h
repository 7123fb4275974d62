// The rows of a table as RFC 4180 has them, with any delimiter and any line ends, by libcsv.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "cli/records/text_file.h"

namespace loyal::cli {

struct RowSyntax {
    char delimiter = ',';
    bool quotes = true;
    bool trim = false;  // blanks around fields, outside of their quotes
};

struct TableRow {
    std::vector<std::string> fields;
    std::uint64_t line = 0;  // where it begins
};
using OnRow = std::function<Answer<void>(const TableRow&)>;

// Each row that is not blank; all have equally many fields, two or more, in UTF-8. Errors name the line, also those of
// `on_row`.
[[nodiscard]] Answer<void> read_rows(const TextFile& text, const RowSyntax& syntax, const OnRow& on_row);

// "comma", "tab", ...
[[nodiscard]] std::string delimiter_name(char delimiter);

}  // namespace loyal::cli
