#include "cli/members/proposal_options.h"

#include <CLI/CLI.hpp>

namespace loyal::cli {

void add_within(CLI::App* command, std::string& within) {
    command->add_option("--within", within, "Expire the proposal if it is not decided within this time, from 1s to 30d")
        ->type_name("DURATION")
        ->capture_default_str();
}

void add_yes(CLI::App* command, ChangeChoice& choice) {
    CLI::Option* yes = command->add_flag(
        "--yes", choice.yes,
        "Approve without asking for confirmation; required if standard input is not a terminal. It needs at least 32 "
        "digits of the ID");
    command->add_flag("--repeat", choice.repeat, "Approve a put even if the key has already been given its value")
        ->needs(yes);
    command->add_flag("--narrow", choice.narrow, "Succeed even if another grant still gives a revoked access")
        ->needs(yes);
}

void add_no_wait(CLI::App* command, bool& no_wait) {
    command->add_flag("--no-wait", no_wait,
                      "Return without waiting for the change to take effect; exits with 4 if it is still pending");
    command->footer(
        command->get_footer() +
        "\n\nThe command waits until the change has taken effect, and a quorum has confirmed any new epoch (exit code "
        "0), or until the change is rejected, withdrawn or expires (exit code 1). After --timeout (default: none) or "
        "Ctrl-C it exits with 4. The change then stays pending, and `loyal " +
        (command->get_parent()->get_name() == "members" ? "members" : "proposals") + " wait ID` resumes waiting.");
}

void runs_on_change(CLI::App* command, CommandContext& context, ChangeCommand which,
                    const std::shared_ptr<ChangeChoice>& choice) {
    when_chosen(command, context,
                [&context, which, choice] { return run_change_command(context.globals, which, *choice); });
}

}  // namespace loyal::cli
