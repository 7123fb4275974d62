// DiskReserve preallocates disk space in the file DATA/reserve, so that deletes and compaction still work after the
// disk has been filled completely, even by other programs.
//
// The replica refuses writes when free space drops below a threshold (the "disk reserve" of disk_watch.h). The file's
// full size is three quarters of that threshold. Its actual size varies:
// - A quarter of the full size is always allocated, because another program could take all free space at any moment.
// - The rest is allocated only when the disk could fill up soon.
// - When a write fails for lack of space, the file is released one eighth at a time. It grows again only when there is
//   space to spare.
//
// On a file system that cannot preallocate, the file stays empty. Single-threaded.
#pragma once

#include <cstdint>
#include <filesystem>

#include "base/files.h"

namespace loyal::replica {

class DiskReserve {
 public:
    // How much disk space the reserve file should preallocate, in eighths of its full size. `always` is the minimum
    // that is allocated at all times, and `whole` is the full size.
    enum class Share : std::uint8_t { always = 2, whole = 8 };

    // Opens the reserve file and keeps the space that an earlier process allocated. A sparse copy of the file counts as
    // empty.
    explicit DiskReserve(const std::filesystem::path& data);

    void fill(Share share);
    // Frees enough of the preallocated disk space for the writes that startup needs. Call it before opening the log or
    // the state.
    void free_space_for_startup();
    // Frees one eighth of the reserve file's full size, so that a blocked write can proceed. Returns false if nothing
    // could be freed.
    [[nodiscard]] bool give_up_a_part();
    [[nodiscard]] std::uint64_t bytes() const { return bytes_; }
    [[nodiscard]] std::uint64_t part_bytes() const;

 private:
    // Returns true if the reserve file really occupies its size on disk, meaning that it is not sparse. Otherwise
    // truncates the file to zero and returns false.
    [[nodiscard]] bool keeps_only_blocks();

    std::filesystem::path data_;
    FileHandle file_;
    std::uint64_t bytes_ = 0;
    bool sets_aside_ = true;  // True unless the file system has turned out not to support preallocating disk space.
};

// Returns the free bytes available to this process on the file system that contains `path`.
[[nodiscard]] std::uint64_t free_bytes(const std::filesystem::path& path);
// Returns the total size of the file system that contains `path`.
[[nodiscard]] std::uint64_t total_bytes(const std::filesystem::path& path);

}  // namespace loyal::replica
