// Attaches words to an argument for tab completion, without restricting its values or listing them in the help.
#pragma once

#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <CLI/CLI.hpp>

namespace loyal::cli {

// Pass the result to Option::check(). A word that ends with "=" still needs a value.
[[nodiscard]] inline CLI::Validator completed_words(const std::vector<std::string>& words) {
    // The help shows a validator's description only if it starts with a brace, as that of choice() does.
    return CLI::Validator(fmt::format("such as {{{}}}", fmt::join(words, ",")));
}

}  // namespace loyal::cli
