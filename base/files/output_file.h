// OutputFile writes every file that a program produces, from a key to a backup. If commit() succeeds, the path names a
// complete and durable file with only this object's content, whatever other processes do with the same path.
//
// The content goes to a temporary file next to the path, which commit() renames. That file has a random name, has its
// final mode from the start, and is locked while it is in use. The destructor deletes it. If the process is killed, a
// later OutputFile in the same directory deletes it. A file that is written in place is locked instead, so that a
// second writer fails with Errc::conflict.
//
// Each object must be used by one thread at a time.
#pragma once

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <filesystem>

#include "base/files.h"

namespace loyal {

class OutputFile {
 public:
    // Begins a new file. commit() fails with Errc::conflict if `path` exists by then, even as a dangling symbolic link.
    // The umask restricts `mode`.
    [[nodiscard]] static Result<OutputFile> create(const std::filesystem::path& path, mode_t mode);
    // Like create(), but commit() replaces an existing file or symbolic link.
    [[nodiscard]] static Result<OutputFile> replace(const std::filesystem::path& path, mode_t mode);
    // Like replace(), but accepts whatever a shell's `>` accepts. It follows symbolic links, and writes in place to
    // what a rename must not or cannot replace: a pipe, a device, /dev/stdout, a mounted file, a file of another
    // account, or one in a read-only directory. A secret gets mode 0600. Any other file keeps its mode, or follows the
    // umask.
    [[nodiscard]] static Result<OutputFile> overwrite(const std::filesystem::path& path, Secrecy secrecy);

    // Creates a file with mode 0600 that is written in place, so that resume() can continue it after a failure. Fails
    // with Errc::conflict if it exists.
    [[nodiscard]] static Result<OutputFile> create_resumable(const std::filesystem::path& path);
    // Opens and locks such a file without changing it, or creates it. The caller reads descriptor() to find out how
    // much of it is usable, and then calls continue_after().
    [[nodiscard]] static Result<OutputFile> resume(const std::filesystem::path& path);
    // Discards all but the first `bytes` of a resumed file. If other accounts had access to the file, they may hold it
    // open, so it is replaced by a private copy, and descriptor() changes.
    [[nodiscard]] Result<void> continue_after(std::uint64_t bytes);

    ~OutputFile();
    OutputFile(OutputFile&& other) noexcept;
    OutputFile& operator=(OutputFile&& other) noexcept;

    [[nodiscard]] const std::filesystem::path& path() const { return path_; }
    // Returns the name under which the content can be read before commit(). It is empty for a file written in place.
    [[nodiscard]] const std::filesystem::path& temporary_path() const { return temporary_; }
    [[nodiscard]] int descriptor() const { return file_.get(); }

    // Sets exactly this mode, regardless of the umask.
    [[nodiscard]] Result<void> set_mode(mode_t mode);
    [[nodiscard]] Result<void> write(ByteView content);
    // Syncs the content, gives it its name and syncs the directory. Writing may continue afterwards, in place, and ends
    // with another commit(). That fails with Errc::conflict if the file has been replaced or deleted meanwhile.
    [[nodiscard]] Result<void> commit();

 private:
    enum class Naming : std::uint8_t {
        rename_to_new,
        rename_over,
        in_place,  // The file has its name, but the directory may not be synced.
        durable,
        stream,  // A pipe, a device or another process's descriptor.
    };

    OutputFile(std::filesystem::path path, FileHandle file, Naming naming);
    [[nodiscard]] static Result<OutputFile> open_temporary(const std::filesystem::path& path, mode_t mode,
                                                           Naming naming);
    [[nodiscard]] static Result<OutputFile> open_locked(const std::filesystem::path& path, int flags);
    [[nodiscard]] static Result<OutputFile> open_stream(const std::filesystem::path& path);
    [[nodiscard]] Result<void> empty_in_place(Secrecy secrecy);
    [[nodiscard]] Result<void> check_named() const;
    [[nodiscard]] Result<void> give_name();

    std::filesystem::path path_;
    std::filesystem::path temporary_;  // Empty once the file has its name.
    FileHandle file_;
    Naming naming_;
};

// Writes `content` with OutputFile::overwrite().
[[nodiscard]] Result<void> overwrite_file(const std::filesystem::path& path, ByteView content, Secrecy secrecy);

// Returns true for a device, pipe or socket, and for a name of a descriptor, such as /dev/stdout, even if that
// descriptor refers to a regular file.
[[nodiscard]] bool is_device_or_descriptor(const std::filesystem::path& path);

// Deletes the temporary files of killed processes from the directory of `path`: those for any name that begins with the
// name of `path`, and all others that have not been written for an hour. The delay protects the files of other machines
// on a network file system that does not share locks. It examines at most `entries_max` entries.
void remove_abandoned_files(const std::filesystem::path& path, std::size_t entries_max = SIZE_MAX);

}  // namespace loyal
