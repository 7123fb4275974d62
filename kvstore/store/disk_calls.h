// LMDB says that a commit failed, not how. A write that found no room may be tried again, but after a failed sync
// nobody knows what the disk holds (store.h); and a write that the system cut short for want of room has the same code
// as one that the disk refused. So this process's fdatasync(2), pwrite(2) and writev(2) are watched on their way.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace loyal::kvstore {

// Of this thread, since it began.
[[nodiscard]] std::uint64_t failed_syncs() noexcept;
// The last write to a file of this thread.
[[nodiscard]] bool write_was_cut_short() noexcept;

// From now on what this thread writes goes to the disk in pieces, not all at its next sync: syncs of others wait for
// one piece at most. A piece that the disk refuses is a failed sync.
void pace_writes() noexcept;

// What does it instead of the system, in tests of bad disks. Null: nobody does.
using Sync = int (*)(int file);
extern std::atomic<Sync> sync_instead;
using Write = ssize_t (*)(int file, const void* bytes, std::size_t size, off_t at);
extern std::atomic<Write> write_instead;

}  // namespace loyal::kvstore
