#include "cli/formats/table_rows.h"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "cli/formats/field_splitter.h"
#include "cli/formats/record_format.h"

namespace loyal::cli {

namespace {

constexpr std::size_t table_columns_max = 16'384;  // as in a spreadsheet

constexpr const char* comment_or_row =
    "this line could be a comment or a row that starts with #; give --comments to skip such lines, or --no-comments to "
    "read them as rows";

// Returns the number of fields that `line` has if it is read as a row, or 0 if a quote is misplaced.
std::size_t columns_in(std::string_view line, const RowSyntax& syntax) {
    std::vector<std::string> fields;  // The last field is not complete, and may have an open quote.
    FieldSplitter splitter(syntax, table_columns_max);
    return splitter.read(line.substr(0, line.find_first_of("\r\n")), fields) ? fields.size() + 1 : 0;
}

class RowParser {
 public:
    RowParser(const RowSyntax& syntax, std::uint64_t first_line, const OnRow& on_row)
        : syntax_(syntax), on_row_(on_row), splitter_(syntax, table_columns_max + 1), line_(first_line) {}

    // Parses the next line, including its CR or LF. The LF of a CRLF is a piece of its own.
    [[nodiscard]] Answer<void> take(std::string_view piece) {
        if (row_bytes_ == 0) {
            row_.line = line_;
            const bool quoted = syntax_.quotes && piece.front() == '"';
            first_row_quoted_ = width_ == 0 ? quoted : first_row_quoted_;
            row_.deliberate = quoted && !first_row_quoted_;
            const bool skipped = TRY(is_comment(piece));
            if (skipped && piece.size() <= line_bytes_max) {
                comments_.see(line_);
                count_line(piece);
                return {};
            }
        }
        row_bytes_ += piece.size();
        if (row_bytes_ > line_bytes_max) {
            return refuse_input(fmt::format(
                "the row is longer than the maximum of {} bytes; check for a missing closing quote", line_bytes_max));
        }
        if (!splitter_.read(piece, row_.fields)) {
            return refuse_input(
                "a quote is misplaced or not closed; enclose the field in quotes and double any quotes inside it, give "
                "--no-quotes to keep quotes as data, or give --trim if spaces surround the quotes");
        }
        count_line(piece);
        if (!splitter_.is_between_rows()) {
            return {};
        }
        row_bytes_ = 0;
        return hand_over();
    }

    [[nodiscard]] Answer<void> finish() {
        if (!splitter_.finish(row_.fields)) {
            return refuse_input("a quote is not closed; check whether the file is truncated");
        }
        TRY(hand_over());
        // If there was no row, the lines that were skipped as comments may have been the table itself.
        return width_ == 0 && !early_comments_.empty() ? refuse_comment(early_comments_.begin()->second)
                                                       : Answer<void>();
    }

    [[nodiscard]] std::uint64_t row_line() const { return row_.line; }
    [[nodiscard]] const LineTally& comments() const { return comments_; }

 private:
    void count_line(std::string_view piece) {
        const bool ends_crlf = after_return_ && piece == "\n";
        after_return_ = piece.back() == '\r';
        line_ += after_return_ || (piece.back() == '\n' && !ends_crlf) ? 1 : 0;
    }

    [[nodiscard]] Answer<bool> is_comment(std::string_view line) {
        if (!starts_as_comment(line) || syntax_.delimiter == '#') {
            return false;
        }
        if (syntax_.comments) {
            return *syntax_.comments;
        }
        const std::string_view text = line.substr(line.find('#') + 1);
        const std::string delimiters = syntax_.delimiter == '\t' ? "\t" : std::string{syntax_.delimiter, ',', ';'};
        if (text.find_first_of(delimiters) == std::string_view::npos) {
            return true;
        }
        if (text.front() == syntax_.delimiter) {  // a column named #, as for row numbers
            return false;
        }
        if ((text.front() == ' ' || text.front() == '#') && !(syntax_.expects_header && width_ == 0)) {
            const std::size_t columns = columns_in(line, syntax_);
            if (width_ == 0 && columns > 1 && columns <= table_columns_max) {
                early_comments_.try_emplace(columns, line_);
            }
            if (width_ == 0 || columns != width_) {
                return true;
            }
        }
        return refuse_input(comment_or_row);
    }

    [[nodiscard]] Answer<void> refuse_comment(std::uint64_t line) {
        row_.line = line;
        return refuse_input(comment_or_row);
    }

    [[nodiscard]] Answer<void> hand_over() {
        if (row_.fields.size() > table_columns_max) {
            return refuse_input(fmt::format("the row has more than the maximum of {} columns", table_columns_max));
        }
        const auto has_text = [this](const std::string& field) {
            return field.find_first_not_of(row_.deliberate ? "" : " \t") != std::string::npos;
        };
        if (std::ranges::any_of(row_.fields, has_text)) {
            TRY(check_row());
            TRY(on_row_(row_));
        }
        row_.fields.clear();
        return {};
    }

    [[nodiscard]] Answer<void> check_row() {
        const std::size_t width = row_.fields.size();
        if (width == 1) {
            return refuse_input(fmt::format(
                "no {} between key and value{}", delimiter_name(syntax_.delimiter),
                width_ == 0 ? "; give --skip N to skip title lines, or --delimiter for another delimiter" : ""));
        }
        if (width_ != 0 && width != width_) {
            return refuse_input(fmt::format(
                "this row has {} columns, but earlier rows have {}; put quotes around any field that contains a {}",
                width, width_, delimiter_name(syntax_.delimiter)));
        }
        if (const auto comment = early_comments_.find(width); comment != early_comments_.end()) {
            return refuse_comment(comment->second);
        }
        width_ = width;
        return {};
    }

    RowSyntax syntax_;
    const OnRow& on_row_;
    FieldSplitter splitter_;
    TableRow row_;
    std::size_t row_bytes_ = 0;  // bytes of the current row so far; 0 between rows
    std::size_t width_ = 0;
    std::uint64_t line_;
    bool after_return_ = false;
    bool first_row_quoted_ = false;
    LineTally comments_;
    // The comments above the first row that could be rows: the first line number for each number of columns.
    std::map<std::size_t, std::uint64_t> early_comments_;
};

Answer<void> feed_rows(RowParser& parser, Chunks chunks) {
    std::string line;
    for (;;) {
        std::string_view chunk = TRY(chunks.next());
        if (chunk.empty()) {
            TRY(line.empty() ? Answer<void>() : parser.take(line));
            return parser.finish();
        }
        while (!chunk.empty()) {
            const std::size_t size = std::min(chunk.find_first_of("\r\n"), chunk.size() - 1) + 1;
            line += chunk.substr(0, size);
            chunk.remove_prefix(size);
            if (line.back() == '\r' || line.back() == '\n' || line.size() > line_bytes_max) {
                TRY(parser.take(line));
                line.clear();
            }
        }
    }
}

}  // namespace

Answer<LineTally> read_rows(const TextFile& text, const RowSyntax& syntax, const OnRow& on_row) {
    RowParser parser(syntax, text.lines_before + 1, on_row);
    if (const Answer<void> fed = feed_rows(parser, Chunks(text)); !fed) {
        return std::unexpected(in_line(parser.row_line(), fed.error()));
    }
    return parser.comments();
}

std::string delimiter_name(char delimiter) {
    switch (delimiter) {
        case ',': return "comma";
        case ';': return "semicolon";
        case '\t': return "tab";
        default: return fmt::format("'{}'", delimiter);
    }
}

}  // namespace loyal::cli
