// Command registration and dispatch for the `loyal` program. Each command, or group of commands, has a function that
// adds it to the CLI11 parser. Parsing only stores the selected command's action. The action runs after parsing has
// finished, so parser exceptions never propagate through it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "cli/terminal/connection.h"
#include "cli/terminal/failure.h"
#include "cli/terminal/output.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class App;
}

namespace loyal::cli {

// The result of parsing one command line: the global options and the action to run.
struct CommandContext {
    Globals globals;
    std::function<Answer<Exit>()> action;  // Runs the selected command.
    bool in_shell = false;                 // True if the line was entered in `loyal shell`.
    // The commands that take another program to run as their argument, as in `loyal lock NAME -- PROGRAM`.
    std::vector<const CLI::App*> program_takers;
    std::vector<std::string> program;  // The child program and its arguments: everything after `--`.
};

// Adds a subcommand that also accepts the global options. `example` is printed at the end of its help text. The first
// line of `description` is the summary for the list of commands; base/arguments/help_format.h describes the layout.
CLI::App* add_command(CLI::App& parent, const std::string& name, const std::string& description,
                      const std::string& example);
// Registers `action` as the code to run when the user selects `command` itself, rather than one of its subcommands.
void when_chosen(CLI::App* command, CommandContext& context, std::function<Answer<Exit>()> action);
// Adds the mutually exclusive flags --hex and --base64 to a command. The parser stores the chosen encoding in `form`.
void add_text_form(CLI::App* command, TextForm& form);

// Marks `command` as one that runs a child program, as `loyal lock NAME -- PROGRAM` does. The arguments after `--`
// bypass the parser and are stored in CommandContext::program.
void takes_program(CLI::App* command, CommandContext& context);

// Declares the registration function of every command. To add a command, define such a function in a file under cli/
// and add a line to command_list.inc.
#define HEADING(text)
#define COMMAND(add) void add(CLI::App& app, CommandContext& context);
#include "cli/command_list.inc"
#undef COMMAND
#undef HEADING

// Builds the command-line parser. The parser writes into `context`, which must outlive it.
// If the caller already knows which command will run, it can pass the name as `wanted`. Registration of commands then
// stops after that one, which shortens startup.
[[nodiscard]] std::unique_ptr<CLI::App> make_parser(CommandContext& context, const std::string& wanted = {});

// The settings that a command inherits when it runs inside `loyal shell`.
struct ShellScope {
    Globals globals;  // The shell's global options; options on the command's own line override them.
    // Text to put before error messages to show where in a script the error is, such as "line 3: ". Empty in an
    // interactive shell.
    std::string where;
};

// Parses the arguments, runs the command, prints any error and returns the process exit code. Never throws.
[[nodiscard]] int run(const std::vector<std::string>& arguments, const ShellScope* scope = nullptr);

}  // namespace loyal::cli
