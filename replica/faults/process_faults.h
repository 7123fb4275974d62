// Faults that experiments inject into the process itself: a crash, a crash followed by a restart, and a pause.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"

namespace loyal::replica {

// Kills this process with SIGKILL. No destructor or handler runs, and anything that was not written to disk is lost.
[[noreturn]] void crash_now() noexcept;

// Simulates a crash followed by a restart, by replacing the process image (execve of /proc/self/exe). All threads stop
// abruptly and all files are closed, which releases their locks and ports. The process ID stays the same, so the PID
// file remains valid.
//
// `arguments` is the new command line, which includes how long the replica stays down (see arguments_after_crash).
// SIGTERM terminates the process during that time. If execve fails, the process exits with FatalCode::system.
[[noreturn]] void crash_and_return(const std::vector<std::string>& arguments) noexcept;

// Returns the command line for the restart: `arguments` with --fault and --start-after replaced by the given values.
[[nodiscard]] std::vector<std::string> arguments_after_crash(const std::vector<std::string>& arguments,
                                                             const std::string& fault, std::uint64_t down_ms);

// Pauses this process with SIGSTOP and resumes it with SIGCONT after `ms` milliseconds. The signals come from a
// detached helper process, which holds no files open and exits early if this process dies. The function returns once
// the helper has started, and the pause may begin at any moment after that. Fails with Errc::internal if the helper
// cannot be created.
[[nodiscard]] Result<void> pause_process(std::uint64_t ms);

}  // namespace loyal::replica
