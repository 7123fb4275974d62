// Helpers that return the allocator's cached memory to the operating system. Each thread must do that for itself.
#pragma once

#include <chrono>
#include <condition_variable>
#include <mutex>

// Provided by mimalloc if the program is linked with it; null otherwise.
extern "C" [[gnu::weak]] void mi_collect(bool force);

namespace loyal {

inline constexpr std::chrono::seconds rest_before_giving_back{2};

// Returns the calling thread's cached memory to the operating system.
inline void give_back_memory() {
    if (mi_collect != nullptr) {
        mi_collect(true);
    }
}

// Like give_back_memory(), for a thread that is never idle. Does nothing if the thread's last such call was recent.
inline void give_back_memory_when_due() {
    thread_local std::chrono::steady_clock::time_point due;
    if (const auto now = std::chrono::steady_clock::now(); now >= due) {
        due = now + rest_before_giving_back;
        give_back_memory();
    }
}

// Waits on the condition variable `ready` until the predicate `something` is true, and returns the thread's cached
// memory to the operating system every two seconds. Once is not enough: other threads may free this thread's
// allocations much later, and only this thread can return them.
template <class Something>
void wait_at_rest(std::condition_variable& ready, std::unique_lock<std::mutex>& lock, Something something) {
    while (!ready.wait_for(lock, rest_before_giving_back, something)) {
        lock.unlock();
        give_back_memory();
        lock.lock();
    }
}

}  // namespace loyal
