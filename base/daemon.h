// Process setup and logging that are shared by the daemons loyald and loyal-gateway.
//
// After start_daemon_log(), every spdlog call is rate-limited (base/log_rate_limit.h), escaped (base/safe_text.h) and
// queued for standard error (base/log_queue.h). The log functions are thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace loyal {

// Ignores SIGPIPE, SIGHUP and SIGXFSZ, so that a closed connection, a closed terminal or a log file at its size limit
// does not kill the process. Raises the limit on open files. Opens /dev/null in place of a closed standard stream, so
// that no log line is written into a file or socket that took its number. Call it before opening any file.
void prepare_to_serve();

// Makes the process print a `fatal:` line and exit with FatalCode::system if any thread cannot allocate memory: in
// operator new, for the stack of a new thread, or, with mimalloc, in the malloc() of a C library. The line bypasses the
// log's queue. Forked children are not affected. Call it before other threads start.
void exit_when_out_of_memory();
// Replaces that exit code from now on.
void set_out_of_memory_exit_code(int code);

// Starts the log. The queued lines are written before the process exits, unless the output is stalled.
void start_daemon_log();
// Sets the field that identifies the process in each line, for example "replica=2".
void set_log_identity(const std::string& field);
// Call this after standard error has been redirected.
void log_destination_changed();

// Logs a line regardless of the log level and the rate limit.
void log_always(std::string_view text);
// Like log_always, but waits for the write, and returns 0 or its errno value. The line is never dropped or truncated.
[[nodiscard]] int log_and_wait(std::string_view text);
// Waits a limited time for the queued lines to be written, before the process kills or replaces itself.
void drain_log();
[[nodiscard]] bool log_is_stalled();

struct LogCounts {
    std::uint64_t dropped = 0;     // Lines that the output did not accept.
    std::uint64_t suppressed = 0;  // Lines above the rate limit.
};
[[nodiscard]] LogCounts log_counts();

}  // namespace loyal
