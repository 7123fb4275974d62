// A backup file as a stranger may hand it over. The first byte chooses: the rest is the file, or the sections of one
// whose compression and checksum are right, so that what lies behind them is reached. Nothing may crash, and nothing is
// ever accepted: no input can carry a quorum's signatures. The state's sections come after those signatures, so a third
// choice passes sections of state format 3 directly to their decoder and checker.
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

#include "base/files.h"
#include "client/backup/backup_file.h"
#include "client/backup/tree_sections.h"
#include "client/backup/verify.h"
#include "crypto/identity.h"

namespace {

using namespace loyal;
using namespace loyal::backup;

void require(bool holds) {
    if (!holds) {
        std::abort();
    }
}

std::filesystem::path scratch() {
    const bool in_memory = ::access("/dev/shm", W_OK) == 0;
    const std::filesystem::path directory = in_memory ? "/dev/shm" : std::filesystem::temp_directory_path();
    return directory / ("loyal-fuzz-backup-" + std::to_string(::getpid()));
}

void write_raw(const std::filesystem::path& path, ByteView bytes) {
    const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    require(file >= 0 && ::write(file, bytes.data(), bytes.size()) == static_cast<ssize_t>(bytes.size()));
    ::close(file);
}

// Each section: kind, two bytes of length, content.
std::vector<Section> sections_in(ByteView bytes) {
    std::vector<Section> sections;
    while (bytes.size() >= 3) {
        const auto kind = static_cast<SectionKind>(bytes[0] % (static_cast<unsigned>(SectionKind::versions) + 1));
        const std::size_t wanted = bytes[1] | static_cast<std::size_t>(bytes[2]) << 8U;
        const ByteView content = bytes.subspan(3, std::min(wanted, bytes.size() - 3));
        sections.push_back({kind, Bytes(content.begin(), content.end())});
        bytes = bytes.subspan(3 + content.size());
    }
    return sections;
}

void write_sections(const std::filesystem::path& path, ByteView bytes) {
    const FileHandle file(::creat(path.c_str(), 0600));
    auto writer = BackupWriter::create(file.get(), path);
    require(writer.has_value());
    for (const Section& section : sections_in(bytes)) {
        require((*writer)->add(section.kind, section.payload).has_value());
    }
    require((*writer)->finish().has_value());
}

// The checker has a random key, but its verdict must not depend on it.
void check_tree_sections(ByteView bytes) {
    const TreeStream stream = [bytes](const TreeVisitor& visitor) -> Result<void> {
        for (const Section& section : sections_in(bytes)) {
            TRY(read_tree_section(section, visitor));
        }
        return {};
    };
    const auto root = tree_root_of(stream);
    require(root ? tree_root_of(stream).value_or(crypto::Digest()) == *root : root.error().code == Errc::corrupted);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
    if (size == 0) {
        return 0;
    }
    static const std::filesystem::path path = [] {
        crypto::initialize();
        return scratch();
    }();
    std::error_code ignored;
    std::filesystem::remove(path, ignored);
    const ByteView input(data + 1, size - 1);
    if ((data[0] & 2U) != 0) {
        check_tree_sections(input);
        return 0;
    }
    if ((data[0] & 1U) != 0) {
        write_sections(path, input);
    } else {
        write_raw(path, input);
    }
    require(!verify_backup(path).has_value());
    std::filesystem::remove(path, ignored);
    return 0;
}
