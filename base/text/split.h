// Splits lists such as "0,1,2".
#pragma once

#include <string_view>
#include <vector>

namespace loyal {

// Returns views of the parts of `text` between the separators, including empty ones. Unlike std::views::split, it gives
// one empty part for an empty text, so that a parser of the parts rejects an empty list.
[[nodiscard]] inline std::vector<std::string_view> split_list(std::string_view text, char separator = ',') {
    std::vector<std::string_view> parts;
    for (std::size_t at = text.find(separator); at != std::string_view::npos; at = text.find(separator)) {
        parts.push_back(text.substr(0, at));
        text.remove_prefix(at + 1);
    }
    parts.push_back(text);
    return parts;
}

}  // namespace loyal
