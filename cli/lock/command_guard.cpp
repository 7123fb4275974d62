#include "cli/lock/command_guard.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <fstream>
#include <iterator>
#include <optional>
#include <utility>

#include "base/boot_clock.h"
#include "base/files.h"
#include "cli/lock/process_tree.h"
#include "cli/terminal/descriptors.h"

namespace loyal::cli {
namespace {

using GuardKind = GuardMessage::Kind;

constexpr std::chrono::milliseconds kill_interval(10);

[[noreturn]] void exit_cannot_run(int socket) {
    send_guard_message(socket, {GuardKind::cannot_run, errno});
    ::_exit(127);
}

// Replaces the name and the command line of the process, so that `pkill -9 -f loyal` spares the helper. A tool that
// matches the executable, as the pidof(1) of procps-ng does, still finds it.
void become_helper(const char* name) {
    (void)::prctl(PR_SET_NAME, name);
    std::ifstream command_line("/proc/self/cmdline");
    if (const auto size = std::distance(std::istreambuf_iterator<char>(command_line), {}); size > 0) {
        std::strncpy(::program_invocation_name, name, static_cast<std::size_t>(size - 1));  // It pads with zeros.
    }
    (void)::prctl(PR_SET_CHILD_SUBREAPER, 1);
}

// A helper's connection to `loyal`. It reports the helper's signals and responds to `sync`.
class HelperChannel {
 public:
    // Closes all other descriptors except `kept`, so that the helper keeps no pipe or connection open.
    HelperChannel(int socket, int kept) : socket_(socket) {
        for (const int descriptor : open_descriptors()) {
            if (descriptor != socket && descriptor != kept) {
                ::close(descriptor);
            }
        }
        sigset_t all;
        ::sigfillset(&all);
        signals_ = FileHandle(::signalfd(-1, &all, SFD_NONBLOCK));
        if (!signals_.valid()) {
            exit_cannot_run(socket);
        }
    }

