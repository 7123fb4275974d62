#include "kvstore/store/reader_table.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cerrno>
#include <string>

namespace loyal::kvstore {

namespace {

// An upper bound on the size of LMDB's reader table for our number of readers.
constexpr off_t table_bytes_max = 64 << 10;

}  // namespace

Result<void> ReaderTable::show(const std::filesystem::path& directory) {
    const std::filesystem::path name = directory / "lock.mdb";
    if (::unlink(name.c_str()) != 0 && errno != ENOENT) {
        return fail_errno("cannot remove", name, errno);
    }
    memory_ = FileHandle(::memfd_create("lock.mdb", MFD_CLOEXEC));
    const std::string target = "/proc/self/fd/" + std::to_string(memory_.get());
    if (memory_.valid() && ::access(target.c_str(), R_OK | W_OK) == 0 && ::symlink(target.c_str(), name.c_str()) == 0) {
        name_ = name;
        return {};
    }
    // Without /proc or symbolic links, the table must be a file on disk, with all of its blocks allocated.
    memory_ = FileHandle(::open(name.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
    const int error = memory_.valid() ? ::posix_fallocate(memory_.get(), 0, table_bytes_max) : errno;
    return error == 0 ? Result<void>() : fail_errno("cannot create", name, error);
}

void ReaderTable::hide() noexcept {
    if (!name_.empty()) {
        ::unlink(name_.c_str());
        name_.clear();
    }
}

}  // namespace loyal::kvstore
