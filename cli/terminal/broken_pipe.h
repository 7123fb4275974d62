// By default, SIGPIPE ends a process without a message when the reader of its output exits.
#pragma once

#include <csignal>

namespace loyal::cli {

// While this object exists, a write to a pipe without a reader fails with EPIPE, which the command can report.
class BrokenPipeAsError {
 public:
    BrokenPipeAsError() = default;
    ~BrokenPipeAsError() { (void)std::signal(SIGPIPE, before_); }
    BrokenPipeAsError(const BrokenPipeAsError&) = delete;
    BrokenPipeAsError& operator=(const BrokenPipeAsError&) = delete;

 private:
    void (*before_)(int) = std::signal(SIGPIPE, SIG_IGN);
};

}  // namespace loyal::cli
