// Checks the shape of untrusted JSON or TOML text before a parser sees it. The parsers copy and destroy their trees
// recursively, so deep nesting overflows the stack, and a wide JSON object takes quadratic time. These checks allocate
// almost nothing and do not validate the syntax.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace loyal {

struct JsonBounds {
    std::size_t depth = 32;
    std::size_t members = 4096;    // in one object
    std::size_t values = 500'000;  // in the whole text
};

// Returns the position just after the string that starts at `at` and is enclosed in `quotes`.
[[nodiscard]] inline std::size_t after_string(std::string_view text, std::size_t at, std::string_view quotes) {
    for (at += quotes.size(); at < text.size(); ++at) {
        if (text[at] == quotes.front() && text.substr(at).starts_with(quotes)) {
            return at + quotes.size();
        }
        at += text[at] == '\\' && quotes.front() == '"' ? 1 : 0;
    }
    return text.size();
}

// Returns `text` if it is within `bounds`, and otherwise an empty text, which every JSON parser rejects.
[[nodiscard]] inline std::string_view bounded_json(std::string_view text, const JsonBounds& bounds = {}) {
    std::vector<std::size_t> members;  // for each open array or object
    std::size_t values = 0;
    for (std::size_t at = 0; at < text.size();) {
        const char c = text[at];
        at = c == '"' ? after_string(text, at, "\"") : at + 1;
        const bool opens = c == '[' || c == '{';
        if (opens) {
            members.push_back(0);
        } else if ((c == ']' || c == '}') && !members.empty()) {
            members.pop_back();
        } else if (c == ':' && !members.empty() && ++members.back() > bounds.members) {
            return "";
        }
        values += opens || c == ',' ? 1 : 0;
        if (members.size() > bounds.depth || values > bounds.values) {
            return "";
        }
    }
    return text;
}

// toml++ limits the nesting of arrays and inline tables, but not that of dotted keys such as a.b.c.
inline constexpr std::size_t toml_key_parts_max = 8;

// Returns the number of the first line with a key of more than toml_key_parts_max parts, or nullopt if there is none.
[[nodiscard]] inline std::optional<std::uint32_t> line_of_deep_toml_key(std::string_view text) {
    std::size_t dots = 0;
    for (std::size_t at = 0; at < text.size();) {
        const char c = text[at];
        if (c == '"' || c == '\'') {
            const bool multiline = text.substr(at, 3) == (c == '"' ? R"(""")" : "'''");
            at = after_string(text, at, text.substr(at, multiline ? 3 : 1));
            at = multiline ? text.find_first_not_of(c, at) : at;  // Its content may end with quotes.
        } else if (c == '#') {
            at = text.find('\n', at);
        } else if (c == '.' && ++dots == toml_key_parts_max) {
            const std::string_view before = text.substr(0, at);
            return static_cast<std::uint32_t>(std::ranges::count(before, '\n') + 1);
        } else {
            dots = c == '\n' || c == '=' || c == ',' ? 0 : dots;
            ++at;
        }
    }
    return std::nullopt;
}

}  // namespace loyal
