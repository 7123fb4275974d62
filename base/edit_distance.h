// Edit distance between two strings, for "did you mean" suggestions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

namespace loyal {

// Returns the Levenshtein distance: the number of byte insertions, deletions and replacements that turn `a` into `b`.
[[nodiscard]] inline std::size_t edit_distance(std::string_view a, std::string_view b) {
    std::vector<std::size_t> row(b.size() + 1);
    for (std::size_t j = 0; j <= b.size(); ++j) {
        row[j] = j;
    }
    for (std::size_t i = 1; i <= a.size(); ++i) {
        std::size_t diagonal = row[0];
        row[0] = i;
        for (std::size_t j = 1; j <= b.size(); ++j) {
            const std::size_t above = row[j];
            row[j] = std::min({above + 1, row[j - 1] + 1, diagonal + (a[i - 1] == b[j - 1] ? 0U : 1U)});
            diagonal = above;
        }
    }
    return row.back();
}

// Returns the name that `word` most likely misspells or abbreviates, or an empty string if no name is close.
[[nodiscard]] inline std::string_view closest_name(std::string_view word, const std::vector<std::string_view>& names) {
    std::string_view closest;
    std::size_t least = std::min<std::size_t>(word.size() / 3, 3) + 1;
    for (const std::string_view name : names) {
        const std::size_t distance = name.starts_with(word) ? 1 : edit_distance(word, name);
        if (distance < least) {
            least = distance;
            closest = name;
        }
    }
    return closest;
}

}  // namespace loyal
