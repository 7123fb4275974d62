// ValueEncryption is the layer of Client between the application and the session. It encrypts the values that the
// application writes, and decrypts those that it reads (docs/develop/encryption.md). Without a keyring, it only rejects
// values that are encrypted. All methods are thread-safe. The object must outlive the requests that it has sent.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include "client/encryption/operations.h"
#include "client/placeholders.h"
#include "client/session_types.h"
#include "client/watch.h"
#include "crypto/keyring.h"
#include "kvstore/operation/encrypted_prefixes.h"

namespace loyal::client {

class ValueEncryption {
 public:
    // The client below this layer, which sends and returns values as they are stored.
    struct Store {
        std::function<void(kvstore::Operation, OnWrite, const CallOptions&)> write;
        std::function<void(kvstore::Query, OnRead, const CallOptions&)> read;
        std::function<void(WatchId)> unwatch;
        std::function<void(std::function<void()>)> post;  // Runs a task where callbacks run.
        // Returns the recorded prefix of a key, unless the scope spans organizations. It runs where callbacks run.
        std::function<std::optional<kvstore::EncryptedPrefix>(ByteView, const Scope&)> recorded_prefix_of = {};
        std::function<std::uint64_t()> now_ms;
        std::uint64_t timeout_ms = 0;  // The timeout of a call that does not set one.
    };

    explicit ValueEncryption(Store store) : store_(std::move(store)) {}

    // Fails if `keyring` lacks a prefix of the keyring in use, because values under it would be sent in plaintext, or
    // if it holds a key that the keyring in use has retired.
    [[nodiscard]] Result<void> use_keyring(const crypto::Keyring& keyring);
    void use_raw_values() { is_raw_ = true; }
    void set_undecryptable(Undecryptable mode, OnPlaceholder report);

    void write(kvstore::Operation operation, OnWrite done, const CallOptions& call);
    // Call this before sending `query`. It makes `done` decrypt the result, or else fails the read and returns false.
    [[nodiscard]] bool prepare_read(const kvstore::Query& query, OnRead& done, const CallOptions& call);
    // Returns a callback that decrypts the notifications of a watch and passes them to `on_watch`. A value that cannot
    // be decrypted ends the watch of one key. The watch of a range follows set_undecryptable().
    [[nodiscard]] OnWatch decrypting(WatchId id, OnWatch on_watch, std::optional<Scope> scope = {});

 private:
    class ComparingWrite;

    [[nodiscard]] std::shared_ptr<const crypto::Keyring> keyring() const;
    // Returns the keyring in use, after adding the key `id` from its file if the file has that key.
    [[nodiscard]] std::shared_ptr<const crypto::Keyring> keyring_with(const crypto::EncryptionKeyId& id);
    // Returns a function that decrypts the values of one response. Another process may rotate the key and write with
    // it before this one has reloaded the keyring, so the function looks for an unknown key in the keyring's file.
    [[nodiscard]] DecryptValue decrypter(const std::optional<Scope>& scope = {});
    // Returns a function that treats the values that `decrypt` rejects as set_undecryptable() has chosen.
    [[nodiscard]] DecryptValue for_range(DecryptValue decrypt, const Scope& scope) const;
    [[nodiscard]] bool may_replace_value_of(ByteView key, const Scope& scope) const;  // See Undecryptable::automatic.
    void reject(OnWrite done, WriteResult result) const;

    const Store store_;
    std::atomic<bool> is_raw_{false};
    std::atomic<std::size_t> comparing_{0};  // Number of pending writes that compare encrypted values.
    mutable std::mutex mutex_;               // Guards the members below.
    std::shared_ptr<const crypto::Keyring> keyring_ = std::make_shared<const crypto::Keyring>();
    Undecryptable undecryptable_ = Undecryptable::automatic;
    std::shared_ptr<const OnPlaceholder> report_;  // Shared, because a copy would duplicate the callback's state.
};

}  // namespace loyal::client
