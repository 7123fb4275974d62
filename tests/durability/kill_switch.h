// KillSwitch is a memory-mapped page shared by a test and a library preloaded into a replica (kill_switch_library.cpp).
// The library counts the calls that modify or sync a file, across all threads, and at a chosen call it kills the
// process or fails the call. strace's fault injection cannot do this, because it counts per thread and per system call.
// strace also costs a context switch per call.
#pragma once

#include <atomic>
#include <cstdint>

namespace loyal::durability {

inline constexpr const char* kill_switch_variable = "LOYAL_KILL_SWITCH";  // the file's path

enum class KillHow : std::uint32_t {
    before = 0,      // SIGKILL instead of the call
    torn = 1,        // SIGKILL after half of the write; like `before` for a call that writes nothing
    fail_io = 2,     // the call fails with EIO, once
    fail_space = 3,  // every write from this one on fails with ENOSPC, until `at` is set to 0
    lie = 4,         // every sync from this one on reports success without syncing
};

enum FileCall : std::uint32_t {
    call_pwrite,
    call_pwritev,
    call_write,
    call_writev,
    call_sync,
    call_truncate,
    call_rename,
    file_calls
};

struct KillSwitch {
    std::atomic<std::uint64_t> calls{0};          // Calls counted since the file was created.
    std::atomic<std::uint64_t> at{0};             // The call number that triggers the fault; 0 disables it.
    std::atomic<std::uint32_t> only{file_calls};  // The kind of call that `at` counts; `file_calls` means all.
    std::atomic<KillHow> how{KillHow::before};
    std::atomic<std::uint32_t> hit{0};              // How often the fault was triggered.
    std::atomic<std::uint32_t> hit_call{0};         // The FileCall that last triggered it.
    std::atomic<std::uint32_t> syncs_after_hit{0};  // Syncs of the failed file by the same process afterwards.
    std::atomic<std::uint64_t> by_call[file_calls]{};
    // The path of the file at the last trigger, possibly truncated, or empty if the call has no file descriptor. It is
    // guaranteed to be complete only after the process has exited.
    char hit_file[256]{};
};
static_assert(std::atomic<std::uint64_t>::is_always_lock_free);

}  // namespace loyal::durability
