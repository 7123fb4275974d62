// Parses the command line of every program, and refuses what CLI11 would misread or ignore. For example, an unset shell
// variable yields an empty string, which must not select an option's default: `--lease "$LEASE"` would store a
// permanent key.
#pragma once

#include <string>
#include <vector>

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
class Error;
}  // namespace CLI

namespace loyal {

// Parses the arguments, without the program's name. Throws CLI::ValidationError for:
// - an empty argument, also in the form `--name=`. Keys, values and prefixes are exempt, and are recognized by name;
// - a number that is negative or not decimal. Numbers are recognized by their type names;
// - an argument that would be dropped, or that belongs to a command that does not run.
void parse_arguments(CLI::App& app, const std::vector<std::string>& arguments);
void parse_arguments(CLI::App& app, int argc, const char* const* argv);
// Returns true if parse_arguments() has thrown `error` because of an empty argument.
[[nodiscard]] bool is_empty_argument_error(const CLI::Error& error);

}  // namespace loyal
