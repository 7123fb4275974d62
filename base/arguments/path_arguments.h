// Marks the command-line arguments that are paths, and defines what `-` means for them. The parser refuses `-` as a
// path, unless the argument is marked with standard_stream(). A command therefore never opens a file named `-` by
// mistake.
#pragma once

#include <string>
#include <utility>

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
class Option;
class Validator;
}  // namespace CLI

namespace loyal {

// Marks an argument whose value is the path of a file or directory, and returns it. The shell completes such a value.
CLI::Option* mark_as_path(CLI::Option* option);
[[nodiscard]] bool is_path_argument(const CLI::Option& option);

// `Command` is CLI::App. As a parameter, it keeps CLI11's large header out of this one.
template <class Command, class Paths>
CLI::Option* add_path_option(Command* command, std::string name, Paths& paths, std::string description) {
    return mark_as_path(command->add_option(std::move(name), paths, std::move(description)));
}

// Pass the result to Option::check() if the command takes `-` for standard input or output.
[[nodiscard]] CLI::Validator standard_stream();

// Throws CLI::ValidationError if `-` was given as a path to `app`, which has been parsed, or to its subcommands.
void refuse_dash_as_path(CLI::App& app);

}  // namespace loyal
