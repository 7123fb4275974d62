#include "replica/disk/directory_formats.h"

#include <string>
#include <system_error>

#include "config/directory_feature_version.h"
#include "consensus/messages.h"
#include "kvstore/log/log_takeover.h"

namespace loyal::replica {
namespace {

constexpr std::uint8_t feature_version_of_converted_directory = 5;

}  // namespace

Result<std::uint8_t> supported_feature_version(const std::filesystem::path& data) {
    const std::uint8_t feature_version = TRY(config::read_directory_feature_version(data));
    if (feature_version > consensus::feature_version_newest) {
        return fail(Errc::conflict, data.string() +
                                        " was written by a later release: it uses cluster feature version " +
                                        std::to_string(feature_version) + ", but this release supports only up to " +
                                        std::to_string(consensus::feature_version_newest) +
                                        "; a downgrade is not possible, so reinstall the later release");
    }
    return feature_version;
}

Result<std::uint8_t> adopt_feature_version(const std::filesystem::path& data) {
    const std::uint8_t recorded = TRY(supported_feature_version(data));
    if (recorded != 0) {
        return recorded;
    }
    std::error_code error;
    const bool has_run = std::filesystem::exists(data / "opened", error) || kvstore::has_released_log(data / "log");
    const std::uint8_t adopted = has_run ? feature_version_of_converted_directory : consensus::feature_version_newest;
    TRY(config::raise_directory_feature_version(data, adopted));
    return adopted;
}

}  // namespace loyal::replica
