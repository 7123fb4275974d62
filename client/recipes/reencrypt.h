// Rewrites the values under a keyring's prefixes with its active key, for example after a key rotation.
//
// Each value is replaced by a transaction that checks the key's revision, so a concurrent write is never lost. The key
// keeps its lease, and gets a new revision that watches report. The history keeps the old ciphertext until it is
// compacted. It is safe to interrupt a run and to repeat it. It skips the keys that a prefix rule protects.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "client/recipes/answer.h"
#include "crypto/keyring.h"

namespace loyal::client {

struct ReencryptOptions {
    // If true, plaintext values under the prefixes are encrypted too. Readers then accept them, although any client
    // with write permission could have written them.
    bool plaintext = false;
    bool dry_run = false;  // If true, the values are only counted.
    // Called after each rewritten value with their number so far, which a failed run does not otherwise report.
    std::function<void(std::uint64_t)> on_progress = {};
};

struct ReencryptReport {
    std::uint64_t rewritten = 0;
    // The number of values under each key after the run, including those that the keyring cannot decrypt.
    std::map<crypto::EncryptionKeyId, std::uint64_t> values_by_key;
    // Values that still need to be rewritten, because this is a dry run or other clients kept changing them.
    std::uint64_t outdated = 0;
    std::uint64_t unreadable = 0;  // Values that cannot be decrypted or encrypted, and were left unchanged.
    std::string first_unreadable;  // The error message for the first of them.
    // The keys that a prefix rule kept from being rewritten. A dry run counts them as outdated instead.
    std::vector<Bytes> protected_keys = {};
};

// Blocks until all values have been visited. `call` applies to each request.
[[nodiscard]] Answer<ReencryptReport> reencrypt(Client& client, const crypto::Keyring& keyring,
                                                const ReencryptOptions& options = {}, CallOptions call = {});

}  // namespace loyal::client
