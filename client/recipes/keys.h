// Blocking helpers that put, get and delete keys, with keys and values given as strings.
#pragma once

#include <optional>
#include <string_view>

#include "client/recipes/answer.h"

namespace loyal::client {

// Writes the key and returns the revision of the write.
[[nodiscard]] Answer<kvstore::Revision> put_key(Client& client, std::string_view key, std::string_view value,
                                                const CallOptions& call = {});
// Reads the key linearizably. Returns nullopt if the key does not exist.
[[nodiscard]] Answer<std::optional<kvstore::Item>> get_key(Client& client, std::string_view key,
                                                           const CallOptions& call = {});
// Deletes the key. Returns false if the key did not exist.
[[nodiscard]] Answer<bool> delete_key(Client& client, std::string_view key, const CallOptions& call = {});
// Deletes all keys that start with `prefix`, which must not be empty, and returns their number. The delete is atomic if
// it fits into one operation, and otherwise runs in parts (docs/reference/limits.md).
[[nodiscard]] Answer<std::uint64_t> delete_prefix(Client& client, std::string_view prefix,
                                                  const CallOptions& call = {});

// Returns the range of all keys that start with `prefix`.
[[nodiscard]] kvstore::Range with_prefix(std::string_view prefix);

}  // namespace loyal::client
