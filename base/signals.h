// Signal handling that all programs share.
#pragma once

#include <pthread.h>

#include <csignal>

namespace loyal {

// Gives SIGTERM, SIGINT and SIGHUP their default effect in PID 1. The kernel discards a signal for which PID 1 has no
// handler (pid_namespaces(7)), so the main process of a container would ignore a request to stop. Such a process exits
// with code 128 plus the signal's number instead, which is how a shell reports a process that the signal has killed.
//
// Call this first in main(). A signal that the parent process has set to be ignored stays ignored.
void exit_on_stop_signals();
// Removes the handler of one of the three signals. Use this instead of SIG_DFL. It is async-signal-safe.
void exit_on_signal(int number);

// Blocks all signals in the calling thread for the duration of a scope. A thread that is started within the scope
// inherits the mask, and so never receives a signal.
class BlockedSignals {
 public:
    BlockedSignals() {
        sigset_t all;
        ::sigfillset(&all);
        (void)::pthread_sigmask(SIG_SETMASK, &all, &before_);
    }
    BlockedSignals(const BlockedSignals&) = delete;
    BlockedSignals& operator=(const BlockedSignals&) = delete;
    ~BlockedSignals() { (void)::pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

 private:
    sigset_t before_{};
};

}  // namespace loyal
