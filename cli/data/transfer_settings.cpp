#include "cli/data/transfer_settings.h"

#include <algorithm>

#include <nlohmann/json.hpp>

#include "base/safe_text.h"
#include "cli/terminal/keyring_option.h"
#include "cli/terminal/unlocked_keys.h"
#include "crypto/keyring_file.h"

namespace loyal::cli {

Answer<TransferSettings> transfer_settings_of(const Globals& globals, const config::Cluster& cluster) {
    const crypto::PublicKey client_key =
        TRY(public_key_in(key_path_of(globals, cluster, "default")).transform_error(input_failure_of));
    TransferSettings settings{"the client key " + to_hex(client_key.bytes) + " (--as or --key)"};
    const crypto::Keyring keyring = TRY(keyring_of(globals));
    if (!keyring.keys().empty()) {
        settings.insert("the keyring with the fingerprint " + crypto::keyring_fingerprint(keyring) + " (--keyring)");
    }
    if (globals.raw_values) {
        settings.insert("--raw-values");
    }
    return settings;
}

std::optional<TransferSettings> transfer_settings_in(const Json& document) {
    const Json settings = document.value("settings", Json());
    const bool valid = settings.is_array() && std::ranges::all_of(settings, &Json::is_string);
    return valid ? std::optional(settings.get<TransferSettings>()) : std::nullopt;
}

std::optional<std::string> settings_difference(const TransferSettings& begun, const TransferSettings& now) {
    for (const std::string& setting : begun) {
        if (!now.contains(setting)) {
            return "it was begun with " + terminal_safe(setting, Lines::escaped);
        }
    }
    for (const std::string& setting : now) {
        if (!begun.contains(setting)) {
            return "it was begun without " + setting;
        }
    }
    return std::nullopt;
}

}  // namespace loyal::cli
