#include "cli/formats/env_lines.h"

#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "base/limits.h"
#include "cli/formats/record_format.h"

namespace loyal::cli {

namespace {

std::string_view without_blanks(std::string_view text) {
    text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
    return text.substr(0, text.find_last_not_of(" \t") + 1);
}

// Returns true if `rest` starts with an escape that Java writes in .properties files, such as \: or \u00fc.
bool starts_with_java_escape(std::string_view rest) {
    if (rest.size() < 2 || rest.front() != '\\') {
        return false;
    }
    const std::string_view digits = rest.substr(2, 4);
    return std::string_view(":=#!").contains(rest[1]) ||
           (rest[1] == 'u' && digits.size() == 4 &&
            std::ranges::all_of(digits, [](unsigned char c) { return std::isxdigit(c) != 0; }));
}

// Returns true if the first backslash in `text` follows a drive letter, as in C:\temp.
bool has_windows_path(std::string_view text) {
    // An index that has wrapped below zero is out of range too.
    const auto byte = [text](std::size_t i) { return static_cast<unsigned char>(i < text.size() ? text[i] : '\0'); };
    const std::size_t at = text.find('\\');
    return at != std::string_view::npos && byte(at - 1) == ':' && std::isalpha(byte(at - 2)) != 0 &&
           std::isalnum(byte(at - 3)) == 0 && byte(at + 1) != '\\' && std::isalnum(byte(at + 2)) != 0;
}

class EnvReader {
 public:
    EnvReader(LineReader lines, const Dialect& dialect) : lines_(std::move(lines)), dialect_(dialect) {}

    [[nodiscard]] Answer<Reading> read(const OnRecord& on_record) {
        for (;;) {
            const std::optional<std::string_view> line = TRY(next_text_line(lines_));
            if (!line) {
                return Reading{{"a .env file", dialect_.quotes.value_or(true) ? "quotes removed" : "quotes kept"}, {}};
            }
            if (without_blanks(*line).empty() || starts_as_comment(without_blanks(*line))) {
                continue;
            }
            start_ = lines_.number();
            const std::string name(assigned_name(*line));
            if (name.empty()) {
                return refuse_in_line(start_,
                                      "expected NAME=VALUE or a # comment; put quotes around a value that has several "
                                      "lines, or give --format if this is not a .env file");
            }
            is_property_ = std::ranges::any_of(name, [](char c) { return c >= 'a' && c <= 'z'; });
            const std::string value = TRY(value_from(line->substr(line->find('=') + 1)));
            if (has_variable_ && !dialect_.keep_variables) {
                return refuse_in_line(start_,
                                      "the value refers to a variable, as in $NAME, which would not be expanded; write "
                                      "out the value, or give --keep-variables to import it as written");
            }
            const Answer<void> taken = checked_record(bytes_of(name), bytes_of(value)).and_then(on_record);
            TRY(taken.transform_error([&](const Failure& failure) { return in_line(start_, failure); }));
        }
    }

 private:
    [[nodiscard]] Answer<std::string> value_from(std::string_view text) {
        const std::size_t first = text.find_first_not_of(" \t");
        if (dialect_.quotes.value_or(true) && first != std::string_view::npos &&
            (text[first] == '"' || text[first] == '\'')) {
            return quoted_value(text.substr(first + 1), text[first]);
        }
        const std::size_t comment = std::min(text.find(" #"), text.find("\t#"));
        if (comment != std::string_view::npos && dialect_.comments.value_or(true)) {
            if (!dialect_.comments && text.find_first_not_of("# \t", comment + 2) == comment + 2) {
                return refuse_in_line(start_,
                                      "the text from # on could be a comment or part of the value; give --comments to "
                                      "skip it, or --no-comments to keep it");
            }
            text = text.substr(0, comment);
        }
        for (std::size_t at = 0; at < text.size(); ++at) {
            look_for_variable(text.substr(at));
            if (dialect_.escapes.value_or(true) &&
                (is_property_ ? text[at] == '\\' : starts_with_java_escape(text.substr(at)))) {
                return refuse_in_line(start_,
                                      "the backslash could be an escape of a Java .properties file, which is not "
                                      "supported; convert the file to JSON, or give --no-escapes if it is data");
            }
        }
        return std::string(without_blanks(text));
    }

