// ReaderTable keeps LMDB's reader table (the file lock.mdb) in memory instead of on disk. LMDB writes that file through
// a memory map, and on a full disk such a write causes a SIGBUS: tmpfs cannot allocate a page on its first write, and
// btrfs cannot allocate one on a rewrite. The name lock.mdb exists in the environment's directory, as a symbolic link,
// only while LMDB opens it. The data directory's lock keeps other processes out (data_lock.h).
#pragma once

#include <filesystem>

#include "base/files.h"
#include "base/result.h"

namespace loyal::kvstore {

class ReaderTable {
 public:
    ReaderTable() = default;
    ReaderTable(const ReaderTable&) = delete;
    ReaderTable& operator=(const ReaderTable&) = delete;
    ~ReaderTable() { hide(); }

    // Creates lock.mdb in `directory`, replacing any leftover from an earlier process. Call it before LMDB opens the
    // environment.
    [[nodiscard]] Result<void> show(const std::filesystem::path& directory);
    // Removes the symbolic link lock.mdb from the directory. Call it after LMDB has opened the environment.
    void hide() noexcept;

 private:
    // The in-memory file behind lock.mdb. It must stay open while LMDB uses it, because closing it would release LMDB's
    // lock.
    FileHandle memory_;
    std::filesystem::path name_;
};

}  // namespace loyal::kvstore
