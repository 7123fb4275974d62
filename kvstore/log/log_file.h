// LogFile is one segment file of the consensus log, DATA/log/records.<number>, accessed in whole sectors
// (frame_format.h). The file is filled with zeros ahead of use, because a write that allocates blocks or extends a file
// also forces a write to the file system's journal (docs/reference/performance.md).
//
// Methods fail with Errc::disk_full if there is no disk space, in which case a retry may succeed, and with Errc::io on
// other errors and on every failed sync. read() may be called from any thread, even during a write. The other methods
// must be called from a single thread.
#pragma once

#include <atomic>
#include <filesystem>
#include <memory>
#include <span>
#include <vector>

#include "base/bytes.h"
#include "base/files.h"
#include "base/result.h"
#include "kvstore/log/file_system.h"
#include "kvstore/log/frame_format.h"

namespace loyal::kvstore {

class LogFile {
 public:
    // The default of FileLogRecords::Options::growth_bytes.
    static constexpr std::uint64_t growth_bytes = std::uint64_t{1} << 20U;

    // Returns the numbers of the log files in `directory`, in ascending order. Returns an empty list if the directory
    // does not exist.
    [[nodiscard]] static Result<std::vector<std::uint32_t>> numbers_in(const std::filesystem::path& directory,
                                                                       FileSystem& system = FileSystem::real());
    [[nodiscard]] static std::filesystem::path path_in(const std::filesystem::path& directory, std::uint32_t number);
    [[nodiscard]] static Result<std::shared_ptr<LogFile>> open(const std::filesystem::path& directory,
                                                               std::uint32_t number, bool read_only,
                                                               FileSystem& system);
    // Creates a file filled with zeros. It gets its final name only once it is complete and synced.
    [[nodiscard]] static Result<std::shared_ptr<LogFile>> create(const std::filesystem::path& directory,
                                                                 std::uint32_t number,
                                                                 std::uint64_t bytes = growth_bytes,
                                                                 FileSystem& system = FileSystem::real());

    [[nodiscard]] std::uint32_t number() const { return number_; }
    [[nodiscard]] std::filesystem::path path() const { return path_in(directory_, number_); }
    [[nodiscard]] std::uint64_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
    // Writes at the given sector and syncs, so the data is durable on return.
    [[nodiscard]] Result<void> write(std::uint64_t sector, ByteView content);
    // Writes at the given sector without a sync. The data may be lost in a crash.
    [[nodiscard]] Result<void> write_lazily(std::uint64_t sector, ByteView content);
    // Extends the file by writing `bytes` zero bytes.
    [[nodiscard]] Result<void> grow(std::uint64_t bytes);
    // Extends the file with fallocate instead of writing zeros. This is faster than grow(), but later writes to the new
    // space are slower.
    [[nodiscard]] Result<void> set_aside(std::uint64_t more);
    // Makes `count` sectors read as zeros, without a sync, and frees their disk space if the file system can.
    [[nodiscard]] Result<void> clear(std::uint64_t sector, std::uint64_t count);
    [[nodiscard]] Result<void> sync() const;
    // Fills `out`, which must be a whole number of sectors. Unreadable sectors and anything beyond the end of the file
    // read as zeros. Returns false if a sector was unreadable.
    [[nodiscard]] bool read(std::uint64_t sector, std::span<std::uint8_t> out) const;
    // Recycles a file whose contents are no longer needed by renaming it to a new number. The contents need not be
    // erased: each sector's header carries the file number, and the startup scan treats sectors with the old number as
    // unwritten.
    [[nodiscard]] Result<void> use_again_as(std::uint32_t number);
    void remove() const;

 private:
    LogFile(FileSystem& system, std::filesystem::path directory, std::uint32_t number, FileSystem::Opened opened)
        : system_(system),
          directory_(std::move(directory)),
          number_(number),
          file_(std::move(opened.file)),
          bytes_(opened.bytes) {}

    FileSystem& system_;
    std::filesystem::path directory_;
    std::uint32_t number_;
    std::unique_ptr<FileSystem::File> file_;
    std::atomic<std::uint64_t> bytes_;
};

}  // namespace loyal::kvstore
