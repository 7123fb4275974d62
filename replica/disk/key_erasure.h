// Erases a replica's private key once it is removed from the cluster or rotated (protocol rule G10). A key file may be
// a symbolic link, in which case the secret in its target is erased. It may also be read-only, like a Kubernetes
// Secret; the error then tells the operator what to do.
#pragma once

#include <filesystem>
#include <span>

#include "base/result.h"
#include "crypto/signature.h"

namespace loyal::replica {

// Returns the path of the key that replaces `key` in a key rotation.
[[nodiscard]] std::filesystem::path next_key_path(const std::filesystem::path& key);

// Overwrites the key file with a note. Never overwrites a file that holds none of `old_keys`.
[[nodiscard]] Result<void> erase_key(const std::filesystem::path& key, std::span<const crypto::PublicKey> old_keys);
// True if the file holds the note that erase_key() writes.
[[nodiscard]] bool is_erased_key(const std::filesystem::path& key);

// Renames next_key_path(key) to `key`, and then erases the old secret. Changes nothing if `key` holds a key that is not
// one of `old_keys`.
[[nodiscard]] Result<void> replace_key_by_next(const std::filesystem::path& key,
                                               std::span<const crypto::PublicKey> old_keys);

}  // namespace loyal::replica
