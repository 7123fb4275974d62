#include "cli/formats/tsv_survey.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "cli/formats/record_format.h"

namespace loyal::cli {

namespace {

constexpr std::size_t nowhere = std::string_view::npos;

// Returns the byte at `at`, or 0 if `at` is out of range, including an index that wrapped below zero.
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

void warn_of(TsvVerdict& verdict, std::uint64_t line, std::string_view what) {
    verdict.warnings.push_back(fmt::format("line {}: {}", line, what));
}

}  // namespace

bool follows_drive(std::string_view field, std::size_t at) {
    return byte_at(field, at - 1) == ':' && std::isalpha(byte_at(field, at - 2)) != 0 &&
           std::isalnum(byte_at(field, at - 3)) == 0 && byte_at(field, at + 1) != '\\' &&
           std::isalnum(byte_at(field, at + 2)) != 0;
}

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
    } else if (line.find('\r') != nowhere) {
        see(cr_);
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
    if (stored_key < last_key_) {
        see(descending_);
    }
    last_key_ = std::move(stored_key);
    header_signs_.take(key, value);
    if (is_header_row(key, value)) {
        see(header_);
    }
    if (std::ranges::any_of(line, [](unsigned char byte) { return byte < ' ' && byte != '\t'; })) {
        see(control_);
    }
    for (std::size_t begin = 0; begin < line.size();) {
        const std::string_view field = line.substr(begin, line.find('\t', begin) - begin);
        look_at_quotes(field, begin == 0);
        look_at_backslashes(field);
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

void TsvSurvey::look_at_backslashes(std::string_view field) {
    const std::size_t first = field.find('\\');
    if (first == nowhere) {
        return;
    }
    const bool can_be_escaped = unescape(field, "").has_value();
    if (!can_be_escaped) {
        see(bad_escape_);
    }
    if (follows_drive(field, first)) {
        see(windows_path_);
    } else if (can_be_escaped) {
        see(escape_);
    }
}

Answer<void> TsvSurvey::doubt(TsvVerdict& verdict, const Sign& sign, const std::string& what) const {
    if (unsorted_) {
        return refuse_in_line(sign.first_line, what);
    }
    warn_of(verdict, sign.first_line, "read byte for byte as an export, although " + what);
    return {};
}

Answer<void> TsvSurvey::assess_line_endings(TsvVerdict& verdict) const {
    if (crlf_ && (unsorted_ || crlf_.count >= lf_.count)) {
        return refuse_in_line(crlf_.first_line,
                              fmt::format("this line ends with CRLF, but line {} ends with LF; make the line endings "
                                          "consistent, or give --exact if the carriage return is part of the value",
                                          lf_.first_line));
    }
    if (crlf_) {
        warn_of(verdict, crlf_.first_line,
                "most lines do not end with CRLF, so this carriage return is imported as part of the value");
    }
    return {};
}

Answer<void> TsvSurvey::assess_quotes(TsvVerdict& verdict, bool saved) const {
    const bool all_well_formed = !bare_quote_ && !in_quotes_;
    if ((long_quote_ && (narrow_ || wide_ || (crlf_ && all_well_formed))) || (cr_ && (quoted_ || bare_quote_))) {
        verdict.quotes = true;
        return {};
    }
    if (!quoted_) {
        return {};
    }
    constexpr const char* either =
        "the quotes could be spreadsheet quoting or part of the data; give --quotes to remove them, or --no-quotes to "
        "keep them";
    if (all_well_formed && (quoted_key_.count + header_.count >= rows_.count || (saved && !needless_quotes_))) {
        verdict.quotes = true;
    } else if (saved || (all_well_formed && (doubled_quote_ || long_quote_))) {
        return refuse_in_line(quoted_.first_line, either);
    } else if (all_well_formed) {
        return doubt(verdict, quoted_, either);
    }
    return {};
}

Answer<void> TsvSurvey::assess_backslashes(TsvVerdict& verdict, bool saved) const {
    const bool paths_alone = windows_path_ && !escape_;
    if (verdict.quotes || (bad_escape_ && (saved || paths_alone)) || (saved && !escape_)) {
        verdict.escapes = false;
    } else if (saved || paths_alone || (windows_path_ && unsorted_)) {
        return refuse_in_line((windows_path_ ? windows_path_ : escape_).first_line,
                              R"(a backslash could be literal, as in a path, or start an escape (\t, \n or \\); )"
                              "give --no-escapes to keep backslashes, or --escapes to decode them");
    } else if (windows_path_ || (escape_ && (unsorted_ || rows_.count == 1))) {
        warn_of(verdict, (windows_path_ ? windows_path_ : escape_).first_line,
                R"(\t, \n and \\ are decoded as tab, newline and backslash; give --no-escapes to keep them unchanged)");
    }
    return {};
}

Answer<TsvVerdict> TsvSurvey::verdict(const Dialect& specified) const {
    const auto in_first_row = [this](const Sign& sign) { return sign && sign.first_line == rows_.first_line; };
    // Control characters indicate binary data, in which apparent quotes and line endings are probably data too.
    const bool binary = static_cast<bool>(control_);
    const bool other_ends = !lf_ && (cr_ || crlf_.count > (binary ? 1U : 0U));
    const bool has_header =
        specified.header.value_or(header_ && (unsorted_ || (in_first_row(header_) && !binary && rows_.count > 1)));
    const bool saved = other_ends || has_header || in_first_row(wide_) || !specified.encoding.empty();
    const bool is_text = saved || !binary;

    TsvVerdict verdict;
    verdict.is_sorted = !unsorted_;
    verdict.quotes = specified.quotes.value_or(false);
    verdict.escapes = specified.escapes.value_or(true);
    if (is_text && !specified.quotes) {
        TRY(assess_quotes(verdict, saved));
    }
    if (is_text && !specified.escapes) {
        TRY(assess_backslashes(verdict, saved));
    }
    verdict.plain = !saved && !verdict.quotes && verdict.escapes && specified.columns.empty() &&
                    !specified.trim.value_or(false) && !comment_ && !specified.comments.value_or(false) &&
                    !specified.apostrophes.value_or(false);
    if (!verdict.plain) {
        return verdict;
    }
    if (hash_key_ && !specified.comments) {
        TRY(doubt(verdict, hash_key_,
                  "this line could be a comment; give --comments to skip such lines, or --no-comments to import them"));
    }
    if (is_text) {
        TRY(assess_line_endings(verdict));
    }
    if (!specified.header &&
        (in_first_row(header_) || header_signs_.may_be_header(descending_ ? KeyOrder::any : KeyOrder::ascending))) {
        return refuse_in_line(rows_.first_line, header_signs_.hint());
    }
    if (!specified.header && header_) {
        TRY(doubt(verdict, header_,
                  "this line could be a header row; give --skip N to skip N lines, or --no-header to import it"));
    }
    return verdict;
}

}  // namespace loyal::cli