    // Waits until a message or a signal arrives, or `loyal` exits, and returns the messages. It also consumes
    // SIGCHLD, so the caller must reap its children after each call.
    [[nodiscard]] std::vector<GuardMessage> wait(std::chrono::milliseconds time) {
        // The timeout of poll() does not advance while the machine is suspended, so it must be short.
        std::array<pollfd, 2> entries = {{{socket_.get(), POLLIN, 0}, {signals_.get(), POLLIN, 0}}};
        (void)::poll(entries.data(), entries.size(), static_cast<int>(std::clamp<long>(time.count(), 0, 1'000)));
        report_signals();
        std::vector<GuardMessage> messages;
        while (socket_.valid()) {
            GuardMessage message;
            const ssize_t size = ::recv(socket_.get(), &message, sizeof message, MSG_DONTWAIT);
            if (size < 0 && errno == EAGAIN) {
                break;
            }
            if (size <= 0) {
                socket_.close();
            } else if (message.kind == GuardKind::sync) {
                report_signals();
                send(message);
            } else {
                messages.push_back(message);
            }
        }
        return messages;
    }
    void send(GuardMessage message) const { send_guard_message(socket_.get(), message); }
    [[nodiscard]] bool is_closed() const { return !socket_.valid(); }

 private:
    void report_signals() const {
        for (signalfd_siginfo info{}; ::read(signals_.get(), &info, sizeof info) > 0;) {
            if (is_external_signal(static_cast<int>(info.ssi_signo), info.ssi_code, static_cast<pid_t>(info.ssi_pid))) {
                send({GuardKind::signaled, info.ssi_signo});
            }
        }
    }

    FileHandle socket_;
    FileHandle signals_;
};

std::vector<char*> pointers_to(std::vector<std::string>& texts) {
    std::vector<char*> pointers;
    for (std::string& text : texts) {
        pointers.push_back(text.data());
    }
    pointers.push_back(nullptr);
    return pointers;
}

// Runs in the command's process. It waits for a byte from the pipe `start`.
[[noreturn]] void exec_command(GuardPlan plan, int start, const struct sigaction& on_child) {
    (void)::prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (char byte = 0; ::read(start, &byte, 1) != 1) {
        ::_exit(127);
    }
    for (const int descriptor : open_descriptors()) {
        if (!inherited_descriptors().contains(descriptor)) {
            (void)::fcntl(descriptor, F_SETFD, FD_CLOEXEC);
        }
    }
    (void)::sigaction(SIGCHLD, &on_child, nullptr);
    for (int number = 1; number < NSIG; ++number) {
        if (struct sigaction action{}; ::sigaction(number, nullptr, &action) == 0 && action.sa_handler != SIG_IGN) {
            (void)::signal(number, SIG_DFL);
        }
    }
    (void)::sigprocmask(SIG_SETMASK, &plan.signal_mask, nullptr);
    ::execvpe(plan.arguments.front().c_str(), pointers_to(plan.arguments).data(), pointers_to(plan.environment).data());
    exit_cannot_run(plan.guard_socket);
}

class CommandGuard {
 public:
    CommandGuard(const GuardPlan& plan, pid_t command, FileHandle start)
        : warning_(plan.warning),
          command_(command),
          start_(std::move(start)),
          channel_(plan.guard_socket, start_.get()) {}

    [[noreturn]] void run(bool has_terminal) {
        // The kernel discards SIGTSTP for an orphaned process group, one in which no member has a parent in another
        // group of the same session. With a terminal, the command is in the caller's group, so the guard leaves the
        // session in order not to affect whether that group is orphaned. Without one, the guard stays in the session,
        // so that the command's own group is not orphaned.
        (void)(has_terminal ? ::setsid() : ::setpgid(0, 0));
        channel_.send({GuardKind::forked});
        while (true) {
            // Once the deadline has passed, abs() makes the wait grow for as long as a process survives SIGKILL.
            const auto left = std::chrono::ceil<std::chrono::milliseconds>(next_step_at() - BootClock::now());
            for (const GuardMessage& message : channel_.wait(std::max(std::chrono::abs(left), kill_interval))) {
                handle(message);
            }
            const bool has_children = reap();
            if (channel_.is_closed()) {
                terminate(termination_grace);
            } else if (!kill_at_ && BootClock::now() >= next_step_at()) {
                channel_.send({GuardKind::expiring});
                terminate(termination_grace);
            }
            if (kill_at_ && (!has_children || (BootClock::now() >= next_step_at() && !kill_all()))) {
                ::_exit(0);
            }
        }
    }

 private:
    // Returns the time for SIGTERM, or for SIGKILL once SIGTERM has been sent.
    [[nodiscard]] BootClock::time_point next_step_at() const {
        return kill_at_ ? std::min(*kill_at_, held_until_) : held_until_ - warning_;
    }

    void handle(const GuardMessage& message) {
        const int number = static_cast<int>(message.value);
        switch (message.kind) {
            case GuardKind::held_until: return extend(BootClock::time_point(BootClock::duration(message.value)));
            case GuardKind::signal_command: return signal_command(number);
            case GuardKind::signal_job: return signal_job(number, false);
            case GuardKind::signal_group: return signal_job(number, true);
            case GuardKind::terminate: return terminate(termination_grace);
            case GuardKind::drain: return terminate(drain_grace, message.value != 0);
            case GuardKind::detach:
                if (!kill_at_) {
                    ::_exit(0);
                }
                break;
            case GuardKind::sync:
            case GuardKind::signaled:
            case GuardKind::cannot_run:
            case GuardKind::forked:
            case GuardKind::expiring:
            case GuardKind::killing:
            case GuardKind::exited: break;
        }
    }

    void extend(BootClock::time_point until) {
        if (BootClock::now() >= until - warning_) {
            return;
        }
        held_until_ = until;
        if (start_.valid()) {
            (void)!::write(start_.get(), "", 1);
            start_.close();
        }
    }

    // Returns false if no child is left, and therefore no descendant.
    bool reap() {
        int status = 0;
        pid_t child = 0;
        while ((child = ::waitpid(-1, &status, WNOHANG)) > 0) {
            if (child == command_) {
                command_ = 0;
                channel_.send({GuardKind::exited, status});
            }
        }
        return child == 0;
    }

    void signal_command(int number) const {
        if (command_ != 0) {
            (void)::kill(command_, number);
        }
    }

    void signal_job(int number, bool has_reached_callers_group) {
        if (command_ == 0) {
            return;
        }
        const pid_t group = ::getpgid(command_);
        const bool is_in_callers_group = group == callers_group_;
        if (number == SIGTERM) {
            terminated_group_ = is_in_callers_group ? listed_callers_group_ : group;
        }
        if (!is_in_callers_group) {
            (void)::killpg(group, number);
        } else if (!has_reached_callers_group) {  // The group also holds the caller's script and pipeline.
            signal_descendants(number, [this](pid_t of) { return of == listed_callers_group_; });
        }
    }

    template <class IsChosenGroup>
    void signal_descendants(int number, const IsChosenGroup& is_chosen) const {
        const std::vector<ListedProcess> processes = descendants();
        for (const ListedProcess& process : processes) {
            if (is_chosen(process.group)) {
                (void)process.signal(number);
            }
        }
        if (processes.empty()) {  // /proc is not mounted
            signal_command(number);
        }
    }

    // Sends SIGTERM to each descendant that has not had it yet, and sets the time for SIGKILL.
    void terminate(std::chrono::milliseconds grace, bool callers_group_had_sigterm = false) {
        const bool has_begun = kill_at_.has_value();
        kill_at_ = std::min(BootClock::now() + grace, kill_at_.value_or(BootClock::time_point::max()));
        if (has_begun) {
            return;
        }
        start_.close();
        signal_descendants(SIGTERM, [&](pid_t group) {
            return group != terminated_group_ && !(callers_group_had_sigterm && group == listed_callers_group_);
        });
        signal_descendants(SIGCONT, [](pid_t) { return true; });
    }

    // Returns false once the command has exited and only processes of other users remain.
    [[nodiscard]] bool kill_all() const {
        channel_.send({GuardKind::killing});
        signal_command(SIGKILL);
        return kill_descendants() || command_ != 0;
    }

    const pid_t callers_group_ = ::getpgrp();
    const pid_t listed_callers_group_ = own_process().group;
    const std::chrono::milliseconds warning_;
    pid_t command_;     // 0 once it is reaped.
    FileHandle start_;  // Open until the command starts.
    HelperChannel channel_;
    BootClock::time_point held_until_ = BootClock::time_point::max();
    std::optional<BootClock::time_point> kill_at_;  // Set once the termination has begun.
    std::optional<pid_t> terminated_group_;         // The process group to which SIGTERM was forwarded.
};

[[noreturn]] void run_guard(const GuardPlan& plan, const struct sigaction& on_child) {
    become_helper("lock-guard");
    const bool has_terminal = FileHandle(::open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC)).valid();
    std::array<int, 2> start{};
    const pid_t command = ::pipe2(start.data(), O_CLOEXEC) == 0 ? ::fork() : -1;
    if (command < 0) {
        exit_cannot_run(plan.guard_socket);
    }
    if (command == 0) {
        ::close(start[1]);
        exec_command(plan, start[0], on_child);
    }
    // On a terminal, the command must be part of the shell's job. Elsewhere it leads a process group, so that it can
    // signal its own children with `kill 0`.
    if (!has_terminal) {
        (void)::setpgid(command, command);
    }
    CommandGuard(plan, command, FileHandle(start[1])).run(has_terminal);
}

}  // namespace

void send_guard_message(int socket, GuardMessage message) {
    (void)::send(socket, &message, sizeof message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

bool is_external_signal(int number, int code, pid_t sender) {
    // The kernel also uses SI_KERNEL for some faults.
    return code <= 0 ? sender != ::getpid()
                     : code == SI_KERNEL && number != SIGSEGV && number != SIGBUS && number != SIGTRAP;
}

void run_witness(const GuardPlan& plan) {
    become_helper("lock-witness");
    struct sigaction on_child{};
    (void)::sigaction(SIGCHLD, nullptr, &on_child);
    (void)::signal(SIGCHLD, SIG_DFL);  // If it were ignored, the kernel would discard the exit statuses.
    const pid_t guard = ::fork();
    if (guard < 0) {
        exit_cannot_run(plan.witness_socket);
    }
    if (guard == 0) {
        ::close(plan.witness_socket);
        run_guard(plan, on_child);
    }
    ::close(plan.guard_socket);
    HelperChannel channel(plan.witness_socket, -1);
    int status = 0;
    for (pid_t changed = 0; changed != guard || WIFSTOPPED(status);) {
        (void)channel.wait(std::chrono::minutes(1));
        changed = ::waitpid(guard, &status, WNOHANG | WUNTRACED);
        if (changed == guard && WIFSTOPPED(status)) {
            (void)::kill(guard, SIGCONT);
        }
    }
    while (status != 0 && kill_descendants()) {
        (void)channel.wait(kill_interval);
        while (::waitpid(-1, nullptr, WNOHANG) > 0) {
        }
    }
    ::_exit(0);
}

}  // namespace loyal::cli
