// Finds and signals the descendants of this process through /proc. A process that must reach all of them makes itself a
// subreaper (PR_SET_CHILD_SUBREAPER), so that it adopts those whose parent has exited.
#pragma once

#include <sys/types.h>

#include <vector>

namespace loyal::cli {

// The IDs are those that /proc shows. They differ from getpid()'s if /proc belongs to an outer PID namespace.
struct ListedProcess {
    pid_t pid = 0;
    pid_t parent = 0;
    pid_t group = 0;
    unsigned long long started = 0;  // In clock ticks since boot.

    // Returns false if the process has exited or belongs to another user. It never hits a process that reuses the ID.
    [[nodiscard]] bool signal(int number) const;
};

[[nodiscard]] ListedProcess own_process();
// Returns the descendants, with each parent before its children.
[[nodiscard]] std::vector<ListedProcess> descendants();
// Sends SIGKILL to all descendants, and returns false if none could receive it. Repeat the call until then, and reap
// the children in between, because a process may have forked after it was listed.
bool kill_descendants();

}  // namespace loyal::cli
