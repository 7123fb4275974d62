// The prefixes that the cluster records as encrypted (protocol rule G26). Clients and replicas both refuse an operation
// that carries a plaintext value for a key below one of them. The functions are pure.
//
//   list = (prefix u8+bytes | has several writers u8)*, in ascending order
#pragma once

#include <vector>

#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

inline constexpr std::size_t encrypted_prefix_bytes_max = 128;
// Replicas send the whole list to every client, so its size is limited. A prefix counts with its size and the overhead.
inline constexpr std::size_t encrypted_list_bytes_max = 32U << 10U, encrypted_prefix_overhead_bytes = 16;

struct EncryptedPrefix {
    Bytes prefix;
    // True once two parties have written below the prefix. A party is an organization, or a client that has none.
    // Operators do not count.
    bool has_several_writers = false;
    friend bool operator==(const EncryptedPrefix&, const EncryptedPrefix&) = default;
};
using EncryptedPrefixes = std::vector<EncryptedPrefix>;  // In ascending order. None starts with another.

[[nodiscard]] Bytes encode_encrypted_prefixes(const EncryptedPrefixes& list);
[[nodiscard]] Result<EncryptedPrefixes> decode_encrypted_prefixes(ByteView bytes);

// Returns the prefix with which `key` starts, or null.
[[nodiscard]] const EncryptedPrefix* encrypted_prefix_of(const EncryptedPrefixes& list, ByteView key);
// Returns a prefix below which the operation would store or compare a plaintext value, or null. Both branches of a
// transaction count, because the replicas receive both.
[[nodiscard]] const EncryptedPrefix* exposed_by(const EncryptedPrefixes& list, const Operation& operation);

}  // namespace loyal::kvstore
