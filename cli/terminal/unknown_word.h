// A mistyped command or option, and what was probably meant.
#pragma once

#include <optional>
#include <string>

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
}

namespace loyal::cli {

// Of a parser that has failed; nothing when it was for another reason.
[[nodiscard]] std::optional<std::string> unknown_word(const CLI::App& app);

}  // namespace loyal::cli
