// The options shared by all commands that propose or approve a change.
#pragma once

#include "cli/command.h"
#include "cli/members/change_driver.h"

namespace loyal::cli {

void add_within(CLI::App* command, std::string& within);
// Adds --yes, and the options that accept what the confirmation prompt would have warned of.
void add_yes(CLI::App* command, ChangeChoice& choice);
// Adds --no-wait, and explains the exit codes in the help text.
void add_no_wait(CLI::App* command, bool& no_wait);
void runs_on_change(CLI::App* command, CommandContext& context, ChangeCommand which,
                    const std::shared_ptr<ChangeChoice>& choice);

}  // namespace loyal::cli
