// A seal records under which prefix rules a version of a key was written, and for whom (protocol rule G23). It follows
// the author's name in the version, so state proofs, transfers and backups carry it for as long as the version exists.
// Only state format 3 has seals, from cluster feature version 7 on. The functions are pure.
//
//   author = name | [0x00 | flags u8 | organization u8+bytes | [client ID 16] | [approvers u8+(name u8+bytes)*]]
//
// The client ID is present with `creator_only` or `system`, and the approvers with `approved`.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"
#include "consensus/types.h"

namespace loyal::kvstore {

// The first three flags are also the kinds of a PrefixRule.
inline constexpr std::uint8_t seal_write_once = 1, seal_creator_only = 2, seal_approved = 4;
inline constexpr std::uint8_t seal_erased = 8;   // The version is the permanent tombstone of a write-once record.
inline constexpr std::uint8_t seal_system = 16;  // The replicas maintain the key (system_keys.h).

// The space for the approvers' names and their length bytes. It keeps an author within 255 bytes.
inline constexpr std::size_t sealed_approvers_bytes_max = 120;

struct Seal {
    std::uint8_t flags = 0;
    std::string organization = {};  // The author's organization. Empty if it has none.
    consensus::ClientId client = {};
    std::vector<std::string> approvers = {};
    [[nodiscard]] bool has(std::uint8_t flag) const { return (flags & flag) != 0; }
    friend bool operator==(const Seal&, const Seal&) = default;
};

// Appends the name, and the seal unless it has neither a flag nor an organization.
void append_author(Bytes& out, std::string_view name, const Seal& seal);
[[nodiscard]] std::string_view author_name(ByteView author);
// Returns an empty seal if `author` has none, or a malformed one, such as one with an unknown flag.
[[nodiscard]] Seal seal_in(ByteView author);
// Returns the names of the rules among `flags`, such as "write-once, approved".
[[nodiscard]] std::string rule_names(std::uint8_t flags);

}  // namespace loyal::kvstore
