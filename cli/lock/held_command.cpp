#include "cli/lock/held_command.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <map>
#include <set>

#include <fmt/format.h>

#include "base/files.h"
#include "base/signals.h"
#include "cli/lock/command_guard.h"
#include "cli/terminal/interrupt.h"
#include "cli/terminal/output.h"

namespace loyal::cli {
namespace {

// The polling interval, and also the delay before a signal is forwarded. timeout(1) signals its child and then its
// process group, and killall(1) signals one process after another; the delay makes each of these count as one signal.
constexpr std::chrono::milliseconds supervision_interval(20);
constexpr std::chrono::seconds sync_wait_max(1);  // A stopped helper does not respond.

std::array<std::atomic<int>, NSIG> signals_caught;
std::atomic<int> stop_requested_by = 0;  // The latest stop signal, unless SIGCONT has followed it.
std::atomic<bool> ctrl_c_was_typed = false;

bool is_stop_signal(int number) {
    return number == SIGTSTP || number == SIGTTIN || number == SIGTTOU;
}

// Returns true for the signals that end, stop or continue a job. They also go to the command's children.
bool is_job_signal(int number) {
    return number == SIGHUP || number == SIGINT || number == SIGTERM || number == SIGCONT || is_stop_signal(number);
}

void count_signal(int number, siginfo_t* info, void* /*context*/) {
    if (!is_external_signal(number, info->si_code, info->si_pid)) {
        if (number != SIGPIPE && number != SIGCHLD && number != SIGXFSZ) {  // A fault must still kill this process.
            (void)::signal(number, SIG_DFL);
            (void)::raise(number);
        }
        return;
    }
    if (is_stop_signal(number) || number == SIGCONT) {
        stop_requested_by = number == SIGCONT ? 0 : number;
    }
    if (number == SIGINT && info->si_code == SI_KERNEL) {
        ctrl_c_was_typed = true;
    }
    ++signals_caught[static_cast<std::size_t>(number)];
}

// Counts every signal that is not ignored, for as long as the object exists.
class CountedSignals {
 public:
    CountedSignals() {
        stop_requested_by = 0;
        ctrl_c_was_typed = false;
        struct sigaction counting{};
        counting.sa_sigaction = count_signal;
        counting.sa_flags = SA_SIGINFO;
        for (int number = 1; number < NSIG; ++number) {
            (void)take(number);
            struct sigaction before{};
            if (::sigaction(number, nullptr, &before) == 0 && before.sa_handler != SIG_IGN &&
                ::sigaction(number, &counting, nullptr) == 0) {
                before_[number] = before;
            }
        }
    }
    ~CountedSignals() {
        for (const auto& [number, action] : before_) {
            (void)::sigaction(number, &action, nullptr);
        }
    }
    CountedSignals(const CountedSignals&) = delete;
    CountedSignals& operator=(const CountedSignals&) = delete;

    [[nodiscard]] bool counts(int number) const { return before_.contains(number); }
    [[nodiscard]] static bool has_any() {
        return std::ranges::any_of(signals_caught, [](const std::atomic<int>& count) { return count > 0; });
    }
    // Returns how often the signal has arrived since the last call.
    [[nodiscard]] static int take(int number) { return signals_caught[static_cast<std::size_t>(number)].exchange(0); }

    // Stops this process as the signal would have without a handler, so that the shell sees a stopped job.
    static void stop_if_requested() {
        if (const int number = stop_requested_by.exchange(0); number != 0) {
            struct sigaction stopping{};
            struct sigaction counting{};
            stopping.sa_handler = SIG_DFL;
            (void)::sigaction(number, &stopping, &counting);
            (void)::raise(number);
            (void)::sigaction(number, &counting, nullptr);
        }
    }

 private:
    std::map<int, struct sigaction> before_;
};

std::vector<std::string> environment_with(const EnvironmentVariables& variables) {
    std::vector<std::string> all;
    for (char** entry = ::environ; *entry != nullptr; ++entry) {
        const std::string_view text = *entry;
        if (std::ranges::none_of(variables, [&](const auto& each) { return text.starts_with(each.first + "="); })) {
            all.emplace_back(text);
        }
    }
    for (const auto& [name, value] : variables) {
        all.push_back(fmt::format("{}={}", name, value));
    }
    return all;
}

class CommandSupervisor {
 public:
    explicit CommandSupervisor(const HeldCommand& command) : command_(command) {}

