// FileStamp shows whether a file was written or replaced, without reading it.
#pragma once

#include <sys/stat.h>

#include <string>
#include <tuple>

namespace loyal::gateway {

using FileStamp = std::tuple<ino_t, off_t, time_t, long>;

// Follows symbolic links. Returns zeros if the file is missing.
[[nodiscard]] inline FileStamp stamp_of(const std::string& path) {
    struct stat status{};
    if (::stat(path.c_str(), &status) != 0) {
        return {};
    }
    return {status.st_ino, status.st_size, status.st_ctim.tv_sec, status.st_ctim.tv_nsec};
}

}  // namespace loyal::gateway
