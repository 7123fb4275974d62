#include "client/backup/packed_file.h"

#include <fmt/format.h>

#include <array>

#include "client/backup/backup_file.h"
#include "client/backup/file_io.h"
#include "client/backup/file_magic.h"

namespace loyal::backup {
namespace {

struct Packing {
    std::size_t offset;
    std::string_view signature, description, command;
};
constexpr Packing packings[] = {
    {257, "ustar", "a tar archive", "tar -xf FILE"},
    {0, "PK\x03\x04", "a zip archive", "unzip FILE"},
    {0, "7z\xBC\xAF\x27\x1C", "a 7z archive", "7z x FILE"},
    {0, "\x1F\x8B\x08", "compressed with gzip", "gzip -d <FILE >UNPACKED"},
    {0, "\x1F\x9D", "compressed with compress", "gzip -d <FILE >UNPACKED"},
    {0, "\x28\xB5\x2F\xFD", "compressed with zstd", "zstd -d <FILE >UNPACKED"},
    {0, "P*M\x18", "compressed with pzstd", "zstd -d <FILE >UNPACKED"},
    {0, "\3757zXZ", "compressed with xz", "xz -d <FILE >UNPACKED"},
    {0, "BZh", "compressed with bzip2", "bzip2 -d <FILE >UNPACKED"},
    {0, "\x04\x22\x4D\x18", "compressed with lz4", "lz4 -d <FILE >UNPACKED"},
    // zlib's second byte depends on the compression level.
    {0, "x\x01", "compressed with zlib", "pigz -dz <FILE >UNPACKED"},
    {0, "x^", "compressed with zlib", "pigz -dz <FILE >UNPACKED"},
    {0, "x\x9C", "compressed with zlib", "pigz -dz <FILE >UNPACKED"},
    {0, "x\xDA", "compressed with zlib", "pigz -dz <FILE >UNPACKED"},
};

}  // namespace

Result<void> check_not_packed(const std::filesystem::path& path) {
    if (std::error_code error; !std::filesystem::is_regular_file(path, error)) {
        return {};
    }
    const FileHandle file(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    std::array<std::uint8_t, 512> bytes{};
    (void)read_some(file.get(), bytes, path);
    if (is_backup_header(bytes)) {
        return {};  // A backup can have any bytes at the offset of tar's signature.
    }
    for (const Packing& packing : packings) {
        if (text_of(bytes).substr(packing.offset).starts_with(packing.signature)) {
            return fail(Errc::invalid_argument, fmt::format("{} is {}; unpack it with `{}`, and use the result",
                                                            path.string(), packing.description, packing.command));
        }
    }
    return {};
}

}  // namespace loyal::backup
