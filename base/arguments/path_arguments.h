// Defines which command-line arguments are paths, and what `-` means for them. The parser refuses `-` as a path, unless
// the argument is marked with standard_stream(). A command therefore never opens a file named `-` by mistake.
#pragma once

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
class Option;
class Validator;
}  // namespace CLI

namespace loyal {

// Decides from the argument's name whether its value is the path of a file or directory.
[[nodiscard]] bool is_path_argument(const CLI::Option& option);

// Pass the result to Option::check() if the command takes `-` for standard input or output.
[[nodiscard]] CLI::Validator standard_stream();

// Throws CLI::ValidationError if `-` was given as a path to `app`, which has been parsed, or to its subcommands.
void refuse_dash_as_path(CLI::App& app);

}  // namespace loyal
