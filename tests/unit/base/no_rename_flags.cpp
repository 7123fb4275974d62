#include "tests/unit/base/no_rename_flags.h"

#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>

namespace {

std::atomic<bool> refused{false};

}  // namespace

// Stands before the C library's.
extern "C" int renameat2(int from_directory, const char* from, int to_directory, const char* to,
                         unsigned int flags) noexcept {
    if (flags != 0 && refused) {
        errno = EINVAL;
        return -1;
    }
    return static_cast<int>(::syscall(SYS_renameat2, from_directory, from, to_directory, to, flags));
}

namespace loyal::test {

NoRenameFlags::NoRenameFlags() {
    refused = true;
}
NoRenameFlags::~NoRenameFlags() {
    refused = false;
}

}  // namespace loyal::test
