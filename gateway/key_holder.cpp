#include "gateway/key_holder.h"

#include "crypto/client_key.h"
#include "crypto/keyring.h"
#include "gateway/etcd/feeds.h"
#include "gateway/etcd/read_cache.h"

namespace loyal::gateway {

Setup<std::shared_ptr<const crypto::Signer>> load_key(const std::string& source) {
    return crypto::load_client_key(source).transform_error([](const Error& error) {
        // A supervisor should restart the gateway until an absent token appears, but must not repeat a wrong PIN.
        return SetupError{error.code == Errc::unavailable ? FatalCode::system : FatalCode::key,
                          {error.code, "client key: " + error.message}};
    });
}

Setup<void> KeyHolder::open(ClientSettings settings, std::shared_ptr<const crypto::Signer> key) {
    settings.options.identity = std::move(key);
    client = TRY(with_exit_code(loyal::client::Client::open(std::move(settings.options)), FatalCode::system));
    raw_values = settings.raw_values;
    if (!settings.keyring.empty()) {
        return keyring.emplace(*client, settings.keyring).load().transform_error([](const Error& error) {
            return SetupError{FatalCode::key, {error.code, "--keyring: " + error.message}};
        });
    }
    if (raw_values) {
        client->use_raw_values();
    }
    return {};
}

void KeyHolder::start(SharedState& shared, std::size_t cache_bytes, std::optional<EtcdUser> user) {
    backend.emplace(shared, *client, client->cluster(), cache_bytes, std::move(user));
    if (keyring) {
        backend->keyring = keyring->in_use();
    } else if (!raw_values) {
        backend->keyring = std::make_shared<const crypto::Keyring>();
    }
}

void KeyHolder::tick() {
    backend->tick();
    if (keyring && keyring->tick()) {
        backend->cache().clear();  // It may hold values that the new keyring cannot decrypt.
        backend->feeds().drop_events();
        backend->keyring = keyring->in_use();
    }
    backend->keyring_reload_failed = keyring && keyring->has_failed();
}

void KeyHolder::stop() {
    client->close();
    backend->proof_thread.stop();
    backend->proposal_thread.stop();
    backend->record_thread.stop();
}

}  // namespace loyal::gateway
