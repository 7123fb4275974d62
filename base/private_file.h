// Protects an output file that is written in place, and can hold values or requests.
#pragma once

#include <filesystem>

#include "base/result.h"

namespace loyal {

// Creates `path` if it is missing, and gives it mode 0600. It keeps the content, and leaves a pipe or device alone.
[[nodiscard]] Result<void> make_private_file(const std::filesystem::path& path);

}  // namespace loyal