    [[nodiscard]] Answer<HeldCommandOutcome> run() {
        if (interrupt_signal() != 0) {  // It arrived before the signals were counted.
            return HeldCommandOutcome{128 + interrupt_signal()};
        }
        const pid_t witness = start_helpers();
        supervise();
        guard_.socket.close();
        witness_.socket.close();
        if (witness > 0) {
            (void)::kill(witness, SIGCONT);
            while (::waitpid(witness, nullptr, 0) < 0 && errno == EINTR) {
            }
        }
        if (error_ != 0) {
            return refuse_input(fmt::format("cannot run {}: {}", command_.arguments.front(), std::strerror(error_)));
        }
        if (has_killed_ && !was_terminated_) {
            print_error(
                fmt::format("loyal: killed the processes that {} left behind, because SIGTERM did not end them\n",
                            command_.arguments.front()));
        }
        // There is no status if the guard was killed, which kills the command too.
        const int killed_by = !status_ ? SIGKILL : WIFSIGNALED(*status_) ? WTERMSIG(*status_) : 0;
        for (const int number : {SIGHUP, SIGINT, SIGTERM}) {
            if (was_interrupted_by(number)) {
                note_interrupt(number);
            }
        }
        if (killed_by == SIGINT && ctrl_c_was_typed) {  // Bash otherwise goes on with the script.
            exit_by_signal_later(SIGINT);
        }
        return HeldCommandOutcome{killed_by != 0 ? 128 + killed_by : WEXITSTATUS(*status_), was_terminated_};
    }

 private:
    using Kind = GuardMessage::Kind;

    struct Helper {
        FileHandle socket;
        std::map<int, int> signals;  // How often it has received each signal since the last forwarding.
        int unanswered_syncs = 0;

        // Returns the helper's end of a new socket pair.
        FileHandle connect() {
            std::array<int, 2> ends = {-1, -1};
            (void)::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data());
            socket = FileHandle(ends[0]);
            return FileHandle(ends[1]);
        }
        void send(GuardMessage message) const { send_guard_message(socket.get(), message); }
        [[nodiscard]] bool is_synced() const { return unanswered_syncs == 0 || !socket.valid(); }
    };

    // Returns the process ID of the witness, or -1.
    pid_t start_helpers() {
        const FileHandle witness_end = witness_.connect();
        const FileHandle guard_end = guard_.connect();
        GuardPlan plan{.arguments = command_.arguments,
                       .environment = environment_with(command_.variables),
                       .warning = std::min(termination_grace, command_.ttl / 5),
                       .witness_socket = witness_end.get(),
                       .guard_socket = guard_end.get()};
        (void)::pthread_sigmask(SIG_SETMASK, nullptr, &plan.signal_mask);
        const BlockedSignals blocked;
        const pid_t witness = witness_end.valid() && guard_end.valid() ? ::fork() : -1;
        if (witness == 0) {
            witness_.socket.close();
            guard_.socket.close();
            run_witness(plan);
        }
        error_ = witness < 0 ? errno : 0;
        return witness;
    }

    // Returns when the guard has exited.
    void supervise() {
        while (!is_forked_ && guard_.socket.valid()) {
            receive();
        }
        // The command has missed the signals that the helpers received before its process existed.
        sync();
        witness_.signals.clear();
        guard_.signals.clear();
        std::optional<BootClock::time_point> forward_at;
        while (guard_.socket.valid()) {
            report_lease();
            if (status_ && !std::exchange(has_released_guard_, true)) {
                forward_signals();
                release_guard();
            }
            if (!forward_at && (CountedSignals::has_any() || !witness_.signals.empty() || !guard_.signals.empty())) {
                forward_at = BootClock::now() + supervision_interval;
            } else if (forward_at && BootClock::now() >= *forward_at) {
                forward_at.reset();
                forward_signals();
                CountedSignals::stop_if_requested();
            }
            receive();
        }
    }

    void report_lease() {
        const std::optional<BootClock::time_point> until = command_.held_until();
        if (!until && !std::exchange(is_lock_lost_, true)) {
            guard_.send({Kind::terminate});
            note_termination("the lock was lost");
        } else if (until && std::exchange(reported_until_, *until) != *until) {
            const auto time_to_kill = std::min(std::chrono::milliseconds(250), command_.ttl / 20);
            guard_.send({Kind::held_until, (*until - time_to_kill).time_since_epoch().count()});
        }
    }

    void note_termination(const char* why) {
        if (!status_ && !std::exchange(was_terminated_, true)) {
            print_error(fmt::format("loyal: {}, terminating {}\n", why, command_.arguments.front()));
        }
    }

