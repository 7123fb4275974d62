// A library for LD_PRELOAD that imitates a suspended machine. Once the file `resumed` exists in the working directory,
// CLOCK_BOOTTIME has gained two hours, and CLOCK_MONOTONIC has not. A file `skipped` advances CLOCK_BOOTTIME and
// CLOCK_REALTIME by one second for each of its bytes.
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <ctime>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): the header uses reserved names
extern "C" int clock_gettime(clockid_t clock, timespec* now) noexcept {
    const int before = errno;
    const bool has_resumed = clock == CLOCK_BOOTTIME && ::access("resumed", F_OK) == 0;
    struct stat skipped {};
    const bool has_skipped = (clock == CLOCK_BOOTTIME || clock == CLOCK_REALTIME) && ::stat("skipped", &skipped) == 0;
    errno = before;
    const auto result = static_cast<int>(::syscall(SYS_clock_gettime, clock, now));
    now->tv_sec += (has_resumed ? 7'200 : 0) + (has_skipped ? skipped.st_size : 0);
    return result;
}
