// What the commands of `loyal lab` share; lab_command.cpp makes their group.
#pragma once

#include <filesystem>

#include "cli/command.h"

namespace loyal::cli {

[[nodiscard]] Answer<void> write_text(const std::filesystem::path& path, const std::string& text);

void add_live_command(CLI::App& group, CommandContext& context);
void add_sweep_command(CLI::App& group, CommandContext& context);

}  // namespace loyal::cli
