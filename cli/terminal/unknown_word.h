// Suggests the closest match for a mistyped command or option.
#pragma once

#include <optional>
#include <string>

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
}

namespace loyal::cli {

// Returns the subcommand of `command` that is called `word`, or null if there is none.
[[nodiscard]] const CLI::App* subcommand_named(const CLI::App& command, const std::string& word);
// Returns a name such as "loyal cluster up", or an empty string for null.
[[nodiscard]] std::string full_name_of(const CLI::App* command);

// Returns the error message for a `word` that is not a subcommand of `parent`, with a suggestion if one is close.
[[nodiscard]] std::string unknown_command(const CLI::App& parent, const std::string& word);
// Returns an error message if `app` failed to parse the command line because of an unknown command or option, and
// nullopt if parsing failed for another reason.
[[nodiscard]] std::optional<std::string> unknown_word(const CLI::App& app);

}  // namespace loyal::cli
