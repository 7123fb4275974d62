// Runs the command of `loyal lock` or `loyal elect` while the lock is held, and forwards this process's signals to it.
// cli/lock/command_guard.h describes the helper processes that end the command if this process cannot.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/boot_clock.h"
#include "cli/terminal/failure.h"

namespace loyal::cli {

using EnvironmentVariables = std::vector<std::pair<std::string, std::string>>;  // Names and values.

struct HeldCommand {
    std::vector<std::string> arguments;  // The program and its arguments.
    EnvironmentVariables variables;      // Added to the command's environment.
    std::chrono::milliseconds ttl{};
    // Returns the time before which the lease cannot expire, or nullopt once the lock is lost. It must not block.
    std::function<std::optional<BootClock::time_point>()> held_until;
};

struct HeldCommandOutcome {
    int exit_code = 0;            // 128 plus the signal's number if a signal killed the command.
    bool was_terminated = false;  // True if the lock was lost, or could have expired, before the command exited.
};

// Returns when the command has exited. If it was terminated, killed or interrupted, its descendants have exited too.
[[nodiscard]] Answer<HeldCommandOutcome> run_held_command(const HeldCommand& command);

}  // namespace loyal::cli
