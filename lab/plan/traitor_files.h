// Embeds the traitor files that a scenario names, so that its text can be edited, saved and replayed without them.
#pragma once

#include <filesystem>
#include <string>

#include "base/result.h"

namespace loyal::lab {

// Returns the scenario's text with the content of each traitor file (faults/traitor_file.h) in place of its path.
// Relative paths start at `directory`. Invalid TOML is returned unchanged, for parse_scenario() to report. Never call
// this for text from a web request.
[[nodiscard]] Result<std::string> with_traitor_files(std::string text, const std::filesystem::path& directory = {});

}  // namespace loyal::lab
