// Intercepts this process's calls to fdatasync(2), pwrite(2) and writev(2) to find out why an LMDB commit failed, which
// LMDB does not report. The distinction matters: a write that ran out of disk space may be retried, whereas after a
// failed sync the contents of the disk are unknown (store.h). LMDB also returns the same error code for a short write
// on a full disk as for an I/O error. The same hooks keep stale bytes out of LMDB's pages.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace loyal::kvstore {

// Returns the number of syncs that have failed on the calling thread since it started.
[[nodiscard]] std::uint64_t failed_syncs() noexcept;
// Returns true if the calling thread's most recent write was a short write.
[[nodiscard]] bool write_was_cut_short() noexcept;

// The calls that have reached the hooks on one thread. LMDB writes whole pages, and then a part of a meta page.
struct HookedCalls {
    std::uint64_t page_writes = 0, meta_writes = 0, syncs = 0;
};
[[nodiscard]] HookedCalls hooked_calls() noexcept;
// Call this after an LMDB commit that wrote pages, with the counts from before the commit. Each must have grown.
void check_disk_hooks(const HookedCalls& before) noexcept;
// Returns true if such a commit has bypassed a hook, as an LMDB library that calls pwrite64 or pwritev would.
[[nodiscard]] bool disk_hooks_are_bypassed() noexcept;

// Makes the calling thread flush its later writes to disk in small pieces instead of all at its next sync, so that
// other threads' syncs wait for at most one piece. An error while flushing a piece counts as a failed sync.
void pace_writes() noexcept;

// LMDB recycles the buffers of its dirty pages without clearing them, so the unused parts of a new page would carry the
// contents of deleted records back to the disk. While this object exists, the calling thread must write nothing but
// LMDB's pages. The unused middle of each is zeroed before it is written, and its buffer afterwards.
class CleanPageWrites {
 public:
    explicit CleanPageWrites(std::size_t page_bytes) noexcept;
    CleanPageWrites(const CleanPageWrites&) = delete;
    CleanPageWrites& operator=(const CleanPageWrites&) = delete;
    ~CleanPageWrites();
};

// Makes a range of a file read as zeros, by punching a hole or else by writing zeros. Returns 0 or an errno value.
[[nodiscard]] int clear_file_range(int file, std::uint64_t from, std::uint64_t bytes);

// Hooks that replace the real sync and write system calls, for tests that simulate a failing disk. Null means no hook.
using Sync = int (*)(int file);
extern std::atomic<Sync> sync_instead;
using Write = ssize_t (*)(int file, const void* bytes, std::size_t size, off_t at);
extern std::atomic<Write> write_instead;

}  // namespace loyal::kvstore
