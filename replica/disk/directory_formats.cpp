#include "replica/disk/directory_formats.h"

#include <string>

#include "config/directory_feature_version.h"
#include "consensus/messages.h"
#include "crypto/released_checksums.h"
#include "kvstore/log/log_takeover.h"

namespace loyal::replica {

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

Result<std::uint8_t> adopt_formats(const std::filesystem::path& data) {
    const std::uint8_t feature_version = TRY(supported_feature_version(data));
    if (feature_version == 0 && !kvstore::has_released_log(data / "log")) {
        TRY(raise_formats(data, consensus::feature_version_newest));
        return consensus::feature_version_newest;
    }
    crypto::write_released_checksums(feature_version == 0);
    return feature_version;
}

Result<void> raise_formats(const std::filesystem::path& data, std::uint8_t feature_version) {
    TRY(config::raise_directory_feature_version(data, feature_version));
    crypto::write_released_checksums(false);
    return {};
}

}  // namespace loyal::replica
