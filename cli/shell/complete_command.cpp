// `loyal complete`: prints tab-completion candidates for the Bash completion script (script/debian/loyal.bash). It
// never contacts a cluster.
#include <memory>

#include <CLI/CLI.hpp>

#include "cli/command.h"
#include "cli/shell/completion.h"

namespace loyal::cli {

void add_complete_command(CLI::App& app, CommandContext& context) {
    auto line = std::make_shared<std::string>();
    CLI::App* command = add_command(app, "complete",
                                    "Print the tab completions for a partial command line\n"
                                    "The Bash completion script uses it",
                                    "loyal complete 'loyal cluster u'");
    command->add_option("line", *line, "The command line up to the cursor, as a single argument")->required();
    when_chosen(command, context, [line] {
        CommandContext unused;
        const Completion found =
            complete(*make_parser(unused), {}, *line, [](const std::string&) { return KeysFound(); });
        for (const std::string& word : found.candidates) {
            print(word + "\n");
        }
        return Exit::done;
    });
}

}  // namespace loyal::cli
