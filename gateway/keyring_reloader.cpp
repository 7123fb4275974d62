#include "gateway/keyring_reloader.h"

#include <spdlog/spdlog.h>

#include "consensus/membership.h"
#include "crypto/keyring_file.h"

namespace loyal::gateway {

Result<void> KeyringReloader::load() {
    seen_ = stamp_of(path_);
    const crypto::Keyring keyring = TRY(crypto::read_keyring_file(path_));
    TRY(client_.use_keyring(keyring));
    in_use_ = std::make_shared<const crypto::Keyring>(keyring);
    spdlog::info("event=keyring_loaded file={:?} fingerprint={} active_key={}", path_,
                 crypto::keyring_fingerprint(keyring), keyring.active().hex());
    return {};
}

bool KeyringReloader::tick() {
    const bool has_changed = stamp_of(path_) != seen_;
    if (!has_changed && !must_retry_) {
        return false;
    }
    const Result<void> loaded = load();
    has_failed_ = !loaded;
    // An I/O error, such as a lack of file descriptors, can pass without a change to the file.
    must_retry_ = !loaded && loaded.error().code == Errc::io;
    if (!loaded && has_changed) {
        spdlog::warn("event=keyring_not_reloaded why={:?}", loaded.error().message);
    }
    return loaded.has_value();
}

}  // namespace loyal::gateway