    // `rest` is the part of the line after the opening quote. Reads further lines until the closing quote.
    [[nodiscard]] Answer<std::string> quoted_value(std::string_view rest, char quote) {
        const bool is_path = has_windows_path(rest);
        has_escape_ = false;
        std::string value;
        while (!take_until(quote, rest, value)) {
            if (value.size() > limits::value_bytes_max) {
                return refuse_in_line(start_, fmt::format("the value is longer than the limit of {} bytes; check for a "
                                                          "missing closing quote",
                                                          limits::value_bytes_max));
            }
            const std::optional<std::string_view> line = TRY(next_text_line(lines_));
            if (!line) {
                return refuse_in_line(start_,
                                      "a quote is not closed; close it, or give --no-quotes to keep it as data");
            }
            value += '\n';
            rest = *line;
        }
        if (is_path && has_escape_ && !dialect_.escapes) {
            return refuse_in_line(start_, R"(a backslash could be part of a path, or start an escape such as \n; give )"
                                          "--no-escapes to keep backslashes, or --escapes to decode them");
        }
        rest = without_blanks(rest);
        if (!rest.empty() && !rest.starts_with('#')) {
            return refuse_in_line(lines_.number(),
                                  "unexpected text after the closing quote; enclose the whole value in quotes, or give "
                                  "--no-quotes to keep quotes as data");
        }
        return value;
    }

    // Moves text from `rest` to `value`. Returns true after the closing quote, and false at the end of the line.
    bool take_until(char quote, std::string_view& rest, std::string& value) {
        constexpr std::string_view escapes = "nrt\"\\$";
        constexpr std::string_view meanings = "\n\r\t\"\\$";
        const bool decodes = quote == '"' && dialect_.escapes.value_or(true);
        for (; !rest.empty(); rest.remove_prefix(1)) {
            if (rest.front() == quote) {
                rest.remove_prefix(1);
                return true;
            }
            const std::size_t escape =
                decodes && rest.size() > 1 && rest.front() == '\\' ? escapes.find(rest[1]) : std::string_view::npos;
            if (escape != std::string_view::npos) {
                has_escape_ = true;
                value += meanings[escape];
                rest.remove_prefix(1);
                continue;
            }
            if (quote == '"') {
                look_for_variable(rest);
            }
            value += rest.front();
        }
        return false;
    }

    void look_for_variable(std::string_view rest) {
        if (rest.size() > 1 && rest.front() == '$' &&
            (std::isalpha(static_cast<unsigned char>(rest[1])) != 0 || rest[1] == '_' || rest[1] == '{' ||
             rest[1] == '(')) {
            has_variable_ = true;
        }
    }

    LineReader lines_;
    const Dialect& dialect_;
    std::uint64_t start_ = 0;   // the line on which the current assignment starts
    bool is_property_ = false;  // true if its name has lowercase letters, unlike most environment variables
    bool has_escape_ = false;   // true if an escape was decoded in its value
    bool has_variable_ = false;
};

}  // namespace

Answer<std::optional<std::string_view>> next_text_line(LineReader& lines) {
    std::optional<std::string_view> line = TRY(lines.next());
    if (!line) {
        return line;
    }
    line->remove_suffix(line->ends_with('\r') ? 1 : 0);
    if (line->contains('\r')) {
        return refuse_in_line(lines.number(),
                              "the line contains a carriage return; save the file with LF or CRLF line endings");
    }
    return line;
}

std::string_view assigned_name(std::string_view line) {
    const std::size_t equals = line.find('=');
    if (equals == std::string_view::npos) {
        return {};
    }
    std::string_view name = without_blanks(line.substr(0, equals));
    if (name.starts_with("export ") || name.starts_with("export\t")) {
        name = without_blanks(name.substr(6));
    }
    const bool valid = std::ranges::all_of(name, [](unsigned char c) {
        return std::isalnum(c) != 0 || c >= 0x80 || c == '_' || c == '.' || c == '-' || c == '/';
    });
    return valid ? name : std::string_view();
}

Answer<Reading> read_env_lines(const TextFile& text, const Dialect& dialect, const OnRecord& on_record) {
    LineReader lines = TRY(text.lines());
    return EnvReader(std::move(lines), dialect).read(on_record);
}

}  // namespace loyal::cli
