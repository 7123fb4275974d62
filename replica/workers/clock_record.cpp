#include "replica/workers/clock_record.h"

#include <fcntl.h>

#include <array>
#include <cerrno>
#include <cstdio>
#include <sstream>
#include <string>
#include <utility>

#include "base/files.h"
#include "crypto/digest.h"

namespace loyal::replica {
namespace {

namespace fs = std::filesystem;

constexpr const char* record_name = "clock";
constexpr std::size_t record_bytes_max = 256;

std::string line_of(const ClockRecord& record) {
    return (record.boot.empty() ? "-" : record.boot) + " " + std::to_string(record.boot_us) + " " +
           std::to_string(record.wall_us) + " " + std::to_string(record.time_us);
}

std::string check_of(const std::string& line) {
    return crypto::digest_of("clock", view_of(line)).short_hex();
}

}  // namespace

std::optional<ClockRecord> read_clock_record(const fs::path& data) {
    std::array<std::uint8_t, record_bytes_max> buffer{};
    const auto size = read_file(data / record_name, buffer, Secrecy::open_to_all);
    if (!size) {
        return std::nullopt;
    }
    std::istringstream in{std::string(text_of(ByteView(buffer).first(*size)))};
    ClockRecord record;
    std::string check;
    in >> record.boot >> record.boot_us >> record.wall_us >> record.time_us >> check;
    if (record.boot == "-") {
        record.boot.clear();
    }
    return in && check == check_of(line_of(record)) ? std::optional(record) : std::nullopt;
}

Result<void> write_clock_record(const fs::path& data, const ClockRecord& record) {
    const fs::path path = data / record_name, fresh = data / (std::string(record_name) + ".new");
    const std::string line = line_of(record);
    {
        const FileHandle file(::open(fresh.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
        const int error = file.valid() ? write_all(file.get(), view_of(line + " " + check_of(line) + "\n")) : errno;
        if (error != 0) {
            return fail_errno("cannot write", fresh, error);
        }
    }
    if (::rename(fresh.c_str(), path.c_str()) != 0) {
        return fail_errno("cannot replace", path, errno);
    }
    return {};
}

void ClockRecordFile::keep(ClockRecord record) {
    const std::lock_guard lock(mutex_);
    wanted_ = std::move(record);
    is_written_ = false;
}

void ClockRecordFile::write() {
    ClockRecord record;
    {
        const std::lock_guard lock(mutex_);
        if (std::exchange(is_written_, true)) {
            return;
        }
        record = wanted_;
    }
    if (!write_clock_record(data_, record)) {
        const std::lock_guard lock(mutex_);
        is_written_ = false;  // Retry later, with a newer record if one has been set by then.
    }
}

}  // namespace loyal::replica
