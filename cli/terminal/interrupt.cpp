#include "cli/terminal/interrupt.h"

#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <map>
#include <utility>

#include "base/signals.h"
#include "client/recipes/pause.h"

namespace loyal::cli {

namespace {

constexpr int interrupts_endured = 2;

std::atomic<bool> was_interrupted = false;
std::atomic<int> last_signal = 0;
std::atomic<bool> endures_all = false;
int deferred_signal = 0;
std::map<int, struct sigaction> replaced_actions;

// State shared with the signal handler that CommandInterrupts installs.
std::atomic<bool> several_commands = false;
std::atomic<bool> exit_requested = false;
std::atomic<int> interrupts_seen = 0;
std::atomic<int> wake_descriptor = -1;

void handle_interrupts(void (*handler)(int)) {
    struct sigaction action{};
    action.sa_handler = handler;
    for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
        struct sigaction before{};
        ::sigaction(number, nullptr, &before);
        if (number != SIGHUP || before.sa_handler != SIG_IGN) {
            replaced_actions.emplace(number, before);
            ::sigaction(number, &action, nullptr);
        }
    }
}

void on_signal(int number) {
    const int before = errno;
    note_interrupt(number);
    if (number == SIGINT && ++interrupts_seen > interrupts_endured && !endures_all) {
        exit_on_signal(SIGINT);
        (void)::raise(SIGINT);
    }
    const std::uint64_t one = 1;
    (void)!::write(wake_descriptor, &one, sizeof one);
    errno = before;
}

}  // namespace

std::atomic<bool>& catch_interrupt(SecondInterrupt second) {
    endures_all = second == SecondInterrupt::is_ignored;
    if (several_commands) {
        return was_interrupted;
    }
    handle_interrupts([](int caught) {
        if (!endures_all) {
            exit_on_signal(caught);
        }
        note_interrupt(caught);
    });
    return was_interrupted;
}

int stop_catching_interrupts() {
    for (const auto& [number, action] : std::exchange(replaced_actions, {})) {
        ::sigaction(number, &action, nullptr);
    }
    was_interrupted = false;
    deferred_signal = 0;
    return last_signal.exchange(0);
}

int interrupt_signal() {
    return last_signal;
}

void note_interrupt(int number) {
    last_signal = number;
    was_interrupted = true;
    if (number != SIGINT) {
        exit_requested = true;
    }
}

void exit_by_signal_later(int number) {
    deferred_signal = number;
}

void raise_deferred_signal() {
    if (deferred_signal != 0) {
        exit_on_signal(deferred_signal);
        (void)::raise(deferred_signal);
    }
}

std::unexpected<Failure> refuse_interrupted(std::string message) {
    exit_by_signal_later(last_signal);
    return refuse(static_cast<Exit>(128 + last_signal), "interrupted", std::move(message));
}

Cancellation::Cancellation(std::function<bool()> is_canceled)
    : polling_([this, is_canceled = std::move(is_canceled)](const std::stop_token& destroyed) {
          while (!is_canceled() && client::pause_for(std::chrono::milliseconds(20), destroyed)) {
          }
          source_.request_stop();
      }) {}

struct CommandInterrupts::State {
    std::function<void()> on_interrupt;
    int descriptor = -1;
    std::atomic<bool> over = false;
    std::thread thread;

    void serve() {
        // Signals are handled on the other threads.
        sigset_t all;
        ::sigfillset(&all);
        (void)::pthread_sigmask(SIG_BLOCK, &all, nullptr);
        std::uint64_t count = 0;
        for (;;) {
            const ssize_t got = ::read(descriptor, &count, sizeof count);
            if (over || (got < 0 && errno != EINTR)) {
                return;
            }
            if (got > 0) {
                on_interrupt();
            }
        }
    }
};

CommandInterrupts::CommandInterrupts(std::function<void()> on_interrupt) : state_(std::make_unique<State>()) {
    exit_requested = false;
    state_->on_interrupt = std::move(on_interrupt);
    state_->descriptor = ::eventfd(0, EFD_CLOEXEC);
    wake_descriptor = state_->descriptor;
    several_commands = true;
    state_->thread = std::thread([state = state_.get()] { state->serve(); });
}

CommandInterrupts::~CommandInterrupts() {
    end_command();
    state_->over = true;
    const std::uint64_t one = 1;
    (void)!::write(state_->descriptor, &one, sizeof one);
    state_->thread.join();
    several_commands = false;
    wake_descriptor = -1;
    ::close(state_->descriptor);
}

void CommandInterrupts::begin_command() {
    endures_all = false;
    interrupts_seen = 0;
    handle_interrupts(on_signal);
}

void CommandInterrupts::end_command() {
    stop_catching_interrupts();
}

bool CommandInterrupts::ended() const {
    return exit_requested;
}

}  // namespace loyal::cli
