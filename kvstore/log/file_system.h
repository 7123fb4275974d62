// FileSystem is the set of system calls that the log's segment files use. It has no logic of its own, so that the
// simulator runs all of the log when it replaces these calls with a simulated disk.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"

namespace loyal::kvstore {

class FileSystem {
 public:
    using Path = std::filesystem::path;

    class File {
     public:
        virtual ~File() = default;
        // These two return the number of bytes transferred, which may be fewer than requested, or a negated errno
        // value.
        [[nodiscard]] virtual std::int64_t read(std::uint64_t at, std::span<std::uint8_t> out) = 0;
        [[nodiscard]] virtual std::int64_t write(std::uint64_t at, ByteView content) = 0;
        // The others return 0 or an errno value. They are fallocate, clear_file_range(), fdatasync and fsync.
        [[nodiscard]] virtual int allocate(std::uint64_t at, std::uint64_t bytes) = 0;
        [[nodiscard]] virtual int clear(std::uint64_t at, std::uint64_t bytes) = 0;
        [[nodiscard]] virtual int sync_data() = 0;
        [[nodiscard]] virtual int sync_all() = 0;
    };
    struct Opened {
        std::unique_ptr<File> file;
        std::uint64_t bytes = 0;
    };
    enum class Access : std::uint8_t { read, write, create };  // `create` truncates an existing file.

    // Returns the operating system's file system.
    [[nodiscard]] static FileSystem& real();

    virtual ~FileSystem() = default;
    [[nodiscard]] virtual Result<Opened> open(const Path& path, Access access) = 0;
    [[nodiscard]] virtual Result<bool> exists(const Path& path) = 0;
    // Returns the names in a directory, or none if it does not exist.
    [[nodiscard]] virtual Result<std::vector<std::string>> list(const Path& directory) = 0;
    // Returns 0 or an errno value.
    [[nodiscard]] virtual int rename(const Path& from, const Path& to) = 0;
    // Returns false if there was no such file.
    [[nodiscard]] virtual Result<bool> remove(const Path& path) = 0;
    [[nodiscard]] virtual Result<void> sync_directory(const Path& directory) = 0;
    // These two create a directory or a small file durably, unless it exists.
    [[nodiscard]] virtual Result<void> ensure_directory(const Path& directory) = 0;
    [[nodiscard]] virtual Result<void> ensure_file(const Path& path, ByteView content) = 0;
};

}  // namespace loyal::kvstore
