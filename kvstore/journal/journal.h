// The records of a journal, which is a permanent, hash-chained list of the changes below a prefix (protocol rule G25).
// They are system keys (system_keys.h), so readers must skip every version without seal_system. The functions are pure.
//
//   list  = prefixes u16+(prefix u8+bytes)*
//   copy  = entry u16+bytes | [salt 32 | value]
//   entry = kind u8 | number u64 | previous 32 | revision u64 | hlc u64 | prefix u8+bytes | author | client ID 16 |
//           proposer | approvers u8+(name u8+bytes)* | fields
//   1 put       key u16+bytes | version u64 | rules u8 | commitment 32
//   2 deletion  key u16+bytes
//   3 erasure   key u16+bytes | erased through u64
//   4 rule      rules u8 | approvals u8 | parties u8+(name u8+bytes)*
// The author and the proposer are each: name u8+bytes | organization u8+bytes.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/limits.h"
#include "base/result.h"
#include "crypto/digest.h"
#include "kvstore/operation/outcome.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::kvstore {

inline constexpr std::size_t journals_max = 1'024;
// These limits keep a copy within the limits of an ordinary key.
inline constexpr std::size_t journaled_key_bytes_max = 4'000;
inline constexpr std::size_t journaled_value_bytes_max = limits::value_bytes_max - (8U << 10U);
// The erasures in one step of a proposal stop after this many copies or bytes.
inline constexpr std::size_t journal_erasure_copies_max = 500, journal_erasure_bytes_max = 4U << 20U;

struct JournalEntry {
    enum class Kind : std::uint8_t { put = 1, deletion = 2, erasure = 3, rule = 4 };
    Kind kind = Kind::put;
    std::uint64_t number = 0;      // Counts from 1 without gaps.
    crypto::Digest previous = {};  // The hash of the preceding entry, or zeros.
    Revision revision = {};
    consensus::Hlc time = {};
    Bytes prefix = {};
    // The client whose request made the change. For a proposal, it gave the last approval.
    std::string author = {}, organization = {};
    consensus::ClientId client = {};
    // These three are empty unless a proposal made the change.
    std::string proposer = {}, proposer_organization = {};
    std::vector<std::string> approvers = {};

    Bytes key = {};                  // Empty for a rule.
    std::uint64_t version = 0;       // The key's version after a put, which is 1 if the put created it.
    std::uint8_t rules = 0;          // PrefixRule::kinds, for a put or a rule. It is 0 once the rule is removed.
    crypto::Digest commitment = {};  // The journal_commitment() of a put.
    // After an erasure, the key's copies up to this number have no value. It equals `number` if none is left.
    std::uint64_t erased_through = 0;
    std::uint8_t approvals = 0;  // This and `parties` are those of a rule.
    std::vector<std::string> parties = {};

    friend bool operator==(const JournalEntry&, const JournalEntry&) = default;
};
// Returns "put", "del", "erase" or "rule".
[[nodiscard]] const char* journal_change_name(const JournalEntry& entry);
[[nodiscard]] Bytes encode_journal_entry(const JournalEntry& entry);
// All decoders fail with Errc::corrupted.
[[nodiscard]] Result<JournalEntry> decode_journal_entry(ByteView encoded);
[[nodiscard]] crypto::Digest journal_entry_hash(ByteView encoded);

struct SaltedValue {
    crypto::Digest salt;
    ByteView value;
};
[[nodiscard]] crypto::Digest journal_commitment(const SaltedValue& salted);

// The views point into the decoder's input.
struct JournalCopy {
    JournalEntry entry;
    ByteView encoded_entry;
    std::optional<SaltedValue> kept;  // Present for a put that has not been erased.
};
[[nodiscard]] Bytes encode_journal_copy(ByteView encoded_entry, const std::optional<SaltedValue>& kept);
// Also checks the value against the entry's commitment.
[[nodiscard]] Result<JournalCopy> decode_journal_copy(ByteView encoded);

// A prefix must have no `!` and no zero byte, and a key no zero byte, because those end them in the keys below.
[[nodiscard]] bool is_journal_prefix(ByteView prefix);
[[nodiscard]] bool fits_journal(ByteView key);
[[nodiscard]] Bytes journal_entries_prefix(ByteView prefix);
[[nodiscard]] Bytes journal_entry_key(ByteView prefix, std::uint64_t number);
[[nodiscard]] Bytes journal_copies_prefix(ByteView key);
[[nodiscard]] Bytes journal_copy_key(ByteView key, std::uint64_t number);

// Returns what the journal adds to the storage quota for a put. A put that creates its key also pays for the deletion.
[[nodiscard]] std::uint64_t journal_charge(ByteView key, std::size_t value_bytes, bool creates);

struct JournalList {
    std::vector<Bytes> prefixes;  // Sorted. None overlaps another.

    // These two return the prefix of a journal, or null.
    [[nodiscard]] const Bytes* covering(ByteView key) const;
    [[nodiscard]] const Bytes* overlapping(ByteView prefix) const;
    // Does nothing if the prefix overlaps a listed one.
    void add(ByteView prefix);
};
[[nodiscard]] Bytes encode_journal_list(const JournalList& list);
[[nodiscard]] Result<JournalList> decode_journal_list(ByteView encoded);

}  // namespace loyal::kvstore
