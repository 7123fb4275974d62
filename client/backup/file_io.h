// Constants and file I/O helpers for backups. Only the files in client/backup/ use them.
#pragma once

#include <fcntl.h>
#include <sys/types.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <optional>
#include <stop_token>
#include <string_view>

#include "base/bytes.h"
#include "base/files.h"
#include "client/backup/file_magic.h"

namespace loyal::backup {

inline constexpr std::string_view digest_tag = "backup";

// A large section is compressed or decompressed on another thread, if one can be started. A small one is not worth it.
[[nodiscard]] inline std::launch launch_policy_for(std::size_t section_bytes) {
    constexpr std::size_t large_bytes = std::size_t{256} << 10U;
    return section_bytes >= large_bytes ? std::launch::async | std::launch::deferred : std::launch::deferred;
}

[[nodiscard]] inline std::unexpected<Error> corrupt_backup(const std::filesystem::path& path, const std::string& why) {
    return fail(Errc::corrupted, path.string() + " is corrupt, truncated or not a backup: " + why);
}

[[nodiscard]] inline Result<void> check_not_canceled(const std::stop_token& stop) {
    return stop.stop_requested() ? fail(Errc::unavailable, "the backup was canceled") : Result<void>();
}

[[nodiscard]] inline Result<void> write_all(int descriptor, ByteView bytes, const std::filesystem::path& path) {
    while (!bytes.empty()) {
        const ssize_t done = ::write(descriptor, bytes.data(), bytes.size());
        if (done < 0 && errno != EINTR) {
            return fail_errno("cannot write", path, errno);
        }
        bytes = bytes.subspan(done < 0 ? 0 : static_cast<std::size_t>(done));
    }
    return {};
}

// Creates a temporary file whose name begins with `path`, and unlinks it, so that not even a crash leaves it behind.
[[nodiscard]] inline Result<FileHandle> create_unlinked_file(const std::filesystem::path& path) {
    std::string name = path.string() + "-XXXXXX";
    FileHandle file(::mkostemp(name.data(), O_CLOEXEC));
    if (!file.valid() || ::unlink(name.c_str()) != 0) {
        return fail_errno("cannot create", path, errno);
    }
    return file;
}

// Reads until `out` is full or the end of the file is reached, and returns the number of bytes read. It reads at
// `offset` if that is given, and otherwise at the file's position.
[[nodiscard]] inline Result<std::size_t> read_some(int descriptor, std::span<std::uint8_t> out,
                                                   const std::filesystem::path& path,
                                                   std::optional<std::uint64_t> offset = {}) {
    std::size_t got = 0;
    while (got < out.size()) {
        const std::span rest = out.subspan(got);
        const ssize_t done = offset ? ::pread(descriptor, rest.data(), rest.size(), static_cast<off_t>(*offset + got))
                                    : ::read(descriptor, rest.data(), rest.size());
        if (done < 0 && errno != EINTR) {
            return fail_errno("cannot read", path, errno);
        }
        if (done == 0) {
            break;
        }
        got += done < 0 ? 0 : static_cast<std::size_t>(done);
    }
    return got;
}

}  // namespace loyal::backup
