// The log of the process: lines on standard error, which a log file takes the place of, so that the last words of
// fatal() are in it, too. To journald each line tells its level. From any thread, once it is started.
#pragma once

#include <filesystem>
#include <string>

#include "base/files.h"

namespace loyal::replica {

void start_log();
// What each line says behind "replica=".
void log_as(const std::string& replica);
void set_log_level(const std::string& level);
// Whatever the level is.
void log_always(const std::string& text);

// Opens it anew. Empty: what the process was started with; where that was a file, whatever has its name now. After an
// error the log goes where it went.
[[nodiscard]] Result<void> log_to(const std::filesystem::path& file);

// For appending; made if it is missing. `access`: O_WRONLY or O_RDWR.
[[nodiscard]] Result<FileHandle> open_to_append(const std::filesystem::path& file, int access);

}  // namespace loyal::replica
