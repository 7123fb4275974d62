// Janitor: a process that waits for this one to let go of it, by the destructor or by dying, SIGKILL included. Then it
// kills the replicas that still run in the lab's folder, and removes the folder.
#pragma once

#include <sys/types.h>

#include <filesystem>
#include <memory>

#include "base/result.h"

namespace loyal::lab {

class Janitor {
 public:
    // Of the cluster in `folder`/cluster, which need not exist yet. `keep`: the files stay.
    [[nodiscard]] static Result<std::unique_ptr<Janitor>> hire(const std::filesystem::path& folder, bool keep);
    ~Janitor();  // returns when it has tidied up
    Janitor(const Janitor&) = delete;
    Janitor& operator=(const Janitor&) = delete;

 private:
    Janitor(pid_t pid, int leash) : pid_(pid), leash_(leash) {}

    pid_t pid_;
    int leash_;  // the writing end of a pipe, which it reads until it ends
};

}  // namespace loyal::lab
