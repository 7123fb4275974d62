#include "cli/data/export_revision.h"

#include <unistd.h>

#include <array>
#include <cerrno>
#include <filesystem>

#include <fmt/format.h>

#include "base/files.h"
#include "base/text/numbers.h"

namespace loyal::cli {

Answer<std::optional<kvstore::Revision>> ExportRevision::to_resume(std::optional<kvstore::Revision> requested) const {
    if (std::error_code missing; std::filesystem::file_size(export_path_, missing) == 0 || missing) {
        return requested;
    }
    const auto cannot_resume = [this](const std::string& why) {
        return refuse_input(
            fmt::format("cannot resume the snapshot in {}: {}; delete the export to start over, or give --no-snapshot "
                        "to append the latest values",
                        export_path_, why));
    };
    std::array<std::uint8_t, 128> buffer{};
    const Result<std::size_t> size = read_file(path_, buffer, Secrecy::open_to_all);
    if (!size && size.error().code != Errc::not_found) {
        return cannot_resume(size.error().message);
    }
    if (!size && requested) {
        return requested;
    }
    if (!size) {
        return cannot_resume(path_ + " is missing, so the export is either complete or no snapshot");
    }
    const std::string_view line = text_of(ByteView(buffer).first(*size));
    const auto revision =
        line.starts_with(cluster_id_ + " ") && line.ends_with('\n')
            ? parse_number<std::uint64_t>(std::string(line.substr(0, *size - 1).substr(cluster_id_.size() + 1)))
            : std::nullopt;
    if (!revision) {
        return cannot_resume(path_ + " names no revision of this cluster");
    }
    if (requested && requested->value != *revision) {
        return cannot_resume(fmt::format("it was begun at revision {}, which differs from --rev", *revision));
    }
    return std::optional(kvstore::Revision(*revision));
}

Answer<void> ExportRevision::save(std::optional<kvstore::Revision> revision) const {
    if (revision) {
        const std::string line = fmt::format("{} {}\n", cluster_id_, revision->value);
        return replace_file(path_, view_of(line), 0600).transform_error(failure_of);
    }
    if (::unlink(path_.c_str()) == 0) {
        return sync_directory_of(path_).transform_error(failure_of);
    }
    if (errno == ENOENT || errno == ENAMETOOLONG) {
        return {};
    }
    return std::unexpected(failure_of(fail_errno("cannot remove", path_, errno).error()));
}

}  // namespace loyal::cli
