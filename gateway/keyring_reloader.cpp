#include "gateway/keyring_reloader.h"

#include <spdlog/spdlog.h>

#include "crypto/keyring_file.h"

namespace loyal::gateway {

namespace {

struct stat keyring_file_status(const std::string& path) {
    struct stat status {};
    if (::stat(path.c_str(), &status) != 0) {
        status = {};
    }
    return status;
}

}  // namespace

Result<void> KeyringReloader::load() {
    seen_ = keyring_file_status(path_);
    const crypto::Keyring keyring = TRY(crypto::read_keyring_file(path_));
    TRY(client_.use_keyring(keyring));
    in_use_ = std::make_shared<const crypto::Keyring>(keyring);
    spdlog::info("event=keyring_loaded file={:?} fingerprint={} active_key={}", path_,
                 crypto::keyring_fingerprint(keyring), keyring.active().hex());
    return {};
}

bool KeyringReloader::tick() {
    const struct stat now = keyring_file_status(path_);
    const bool has_changed = now.st_ino != seen_.st_ino || now.st_size != seen_.st_size ||
                             now.st_ctim.tv_sec != seen_.st_ctim.tv_sec || now.st_ctim.tv_nsec != seen_.st_ctim.tv_nsec;
    if (!has_changed && !must_retry_) {
        return false;
    }
    const Result<void> loaded = load();
    // An I/O error, such as a lack of file descriptors, can pass without a change to the file.
    must_retry_ = !loaded && loaded.error().code == Errc::io;
    if (!loaded && has_changed) {
        spdlog::warn("event=keyring_not_reloaded why={:?}", loaded.error().message);
    }
    return loaded.has_value();
}

}  // namespace loyal::gateway
