// The destination of loyald's log (base/daemon.h). Lines go to standard error. If a log file is configured, standard
// error is redirected to it, so that the message of fatal() also ends up in the file. Thread-safe after start_log().
#pragma once

#include <filesystem>
#include <string>

#include "base/files.h"

namespace loyal::replica {

void start_log();
// Sets the value of the "replica=" field in every log line.
void log_as(const std::string& replica);
void set_log_level(const std::string& level);

// Opens or reopens the log file. If `file` is empty, the log goes to the original standard error; if that was a regular
// file, it is reopened by name to support log rotation. After an error, the previous destination stays in use.
[[nodiscard]] Result<void> log_to(const std::filesystem::path& file);

// Opens a file for appending, creating it if it is missing. `access` is O_WRONLY or O_RDWR.
[[nodiscard]] Result<FileHandle> open_to_append(const std::filesystem::path& file, int access);

}  // namespace loyal::replica
