#include "cli/terminal/broken_pipe.h"

#include <poll.h>
#include <unistd.h>

#include <cstdio>

#include "cli/terminal/output.h"

namespace loyal::cli {

// A handler, unlike SIG_IGN, is not inherited by a program that the command starts.
BrokenPipeAsError::BrokenPipeAsError() {
    (void)::sigaction(SIGPIPE, nullptr, &before_);
    if (before_.sa_handler == SIG_DFL) {
        (void)std::signal(SIGPIPE, [](int) {});
    }
}

BrokenPipeAsError::~BrokenPipeAsError() {
    (void)::sigaction(SIGPIPE, &before_, nullptr);
}

Answer<void> BrokenPipeAsError::flush_optional_output() const {
    Answer<void> flushed = finish_output();
    if (flushed || !output_is_closed()) {
        return flushed;
    }
    std::clearerr(stdout);
    return {};
}

bool output_is_closed() {
    pollfd output{STDOUT_FILENO, 0, 0};
    return ::poll(&output, 1, 0) > 0 && (output.revents & (POLLERR | POLLHUP)) != 0;
}

}  // namespace loyal::cli
