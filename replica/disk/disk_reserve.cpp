#include "replica/disk/disk_reserve.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>

#include "base/disk_call.h"
#include "replica/state/disk_watch.h"

namespace loyal::replica {
namespace {

constexpr auto shares = static_cast<std::uint64_t>(DiskReserve::Share::whole);

}  // namespace

std::uint64_t free_bytes(const std::filesystem::path& path) {
    struct statvfs info{};
    if (::statvfs(path.c_str(), &info) != 0) {
        return 0;
    }
    return static_cast<std::uint64_t>(info.f_bavail) * info.f_frsize;
}

std::uint64_t total_bytes(const std::filesystem::path& path) {
    struct statvfs info{};
    if (::statvfs(path.c_str(), &info) != 0) {
        return 0;
    }
    return static_cast<std::uint64_t>(info.f_blocks) * info.f_frsize;
}

DiskReserve::DiskReserve(const std::filesystem::path& data)
    : data_(data), file_(::open((data / "reserve").c_str(), O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600)) {
    (void)keeps_only_blocks();
}

// The file can be sparse: copy tools skip empty blocks, and some file systems record a preallocation without allocating
// the blocks.
bool DiskReserve::keeps_only_blocks() {
    struct stat status{};
    const bool known = ::fstat(file_.get(), &status) == 0;
    bytes_ = known ? static_cast<std::uint64_t>(status.st_size) : 0;
    if (static_cast<std::uint64_t>(status.st_blocks) * S_BLKSIZE >= bytes_) {
        return known;
    }
    (void)!::ftruncate(file_.get(), 0);
    bytes_ = 0;
    return false;
}

std::uint64_t DiskReserve::part_bytes() const {
    return disk_reserve_of(total_bytes(data_)) / 4 * 3 / shares;
}

// Growing the file must not make the replica refuse writes, so this leaves the free space that writes require.
void DiskReserve::fill(Share share) {
    const std::uint64_t part = part_bytes(), most = static_cast<std::uint64_t>(share) * part;
    const std::uint64_t leave = disk_reserve_of(total_bytes(data_)) + 2 * part;
    while (sets_aside_ && part != 0 && bytes_ + part <= most && free_bytes(data_) >= leave) {
        const DiskCall call;
        if (::fallocate(file_.get(), 0, static_cast<off_t>(bytes_), static_cast<off_t>(part)) != 0) {
            return;
        }
        sets_aside_ = keeps_only_blocks();
    }
}

void DiskReserve::free_space_for_startup() {
    while (free_bytes(data_) < part_bytes() && give_up_a_part()) {
    }
}

bool DiskReserve::give_up_a_part() {
    if (bytes_ == 0) {
        return false;
    }
    const std::uint64_t rest = bytes_ - std::min(bytes_, std::max<std::uint64_t>(part_bytes(), 1));
    const DiskCall call;
    if (::ftruncate(file_.get(), static_cast<off_t>(rest)) != 0) {
        return false;
    }
    bytes_ = rest;
    return true;
}

}  // namespace loyal::replica
