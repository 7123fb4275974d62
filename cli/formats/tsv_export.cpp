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
        const std::size_t short_form = std::string_view("\t\n\\").find(byte);
        const std::size_t length = forced || static_cast<unsigned char>(byte) < ' ' ? 0 : utf8_length(text);
        if (short_form != std::string_view::npos && !forced) {
            field += {'\\', "tn\\"[short_form]};
        } else if (length == 0) {
            field += hex_escape_of(byte);
        } else {
            field += text.substr(0, length);
        }
        text.remove_prefix(std::max<std::size_t>(length, 1));
    }
    if (const std::size_t at = field.find('\\'); at != std::string::npos && follows_drive(field, at)) {
        field.replace(at, 2, hex_escape_of(field[at + 1] == 't' ? '\t' : '\n'));
    }
    return field;
}

}  // namespace

std::string write_tsv_line(const Record& record, bool escape_start) {
    const std::string_view key = text_of(record.key);
    const std::string_view value = text_of(record.value);
    return exported_field(key, escape_start || starts_as_comment(key) || is_header_row(key, value)) + "\t" +
           exported_field(value, false);
}

bool is_ambiguous_start(std::span<const Record> records, bool more) {
    const std::string first = write_tsv_line(records.front(), false);
    if (first.starts_with('{') || first.starts_with("sep=") || !encoding_of(first).value_or("no text").empty()) {
        return true;
    }
    // The importer of a pipe judges after each line.
    HeaderSigns signs;
    for (const Record& record : records.first(std::min(records.size(), HeaderSigns::rows_to_suspect))) {
        const std::string line = write_tsv_line(record, false);
        const std::size_t tab = line.find('\t');
        signs.take(std::string_view(line).substr(0, tab), std::string_view(line).substr(tab + 1));
        if (signs.may_be_header(KeyOrder::ascending)) {
            return true;
        }
    }
    const std::string_view key = text_of(records.front().key);
    const std::string_view value = text_of(records.front().value);
    return more && records.size() < HeaderSigns::rows_to_suspect && (value.empty() || could_name_columns(key, value));
}

}  // namespace loyal::cli
