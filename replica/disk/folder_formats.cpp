#include "replica/disk/folder_formats.h"

#include <string>

#include "config/folder_rules.h"
#include "consensus/messages.h"
#include "crypto/released_checksums.h"
#include "kvstore/log/log_takeover.h"

namespace loyal::replica {

Result<std::uint8_t> supported_rules(const std::filesystem::path& data) {
    const std::uint8_t rules = TRY(config::read_folder_rules(data));
    if (rules > consensus::execution_rules_newest) {
        return fail(Errc::conflict, data.string() +
                                        " was written by a later release: it uses cluster feature version " +
                                        std::to_string(rules) + ", but this release supports only up to " +
                                        std::to_string(consensus::execution_rules_newest) +
                                        "; a downgrade is not possible, so reinstall the later release");
    }
    return rules;
}

Result<std::uint8_t> adopt_formats(const std::filesystem::path& data) {
    const std::uint8_t rules = TRY(supported_rules(data));
    if (rules == 0 && !kvstore::has_released_log(data / "log")) {
        TRY(raise_formats(data, consensus::execution_rules_newest));
        return consensus::execution_rules_newest;
    }
    crypto::write_released_checksums(rules == 0);
    return rules;
}

Result<void> raise_formats(const std::filesystem::path& data, std::uint8_t rules) {
    TRY(config::raise_folder_rules(data, rules));
    crypto::write_released_checksums(false);
    return {};
}

}  // namespace loyal::replica
