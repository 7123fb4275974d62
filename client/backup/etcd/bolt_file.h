// BoltFile reads the bbolt database in which etcd keeps its data. `etcdctl snapshot save` writes the same file, and
// appends its SHA-256. The file is untrusted: every offset is checked, a scan reads no more pages than the file has,
// and memory is bounded by one path from the root to a leaf. Damage is reported as Errc::corrupted.
//
// A file is a sequence of pages. Numbers are little-endian, and an element's offset counts from the element.
//   page      id u64 | kind u16 | elements u16 | further pages u32 | content
//   meta      magic u32 | version u32 | page size u32 | flags u32 | root u64 | sequence u64 | free list u64
//             | pages u64 | transaction u64 | FNV-1a of all this u64                        (pages 0 and 1)
//   branch    (offset u32 | key size u32 | child u64)* | keys
//   leaf      (is a bucket u32 | offset u32 | key size u32 | value size u32)* | keys and values
//   bucket    root u64 | sequence u64 | [a leaf page, if the root is 0]                     (a value in the root's
//   tree)
#pragma once

#include <filesystem>
#include <functional>
#include <optional>

#include "base/files.h"

namespace loyal::backup {

// Gets the fraction of the work that is done. An error stops the work.
using CheckedProgress = std::function<Result<void>(double)>;

// Returns true if the file can be read and is a bbolt database.
[[nodiscard]] bool is_bolt_file(const std::filesystem::path& path);

class BoltFile {
 public:
    using OnEntry = std::function<Result<void>(ByteView key, ByteView value)>;

    // Fails with Errc::conflict if a running etcd has the file open.
    [[nodiscard]] static Result<BoltFile> open(const std::filesystem::path& path);

    [[nodiscard]] bool has_checksum() const { return size_ % sector_bytes == checksum_bytes; }
    // Requires has_checksum(). `on_progress` gets a fraction between 0 and 1.
    [[nodiscard]] Result<void> verify_checksum(const CheckedProgress& on_progress) const;
    // Passes the entries of a bucket to `on_entry`, in the order of their keys. Returns false if it does not exist.
    [[nodiscard]] Result<bool> scan(std::string_view bucket, const OnEntry& on_entry) const;

    [[nodiscard]] std::uint64_t used_bytes() const { return pages_ * page_bytes_; }
    [[nodiscard]] std::unexpected<Error> damaged(const std::string& why) const;

 private:
    static constexpr std::size_t sector_bytes = 512, checksum_bytes = 32;
    struct Scan;

    BoltFile(std::filesystem::path path, FileHandle file, std::uint64_t size)
        : path_(std::move(path)), file_(std::move(file)), size_(size) {}
    [[nodiscard]] Result<void> read(std::uint64_t offset, std::span<std::uint8_t> out) const;
    [[nodiscard]] Result<void> read_metas();
    [[nodiscard]] Result<void> scan_page(std::uint64_t id, std::size_t depth, Scan& scan) const;
    [[nodiscard]] Result<void> scan_leaf(ByteView page, Scan& scan) const;

    std::filesystem::path path_;
    FileHandle file_;
    std::uint64_t size_;
    std::uint64_t page_bytes_ = 0, pages_ = 0, root_ = 0;
};

}  // namespace loyal::backup
