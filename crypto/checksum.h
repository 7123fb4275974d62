// Record checksums. Every record on disk ends with an XXH3-128 checksum of its content, seeded with its table name and
// key (docs/internals/storage.md). The checksum detects bit rot, and records stored under the wrong key or table. It
// does not protect against an attacker who can write to the disk, so it needs no secret key and no constant-time
// comparison.
//
// Records that release 0.1.0 stored end with a BLAKE2b-128 checksum instead, which verify_checksum() also accepts. The
// functions are thread-safe.
#pragma once

#include <array>
#include <string_view>

#include "base/bytes.h"
#include "base/result.h"

namespace loyal::crypto {

inline constexpr std::size_t checksum_bytes = 16;
using Checksum = std::array<std::uint8_t, checksum_bytes>;

// Returns the checksum of a record whose content is `first` followed by `second`.
[[nodiscard]] Checksum checksum_of(std::string_view table, ByteView key, ByteView first, ByteView second);

// Returns `content` followed by its checksum.
[[nodiscard]] Bytes with_checksum(std::string_view table, ByteView key, ByteView content);
// Appends the checksum to `content` in place.
void append_checksum(std::string_view table, ByteView key, Bytes& content);

// Verifies a record's checksum, and returns its content as a view into `stored`. On a mismatch, returns Errc::corrupted
// with a message that names the table and the key.
[[nodiscard]] Result<ByteView> verify_checksum(std::string_view table, ByteView key, ByteView stored);

}  // namespace loyal::crypto
