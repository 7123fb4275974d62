#include "kvstore/store/data_lock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <thread>
#include <utility>

#include "base/files.h"

namespace loyal::kvstore {

Result<DataLock> DataLock::acquire(const std::filesystem::path& directory) {
    const std::filesystem::path file = directory / "lock";
    const int descriptor = ::open(file.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (descriptor < 0) {
        return fail_errno("cannot open the lock file", file, errno);
    }
    DataLock lock(descriptor);
    // is_held() takes a shared lock for an instant. A few retries outlast it.
    for (int retries = 5; ::flock(descriptor, LOCK_EX | LOCK_NB) != 0; --retries) {
        const int error = errno;
        if (error == EWOULDBLOCK && retries > 0) {
            std::this_thread::sleep_for(std::chrono::milliseconds(10));
            continue;
        }
        if (error == EWOULDBLOCK) {
            return fail(Errc::conflict,
                        "the data directory " + directory.string() +
                            " is in use by another process; stop that process or choose another directory");
        }
        return fail(Errc::io, "cannot lock the data directory " + directory.string() + ": " + std::strerror(error));
    }
    return lock;
}

bool DataLock::is_held(const std::filesystem::path& directory) {
    const FileHandle file(::open((directory / "lock").c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    return file.valid() && ::flock(file.get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
}

DataLock::DataLock(DataLock&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}

DataLock& DataLock::operator=(DataLock&& other) noexcept {
    std::swap(descriptor_, other.descriptor_);
    return *this;
}

DataLock::~DataLock() {
    if (descriptor_ >= 0) {
        ::close(descriptor_);  // releases the flock
    }
}

}  // namespace loyal::kvstore
