#include "base/files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include "base/disk_call.h"

namespace loyal {
namespace {

Errc errc_of(int error) noexcept {
    switch (error) {
        case ENOENT:
        case ENOTDIR: return Errc::not_found;
        case EEXIST: return Errc::conflict;
        case EACCES:
        case EPERM:
        case EROFS: return Errc::permission;
        case ENOSPC:
        case EDQUOT: return Errc::disk_full;
        default: return Errc::io;
    }
}

// True if the file's directory is shared with the file's group (setgid and group-writable). Kubernetes (fsGroup) sets a
// volume up that way, and makes every file in it group-writable at each mount. The group gains nothing by that, because
// it could replace the file anyway.
bool is_in_directory_of_its_group(const std::filesystem::path& path, const struct stat& file) {
    std::error_code ignored;
    struct stat directory{};
    return ::stat(std::filesystem::canonical(path, ignored).parent_path().c_str(), &directory) == 0 &&
           directory.st_gid == file.st_gid &&
           (directory.st_mode & (S_ISGID | S_IWGRP | S_ISVTX)) == (S_ISGID | S_IWGRP);
}

Result<void> check_readable(const std::filesystem::path& path, const struct stat& status, std::size_t size_max,
                            Secrecy secrecy) {
    if (!S_ISREG(status.st_mode)) {
        return fail(Errc::invalid_argument, path.string() + " is not a regular file");
    }
    // Kubernetes (fsGroup) grants access to a secret through its group, and systemd through an ACL, whose mask shows as
    // the group's permissions. Group read permission is therefore accepted, and an ACL that grants write permission is
    // treated as if the file were group-writable.
    if (secrecy == Secrecy::owner_only &&
        ((status.st_mode & S_IRWXO) != 0 ||
         ((status.st_mode & S_IWGRP) != 0 && !is_in_directory_of_its_group(path, status)))) {
        const char* problem = (status.st_mode & S_IRWXO) != 0 ? " is accessible to all users" : " is group-writable";
        return fail(Errc::permission, path.string() + problem + "; make it private with: chmod 600 " + path.string() +
                                          " (for a Kubernetes Secret, set defaultMode: 0440)");
    }
    if (static_cast<std::uint64_t>(status.st_size) > size_max) {
        return fail(Errc::invalid_argument, path.string() + " is too large: " + std::to_string(status.st_size) +
                                                " bytes; the limit is " + std::to_string(size_max));
    }
    return {};
}

}  // namespace

FileHandle::~FileHandle() {
    close();
}

FileHandle::FileHandle(FileHandle&& other) noexcept : descriptor_(std::exchange(other.descriptor_, -1)) {}

FileHandle& FileHandle::operator=(FileHandle&& other) noexcept {
    if (this != &other) {
        close();
        descriptor_ = std::exchange(other.descriptor_, -1);
    }
    return *this;
}

void FileHandle::close() noexcept {
    if (descriptor_ >= 0) {
        ::close(std::exchange(descriptor_, -1));
    }
}

std::unexpected<Error> fail_errno(const std::string& what, const std::filesystem::path& path, int error) {
    return fail(errc_of(error), what + " " + path.string() + ": " + std::generic_category().message(error));
}

std::unexpected<Error> fail_sync(const std::filesystem::path& path, int error) {
    return fail(Errc::io, "cannot sync " + path.string() + ": " + std::generic_category().message(error));
}

Result<void> sync_file(int descriptor, const std::filesystem::path& path) {
    const DiskCall call;
    return ::fsync(descriptor) == 0 ? Result<void>() : fail_sync(path, errno);
}

Result<void> make_directories(const std::filesystem::path& path) {
    std::error_code error;
    if (path.empty() || std::filesystem::exists(path, error)) {
        return {};
    }
    TRY(make_directories(path.parent_path()));
    if (::mkdir(path.c_str(), 0777) != 0 && errno != EEXIST) {  // The umask restricts the mode.
        return fail_errno("cannot create directory", path, errno);
    }
    return sync_directory_of(path);
}

Result<void> make_directory(const std::filesystem::path& path, mode_t mode) {
    if (::mkdir(path.c_str(), mode) != 0) {
        return fail_errno("cannot create directory", path, errno);
    }
    if (::chmod(path.c_str(), mode) != 0) {
        return fail_errno("cannot set the permissions of", path, errno);
    }
    return {};
}

Result<void> sync_directory(const std::filesystem::path& path) {
    const FileHandle directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!directory.valid()) {
        return fail_errno("cannot open directory", path, errno);
    }
    return sync_file(directory.get(), path);
}

Result<void> sync_directory_of(const std::filesystem::path& path) {
    const auto directory = path.parent_path();
    return sync_directory(directory.empty() ? "." : directory);
}

int write_all(int descriptor, ByteView content) noexcept {
    while (!content.empty()) {
        const ssize_t written = ::write(descriptor, content.data(), content.size());
        if (written < 0 && errno != EINTR) {
            return errno;
        }
        if (written > 0) {
            content = content.subspan(static_cast<std::size_t>(written));
        }
    }
    return 0;
}

Result<void> make_private_file(const std::filesystem::path& path) {
    if (std::error_code ignored; std::filesystem::is_other(path, ignored)) {
        return {};
    }
    const FileHandle file(::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    if (!file.valid()) {
        return fail_errno("cannot write", path, errno);
    }
    if (::fchmod(file.get(), 0600) != 0) {
        auto failure = fail_errno("cannot set mode 0600 on", path, errno);
        failure.error().message += "; choose a file that you own";
        return failure;
    }
    return {};
}

Result<std::size_t> read_file(const std::filesystem::path& path, std::span<std::uint8_t> buffer, Secrecy secrecy) {
    // O_NONBLOCK keeps open() from waiting for a writer if the path is a named pipe. The checks below use the
    // descriptor, so they apply to the target of a symbolic link, even if the link is redirected in the meantime.
    const FileHandle file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC));
    if (!file.valid()) {
        const int error = errno;
        auto failure = fail_errno("cannot open", path, error);
        if (error == EACCES && secrecy == Secrecy::owner_only) {
            failure.error().message += "; make user " + std::to_string(::geteuid()) +
                                       " its owner, or let one of that user's groups read it (fsGroup in Kubernetes)";
        }
        return failure;
    }
    struct stat status{};
    if (::fstat(file.get(), &status) != 0) {
        return fail_errno("cannot inspect", path, errno);
    }
    TRY(check_readable(path, status, buffer.size(), secrecy));
    std::size_t size = 0;
    while (size < buffer.size()) {
        const ssize_t got = ::read(file.get(), buffer.data() + size, buffer.size() - size);
        if (got < 0 && errno == EIO) {
            return fail(Errc::corrupted, "disk I/O error while reading " + path.string());
        }
        if (got < 0 && errno != EINTR) {
            return fail_errno("cannot read", path, errno);
        }
        if (got == 0) {
            break;
        }
        size += got > 0 ? static_cast<std::size_t>(got) : 0;
    }
    return size;
}

}  // namespace loyal
