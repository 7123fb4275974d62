// Ctrl-C handling for commands that must clean up before they exit: the first signal only sets a flag, which the
// command polls.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <thread>

#include "cli/terminal/failure.h"

namespace loyal::cli {

// What a second Ctrl-C does while the command is still cleaning up.
enum class SecondInterrupt : std::uint8_t {
    ends_program,
    is_ignored,  // A second Ctrl-C is ignored. Used by commands that must stop their child processes before exiting.
};

// Catches SIGINT, SIGTERM and SIGHUP, and returns a flag that becomes true when the first of them arrives. An ignored
// SIGHUP stays ignored, as nohup(1) intends. SIGINT is caught even though a shell ignores it in a background job.
[[nodiscard]] std::atomic<bool>& catch_interrupt(SecondInterrupt second);
// Undoes catch_interrupt() after one of several commands, and returns interrupt_signal().
int stop_catching_interrupts();
// Returns the number of the most recently caught signal, or 0 if none was caught.
[[nodiscard]] int interrupt_signal();
// Records a signal that a command has caught with a handler of its own.
void note_interrupt(int number);

// Makes the process die of the signal once the command has cleaned up and printed its error. A shell aborts a script
// after Ctrl-C only if the signal has killed its child.
void exit_by_signal_later(int number);
// Carries out exit_by_signal_later(), if it was called.
void raise_deferred_signal();
// Returns the failure of a command that the caught signal has cut short, and calls exit_by_signal_later().
[[nodiscard]] std::unexpected<Failure> refuse_interrupted(std::string message);

// Turns a condition, such as the flag of catch_interrupt(), into a std::stop_token. A thread polls the condition,
// because a signal handler may not request the stop itself.
class Cancellation {
 public:
    explicit Cancellation(std::function<bool()> is_canceled);
    [[nodiscard]] std::stop_token token() const { return source_.get_token(); }

 private:
    std::stop_source source_;
    std::jthread polling_;
};

// Signal handling for `loyal shell`, where Ctrl-C must abort the running command rather than the whole process. While a
// command runs:
// - SIGINT sets the flag returned by catch_interrupt() and calls `on_interrupt` on a dedicated thread.
// - A third SIGINT terminates the process, unless the command chose SecondInterrupt::is_ignored.
// - SIGTERM and SIGHUP also set the flag, and make ended() return true.
// Only one instance may exist in a process at a time.
class CommandInterrupts {
 public:
    explicit CommandInterrupts(std::function<void()> on_interrupt);
    ~CommandInterrupts();
    CommandInterrupts(const CommandInterrupts&) = delete;
    CommandInterrupts& operator=(const CommandInterrupts&) = delete;

    void begin_command();
    void end_command();
    // Returns true if SIGTERM or SIGHUP arrived while a command was running, in which case the shell should exit.
    [[nodiscard]] bool ended() const;

 private:
    struct State;
    std::unique_ptr<State> state_;
};

}  // namespace loyal::cli
