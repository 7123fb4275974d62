// Defines the layout of the `--help` output of all LoyalKV programs. The manual pages and the command reference are
// generated from that output, so it must not depend on the CLI11 library's default layout, which varies by version.
//
// The help is wrapped to the terminal, so its texts need no line breaks of their own:
// - The first line of a command's description is its summary, which a list of commands shows in one line of 80 columns.
// - In a footer, an indented line is a command line, which is continued with a backslash.
// - An indented line with a tab character is a name and its description.
#pragma once

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
}

namespace loyal {

// Makes `app`, and the subcommands that are added to it afterwards, print their `--help` in LoyalKV's layout, and
// escape the arguments that a usage error quotes. It also makes `-` as a path a usage error
// (base/arguments/path_arguments.h).
void use_help_format(CLI::App& app);

}  // namespace loyal
