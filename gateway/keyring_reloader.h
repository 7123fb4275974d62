// Gives the gateway's client its keyring, and reloads the file when it changes, so that a key rotation needs no
// restart.
#pragma once

#include <string>

#include "client/client.h"
#include "gateway/file_stamp.h"

namespace loyal::gateway {

class KeyringReloader {
 public:
    KeyringReloader(client::Client& client, std::string path) : client_(client), path_(std::move(path)) {}

    [[nodiscard]] Result<void> load();
    // Loads the file again if it has changed. If that fails, logs a warning, and the previous keyring stays in use.
    // Returns true if the client has a new keyring.
    [[nodiscard]] bool tick();
    [[nodiscard]] bool has_failed() const { return has_failed_; }  // At the last attempt of tick().
    [[nodiscard]] const std::shared_ptr<const crypto::Keyring>& in_use() const { return in_use_; }

 private:
    client::Client& client_;
    std::string path_;
    std::shared_ptr<const crypto::Keyring> in_use_;
    FileStamp seen_;  // At the last attempt to load the file.
    bool has_failed_ = false, must_retry_ = false;
};

}  // namespace loyal::gateway
