#include "cli/formats/csv_record.h"

#include <algorithm>

#include "base/csv_cell.h"
#include "base/text/utf8.h"
#include "cli/formats/encoding.h"
#include "cli/formats/header_row.h"
#include "cli/formats/record_format.h"
#include "cli/terminal/bytes_argument.h"

namespace loyal::cli {

namespace {

constexpr std::string_view base64_mark = "'base64:";

bool is_cell_text(std::string_view text) {
    const auto is_control = [](unsigned char c) { return c < ' ' && c != '\t' && c != '\n' && c != '\r'; };
    return std::ranges::none_of(text, is_control) && valid_utf8_bytes(text) == text.size();
}

std::string cell_for(ByteView bytes, bool as_base64 = false) {
    if (as_base64 || !is_cell_text(text_of(bytes))) {
        return std::string(base64_mark) + text_in_form(bytes, TextForm::base64);
    }
    return (needs_mark(bytes) ? "'" : "") + std::string(text_of(bytes));
}

// Removes the first field and its comma from `row`, and returns the field without its quotes.
std::string take_csv_field(std::string_view& row) {
    std::string field;
    bool in_quotes = false;
    for (char before = ','; !row.empty() && (in_quotes || row.front() != ','); row.remove_prefix(1)) {
        in_quotes = in_quotes != (row.front() == '"');
        if (row.front() != '"' || (in_quotes && before == '"')) {
            field += row.front();
        }
        before = row.front();
    }
    row.remove_prefix(row.empty() ? 0 : 1);
    return field;
}

}  // namespace

bool is_marked_cell(std::string_view cell) {
    const std::size_t apostrophes = std::min(cell.find_first_not_of('\''), cell.size());
    return apostrophes > 0 &&
           (cell.substr(apostrophes - 1).starts_with(base64_mark) || looks_like_formula(cell.substr(apostrophes)));
}

bool is_comment_cell(std::string_view cell) {
    return cell == "#" || cell.starts_with("# ");
}

bool needs_mark(ByteView bytes) {
    const std::string_view text = text_of(bytes);
    return looks_like_formula(text) || is_marked_cell(text) || !is_cell_text(text);
}

Answer<Bytes> unmarked_cell(const std::string& cell) {
    if (cell.starts_with(base64_mark)) {
        return decode_text(cell.substr(base64_mark.size()), TextForm::base64,
                           "a cell that starts with 'base64: is decoded unless you give --no-apostrophes");
    }
    return bytes_of(std::string_view(cell).substr(is_marked_cell(cell) ? 1 : 0));
}

std::string write_csv_record(ByteView key, ByteView value) {
    const std::string key_cell = cell_for(key, value.empty() && is_comment_cell(text_of(key)));
    const std::string value_cell = cell_for(value);
    // Quotes around the key tell the importer that a row which looks like a mistake is a record.
    const bool unusual = is_padded(key_cell) || is_padded(value_cell) || starts_as_comment(key_cell) ||
                         key_cell.starts_with(utf8_mark) || is_key_value_header(key_cell, value_cell);
    return csv_quoted(key_cell, unusual) + "," + csv_quoted(value_cell, is_padded(value_cell));
}

Answer<Record> read_csv_record(std::string_view row) {
    std::string_view rest = row;
    Bytes key = TRY(unmarked_cell(take_csv_field(rest)));
    Bytes value = TRY(unmarked_cell(take_csv_field(rest)));
    if (write_csv_record(key, value) != row) {
        return refuse_input("not a CSV row as `loyal export` writes it");
    }
    return checked_record(std::move(key), std::move(value));
}

}  // namespace loyal::cli
