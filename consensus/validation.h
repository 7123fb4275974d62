// Helpers that check the fields of a configuration. Each returns Errc::invalid_argument with the reason. Private to
// consensus/.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "base/limits.h"
#include "base/result.h"

namespace loyal::consensus {

[[nodiscard]] inline Result<void> demand(bool holds, const std::string& what) {
    return holds ? Result<void>() : fail(Errc::invalid_argument, what);
}

[[nodiscard]] inline Result<void> demand_within(const std::string& what, std::uint64_t value, std::uint64_t least,
                                                std::uint64_t most) {
    return demand(least <= value && value <= most, what + " would be " + std::to_string(value) + "; it must be from " +
                                                       std::to_string(least) + " to " + std::to_string(most));
}

// Names are used in file paths, and names and hosts appear in log lines, so only a few safe characters are allowed.
[[nodiscard]] inline bool is_plain(const std::string& text, std::string_view signs) {
    return std::ranges::all_of(text, [&](char c) {
        return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || signs.contains(c);
    });
}

[[nodiscard]] inline Result<void> demand_length(const std::string& what, const std::string& text, std::size_t most) {
    return demand(text.size() <= most,
                  what + " is " + std::to_string(text.size()) + " bytes long; use at most " + std::to_string(most));
}

// Accepts an empty name. The messages do not quote the name, because an invalid one is not safe to log.
[[nodiscard]] inline Result<void> check_name_in_configuration(const std::string& owner, const std::string& name) {
    const std::string what = "the name of " + owner;
    TRY(demand_length(what, name, limits::client_name_bytes_max));
    TRY(demand(is_plain(name, "._-"),
               what + " has an invalid character; use only letters, digits, dots, dashes and underscores"));
    return demand(is_plain(name.substr(0, 1), ""), what + " must start with a letter or digit");
}

}  // namespace loyal::consensus
