// Declarations shared by the subcommands of `loyal lab`. The command group itself is defined in lab_command.cpp.
#pragma once

#include <filesystem>

#include "cli/command.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class Option;
}

namespace loyal::cli {

[[nodiscard]] Answer<void> make_out_directory(const std::filesystem::path& directory);
[[nodiscard]] Answer<void> write_text(const std::filesystem::path& path, const std::string& text);
// Like write_text(), but with mode 0600, for a file that can hold values or requests.
[[nodiscard]] Answer<void> write_private_text(const std::filesystem::path& path, const std::string& text);

void add_attack_command(CLI::App& group, CommandContext& context);
void add_live_command(CLI::App& group, CommandContext& context);
void add_price_command(CLI::App& group, CommandContext& context);
void add_site_command(CLI::App& group, CommandContext& context);
void add_sweep_command(CLI::App& group, CommandContext& context);

// Makes Tab complete the names of the built-in scenarios for this argument.
CLI::Option* complete_scenarios(CLI::Option* option);

}  // namespace loyal::cli
