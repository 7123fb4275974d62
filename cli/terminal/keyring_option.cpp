#include "cli/terminal/keyring_option.h"

#include "crypto/keyring_file.h"

namespace loyal::cli {

Answer<crypto::Keyring> keyring_of(const Globals& globals) {
    if (globals.keyring.empty() || globals.raw_values) {
        return crypto::Keyring();
    }
    return crypto::read_keyring_file(globals.keyring).transform_error([](Error error) {
        error.message.insert(0, "keyring: ");
        return input_failure_of(error);
    });
}

Answer<void> apply_keyring(const Globals& globals, const crypto::Keyring& keyring, client::Client& client) {
    if (globals.raw_values) {
        client.use_raw_values();
    }
    return keyring.keys().empty() ? Answer<void>() : client.use_keyring(keyring).transform_error(failure_of);
}

}  // namespace loyal::cli
