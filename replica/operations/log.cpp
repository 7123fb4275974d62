#include "replica/operations/log.h"

#include <fcntl.h>
#include <spdlog/spdlog.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "base/daemon.h"

namespace loyal::replica {
namespace {

bool is_same_file(const struct stat& a, const struct stat& b) {
    return a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

// The standard error stream that the process started with.
struct FirstStream {
    FirstStream() {
        struct stat own{}, out{};
        if (::fstat(STDERR_FILENO, &own) == 0 && S_ISREG(own.st_mode) && own.st_nlink > 0) {
            std::error_code ignored;
            name = std::filesystem::read_symlink("/proc/self/fd/2", ignored);
            if (struct stat named{}; ::stat(name.c_str(), &named) != 0 || !is_same_file(own, named)) {
                name.clear();  // For example, the file lies outside this process's root directory.
            }
            is_output_too = ::fstat(STDOUT_FILENO, &out) == 0 && is_same_file(own, out);
        }
    }

    // Reopens the file only if it was rotated, because the process that opened it may have had more permissions.
    [[nodiscard]] Result<void> follow_name() {
        struct stat open{}, named{};
        if (name.empty() ||
            (::fstat(file.get(), &open) == 0 && ::stat(name.c_str(), &named) == 0 && is_same_file(open, named))) {
            return {};
        }
        file = TRY(open_to_append(name, O_WRONLY));
        if (is_output_too) {
            ::dup2(file.get(), STDOUT_FILENO);
        }
        return {};
    }

    FileHandle file{::fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, STDERR_FILENO + 1)};
    std::filesystem::path name;  // Empty if the stream is not a regular file with a known path.
    bool is_output_too = false;
};

FirstStream& first_stream() {
    static FirstStream stream;
    return stream;
}

}  // namespace

void start_log() {
    (void)first_stream();
    start_daemon_log();
}

void log_as(const std::string& replica) {
    set_log_identity("replica=" + replica);
}

void set_log_level(const std::string& level) {
    spdlog::default_logger_raw()->set_level(spdlog::level::from_str(level));
}

Result<void> log_to(const std::filesystem::path& file) {
    FileHandle named;
    if (file.empty()) {
        TRY(first_stream().follow_name());
    } else {
        named = TRY(open_to_append(file, O_WRONLY));
    }
    ::dup2(file.empty() ? first_stream().file.get() : named.get(), STDERR_FILENO);
    log_destination_changed();
    return {};
}

// Without O_NONBLOCK, open() would block on a pipe that has no reader.
Result<FileHandle> open_to_append(const std::filesystem::path& file, int access) {
    FileHandle handle(::open(file.c_str(), access | O_APPEND | O_CREAT | O_CLOEXEC | O_NOCTTY | O_NONBLOCK, 0600));
    if (!handle.valid() || ::fcntl(handle.get(), F_SETFL, O_APPEND) != 0) {
        return fail_errno("cannot write to", file, errno);
    }
    return handle;
}

}  // namespace loyal::replica
