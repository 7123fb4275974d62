// Refuses LMDB libraries and data files whose format the page check (page_walk.h) does not know. That check would
// report such a file as corrupt, so every replica would discard its state at its next restart.
#pragma once

#include <filesystem>

#include "base/result.h"

namespace loyal::kvstore {

// Fails with Errc::system if the LMDB library that this process has loaded may use another file format.
[[nodiscard]] Result<void> check_lmdb_library();

// Checks the library, and then the LMDB files of the log and the state in the data directory `data`. Fails with
// Errc::conflict if both meta pages of a file name the same unsupported format, which corruption does not explain.
// Files that are unreadable or corrupt pass, because the page check reports those.
[[nodiscard]] Result<void> check_lmdb_formats(const std::filesystem::path& data);

}  // namespace loyal::kvstore
