#include "crypto/keyring.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "crypto/identity_secret.h"
#include "crypto/random.h"

namespace loyal::crypto {

namespace {

std::unexpected<Error> unknown_encryption_key(const EncryptionKeyId& id) {
    return fail(Errc::invalid_argument, "the keyring has no key " + id.hex() + "; `loyal keyring show` lists its keys");
}

bool is_known_to(const Keyring& keyring, const EncryptionKeyId& id) {
    return keyring.find(id) != nullptr || keyring.is_retired(id);
}

// Returns true if `keyring` holds both keys, and `key` is the older one.
bool is_older_in(const Keyring& keyring, const EncryptionKeyId& key, const EncryptionKeyId& other) {
    const Keyring::Key* first = keyring.find(key);
    const Keyring::Key* second = keyring.find(other);
    return first != nullptr && second != nullptr && first < second;
}

EncryptionKeyId active_after_merge(const Keyring& received, const Keyring& own) {
    if (own.is_retired(received.active())) {
        return own.active();
    }
    const bool is_older =
        is_older_in(own, received.active(), own.active()) || is_older_in(received, received.active(), own.active());
    return is_older ? own.active() : received.active();
}

}  // namespace

Keyring Keyring::generate(const Digest& cluster) {
    Keyring keyring;
    keyring.clusters_.push_back(cluster);
    keyring.active_ = keyring.add_key().value();
    return keyring;
}

const Keyring::Key* Keyring::find(const EncryptionKeyId& id) const {
    const auto found = std::ranges::find(keys_, id, &Key::id);
    return found == keys_.end() ? nullptr : &*found;
}

bool Keyring::is_retired(const EncryptionKeyId& id) const {
    return std::ranges::binary_search(retired_, id);
}

Result<void> Keyring::check_active() const {
    if (std::ranges::contains(distrusted_, active_)) {
        return fail(Errc::invalid_argument,
                    "the keyring's active key " + active_.hex() +
                        " is retired, so the keyring is an older copy; use the current copy, or run `loyal keyring "
                        "rotate`");
    }
    return {};
}

bool Keyring::covers(ByteView key) const {
    return std::ranges::any_of(prefixes_,
                               [&](const Bytes& prefix) { return text_of(key).starts_with(text_of(prefix)); });
}

bool Keyring::overlaps(ByteView begin, ByteView end) const {
    const auto precedes_end = [&](ByteView key) { return end.empty() || text_of(key) < text_of(end); };
    const auto starts_in_range = [&](const Bytes& prefix) {
        return text_of(begin) <= text_of(prefix) && precedes_end(prefix);
    };
    return (precedes_end(begin) && covers(begin)) || std::ranges::any_of(prefixes_, starts_in_range);
}

Result<void> Keyring::check_cluster(const Digest& cluster) const {
    if (clusters_.empty() || find(active_) == nullptr) {
        return fail(Errc::invalid_argument, "the keyring has no active key; create one with `loyal keyring new`");
    }
    if (clusters_.back() != cluster) {
        return fail(Errc::invalid_argument,
                    "the keyring belongs to cluster " + clusters_.back().short_hex() + ", but this is cluster " +
                        cluster.short_hex() +
                        "; use this cluster's keyring, or run `loyal keyring adopt` if it was restored from the other");
    }
    return {};
}

Result<void> Keyring::add_prefix(ByteView prefix) {
    if (prefix.size() > limits::tree_key_bytes_max) {
        return fail(Errc::invalid_argument, "the prefix has " + std::to_string(prefix.size()) +
                                                " bytes, but keys have at most " +
                                                std::to_string(limits::tree_key_bytes_max) + "; use a shorter one");
    }
    if (covers(prefix)) {
        return {};
    }
    std::vector<Bytes> prefixes = prefixes_;
    std::erase_if(prefixes, [&](const Bytes& longer) { return text_of(longer).starts_with(text_of(prefix)); });
    if (prefixes.size() == prefixes_max) {
        return fail(Errc::invalid_argument, "a keyring has at most " + std::to_string(prefixes_max) +
                                                " prefixes; add a shorter prefix that covers several of them");
    }
    prefixes.emplace_back(prefix.begin(), prefix.end());
    std::ranges::sort(prefixes, [](const Bytes& a, const Bytes& b) { return text_of(a) < text_of(b); });
    prefixes_ = std::move(prefixes);
    return {};
}

Result<EncryptionKeyId> Keyring::add_key() {
    const auto secret = std::make_shared<SecretBytes>(secret_bytes);
    fill_random(secret->span());
    return add_key(secret);
}

Result<EncryptionKeyId> Keyring::add_key(std::shared_ptr<const SecretBytes> secret) {
    LOYAL_ASSERT(secret && secret->size() == secret_bytes, "an encryption key has 32 bytes");
    const Digest digest = digest_of("value-key-id", {secret->data(), secret->size()});
    EncryptionKeyId id;
    std::copy_n(digest.bytes.begin(), id.bytes.size(), id.bytes.begin());
    if (find(id) != nullptr) {
        return id;
    }
    if (is_retired(id)) {
        return fail(Errc::invalid_argument,
                    "key " + id.hex() + " is retired; to read old values, use an archived copy of the keyring");
    }
    if (keys_.size() == keys_max) {
        return fail(Errc::invalid_argument, "a keyring has at most " + std::to_string(keys_max) +
                                                " keys; remove an old one with `loyal keyring retire`");
    }
    keys_.push_back({id, std::move(secret)});
    return id;
}

Result<void> Keyring::activate(const EncryptionKeyId& id) {
    if (find(id) == nullptr) {
        return unknown_encryption_key(id);
    }
    active_ = id;
    return {};
}

Result<void> Keyring::remove_key(const EncryptionKeyId& id) {
    if (find(id) == nullptr) {
        return unknown_encryption_key(id);
    }
    if (id == active_) {
        return fail(Errc::invalid_argument, "key " + id.hex() + " is the active key; run `loyal keyring rotate` first");
    }
    Keyring changed = *this;
    std::erase_if(changed.keys_, [&](const Key& key) { return key.id == id; });
    TRY(changed.add_retired(id));
    *this = std::move(changed);
    return {};
}

Result<void> Keyring::add_retired(const EncryptionKeyId& id) {
    if (find(id) != nullptr) {
        return fail(Errc::invalid_argument, "key " + id.hex() + " is still in the keyring; run `loyal keyring retire`");
    }
    if (is_retired(id)) {
        return {};
    }
    if (retired_.size() == retired_max) {
        return fail(Errc::invalid_argument, "a keyring has at most " + std::to_string(retired_max) +
                                                " retired keys; export the values, and import them with a new keyring");
    }
    retired_.insert(std::ranges::upper_bound(retired_, id), id);
    return {};
}

Result<void> Keyring::adopt(const Digest& cluster) {
    std::vector<Digest> clusters = clusters_;
    std::erase(clusters, cluster);
    if (clusters.size() == clusters_max) {
        return fail(Errc::invalid_argument, "a keyring has at most " + std::to_string(clusters_max) +
                                                " clusters; export the values, and import them with a new keyring");
    }
    clusters.push_back(cluster);
    clusters_ = std::move(clusters);
    return {};
}

Result<void> Keyring::merge(const Keyring& earlier) {
    const auto is_shared = [&](const EncryptionKeyId& id) { return is_known_to(earlier, id); };
    if (std::ranges::none_of(keys_, [&](const Key& key) { return is_shared(key.id); }) &&
        std::ranges::none_of(retired_, is_shared)) {
        return fail(
            Errc::conflict,
            "the two keyrings have no key in common; if the sender has retired the common keys, it must share with "
            "--with-retired; otherwise keep the keyrings in separate files");
    }
    Keyring merged = *this;
    merged.keys_.clear();
    merged.retired_ = earlier.retired_;
    // Keep the keys oldest first. The keys of `earlier` that precede every shared key are older than this copy's keys.
    for (const Key& key : earlier.keys_) {
        if (find(key.id) != nullptr) {
            break;
        }
        TRY(merged.add_key(key.secret));
    }
    for (const std::vector<Key>* some : {&std::as_const(keys_), &earlier.keys_}) {
        for (const Key& key : *some) {
            if (!earlier.is_retired(key.id)) {
                TRY(merged.add_key(key.secret));
            }
        }
    }
    merged.active_ = active_after_merge(*this, earlier);
    for (const Bytes& prefix : earlier.prefixes_) {
        TRY(merged.add_prefix(prefix));
    }
    // The earlier copy may already have been moved to a restored cluster that this one does not know.
    merged.clusters_ = earlier.clusters_;
    for (const Digest& each : clusters_) {
        if (!std::ranges::contains(earlier.clusters_, each)) {
            TRY(merged.adopt(each));
        }
    }
    *this = std::move(merged);
    return {};
}

}  // namespace loyal::crypto
