#include "kvstore/store/lmdb_version.h"

#include <fcntl.h>
#include <lmdb.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <optional>
#include <string>

#include "base/files.h"
#include "kvstore/store/lmdb_format.h"

namespace loyal::kvstore {
namespace {

// LMDB's main branch calls itself 0.9.70 and has the format of the 0.9 releases. The branch that became LMDB 1.0 called
// itself 0.9.90. The top-level CMakeLists.txt has the same range.
constexpr bool is_supported_lmdb(int major, int minor, int patch) {
    return major == 0 && minor == 9 && patch <= 70;
}

static_assert(is_supported_lmdb(MDB_VERSION_MAJOR, MDB_VERSION_MINOR, MDB_VERSION_PATCH),
              "LoyalKV parses LMDB's pages and knows only the file format of LMDB 0.9; build against LMDB 0.9");

// The size of a page header on a 32-bit machine, in our format, and in the format of LMDB 1.0. The magic number and the
// format version of a meta page follow the header.
constexpr std::array<std::size_t, 3> known_header_bytes{12, lmdb_format::page_header_bytes, 24};
constexpr std::size_t any_page_bytes_max = 64U << 10U;

struct FileFormat {
    std::size_t header_bytes = lmdb_format::page_header_bytes;
    std::uint32_t version = lmdb_format::format_version;
    friend bool operator==(const FileFormat&, const FileFormat&) = default;
};

std::optional<FileFormat> format_of_meta_page(const FileHandle& file, std::size_t offset) {
    std::array<std::uint8_t, known_header_bytes.back() + 2 * sizeof(std::uint32_t)> start{};
    if (::pread(file.get(), start.data(), start.size(), static_cast<off_t>(offset)) != std::ssize(start)) {
        return std::nullopt;
    }
    for (const std::size_t header : known_header_bytes) {
        if (lmdb_format::load<std::uint32_t>(start, header) == lmdb_format::magic) {
            return FileFormat{header, lmdb_format::load<std::uint32_t>(start, header + sizeof lmdb_format::magic)};
        }
    }
    return std::nullopt;
}

// Searches for the second meta page, because another format may record the page size in another place.
Result<void> check_file_format(const std::filesystem::path& store) {
    const std::filesystem::path path = store / "data.mdb";
    const FileHandle file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
    const std::optional<FileFormat> first = format_of_meta_page(file, 0);
    if (!first || *first == FileFormat()) {
        return {};
    }
    for (std::size_t page_bytes = lmdb_format::page_bytes_min; page_bytes <= any_page_bytes_max; page_bytes *= 2) {
        if (format_of_meta_page(file, page_bytes) == first) {
            return fail(Errc::conflict,
                        path.string() + " was written by an incompatible LMDB library (file format " +
                            std::to_string(first->version) + " with " + std::to_string(first->header_bytes) +
                            "-byte page headers), and was left unchanged; use the build of LoyalKV that wrote it, or " +
                            "move " + store.string() +
                            " out of the data directory so that the replica recovers from its peers");
        }
    }
    return {};
}

}  // namespace

Result<void> check_lmdb_library() {
    int major = 0, minor = 0, patch = 0;
    (void)mdb_version(&major, &minor, &patch);
    if (is_supported_lmdb(major, minor, patch)) {
        return {};
    }
    return fail(Errc::system, "the LMDB library on this machine has version " + std::to_string(major) + "." +
                                  std::to_string(minor) + "." + std::to_string(patch) +
                                  ", whose file format this release does not support; install a release of LMDB 0.9, "
                                  "such as Debian's liblmdb0");
}

Result<void> check_lmdb_formats(const std::filesystem::path& data) {
    TRY(check_lmdb_library());
    std::error_code error;
    for (std::filesystem::directory_iterator at(data, error), end; !error && at != end; at.increment(error)) {
        const std::filesystem::path name = at->path().filename();
        if (name == "log" || name.stem() == "state") {
            TRY(check_file_format(at->path()));
        }
    }
    return {};
}

}  // namespace loyal::kvstore
