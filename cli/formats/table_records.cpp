#include "cli/formats/table_records.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "cli/formats/csv_record.h"
#include "cli/formats/encoding.h"
#include "cli/formats/header_row.h"
#include "cli/formats/record_format.h"
#include "cli/formats/repeated_keys.h"
#include "cli/formats/table_rows.h"

namespace loyal::cli {

namespace {

// Chooses comma or semicolon, whichever splits all rows into the same number of columns. If neither does, it chooses
// the one that parses more rows, so that the user sees the more relevant error.
Answer<char> delimiter_of(const TextFile& text, RowSyntax syntax) {
    std::uint64_t first_line = 0;
    syntax.comments = syntax.comments.value_or(true);
    const auto reach_of = [&](char delimiter) {
        std::uint64_t rows = 0;
        syntax.delimiter = delimiter;
        const Answer<LineTally> read = read_rows(text, syntax, [&](const TableRow& row) {
            first_line = ++rows == 1 ? row.line : first_line;
            return Answer<void>();
        });
        return read && rows > 0 ? UINT64_MAX : rows;
    };
    const std::uint64_t comma = reach_of(',');
    const std::uint64_t semicolon = reach_of(';');
    if (comma == UINT64_MAX && semicolon == UINT64_MAX) {
        return refuse_in_line(first_line, "the delimiter could be a comma or a semicolon; give --delimiter ',' or ';'");
    }
    return semicolon > comma ? ';' : ',';
}

Answer<std::size_t> column_named(const TableRow& header, const std::string& name) {
    const auto has_name = [&](const std::string& field) { return is_named(field, name); };
    const auto count = std::ranges::count_if(header.fields, has_name);
    if (count != 1) {
        return refuse_input(
            fmt::format("{} column is named \"{}\"; --columns accepts the names in this row, or numbers from 1 to {}",
                        count == 0 ? "no" : "more than one", name, header.fields.size()));
    }
    return static_cast<std::size_t>(std::ranges::find_if(header.fields, has_name) - header.fields.begin());
}

class TableRecords {
 public:
    TableRecords(const Dialect& dialect, const RowSyntax& syntax, const OnRecord& on_record)
        : dialect_(dialect), syntax_(syntax), on_record_(on_record), repeated_(dialect) {}

    [[nodiscard]] Answer<void> take(const TableRow& row) {
        if (first_line_ == 0) {
            first_line_ = row.line;
            TRY(take_first_row(row));
            if (has_header_) {
                return {};
            }
        }
        const std::string& key = row.fields[key_];
        const std::string& value = row.fields[value_];
        TRY(check_other_columns(row));
        // With other columns before the key, the row's first quote says nothing about the key.
        const bool deliberate = row.deliberate && key_ == 0;
        TRY(deliberate ? Answer<void>() : check_fields(key, value, row.line));
        ++records_;
        if (is_padded(value) && !deliberate) {
            padded_.see(row.line);
        }
        if (is_marked_cell(key) || is_marked_cell(value)) {
            if (!dialect_.apostrophes && !unmarks()) {
                return refuse_input(
                    "the apostrophe of a cell such as '=1+1 could be data, or protect the cell from a spreadsheet; "
                    "give "
                    "--apostrophes to remove it, or --no-apostrophes to keep it");
            }
            marked_.see(row.line);
        }
        if (!dialect_.comments && is_comment_cell(key) && (!deliberate || value.empty())) {
            return refuse_input("this row could be a comment; remove it, or give --no-comments to import it");
        }
        Bytes key_bytes = TRY(bytes_in(key, "key"));
        Bytes value_bytes = TRY(bytes_in(value, "value"));
        const Record record = TRY(checked_record(std::move(key_bytes), std::move(value_bytes)));
        TRY(repeated_.check(record, row.line));
        return on_record_(record);
    }

    [[nodiscard]] Answer<Reading> finish(const LineTally& comments) {
        if (header_prompt_) {  // It comes last, because a header row further down has a better remedy.
            return refuse_in_line(first_line_, *header_prompt_);
        }
        if (!dialect_.trim && 2 * padded_.count > records_) {
            return refuse_in_line(
                padded_.first_line,
                "most values have leading or trailing spaces; give --trim to remove them, or --no-trim to keep them");
        }
        reading_.as = {fmt::format("a table with a {} between columns", delimiter_name(syntax_.delimiter)),
                       has_header_ ? "a header row" : "no header row",
                       syntax_.quotes ? "quotes removed" : "quotes kept",
                       dialect_.escapes.value_or(false) ? "backslash escapes decoded" : "backslashes kept"};
        if (comments) {
            reading_.as.emplace_back("comments skipped");
        }
        if (marked_ && !dialect_.apostrophes) {
            reading_.warnings.push_back(
                fmt::format("line {}: cells such as '=1+1 and 'base64:... are decoded, as `loyal export` writes them; "
                            "give --no-apostrophes to import them unchanged",
                            marked_.first_line));
        }
        return reading_;
    }

 private:
    // Returns true if the apostrophes that `loyal export` adds to cells must be decoded. An export is recognized by its
    // header row, which survives when a spreadsheet saves it again, whereas its delimiter may become a semicolon.
    [[nodiscard]] bool unmarks() const {
        return dialect_.apostrophes.value_or(has_header_ && named_ && dialect_.columns.empty() &&
                                             syntax_.delimiter != '\t');
    }

