#include "cli/formats/properties_lines.h"

#include <algorithm>

#include "cli/formats/env_lines.h"

namespace loyal::cli {

namespace {

std::string_view after_blanks(std::string_view text) {
    return text.substr(std::min(text.find_first_not_of(" \t\f"), text.size()));
}

// As in Java, the key ends at the first =, : or blank, and the value keeps its trailing blanks.
Answer<Record> property_in(std::string_view line, const Dialect& dialect) {
    if (line.contains('\\') && dialect.escapes.value_or(true)) {
        return refuse_input(
            "the escapes and continuation lines of .properties files are not supported; convert the file to JSON, or "
            "give --no-escapes if the backslash is data");
    }
    const std::string_view key = line.substr(0, line.find_first_of("=: \t\f"));
    std::string_view value = after_blanks(line.substr(key.size()));
    if (value.starts_with('=') || value.starts_with(':')) {
        value = after_blanks(value.substr(1));
    }
    return checked_record(bytes_of(key), bytes_of(value));
}

}  // namespace

Answer<Reading> read_properties(const TextFile& text, const Dialect& dialect, const OnRecord& on_record) {
    LineReader lines = TRY(text.lines());
    for (;;) {
        const std::optional<std::string_view> next = TRY(next_text_line(lines));
        if (!next) {
            return Reading{{"a .properties file"}, {}};
        }
        const std::string_view line = after_blanks(*next);
        if (line.empty() || line.starts_with('#') || line.starts_with('!')) {
            continue;
        }
        if (const Answer<void> taken = property_in(line, dialect).and_then(on_record); !taken) {
            return std::unexpected(in_line(lines.number(), taken.error()));
        }
    }
}

}  // namespace loyal::cli
