// Blocks all signals in the calling thread for the duration of a scope.
#pragma once

#include <pthread.h>

#include <csignal>

namespace loyal {

// A thread that is started within the scope inherits the mask, and so never receives a signal.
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
