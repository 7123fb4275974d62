// Janitor: a child process that cleans up after the lab, even if the lab is killed with SIGKILL. It waits until this
// object is destroyed or the lab's process dies. It then kills the replicas that still run in the lab's directory, and
// removes the directory.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <memory>

#include "base/result.h"

namespace loyal::lab {

class Janitor {
 public:
    // Starts the cleanup process for the cluster in `directory`/cluster, which need not exist yet. If `keep` is true,
    // the files are not removed.
    [[nodiscard]] static Result<std::unique_ptr<Janitor>> hire(const std::filesystem::path& directory, bool keep);
    ~Janitor();  // Blocks until the cleanup is complete.
    Janitor(const Janitor&) = delete;
    Janitor& operator=(const Janitor&) = delete;

 private:
    Janitor(pid_t pid, int leash) : pid_(pid), leash_(leash) {}

    pid_t pid_;
    // File descriptor of a pipe to the cleanup process. Closing it, explicitly or by exiting, triggers the cleanup.
    int leash_;
};

}  // namespace loyal::lab
