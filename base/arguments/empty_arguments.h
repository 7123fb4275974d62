// Defines which command-line arguments may be empty. An unset shell variable yields an empty string, which must not
// select an option's default: `--lease "$LEASE"` would store a permanent key.
#pragma once

#include <string>
#include <vector>

#include <CLI/CLI.hpp>

namespace loyal {

class EmptyArgument : public CLI::ValidationError {
 public:
    explicit EmptyArgument(const CLI::Option& option);
};

// Parses the arguments, without the program's name, and throws EmptyArgument if one is empty. Keys, values and prefixes
// are exempt, and are recognized by their names. It reads `--name=` as an empty value, whereas CLI11 would take the
// next argument as the value.
void parse_arguments(CLI::App& app, const std::vector<std::string>& arguments);
void parse_arguments(CLI::App& app, int argc, const char* const* argv);

}  // namespace loyal
