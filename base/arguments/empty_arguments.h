// Defines which command-line arguments may be empty. An unset shell variable yields an empty string, which must not
// select an option's default: `--lease "$LEASE"` would store a permanent key.
#pragma once

#include <string>
#include <vector>

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
class Error;
}  // namespace CLI

namespace loyal {

// Parses the arguments, without the program's name, and throws CLI::ValidationError if one is empty. Keys, values and
// prefixes are exempt, and are recognized by their names. It reads `--name=` as an empty value, whereas CLI11 would
// take the next argument as the value.
void parse_arguments(CLI::App& app, const std::vector<std::string>& arguments);
void parse_arguments(CLI::App& app, int argc, const char* const* argv);
// Returns true if parse_arguments() has thrown `error` because of an empty argument.
[[nodiscard]] bool is_empty_argument_error(const CLI::Error& error);

}  // namespace loyal
