// A keyring holds the symmetric keys with which a client encrypts values, and the key prefixes whose values it
// encrypts (docs/develop/encryption.md). crypto/keyring_file.h stores and shares it, and crypto/encrypted_value.h uses
// it. Copies share the secrets, which are in locked memory. The const methods are thread-safe.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "crypto/digest.h"

namespace loyal::crypto {

class SecretBytes;

// The public name of an encryption key. It is a hash of the key, so the same ID never stands for two keys.
struct EncryptionKeyId {
    std::array<std::uint8_t, 16> bytes{};

    friend auto operator<=>(const EncryptionKeyId&, const EncryptionKeyId&) = default;
    [[nodiscard]] std::string hex() const { return to_hex(bytes); }
};

class Keyring {
 public:
    static constexpr std::size_t secret_bytes = 32;
    static constexpr std::size_t keys_max = 1024, prefixes_max = 64, clusters_max = 256, retired_max = 4096;

    struct Key {
        EncryptionKeyId id;
        std::shared_ptr<const SecretBytes> secret;
    };

    // Creates a keyring that has no keys and encrypts nothing.
    Keyring() = default;
    // Creates a keyring for `cluster` with one random key and no prefixes.
    [[nodiscard]] static Keyring generate(const Digest& cluster);

    // Returns the ID of the cluster in which the keyring may be used. The keyring must have a key.
    [[nodiscard]] const Digest& cluster() const { return clusters_.back(); }
    // Returns the clusters from which that one was restored, oldest first, followed by cluster().
    [[nodiscard]] const std::vector<Digest>& clusters() const { return clusters_; }
    // Returns the encrypted prefixes in ascending order. None of them starts with another.
    [[nodiscard]] const std::vector<Bytes>& prefixes() const { return prefixes_; }
    // Returns the keys, oldest first.
    [[nodiscard]] const std::vector<Key>& keys() const { return keys_; }
    // Returns the IDs of the keys that were removed and can never be added again, in ascending order.
    [[nodiscard]] const std::vector<EncryptionKeyId>& retired() const { return retired_; }
    [[nodiscard]] bool is_retired(const EncryptionKeyId& id) const;
    // Marks a key that is retired although the keyring holds it, because its file is an older copy. It only decrypts.
    void distrust(const EncryptionKeyId& id) { distrusted_.push_back(id); }
    // Fails with Errc::invalid_argument if the active key is distrusted.
    [[nodiscard]] Result<void> check_active() const;
    // Returns the ID of the key that encrypts new values. The other keys only decrypt.
    [[nodiscard]] const EncryptionKeyId& active() const { return active_; }
    [[nodiscard]] const Key* find(const EncryptionKeyId& id) const;
    // Returns the absolute path of the file from which the keyring was read, or an empty path. A client looks there for
    // a key that the keyring lacks.
    [[nodiscard]] const std::filesystem::path& file() const { return file_; }
    void set_file(std::filesystem::path file) { file_ = std::move(file); }

    // Returns true if the value of `key` is encrypted.
    [[nodiscard]] bool covers(ByteView key) const;
    // Returns true if the value of some key in [begin, end) is encrypted. An empty `end` means no upper bound.
    [[nodiscard]] bool overlaps(ByteView begin, ByteView end) const;
    // Fails with Errc::invalid_argument unless the keyring may be used in `cluster`.
    [[nodiscard]] Result<void> check_cluster(const Digest& cluster) const;

    // The remaining methods change nothing if they fail.

    // Encrypts the values under `prefix` too. An empty prefix means all keys.
    [[nodiscard]] Result<void> add_prefix(ByteView prefix);
    // Adds a random key, or the given one, without activating it. Fails if that key is retired.
    [[nodiscard]] Result<EncryptionKeyId> add_key();
    [[nodiscard]] Result<EncryptionKeyId> add_key(std::shared_ptr<const SecretBytes> secret);
    [[nodiscard]] Result<void> activate(const EncryptionKeyId& id);
    // Retires a key that is not active. The values that it encrypted can no longer be read.
    [[nodiscard]] Result<void> remove_key(const EncryptionKeyId& id);
    // Records that a key which the keyring does not hold is retired.
    [[nodiscard]] Result<void> add_retired(const EncryptionKeyId& id);
    // Moves the keyring to `cluster`, which was restored from its present cluster. Existing values stay readable.
    [[nodiscard]] Result<void> adopt(const Digest& cluster);
    // Adds the keys, prefixes and clusters of an earlier copy of this keyring, so that replacing that copy loses
    // nothing. Fails with Errc::conflict if the two have no key in common, counting retired ones.
    // - The keys that `earlier` has retired are removed. This copy's list of retired keys is dropped, because only
    //   the holder of `earlier` may decide to make values unreadable.
    // - The active key of `earlier` stays active if this copy's is older or retired.
    [[nodiscard]] Result<void> merge(const Keyring& earlier);

 private:
    std::vector<Digest> clusters_;
    std::vector<Bytes> prefixes_;
    std::vector<Key> keys_;
    std::vector<EncryptionKeyId> retired_, distrusted_;
    EncryptionKeyId active_;
    std::filesystem::path file_;
};

}  // namespace loyal::crypto