    [[nodiscard]] Answer<Bytes> bytes_in(const std::string& field, std::string_view what) const {
        const std::size_t escape = field.find("\\x{");
        if (!dialect_.escapes && !named_ && escape != std::string::npos &&
            starts_with_hex_escape(std::string_view(field).substr(escape))) {
            return refuse_input(R"(\x{HH} could be data, or an escape of a TSV export that was saved as CSV; )"
                                "give --no-escapes to keep it, or --escapes to decode it");
        }
        if (is_marked_cell(field) && unmarks()) {
            Bytes bytes = TRY(unmarked_cell(field));
            return dialect_.escapes.value_or(false) ? unescape(text_of(bytes), what) : std::move(bytes);
        }
        return dialect_.escapes.value_or(false) ? unescape(field, what) : bytes_of(field);
    }

    [[nodiscard]] Answer<std::size_t> column_of(const TableRow& first, const std::string& word) {
        for (std::size_t column = 0; column < first.fields.size(); ++column) {
            if (word == std::to_string(column + 1)) {
                return column;
            }
        }
        named_ = true;
        return column_named(first, word);
    }

    [[nodiscard]] Answer<void> take_first_row(const TableRow& first) {
        std::vector<std::string> columns = dialect_.columns;
        named_ = dialect_.header.value_or(true) && column_named(first, "key") && column_named(first, "value");
        if (columns.empty() && named_) {
            columns = {"key", "value"};
        }
        if (!columns.empty()) {
            key_ = TRY(column_of(first, columns.front()));
            value_ = TRY(column_of(first, columns.back()));
        }
        const RowKind kind = named_ ? RowKind::header : kind_of_row(first.fields[key_], first.fields[value_]);
        has_header_ = dialect_.header.value_or(kind == RowKind::header);
        if (has_header_) {
            header_ = {first.fields[key_], first.fields[value_]};
        } else if (!dialect_.header && kind == RowKind::ambiguous) {
            header_prompt_ = header_prompt(first.fields[key_], first.fields[value_]);
        }
        has_row_numbers_ = named_ && (first.fields.front().empty() || first.fields.front() == "#");
        return {};
    }

    [[nodiscard]] Answer<void> check_other_columns(const TableRow& row) const {
        if (!dialect_.columns.empty()) {
            return {};
        }
        for (std::size_t column = has_row_numbers_ ? 1 : 0; column < row.fields.size(); ++column) {
            if (column != key_ && column != value_ && !row.fields[column].empty()) {
                return refuse_input(fmt::format(
                    "there are {} columns; select the key and value columns by name or number, as in --columns {}",
                    row.fields.size(),
                    named_ ? std::string("key,value") : fmt::format("1,{}", (has_header_ ? value_ : column) + 1)));
            }
        }
        return {};
    }

    [[nodiscard]] bool is_misplaced_header(const std::string& key, const std::string& value) const {
        if (!has_header_) {
            return kind_of_row(key, value) == RowKind::header;
        }
        return is_key_value_header(key, value) || (key == header_.first && value == header_.second);
    }

    [[nodiscard]] Answer<void> check_fields(const std::string& key, const std::string& value,
                                            std::uint64_t line) const {
        if (key.starts_with(utf8_mark)) {
            return refuse_input(
                "unexpected byte order mark, probably from concatenating two files; import each file separately");
        }
        if (!dialect_.header && is_misplaced_header(key, value)) {
            return refuse_input(
                has_header_ ? "the header row is repeated; remove this line, or give --header to import it as a record"
                            : fmt::format("found a header row after other rows; give --skip {} to skip those rows, or "
                                          "--no-header to import all rows",
                                          line - 1));
        }
        if (!dialect_.trim && is_padded(key)) {
            return refuse_input(
                "the key has leading or trailing spaces; give --trim to remove them, or --no-trim to keep them");
        }
        return {};
    }

    const Dialect& dialect_;
    const RowSyntax& syntax_;
    const OnRecord& on_record_;
    RepeatedKeys repeated_;
    std::size_t key_ = 0;  // key_ and value_ are column indexes
    std::size_t value_ = 1;
    bool named_ = false;  // true if the columns were selected by their names in the first row
    bool has_header_ = false;
    bool has_row_numbers_ = false;  // true if the header row leaves the first column unnamed, or names it #
    std::uint64_t records_ = 0;
    std::uint64_t first_line_ = 0;
    LineTally padded_;  // values with leading or trailing spaces
    LineTally marked_;
    std::pair<std::string, std::string> header_;  // the names of the key and value columns
    std::optional<std::string> header_prompt_;    // set if the first row is ambiguous
    Reading reading_;
};

}  // namespace

Answer<Reading> read_table(const TextFile& text, const Dialect& dialect, const OnRecord& on_record) {
    RowSyntax syntax{dialect.delimiter.value_or(','), dialect.quotes.value_or(true), dialect.trim.value_or(false),
                     dialect.comments, dialect.header.value_or(false)};
    if (!dialect.delimiter) {
        syntax.delimiter = TRY(delimiter_of(text, syntax));
    }
    TableRecords records(dialect, syntax, on_record);
    const LineTally comments = TRY(read_rows(text, syntax, [&](const TableRow& row) { return records.take(row); }));
    return records.finish(comments);
}

}  // namespace loyal::cli
