#include "cli/terminal/terminal_text.h"

namespace loyal::cli {

std::size_t utf8_length(std::string_view text) {
    return character_at(text).length;
}

std::size_t columns_of(std::string_view text) {
    std::size_t columns = 0;
    while (!text.empty()) {
        const Utf8Character character = character_at(text);
        const int width = character.length == 0 ? 1 : display_width_of(character.point);
        columns += width > 0 ? static_cast<std::size_t>(width) : 0;
        text.remove_prefix(character.length == 0 ? 1 : character.length);
    }
    return columns;
}

std::string shortened_to_columns(std::string_view text, std::size_t columns_max) {
    if (columns_max == 0) {
        return "";
    }
    std::size_t columns = 0;
    std::size_t kept = 0;  // length in bytes of the longest prefix that leaves one column for the ellipsis
    for (std::size_t at = 0; at < text.size();) {
        const Utf8Character character = character_at(text.substr(at));
        const int width = character.length == 0 ? 1 : display_width_of(character.point);
        columns += width > 0 ? static_cast<std::size_t>(width) : 0;
        if (columns > columns_max) {
            return std::string(text.substr(0, kept)) + "…";
        }
        at += character.length == 0 ? 1 : character.length;
        kept = columns + 1 <= columns_max ? at : kept;
    }
    return std::string(text);
}

}  // namespace loyal::cli
