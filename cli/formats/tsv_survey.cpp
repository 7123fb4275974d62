#include "cli/formats/tsv_survey.h"

#include <algorithm>

#include <fmt/format.h>

#include "cli/formats/header_row.h"
#include "cli/formats/line_reader.h"
#include "cli/formats/record_format.h"

namespace loyal::cli {

namespace {

constexpr std::size_t nowhere = std::string_view::npos;

// Returns the byte at `at`, or 0 if `at` is out of range.
unsigned char byte_at(std::string_view text, std::size_t at) {
    return at < text.size() ? static_cast<unsigned char>(text[at]) : 0;
}

std::size_t closing_quote_in(std::string_view field, std::size_t from) {
    std::size_t at = field.find('"', from);
    while (at != nowhere && byte_at(field, at + 1) == '"') {
        at = field.find('"', at + 2);
    }
    return at;
}

}  // namespace

bool could_be_quoted(std::string_view field) {
    return field.starts_with('"') && closing_quote_in(field, 1) >= field.size() - 1;
}

void TsvSurvey::see(Sign& sign) const {
    sign.see(number_);
}

void TsvSurvey::take(std::string_view line, std::uint64_t number, bool terminated) {
    if (is_blank_line(line)) {
        return;
    }
    number_ = number;
    if (!in_quotes_ && starts_as_comment(line)) {
        if (line.find('\t') == nowhere) {
            see(comment_);
            return;
        }
        see(hash_key_);
    }
    see(rows_);
    if (terminated) {
        see(line.ends_with('\r') ? crlf_ : lf_);
    } else {
        see(line.contains('\r') ? cr_ : unterminated_);
    }
    line.remove_suffix(line.ends_with('\r') ? 1 : 0);
    const auto tabs = std::ranges::count(line, '\t');
    if (tabs != 1) {
        see(tabs == 0 ? narrow_ : wide_);
    }
    const std::string_view key = line.substr(0, line.find('\t'));
    const std::string_view value = line.substr(std::min(key.size() + 1, line.size()));
    std::string stored_key =
        key.find('\\') == nowhere ? std::string(key) : string_of(unescape(key, "").value_or(bytes_of(key)));
    if (stored_key <= last_key_) {
        see(unsorted_);
    }
    last_key_ = std::move(stored_key);
    const RowKind kind = kind_of_row(key, value);
    if (kind == RowKind::header) {
        see(header_);
    } else if (kind == RowKind::ambiguous && rows_.count == 1) {
        header_prompt_ = header_prompt(key, value);
    }
    look_at_backslashes(line);
    if (std::ranges::any_of(line, [](unsigned char byte) { return byte < ' ' && byte != '\t'; })) {
        see(control_);
    }
    for (std::size_t begin = 0; begin < line.size();) {
        const std::string_view field = line.substr(begin, line.find('\t', begin) - begin);
        look_at_quotes(field, begin == 0);
        begin += field.size() + 1;
    }
}

void TsvSurvey::look_at_quotes(std::string_view field, bool is_key) {
    if (field.find('"') == nowhere) {
        return;
    }
    const std::size_t end = closing_quote_in(field, in_quotes_ ? 0 : 1);
    if ((!in_quotes_ && !field.starts_with('"')) || (end != nowhere && end != field.size() - 1)) {
        see(bare_quote_);
        in_quotes_ = false;
        return;
    }
    if (in_quotes_ || end == nowhere) {
        see(long_quote_);
        see(quoted_);
        in_quotes_ = end == nowhere;
        return;
    }
    see(quoted_);
    if (is_key) {
        see(quoted_key_);
    }
    if (field.find('"', 1) != end) {
        see(doubled_quote_);
    } else if (field.find_first_of(",;") == nowhere) {
        see(needless_quotes_);
    }
}

void TsvSurvey::look_at_backslashes(std::string_view line) {
    for (std::size_t at = line.find('\\'); at != nowhere; at = line.find('\\', at + 1)) {
        if (line.substr(at + 1, 1).find_first_of("tn\\") != nowhere) {
            see(short_escape_);
        } else {
            see(starts_with_hex_escape(line.substr(at)) ? hex_escape_ : bare_backslash_);
        }
    }
}

Answer<bool> TsvSurvey::has_quotes(bool saved) const {
    const bool all_well_formed = !bare_quote_ && !in_quotes_;
    if ((long_quote_ && (narrow_ || wide_ || (crlf_ && all_well_formed))) || (cr_ && (quoted_ || bare_quote_))) {
        return true;
    }
    if (!quoted_ || (!saved && !all_well_formed)) {
        return false;
    }
    if (all_well_formed && (quoted_key_.count + header_.count >= rows_.count || (saved && !needless_quotes_))) {
        return true;
    }
    return refuse_in_line(quoted_.first_line,
                          "the quotes could be spreadsheet quoting or part of the data; give --quotes to remove them, "
                          "or --no-quotes to keep them");
}

Answer<bool> TsvSurvey::has_escapes(bool saved) const {
    const bool can_be_export = !saved && !bare_backslash_;
    if (short_escape_ || (hex_escape_ && !can_be_export)) {
        return refuse_in_line(
            (short_escape_ ? short_escape_ : hex_escape_).first_line,
            R"(a backslash could be data, as in CORP\tom, or start an escape (\t, \n, \\ or \x{HH}); )"
            "give --no-escapes to keep backslashes, or --escapes to decode them");
    }
    return can_be_export;
}

Answer<TsvVerdict> TsvSurvey::verdict(const Dialect& specified) const {
    // Control characters indicate binary data, in which apparent quotes and line endings are probably data too.
    const bool binary = static_cast<bool>(control_);
    const bool other_ends = !lf_ && (cr_ || crlf_.count > (binary ? 1U : 0U));
    const bool has_header = specified.header.value_or(static_cast<bool>(header_));
    const bool starts_wide = wide_ && wide_.first_line == rows_.first_line;
    const bool saved = other_ends || has_header || starts_wide || !specified.encoding.empty();
    const bool is_text = saved || !binary;

    TsvVerdict verdict;
    verdict.is_sorted = !unsorted_;
    verdict.quotes = TRY(is_text && !specified.quotes ? has_quotes(saved) : Answer<bool>(specified.quotes == true));
    verdict.escapes = TRY(specified.escapes ? Answer<bool>(*specified.escapes) : has_escapes(saved || verdict.quotes));
    verdict.plain = !saved && !verdict.quotes && specified.columns.empty() && !specified.trim.value_or(false) &&
                    !comment_ && !specified.comments.value_or(false) && !specified.apostrophes.value_or(false);
    if (!verdict.plain) {
        return verdict;
    }
    if (hash_key_ && !specified.comments) {
        return refuse_in_line(
            hash_key_.first_line,
            "this line could be a comment; give --comments to skip such lines, or --no-comments to import them");
    }
    if (is_text && crlf_) {
        return refuse_in_line(crlf_.first_line,
                              fmt::format("this line ends with CRLF, but line {} ends with LF; make the line endings "
                                          "consistent, or give --exact if the carriage return is part of the value",
                                          lf_.first_line));
    }
    if (header_prompt_ && !specified.header) {
        return refuse_in_line(rows_.first_line, *header_prompt_);
    }
    if (unterminated_ && !verdict.escapes) {  // RecordReader checks this in the format of an export.
        return refuse_in_line(unterminated_.first_line, unterminated_line_message);
    }
    return verdict;
}

}  // namespace loyal::cli
