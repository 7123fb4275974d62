// DataLock ensures that only one process uses a data directory at a time. The replica and the offline tools hold it
// from before they open the first store until after they close the last. It uses flock(2), so the kernel releases it
// however the process exits. It does not protect a directory on a network file system that ignores flock.
#pragma once

#include <filesystem>

#include "base/result.h"

namespace loyal::kvstore {

class DataLock {
 public:
    // Locks an existing data directory. Fails with Errc::conflict if this or another process already holds the lock.
    [[nodiscard]] static Result<DataLock> acquire(const std::filesystem::path& directory);
    // True if a process holds the lock. Changes no file, and does not make a concurrent acquire() fail.
    [[nodiscard]] static bool is_held(const std::filesystem::path& directory);
    DataLock(DataLock&& other) noexcept;
    DataLock& operator=(DataLock&& other) noexcept;
    DataLock(const DataLock&) = delete;
    DataLock& operator=(const DataLock&) = delete;
    ~DataLock();

 private:
    explicit DataLock(int descriptor) : descriptor_(descriptor) {}
    int descriptor_ = -1;
};

}  // namespace loyal::kvstore
