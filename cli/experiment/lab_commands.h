// Declarations shared by the subcommands of `loyal lab`. The command group itself is defined in lab_command.cpp.
#pragma once

#include <filesystem>

#include "base/files.h"
#include "cli/command.h"

namespace CLI {  // NOLINT(readability-identifier-naming): the name is CLI11's
class Option;
}

namespace loyal::cli {

[[nodiscard]] Answer<void> make_out_directory(const std::filesystem::path& directory);
// Waits until no other run is saving its results in `directory`, and keeps the others out until the handle is closed.
// A file system that cannot lock a directory goes without this protection.
[[nodiscard]] FileHandle lock_out_directory(const std::filesystem::path& directory);
// A file that can hold values or requests needs Secrecy::owner_only.
[[nodiscard]] Answer<void> write_text(const std::filesystem::path& path, const std::string& text,
                                      Secrecy secrecy = Secrecy::open_to_all);

void add_attack_command(CLI::App& group, CommandContext& context);
void add_live_command(CLI::App& group, CommandContext& context);
void add_price_command(CLI::App& group, CommandContext& context);
void add_site_command(CLI::App& group, CommandContext& context);
void add_sweep_command(CLI::App& group, CommandContext& context);

// Makes Tab complete the names of the built-in scenarios for this argument.
CLI::Option* complete_scenarios(CLI::Option* option);

}  // namespace loyal::cli
