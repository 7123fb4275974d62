// A library for LD_PRELOAD that imitates a suspended machine, or a step of its wall clock. Files in the working
// directory control it:
//
//     resumed     CLOCK_BOOTTIME has gained two hours, and CLOCK_MONOTONIC has not.
//     skipped     CLOCK_BOOTTIME and CLOCK_REALTIME have gained one second for each of the file's bytes.
//     set_back    CLOCK_REALTIME has lost one hour. A condition variable that waits on it waits that much longer.
//
// A program that begins such a wait also appends its name to the file `wall_clock_waits`, if that exists.
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <ctime>

namespace {

// Returns how many seconds the files add to a clock.
std::time_t offset_of(clockid_t clock) {
    const int before = errno;
    const bool has_resumed = clock == CLOCK_BOOTTIME && ::access("resumed", F_OK) == 0;
    const bool is_set_back = clock == CLOCK_REALTIME && ::access("set_back", F_OK) == 0;
    struct stat skipped{};
    const bool has_skipped = (clock == CLOCK_BOOTTIME || clock == CLOCK_REALTIME) && ::stat("skipped", &skipped) == 0;
    errno = before;
    return (has_resumed ? 7'200 : 0) - (is_set_back ? 3'600 : 0) + (has_skipped ? skipped.st_size : 0);
}

void record_wall_clock_wait() {
    if (const int file = ::open("wall_clock_waits", O_WRONLY | O_APPEND | O_CLOEXEC); file >= 0) {
        ::dprintf(file, "%s\n", program_invocation_short_name);
        ::close(file);
    }
}

}  // namespace

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the header uses reserved names
extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
    const auto result = static_cast<int>(::syscall(SYS_clock_gettime, clock, now));
    now->tv_sec += offset_of(clock);
    return result;
}

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the header uses reserved names
extern "C" int pthread_cond_timedwait(pthread_cond_t* condition, pthread_mutex_t* mutex, const timespec* deadline) {
    // On x86-64, dlsym() of a glibc before 2.36 returns an obsolete version of the function.
    static void* const versioned = ::dlvsym(RTLD_NEXT, "pthread_cond_timedwait", "GLIBC_2.3.2");
    static const auto wait = reinterpret_cast<decltype(&pthread_cond_timedwait)>(
        versioned != nullptr ? versioned : ::dlsym(RTLD_NEXT, "pthread_cond_timedwait"));
    // A condition variable does not reveal its clock, but only a deadline on the wall clock is this close to that time.
    if (std::abs(deadline->tv_sec - std::time(nullptr)) > 86'400) {
        return wait(condition, mutex, deadline);
    }
    record_wall_clock_wait();
    for (;;) {
        const std::time_t offset = offset_of(CLOCK_REALTIME);
        const timespec until{.tv_sec = deadline->tv_sec - offset, .tv_nsec = deadline->tv_nsec};
        const int result = wait(condition, mutex, &until);
        if (result != ETIMEDOUT || offset_of(CLOCK_REALTIME) == offset) {
            return result;
        }
    }
}
