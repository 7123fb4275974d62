#include "replica/faults/lasting_fault.h"

#include <algorithm>
#include <system_error>

#include "base/bytes.h"
#include "base/files.h"
#include "base/limits.h"
#include "faults/traitor_file.h"

namespace loyal::replica {
namespace {

constexpr const char* file_name = "fault";

}  // namespace

Result<void> keep_fault(const std::filesystem::path& data, const faults::Fault& fault) {
    const std::filesystem::path path = data / file_name;
    std::error_code error;
    const bool removed = std::filesystem::remove(path, error);
    if (error) {
        return fail(Errc::io, "cannot remove " + path.string() + ": " + error.message());
    }
    if (!has(fault, faults::Special::acts_at_restart)) {
        return removed ? sync_directory(data) : Result<void>();
    }
    const std::string line = with_file_content(fault);
    return write_new_file(path, view_of(line), 0600);
}

Result<std::string> kept_fault(const std::filesystem::path& data) {
    Bytes buffer(limits::control_command_bytes_max);
    const auto size = read_file(data / file_name, buffer, Secrecy::open_to_all);
    if (!size) {
        return size.error().code == Errc::not_found ? Result<std::string>(std::string())
                                                    : Result<std::string>(std::unexpected(size.error()));
    }
    const std::string line = string_of(ByteView(buffer).first(*size));
    if (const auto fault = faults::parse_fault(line); !fault) {
        return fail(Errc::corrupted, (data / file_name).string() + ": " + fault.error().message +
                                         "; remove the file to start without a fault");
    }
    return line;
}

}  // namespace loyal::replica
