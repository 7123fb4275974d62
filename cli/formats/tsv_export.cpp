#include "cli/formats/tsv_export.h"

#include <algorithm>
#include <string_view>

#include <fmt/format.h>

#include "cli/formats/encoding.h"
#include "cli/formats/header_row.h"
#include "cli/formats/record_format.h"
#include "cli/formats/tsv_survey.h"
#include "cli/terminal/terminal_text.h"

namespace loyal::cli {

namespace {

std::string hex_escape_of(char byte) {
    return fmt::format("\\x{{{:02x}}}", static_cast<unsigned char>(byte));
}

// Control characters could be line endings, and the importer refuses zero bytes and invalid UTF-8.
std::string exported_field(std::string_view text, bool escape_start) {
    std::string field;
    for (bool forced = escape_start || could_be_quoted(text); !text.empty(); forced = false) {
        const char byte = text.front();
        const bool is_special = forced || byte == '\\' || static_cast<unsigned char>(byte) < ' ';
        const std::size_t length = is_special ? 0 : utf8_length(text);
        if (length == 0) {
            field += hex_escape_of(byte);
        } else {
            field += text.substr(0, length);
        }
        text.remove_prefix(std::max<std::size_t>(length, 1));
    }
    return field;
}

// Returns true if a file that starts with these fields could start with a header row, or be in another format.
bool is_ambiguous_start(const std::string& key, const std::string& value) {
    return kind_of_row(key, value) != RowKind::record || key.starts_with('{') || key.starts_with("sep=") ||
           !encoding_of(key + "\t" + value).value_or("no text").empty();
}

}  // namespace

std::string write_tsv_line(const Record& record, bool is_first) {
    const std::string_view key = text_of(record.key);
    const std::string value = exported_field(text_of(record.value), false);
    const bool escape_start = starts_as_comment(key) || kind_of_row(key, value) == RowKind::header ||
                              (is_first && is_ambiguous_start(exported_field(key, false), value));
    return exported_field(key, escape_start) + "\t" + value;
}

}  // namespace loyal::cli
