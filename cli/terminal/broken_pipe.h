// What a command does when the reader of its output exits. By default, SIGPIPE kills it silently at its next write.
#pragma once

#include <csignal>

#include "cli/terminal/failure.h"

namespace loyal::cli {

// While this object exists, a write to a pipe without a reader fails with EPIPE instead of killing the process.
class BrokenPipeAsError {
 public:
    BrokenPipeAsError();
    ~BrokenPipeAsError();
    BrokenPipeAsError(const BrokenPipeAsError&) = delete;
    BrokenPipeAsError& operator=(const BrokenPipeAsError&) = delete;

    // Like finish_output(), but discards the output if it has no reader. A command that holds a lock, renews a lease or
    // serves requests must go on without one.
    [[nodiscard]] Answer<void> flush_optional_output() const;

 private:
    struct sigaction before_{};
};

// Returns true if standard output is a pipe or socket whose reader has exited. A command that only prints checks this
// while it waits, because it may never write again.
[[nodiscard]] bool output_is_closed();

}  // namespace loyal::cli
