#undef _FORTIFY_SOURCE  // Fortified headers would already define some of the functions below.
#include "kvstore/store/disk_calls.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "base/disk_call.h"
#include "kvstore/store/lmdb_format.h"

namespace {

constexpr std::size_t piece_bytes = 512U << 10U;

thread_local bool paced = false;
thread_local std::size_t unsent_bytes = 0;
thread_local std::uint64_t failures = 0;
thread_local bool cut_short = false;
thread_local std::size_t cleaned_page_bytes = 0;  // Nonzero while a CleanPageWrites exists.
thread_local loyal::kvstore::HookedCalls calls;
std::atomic<bool> is_bypassed{false};

template <class Function>
Function next_of(const char* name) {
    return reinterpret_cast<Function>(::dlsym(RTLD_NEXT, name));
}

// Flushes the pending writes. The kernel reports a writeback error only once, so it will not recur at the next sync.
bool send_piece(int file) {
    unsent_bytes = 0;
    const loyal::kvstore::Sync instead = loyal::kvstore::sync_instead;
    const int result = instead != nullptr
                           ? instead(file)
                           : ::sync_file_range(file, 0, 0, SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
    // These errors mean that no flush was tried.
    if (result == 0 || errno == ENOSYS || errno == EPERM || errno == ESPIPE) {
        return true;
    }
    ++failures;
    errno = EIO;  // Must not look like a full disk, which the caller would retry.
    return false;
}

// LMDB passes each page, or run of overflow pages, as a separate buffer. It recycles only single-page buffers.
std::uint8_t* recycled_page(const void* bytes, std::size_t size) {
    return size != 0 && size == cleaned_page_bytes ? static_cast<std::uint8_t*>(const_cast<void*>(bytes)) : nullptr;
}

void clean_before_write(const void* bytes, std::size_t size) {
    using namespace loyal::kvstore::lmdb_format;
    if (std::uint8_t* page = recycled_page(bytes, size)) {
        const auto header = load<PageHeader>({page, size}, 0);
        if ((header.flags & (branch_page | leaf_page)) != 0 && header.lower >= page_header_bytes &&
            header.lower < header.upper && header.upper <= size) {
            std::fill(page + header.lower, page + header.upper, std::uint8_t{0});
        }
    }
}

// After a complete write, LMDB 0.9 reads only the header of the buffer (mdb_page_flush).
void clean_after_write(const void* bytes, std::size_t size) {
    using loyal::kvstore::lmdb_format::page_header_bytes;
    if (std::uint8_t* page = recycled_page(bytes, size)) {
        std::memset(page + page_header_bytes, 0, size - page_header_bytes);
    }
}

ssize_t watched(int file, ssize_t written, std::size_t wanted) {
    ++(wanted >= loyal::kvstore::lmdb_format::page_bytes_min ? calls.page_writes : calls.meta_writes);
    cut_short = written >= 0 && static_cast<std::size_t>(written) < wanted;
    if (!paced || written < 0 || cut_short) {
        return written;
    }
    unsent_bytes += wanted;
    return unsent_bytes < piece_bytes || send_piece(file) ? written : -1;
}

}  // namespace

// These definitions take precedence over the C library's, including inside LMDB. They forward to the next definition,
// which may be in a preloaded library.
extern "C" __attribute__((visibility("default"))) int fdatasync(int file) {
    using loyal::kvstore::Sync;
    static const auto next = next_of<Sync>("fdatasync");
    const loyal::DiskCall call;
    const Sync instead = loyal::kvstore::sync_instead;
    const int result = instead != nullptr ? instead(file) : next != nullptr ? next(file) : ::fsync(file);
    ++calls.syncs;
    failures += result != 0 ? 1U : 0U;
    unsent_bytes = 0;
    return result;
}

extern "C" __attribute__((visibility("default"))) ssize_t pwrite(int file, const void* bytes, size_t size, off_t at) {
    using loyal::kvstore::Write;
    static const auto next = next_of<Write>("pwrite");
    const loyal::DiskCall call;
    const Write instead = loyal::kvstore::write_instead;
    clean_before_write(bytes, size);
    const ssize_t written = watched(file, (instead != nullptr ? instead : next)(file, bytes, size, at), size);
    if (written == static_cast<ssize_t>(size)) {
        clean_after_write(bytes, size);
    }
    return written;
}

extern "C" __attribute__((visibility("default"))) ssize_t writev(int file, const struct iovec* parts, int count) {
    static const auto next = next_of<ssize_t (*)(int, const struct iovec*, int)>("writev");
    const loyal::DiskCall call;
    std::size_t size = 0;
    for (int i = 0; i < count; ++i) {
        size += parts[i].iov_len;
        clean_before_write(parts[i].iov_base, parts[i].iov_len);
    }
    const ssize_t written = watched(file, next(file, parts, count), size);
    for (int i = 0; i < count && written == static_cast<ssize_t>(size); ++i) {
        clean_after_write(parts[i].iov_base, parts[i].iov_len);
    }
    return written;
}

namespace loyal::kvstore {

std::atomic<Sync> sync_instead{nullptr};
std::atomic<Write> write_instead{nullptr};

std::uint64_t failed_syncs() noexcept {
    return failures;
}

HookedCalls hooked_calls() noexcept {
    return calls;
}

void check_disk_hooks(const HookedCalls& before) noexcept {
    if (calls.page_writes == before.page_writes || calls.meta_writes == before.meta_writes ||
        calls.syncs == before.syncs) {
        is_bypassed = true;
    }
}

bool disk_hooks_are_bypassed() noexcept {
    return is_bypassed;
}

CleanPageWrites::CleanPageWrites(std::size_t page_bytes) noexcept {
    cleaned_page_bytes = page_bytes;
}

CleanPageWrites::~CleanPageWrites() {
    cleaned_page_bytes = 0;
}

int clear_file_range(int file, std::uint64_t from, std::uint64_t bytes) {
    const DiskCall call;
    constexpr int punch_hole = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE;
    if (::fallocate(file, punch_hole, static_cast<off_t>(from), static_cast<off_t>(bytes)) == 0) {
        return 0;
    }
    if (errno != EOPNOTSUPP && errno != ENOSYS && errno != EINTR) {
        return errno;
    }
    static const Bytes zeros(64U << 10U);
    for (std::uint64_t done = 0; done < bytes;) {
        const ssize_t written = ::pwrite(file, zeros.data(), std::min<std::uint64_t>(zeros.size(), bytes - done),
                                         static_cast<off_t>(from + done));
        if (written == 0 || (written < 0 && errno != EINTR)) {
            return written < 0 ? errno : ENOSPC;
        }
        done += static_cast<std::uint64_t>(std::max<ssize_t>(written, 0));
    }
    return 0;
}

void pace_writes() noexcept {
    paced = true;
}

bool write_was_cut_short() noexcept {
    return cut_short;
}

}  // namespace loyal::kvstore
