#include "lab/plan/traitor_files.h"

#include <algorithm>
#include <map>
#include <sstream>

#include <toml++/toml.h>

#include "base/nesting.h"
#include "base/safe_text.h"
#include "faults/traitor_file.h"

namespace loyal::lab {
namespace {

using FaultsByPosition = std::map<toml::source_position, std::string>;

// Searches all tables, because variants and exercises have steps too.
void find_faults_with_files(const toml::node& node, FaultsByPosition& found) {
    if (const toml::array* items = node.as_array()) {
        for (const toml::node& item : *items) {
            find_faults_with_files(item, found);
        }
    } else if (const toml::table* table = node.as_table()) {
        for (const auto& [key, value] : *table) {
            const std::string line = key.str() == "fault" ? value.value_or(std::string()) : "";
            if (std::ranges::any_of(faults::words_of_line(line), faults::names_traitor_file)) {
                found.emplace(value.source().begin, line);
            }
            find_faults_with_files(value, found);
        }
    }
}

// toml++ skips a byte order mark, and counts columns in characters.
std::size_t byte_offset_of(toml::source_position position, std::string_view text) {
    std::size_t at = text.starts_with("\xEF\xBB\xBF") ? 3 : 0;
    for (; position.line > 1; --position.line) {
        at = text.find('\n', at) + 1;
    }
    for (; position.column > 1; --position.column) {
        at += character_at(text.substr(at)).length;
    }
    return at;
}

}  // namespace

Result<std::string> with_traitor_files(std::string text, const std::filesystem::path& directory) {
    if (line_of_deep_toml_key(text)) {
        return text;
    }
    FaultsByPosition found;
    try {
        find_faults_with_files(toml::parse(text), found);
    } catch (const toml::parse_error&) {
        return text;
    }
    // Replacing only the strings keeps the comments and line numbers. Going backwards keeps the positions valid.
    for (auto each = found.rbegin(); each != found.rend(); ++each) {
        const auto loaded = faults::load_traitor_files(each->second, directory);
        if (!loaded) {
            return fail(loaded.error().code,
                        "line " + std::to_string(each->first.line) + ": " + loaded.error().message);
        }
        const std::size_t begin = byte_offset_of(each->first, text);
        const std::string quotes(text[begin + 1] == text[begin] ? 3 : 1, text[begin]);
        std::ostringstream literal;
        literal << toml::value<std::string>(*loaded);
        text.replace(begin, after_string(text, begin, quotes) - begin, literal.str());
    }
    return text;
}

}  // namespace loyal::lab
