#include "cli/terminal/log_view.h"

#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include <fmt/format.h>

#include "base/files.h"
#include "cli/terminal/output.h"
#include "config/processes.h"

namespace loyal::cli {

namespace {

std::unexpected<Failure> cannot(const std::filesystem::path& path) {
    return refuse(Exit::internal, "io", fmt::format("cannot read {}: {}", path.string(), std::strerror(errno)));
}

// Prints from `offset` to the end of the file and returns the new offset. Starts over if the file was truncated.
Answer<off_t> print_from(int file, off_t offset, const std::filesystem::path& path) {
    struct stat status{};
    if (::fstat(file, &status) != 0) {
        return cannot(path);
    }
    off_t position = status.st_size < offset ? 0 : offset;
    char buffer[16384];
    for (;;) {
        const ssize_t got = ::pread(file, buffer, sizeof buffer, position);
        if (got < 0 && errno != EINTR) {
            return cannot(path);
        }
        if (got == 0) {
            break;
        }
        if (got > 0) {
            print(std::string_view(buffer, static_cast<std::size_t>(got)));
            position += got;
        }
    }
    TRY(finish_output());
    return position;
}

}  // namespace

Answer<Exit> show_log(const std::filesystem::path& path, std::size_t lines, bool follow) {
    const FileHandle file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    struct stat status{};
    if (!file.valid() || ::fstat(file.get(), &status) != 0) {
        return cannot(path);
    }
    // Start watching before reading the last lines, so that no write in between is missed.
    const FileHandle watch(follow ? ::inotify_init1(IN_CLOEXEC) : -1);
    if (follow && (!watch.valid() || ::inotify_add_watch(watch.get(), path.c_str(), IN_MODIFY) < 0)) {
        return cannot(path);
    }
    for (const std::string& line : config::last_lines(path, lines)) {
        print(line + "\n");
    }
    TRY(finish_output());
    for (off_t offset = status.st_size; follow;) {
        char events[4096];
        if (::read(watch.get(), events, sizeof events) < 0 && errno != EINTR) {
            return cannot(path);
        }
        offset = TRY(print_from(file.get(), offset, path));
    }
    return Exit::done;
}

}  // namespace loyal::cli
