#include "cli/demo/disposable_run.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <termios.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>

#include <fmt/format.h>

#include "lab/run/janitor.h"

namespace loyal::cli {
namespace {

Answer<std::filesystem::path> make_demo_directory() {
    const char* variable = std::getenv("TMPDIR");
    const std::filesystem::path parent = variable == nullptr || *variable == '\0' ? "/tmp" : variable;
    std::string pattern = std::filesystem::absolute(parent / "loyal-demo.XXXXXX");
    if (::mkdtemp(pattern.data()) == nullptr) {
        return refuse_input(fmt::format("cannot create a directory in {}: {}; set TMPDIR to a writable directory",
                                        parent.string(), std::strerror(errno)));
    }
    return pattern;
}

// Returns the child's wait status. `signals` must be blocked, and must include SIGCHLD.
int forward_signals_until_exit(pid_t child, const sigset_t& signals) {
    int status = 0;
    while (::waitpid(child, &status, WNOHANG) == 0) {
        siginfo_t info{};
        const int number = ::sigwaitinfo(&signals, &info);
        const bool is_ctrl_c = number == SIGINT && info.si_code == SI_KERNEL;  // The child has received it too.
        if (number > 0 && number != SIGCHLD && !is_ctrl_c) {
            (void)::kill(child, number);
        }
    }
    return status;
}

}  // namespace

Answer<Exit> run_disposable(const std::function<Exit(const std::filesystem::path&)>& body) {
    sigset_t signals, before;
    ::sigemptyset(&signals);
    for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGCHLD}) {
        ::sigaddset(&signals, number);
    }
    (void)::signal(SIGCHLD, SIG_DFL);  // If it were ignored, the kernel would not send it.
    (void)::sigprocmask(SIG_BLOCK, &signals, &before);
    termios terminal{};
    const bool has_terminal = ::tcgetattr(STDIN_FILENO, &terminal) == 0;

    const std::filesystem::path directory = TRY(make_demo_directory());
    const auto janitor = TRY(lab::Janitor::hire(directory, false).transform_error(failure_of));
    const pid_t parent = ::getpid();
    const pid_t child = ::fork();
    if (child < 0) {
        return refuse(Exit::internal, "system", fmt::format("cannot start a process: {}", std::strerror(errno)));
    }
    if (child == 0) {
        // The child inherits the janitor's pipe, so the cleanup starts only when both processes are done.
        (void)::prctl(PR_SET_PDEATHSIG, SIGKILL);
        (void)::sigprocmask(SIG_SETMASK, &before, nullptr);
        ::_exit(static_cast<int>(::getppid() == parent ? body(directory / "cluster") : Exit::internal));
    }
    if (sigset_t pending; ::sigpending(&pending) == 0 && ::sigismember(&pending, SIGINT) == 1) {
        (void)::kill(child, SIGINT);  // Ctrl-C may have come before the fork.
    }
    const int status = forward_signals_until_exit(child, signals);
    if (has_terminal && ::tcgetpgrp(STDIN_FILENO) == ::getpgrp()) {
        (void)::tcsetattr(STDIN_FILENO, TCSANOW, &terminal);
    }
    return static_cast<Exit>(WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status));
}

}  // namespace loyal::cli
