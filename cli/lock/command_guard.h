// The two helper processes between `loyal lock` and the command that it runs:
//
//     loyal -> witness -> guard -> command
//
// The guard starts the command, and is in a process group of its own, so it survives when `loyal` or its group is
// killed or stopped. It then terminates the command and all its descendants before the lease can expire.
//
// The witness stays in the process group of `loyal`, and reports the signals that it receives. Only in this way can
// `loyal` tell a signal to its group, which the command may have received too, from a signal to its own process ID. If
// the guard is killed, the witness kills the command's descendants.
//
// Each helper has a socket to `loyal`, and blocks all signals.
#pragma once

#include <signal.h>

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

namespace loyal::cli {

struct GuardMessage {
    enum class Kind : std::uint8_t {
        // To the guard:
        // The value is a BootClock time until which the lock is held. The first that is late enough starts the command.
        held_until,
        signal_command,  // The value is a signal for the command alone.
        signal_job,      // The value is a signal for the command and the descendants in its process group.
        signal_group,    // The same, but the process group of `loyal` has received the signal already.
        terminate,       // Ends all descendants, because the lock is lost.
        // Like `terminate`, but with more time, because the lock is still held. The value is 1 if the process group of
        // `loyal` has already received SIGTERM.
        drain,
        detach,  // Exits, and leaves the remaining descendants running.
        // To both helpers, which return it after reporting all signals that they have received:
        sync,
        // From both helpers:
        signaled,    // The value is a signal that the helper has received.
        cannot_run,  // The value is an errno.
        // From the guard:
        forked,    // The command's process exists, and receives the signals to its group.
        expiring,  // The lease was not renewed in time, so the guard is terminating the command.
        killing,   // Descendants have outlasted their time after SIGTERM.
        exited,    // The value is the command's wait status.
    };
    Kind kind = Kind::sync;
    std::int64_t value = 0;
};

// Never blocks, and drops the message if the receiver is gone.
void send_guard_message(int socket, GuardMessage message);

// Returns true if another process or the terminal sent the signal. It returns false if the signal reports on the
// receiver itself: a fault, a broken pipe or a child's exit. It is async-signal-safe.
[[nodiscard]] bool is_external_signal(int number, int code, pid_t sender);

// The times between SIGTERM and SIGKILL, unless the lease could expire earlier.
inline constexpr std::chrono::milliseconds termination_grace(2'000), drain_grace(10'000);

struct GuardPlan {
    std::vector<std::string> arguments;    // The program, which is looked up in PATH, and its arguments.
    std::vector<std::string> environment;  // NAME=VALUE
    sigset_t signal_mask{};                // The command's initial mask.
    // How long before the lease can expire the guard sends SIGTERM.
    std::chrono::milliseconds warning{};
    int witness_socket = -1;
    int guard_socket = -1;
};

// Call this in a new child process, with all signals blocked.
[[noreturn]] void run_witness(const GuardPlan& plan);

}  // namespace loyal::cli
