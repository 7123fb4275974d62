// Terminates the process after an unrecoverable error, with an exit code that identifies the cause to a supervisor.
//
// Exit codes 2 to 7 have the same meaning as in the `loyal` command (cli/terminal/failure.h). Codes specific to
// replicas start at 64. A supervisor should restart a replica after a signal (such as SIGKILL, or SIGABRT from a failed
// assertion) and after the codes io, port_in_use and internal. All other codes require an operator to act first.
#pragma once

#include <string>
#include <string_view>

namespace loyal {

enum class FatalCode : int {
    config = 2,        // Invalid arguments, or cluster.toml is missing, malformed or inconsistent.
    key = 5,           // The key file is missing, readable by other users, corrupt, or not this replica's key.
    corrupted = 6,     // A record on disk does not match its checksum or its hash chain.
    internal = 7,      // A library or system failure that no other code covers.
    port_in_use = 64,  // A listen address is already in use or does not belong to this machine.
    // The data directory or its identity file is missing. A replica that lost its disk must never start as a new one.
    data_missing = 65,
    data_foreign = 66,  // The data directory belongs to another cluster or another replica.
    data_in_use = 67,   // Another process has locked the data directory.
    disk_full = 68,
    io = 69,          // A disk read or write failed.
    crash_stop = 70,  // This replica has crashed before, and the setting crash_mode = "stop" forbids it to rejoin.
    system = 71,      // The system lacks a resource (threads, file descriptors, memory) or denies a permission.
    retired = 72,     // This replica has been removed from the cluster.
};

// Returns the code's name, for example "port_in_use".
[[nodiscard]] std::string_view name_of(FatalCode code) noexcept;

// Prints the line "time=<now> fatal: <name> (exit <code>): <message>" to standard error and exits immediately. No
// destructors or exit handlers run, because other threads may still be working, so flush any logs first. Data that was
// already synced is unaffected. Safe to call from any thread.
[[noreturn]] void fatal(FatalCode code, const std::string& message) noexcept;

}  // namespace loyal
