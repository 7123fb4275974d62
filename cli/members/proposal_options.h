// The options shared by all commands that propose or approve a change.
#pragma once

#include "cli/command.h"
#include "cli/members/change_steps.h"

namespace loyal::cli {

void add_within(CLI::App* command, std::string& within);
// Adds --no-wait, and explains the exit codes in the help text.
void add_yes(CLI::App* command, bool& yes);
void add_no_wait(CLI::App* command, bool& no_wait);

}  // namespace loyal::cli
