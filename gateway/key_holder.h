// KeyHolder owns everything that belongs to one client key: the gateway's own, or that of a user.
#pragma once

#include "base/fatal.h"
#include "gateway/etcd/backend.h"
#include "gateway/keyring_reloader.h"

namespace loyal::gateway {

struct SetupError {
    FatalCode exit_code = FatalCode::config;  // Applies only while the gateway starts.
    Error error;
};
template <class T>
using Setup = std::expected<T, SetupError>;

template <class T>
[[nodiscard]] Setup<T> with_exit_code(Result<T> result, FatalCode code) {
    return std::move(result).transform_error([code](const Error& error) { return SetupError{code, error}; });
}

// What the command line sets for all clients.
struct ClientSettings {
    client::ClientOptions options;  // Without a key.
    std::string keyring;
    bool raw_values = false;
};

// Loads a key file, or the key that a PKCS#11 URI names. That can take seconds.
[[nodiscard]] Setup<std::shared_ptr<const crypto::Signer>> load_key(const std::string& source);

struct KeyHolder {
    std::unique_ptr<client::Client> client;
    std::optional<KeyringReloader> keyring;
    std::optional<Backend> backend;
    bool raw_values = false;

    // Opens the client and loads its keyring. Only this method may run on another thread than the server's.
    [[nodiscard]] Setup<void> open(ClientSettings settings, std::shared_ptr<const crypto::Signer> key);
    void start(SharedState& shared, std::size_t cache_bytes, std::optional<EtcdUser> user);
    void tick();
    // Stops the threads that post to the server. Call it while the server still exists.
    void stop();
};

}  // namespace loyal::gateway
