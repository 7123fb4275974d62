// Condition variables whose timed waits use CLOCK_MONOTONIC, so that setting the wall clock does not affect them.
//
// The standard ones wait on the wall clock, even for a steady_clock deadline, if libstdc++ was configured for a glibc
// older than 2.30, as conda-forge's is. Defining libstdc++'s macro would not help, because those waits are inline
// functions, and the linker may pick an application's copies.
//
// CLOCK_MONOTONIC stops while the machine is suspended. To notice a suspend, wait briefly and read BootClock.
#pragma once

#include <pthread.h>

#include <mutex>  // Also for the clock types of std::chrono, without the time that <chrono> takes to compile.
#include <stop_token>

namespace loyal {

class ConditionVariable {
 public:
    using Clock = std::chrono::steady_clock;

    ConditionVariable();
    ~ConditionVariable();
    ConditionVariable(const ConditionVariable&) = delete;
    ConditionVariable& operator=(const ConditionVariable&) = delete;

    void notify_one() { ::pthread_cond_signal(&condition_); }
    void notify_all() { ::pthread_cond_broadcast(&condition_); }

    void wait(std::unique_lock<std::mutex>& lock, const auto& is_ready) {
        while (!is_ready()) {
            ::pthread_cond_wait(&condition_, lock.mutex()->native_handle());
        }
    }

    // These return false on a timeout, and true after a notification or a spurious wakeup.
    bool wait_until(std::unique_lock<std::mutex>& lock, Clock::time_point deadline);
    bool wait_for(std::unique_lock<std::mutex>& lock, Clock::duration timeout) {
        return wait_until(lock, Clock::now() + timeout);
    }

    // These return the last result of is_ready().
    bool wait_until(std::unique_lock<std::mutex>& lock, Clock::time_point deadline, const auto& is_ready) {
        while (!is_ready()) {
            if (!wait_until(lock, deadline)) {
                return is_ready();
            }
        }
        return true;
    }
    bool wait_for(std::unique_lock<std::mutex>& lock, Clock::duration timeout, const auto& is_ready) {
        return wait_until(lock, Clock::now() + timeout, is_ready);
    }

 private:
    pthread_cond_t condition_{};
};

// A condition variable whose waits also end when a stop is requested.
class StoppableConditionVariable {
 public:
    using Clock = ConditionVariable::Clock;

    void notify_one();
    void notify_all();

    // These return the last result of is_ready().
    bool wait_until(std::unique_lock<std::mutex>& lock, const std::stop_token& stop, Clock::time_point deadline,
                    const auto& is_ready) {
        while (!is_ready()) {
            if (!wait_once(lock, stop, deadline)) {
                return is_ready();
            }
        }
        return true;
    }
    bool wait_for(std::unique_lock<std::mutex>& lock, const std::stop_token& stop, Clock::duration timeout,
                  const auto& is_ready) {
        return wait_until(lock, stop, Clock::now() + timeout, is_ready);
    }

 private:
    // Returns false on a timeout, or if a stop was requested before the call.
    bool wait_once(std::unique_lock<std::mutex>& lock, const std::stop_token& stop, Clock::time_point deadline);

    // Keeps a notification from getting lost between the check of the token and the wait. The caller's mutex cannot do
    // that, because the thread that requests the stop may hold it.
    std::mutex mutex_;
    ConditionVariable condition_;
};

}  // namespace loyal
