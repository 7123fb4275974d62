#include "base/sync/condition_variable.h"

#include <algorithm>
#include <ctime>

namespace loyal {

// The clock is an attribute, because pthread_cond_clockwait() needs glibc 2.30, which a conda environment may lack.
// None of these calls can fail on Linux.
ConditionVariable::ConditionVariable() {
    pthread_condattr_t attributes{};
    ::pthread_condattr_init(&attributes);
    ::pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    ::pthread_cond_init(&condition_, &attributes);
    ::pthread_condattr_destroy(&attributes);
}

ConditionVariable::~ConditionVariable() {
    ::pthread_cond_destroy(&condition_);
}

bool ConditionVariable::wait_until(std::unique_lock<std::mutex>& lock, Clock::time_point deadline) {
    constexpr std::chrono::seconds second{1};
    const std::chrono::nanoseconds time = std::max(deadline, Clock::time_point()).time_since_epoch();
    const timespec until{.tv_sec = time / second, .tv_nsec = (time % second).count()};
    ::pthread_cond_timedwait(&condition_, lock.mutex()->native_handle(), &until);
    return Clock::now() < deadline;
}

void StoppableConditionVariable::notify_one() {
    const std::lock_guard lock(mutex_);
    condition_.notify_one();
}

void StoppableConditionVariable::notify_all() {
    const std::lock_guard lock(mutex_);
    condition_.notify_all();
}

bool StoppableConditionVariable::wait_once(std::unique_lock<std::mutex>& lock, const std::stop_token& stop,
                                           Clock::time_point deadline) {
    const std::stop_callback if_stopped(stop, [this] { notify_all(); });
    std::unique_lock inner(mutex_);
    if (stop.stop_requested()) {
        return false;
    }
    lock.unlock();
    const bool has_time_left = condition_.wait_until(inner, deadline);
    inner.unlock();  // Other threads lock the caller's mutex first.
    lock.lock();
    return has_time_left;
}

}  // namespace loyal
