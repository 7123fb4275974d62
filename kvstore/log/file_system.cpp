#include "kvstore/log/file_system.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>
#include <utility>

#include "base/disk_call.h"
#include "base/files.h"
#include "kvstore/store/disk_calls.h"

namespace loyal::kvstore {

namespace {

class RealFile final : public FileSystem::File {
 public:
    explicit RealFile(FileHandle file) : file_(std::move(file)) {}

    std::int64_t read(std::uint64_t at, std::span<std::uint8_t> out) override {
        const ssize_t got = ::pread(file_.get(), out.data(), out.size(), static_cast<off_t>(at));
        return got < 0 ? -errno : got;
    }
    std::int64_t write(std::uint64_t at, ByteView content) override {
        const ssize_t written = ::pwrite(file_.get(), content.data(), content.size(), static_cast<off_t>(at));
        return written < 0 ? -errno : written;
    }
    int allocate(std::uint64_t at, std::uint64_t bytes) override {
        return ::fallocate(file_.get(), 0, static_cast<off_t>(at), static_cast<off_t>(bytes)) == 0 ? 0 : errno;
    }
    int clear(std::uint64_t at, std::uint64_t bytes) override { return clear_file_range(file_.get(), at, bytes); }
    int sync_data() override { return ::fdatasync(file_.get()) == 0 ? 0 : errno; }
    int sync_all() override {
        const DiskCall call;
        return ::fsync(file_.get()) == 0 ? 0 : errno;
    }

 private:
    FileHandle file_;
};

class RealFileSystem final : public FileSystem {
 public:
    Result<Opened> open(const Path& path, Access access) override {
        const bool creates = access == Access::create;
        const int mode = access == Access::read ? O_RDONLY : O_RDWR;
        FileHandle file(::open(path.c_str(), mode | (creates ? O_CREAT | O_TRUNC : 0) | O_CLOEXEC | O_NOFOLLOW, 0600));
        struct stat status{};
        if (!file.valid() || ::fstat(file.get(), &status) != 0) {
            return fail_errno(creates ? "cannot create" : "cannot open", path, errno);
        }
        return Opened{std::make_unique<RealFile>(std::move(file)), static_cast<std::uint64_t>(status.st_size)};
    }

    Result<bool> exists(const Path& path) override {
        std::error_code error;
        const bool found = std::filesystem::exists(path, error);
        return error ? fail_errno("cannot look for", path, error.value()) : Result<bool>(found);
    }

    Result<std::vector<std::string>> list(const Path& directory) override {
        std::vector<std::string> names;
        if (!exists(directory).value_or(true)) {
            return names;
        }
        std::error_code error;
        for (std::filesystem::directory_iterator at(directory, error), end; !error && at != end; at.increment(error)) {
            names.push_back(at->path().filename().string());
        }
        if (error) {
            return fail(Errc::io, "cannot list " + directory.string() + ": " + error.message());
        }
        return names;
    }

    int rename(const Path& from, const Path& to) override {
        return ::rename(from.c_str(), to.c_str()) == 0 ? 0 : errno;
    }

    Result<bool> remove(const Path& path) override {
        std::error_code error;
        const bool removed = std::filesystem::remove(path, error);
        if (error) {
            return fail(Errc::io, "cannot remove " + path.string() + ": " + error.message());
        }
        return removed;
    }

    Result<void> sync_directory(const Path& directory) override { return loyal::sync_directory(directory); }

    Result<void> ensure_directory(const Path& directory) override {
        if (exists(directory).value_or(false)) {
            return {};
        }
        TRY(make_directory(directory, 0700));
        return sync_directory_of(directory);
    }

    Result<void> ensure_file(const Path& path, ByteView content) override {
        return exists(path).value_or(false) ? Result<void>() : write_new_file(path, content, 0600);
    }
};

}  // namespace

FileSystem& FileSystem::real() {
    static auto* const instance = new RealFileSystem;  // Never destroyed: the log thread may run during exit().
    return *instance;
}

}  // namespace loyal::kvstore
