// Crash-safe reading and writing of small files such as keys, identity files and cluster.toml. Error messages name the
// path and, where possible, the remedy. The functions are thread-safe and report errors as a Result, not as exceptions.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <filesystem>
#include <span>

#include "base/bytes.h"
#include "base/result.h"

namespace loyal {

// Owns a file descriptor and closes it on destruction.
class FileHandle {
 public:
    FileHandle() = default;
    explicit FileHandle(int descriptor) noexcept : descriptor_(descriptor) {}
    ~FileHandle();
    FileHandle(FileHandle&& other) noexcept;
    FileHandle& operator=(FileHandle&& other) noexcept;

    [[nodiscard]] int get() const noexcept { return descriptor_; }
    [[nodiscard]] bool valid() const noexcept { return descriptor_ >= 0; }
    void close() noexcept;

 private:
    int descriptor_ = -1;
};

// Returns an error with the message "<what> <path>: <errno text>" and the matching Errc: disk_full, not_found,
// permission, conflict or io.
[[nodiscard]] std::unexpected<Error> fail_errno(const std::string& what, const std::filesystem::path& path, int error);

// Returns the error for a failed sync, which is always Errc::io. After a failed sync the file's content on disk is
// unknown, so the caller must not retry, even if the cause was a full disk.
[[nodiscard]] std::unexpected<Error> fail_sync(const std::filesystem::path& path, int error);
// Calls fsync on `descriptor`. `path` is used only in the error message.
[[nodiscard]] Result<void> sync_file(int descriptor, const std::filesystem::path& path);

// Creates the directory `path` with exactly this mode, regardless of the umask. Returns Errc::conflict if it exists.
[[nodiscard]] Result<void> make_directory(const std::filesystem::path& path, mode_t mode);

// Creates the directory `path` and any missing parents, like mkdir -p, and makes each new entry durable.
[[nodiscard]] Result<void> make_directories(const std::filesystem::path& path);

// Syncs a directory, which makes its entries durable.
[[nodiscard]] Result<void> sync_directory(const std::filesystem::path& path);
// Syncs the directory that contains `path`.
[[nodiscard]] Result<void> sync_directory_of(const std::filesystem::path& path);

// Writes all of `content` at the current file offset. Returns 0 on success, or the errno value.
[[nodiscard]] int write_all(int descriptor, ByteView content) noexcept;

// Creates a file atomically, even across a power failure. It writes and syncs a temporary file next to `path`, renames
// it, and syncs the directory; on failure it removes the temporary file. It never overwrites: if `path` exists, even as
// a dangling symbolic link, it returns Errc::conflict.
[[nodiscard]] Result<void> write_new_file(const std::filesystem::path& path, ByteView content, mode_t mode);

// Like write_new_file, but atomically replaces an existing file.
[[nodiscard]] Result<void> replace_file(const std::filesystem::path& path, ByteView content, mode_t mode);

// Creates `path` if it is missing, and gives it mode 0600. It keeps the content, and leaves a pipe or device alone.
// Call it for an output file that is written in place, and can hold values or requests.
[[nodiscard]] Result<void> make_private_file(const std::filesystem::path& path);

enum class Secrecy { open_to_all, owner_only };

// Reads a whole file into `buffer` and returns its size. The errors include:
// - Errc::invalid_argument: the file is larger than the buffer, or is not a regular file.
// - Errc::corrupted: the disk reported an I/O error.
// - Errc::permission: with Secrecy::owner_only, the file is accessible to all users, or is group-writable outside a
//   setgid directory that the same group may write to. A symbolic link is judged by its target.
[[nodiscard]] Result<std::size_t> read_file(const std::filesystem::path& path, std::span<std::uint8_t> buffer,
                                            Secrecy secrecy);

}  // namespace loyal
