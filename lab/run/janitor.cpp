#include "lab/run/janitor.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstring>

#include <fmt/format.h>

#include "config/processes.h"

namespace loyal::lab {

namespace {

void tidy_up(const std::filesystem::path& directory, bool keep) {
    constexpr int gone_within_ms = 5'000;
    std::error_code ignored;
    if (!keep) {  // A replica that starts too late to be found then exits by itself.
        std::filesystem::remove(directory / "cluster" / "cluster.toml", ignored);
    }
    for (const config::ProcessHandle& process : config::find_cluster_processes(directory / "cluster")) {
        if (process.signal(SIGKILL)) {
            (void)process.wait_for_end(gone_within_ms);
        }
    }
    if (!keep) {
        std::filesystem::remove_all(directory / "cluster", ignored);
        std::filesystem::remove(directory, ignored);  // if nothing else is in it
    }
}

// The child must survive signals to the lab's process group, and must not keep the lab's file descriptors open.
[[noreturn]] void serve_as_janitor(int leash, const std::filesystem::path& directory, bool keep) {
    ::setsid();
    sigset_t all;
    ::sigfillset(&all);
    ::sigprocmask(SIG_BLOCK, &all, nullptr);
    ::dup2(leash, STDIN_FILENO);
    ::close_range(STDIN_FILENO + 1, ~0U, 0);
    char nothing = 0;
    while (::read(STDIN_FILENO, &nothing, 1) < 0 && errno == EINTR) {
    }
    tidy_up(directory, keep);
    ::_exit(0);
}

}  // namespace

Result<std::unique_ptr<Janitor>> Janitor::hire(const std::filesystem::path& directory, bool keep) {
    int ends[2] = {-1, -1};
    const pid_t pid = ::pipe2(ends, O_CLOEXEC) == 0 ? ::fork() : -1;
    if (pid == 0) {
        ::close(ends[1]);
        serve_as_janitor(ends[0], directory, keep);
    }
    const int why = errno;
    ::close(ends[0]);
    if (pid < 0) {
        ::close(ends[1]);
        tidy_up(directory, keep);
        return fail(Errc::io, fmt::format("cannot start the lab's cleanup process: {}", std::strerror(why)));
    }
    return std::unique_ptr<Janitor>(new Janitor(pid, ends[1]));
}

Janitor::~Janitor() {
    ::close(leash_);
    while (::waitpid(pid_, nullptr, 0) < 0 && errno == EINTR) {
    }
}

}  // namespace loyal::lab