    // Returns true if the signal `number` interrupted the command. If the command succeeds after any signal but
    // SIGTERM, it is assumed to have handled the signal, for example as a request to reload.
    [[nodiscard]] bool was_interrupted_by(int number) const {
        return received_.contains(number) && (number == SIGTERM || status_ != 0);
    }

    // A command that finishes by itself may have started a daemon on purpose, so its descendants are left running.
    // Those of an interrupted or killed command are terminated, because they must not overlap with the next lock
    // holder.
    void release_guard() {
        const bool was_interrupted = std::ranges::any_of(std::array{SIGHUP, SIGINT, SIGQUIT, SIGTERM},
                                                         [this](int number) { return was_interrupted_by(number); });
        guard_.send({was_interrupted || WIFSIGNALED(*status_) ? Kind::drain : Kind::detach, group_had_sigterm_});
    }

    void forward_signals() {
        sync();
        std::map<int, int> at_witness = std::exchange(witness_.signals, {});
        std::map<int, int> at_guard = std::exchange(guard_.signals, {});
        for (int number = 1; number < NSIG; ++number) {
            // A signal to our process group reaches the witness but not the guard, which has its own group. If the
            // guard received the signal too, it was sent to each process separately, or to the command's parent.
            const bool was_to_group = at_witness[number] > 0 && at_guard[number] == 0;
            const int times = std::max(CountedSignals::take(number), at_guard[number]);
            if (times == 0 || !signals_.counts(number) || (is_stop_signal(number) && stop_requested_by == 0)) {
                continue;
            }
            received_.insert(number);
            group_had_sigterm_ = group_had_sigterm_ || (was_to_group && number == SIGTERM);
            const Kind kind = was_to_group            ? Kind::signal_group
                              : is_job_signal(number) ? Kind::signal_job
                                                      : Kind::signal_command;
            for (int i = 0; i < (was_to_group ? at_witness[number] : times); ++i) {
                guard_.send({kind, number});
            }
        }
    }

    // Waits until the helpers have reported all signals that were sent to them so far.
    void sync() {
        for (Helper* helper : {&witness_, &guard_}) {
            helper->send({Kind::sync});
            ++helper->unanswered_syncs;
        }
        const BootClock::time_point end = BootClock::now() + sync_wait_max;
        while (!(witness_.is_synced() && guard_.is_synced()) && BootClock::now() < end) {
            receive();
        }
    }

    void receive() {
        std::array<pollfd, 2> entries = {{{witness_.socket.get(), POLLIN, 0}, {guard_.socket.get(), POLLIN, 0}}};
        (void)::poll(entries.data(), entries.size(), static_cast<int>(supervision_interval.count()));
        for (Helper* helper : {&witness_, &guard_}) {
            while (helper->socket.valid()) {
                GuardMessage message;
                const ssize_t size = ::recv(helper->socket.get(), &message, sizeof message, MSG_DONTWAIT);
                if (size < 0 && errno == EAGAIN) {
                    break;
                }
                if (size > 0) {
                    handle(*helper, message);
                    // After ECONNRESET, the helper's last messages can still be read.
                } else if (size == 0 || errno != ECONNRESET) {
                    helper->socket.close();
                }
            }
        }
    }

    void handle(Helper& from, const GuardMessage& message) {
        const int value = static_cast<int>(message.value);
        switch (message.kind) {
            case Kind::sync: --from.unanswered_syncs; break;
            case Kind::signaled: ++from.signals[value]; break;
            case Kind::cannot_run: error_ = value; break;
            case Kind::forked: is_forked_ = true; break;
            case Kind::expiring: note_termination("the lock's lease could not be renewed in time"); break;
            case Kind::killing: has_killed_ = true; break;
            case Kind::exited: status_ = value; break;
            case Kind::held_until:
            case Kind::signal_command:
            case Kind::signal_job:
            case Kind::signal_group:
            case Kind::terminate:
            case Kind::drain:
            case Kind::detach: break;
        }
    }

    const HeldCommand& command_;
    const CountedSignals signals_;
    Helper witness_, guard_;
    BootClock::time_point reported_until_;
    std::set<int> received_;     // The signals that were forwarded, or reached the command directly.
    std::optional<int> status_;  // The command's wait status.
    int error_ = 0;              // The errno that kept the command from starting.
    bool is_forked_ = false, has_released_guard_ = false, group_had_sigterm_ = false;
    bool is_lock_lost_ = false, was_terminated_ = false, has_killed_ = false;
};

}  // namespace

Answer<HeldCommandOutcome> run_held_command(const HeldCommand& command) {
    return CommandSupervisor(command).run();
}

}  // namespace loyal::cli
