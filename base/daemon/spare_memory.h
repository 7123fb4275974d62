// Helpers that return the allocator's cached memory to the operating system. Each thread must do that for itself.
#pragma once

#include <chrono>
#include <mutex>

#ifdef LOYAL_MIMALLOC
#include <mimalloc.h>
#endif

#include "base/sync/condition_variable.h"

// Provided by mimalloc if the program is linked with it; null otherwise.
extern "C" [[gnu::weak]] void mi_collect(bool force) noexcept;

namespace loyal {

inline constexpr std::chrono::seconds rest_before_giving_back{2};

#ifdef LOYAL_MIMALLOC
// Keeps freed memory for a short time, because the next block or list will need it again, and returning it to the
// kernel and getting zeroed pages back costs more than the work itself. The environment variables of mimalloc override
// the delay.
inline void keep_memory_for_a_while() {
    constexpr long memory_kept_ms = 2'000;
#if MI_MALLOC_VERSION < 210
    mi_option_set_default(mi_option_decommit_delay, memory_kept_ms);
    // An empty segment (32 MiB) is returned at once. mimalloc 2.0 checks only a few random slots of its segment
    // cache for expiry, so a busy process would keep one far beyond any delay.
    mi_option_set_default(mi_option_segment_decommit_delay, 0);
#else
    mi_option_set_default(mi_option_purge_delay, memory_kept_ms);
#endif
}
#endif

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
void wait_at_rest(ConditionVariable& ready, std::unique_lock<std::mutex>& lock, Something something) {
    while (!ready.wait_for(lock, rest_before_giving_back, something)) {
        lock.unlock();
        give_back_memory();
        lock.lock();
    }
}

}  // namespace loyal
