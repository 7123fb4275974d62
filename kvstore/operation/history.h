// The key history: every change to a key, in revision order, together with the key's previous version. Watches read
// their events from the history. A read at an older revision starts at the key's current record and follows the history
// backwards (kvstore/state/key_reader.h).
//
// The history is stored in the table `history`, which is covered by the state's Merkle root. Each record is up to about
// 16 KiB and holds consecutive changes from one block. Its key is the position of its first change (revision u64
// big-endian | part u32 big-endian), where `part` numbers the changes within one revision. Its content begins with the
// block's hybrid logical timestamp (`hlc`):
//   hlc u64 | (revision u64 | part u32 | flags u8 | key u16+bytes | [new: created u64 | version u64 | lease u64 |
//              value u32+bytes] | [previous: revision u64 | part u32 | created u64 | version u64 | hlc u64 | lease u64
//              | value u32+bytes] | [author u8+bytes])*
// The fields in parentheses repeat once per change, and `flags` determines which fields in brackets are present. `new`
// is the key after the change, `previous` is the key before it, and `author` is the client that made it. Flags:
//    1  the change deleted the key, so `new` is absent
//    2  `previous` is present (version 0 means that the key had been deleted, and the history still shows that)
//    4  the key had a previous version, but it was not kept (feature version 0 only)
//    8  the previous value is large and is stored in a separate record, whose key is this record's key followed by the
//       byte 1; such a change is always the first in its record
//   16  `author` is present
//
// After a compaction, the compacted changes are deleted one history record at a time. Deleting them loses no current
// data, because each key's current value is in the `keys` table. The history is needed only for earlier revisions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/types.h"
#include "kvstore/operation/outcome.h"

namespace loyal::crypto {
class CanonicalReader;
class CanonicalWriter;
}  // namespace loyal::crypto

namespace loyal::kvstore {

// The position of a change in the history. All changes made by one operation or transaction share its revision and are
// numbered by `part`: 0, 1, 2, ...
struct ChangeId {
    Revision revision;
    std::uint32_t part = 0;
    friend auto operator<=>(const ChangeId&, const ChangeId&) = default;
};

// A key's metadata as of one change, without its value. `id` is the position of that change in the history, and
// `created` is the revision that created the key.
struct KeyVersion {
    ChangeId id;
    Revision created;
    std::uint64_t version = 0;  // Number of changes since the key was created, or 0 if this change deleted the key.
    consensus::Hlc timestamp;
    LeaseId lease;
    friend bool operator==(const KeyVersion&, const KeyVersion&) = default;
};
// A version of a key with a non-owning view of its value. The value points into the in-memory write buffer (overlay) or
// into the store transaction that it was read from.
struct KeyView : KeyVersion {
    ByteView value;
    [[nodiscard]] bool deleted() const { return version == 0; }
};
// A version of a key that owns a copy of its value.
struct KeyRecord : KeyVersion {
    Bytes value;
    [[nodiscard]] KeyView view() const { return {static_cast<const KeyVersion&>(*this), value}; }
    friend bool operator==(const KeyRecord&, const KeyRecord&) = default;
};

// Encodes a KeyVersion in the layout shared by the `keys` and `history` tables. The caller appends the value, which the
// two tables encode differently.
void write_version(crypto::CanonicalWriter& out, const KeyVersion& version);
[[nodiscard]] KeyVersion read_version(crypto::CanonicalReader& in);

struct Change {
    Bytes key;
    KeyRecord now;  // The key after the change. Its version is 0 if the change deleted the key.
    // The key before the change. Nullopt if the key did not exist, or if its previous version was not kept, in which
    // case `previous_dropped` is true. Only feature version 0 drops previous versions, when a block overwrites too much
    // data.
    std::optional<KeyRecord> previous;
    bool previous_dropped = false;
    // The name of the client that signed the operation. Empty if the change was caused by a lease expiry or was made
    // before cluster feature version 4.
    std::string author{};
    std::string organization{};  // The author's organization, if the version's seal has one (seal.h).

    [[nodiscard]] std::string_view key_text() const { return text_of(key); }
    [[nodiscard]] std::string_view value_text() const { return text_of(now.value); }
    friend bool operator==(const Change&, const Change&) = default;
};
// Returns a copy of `change` whose value and previous value are empty.
[[nodiscard]] Change without_values(const Change& change);
// A Change that points into the stored history record instead of copying it. It is valid as long as that record is.
struct ChangeView {
    ByteView key;
    KeyView now;
    std::optional<KeyView> previous;
    bool previous_dropped = false;
    // True if the key's previous value is so large that it is stored in a separate history record. `previous` then
    // lacks the value.
    bool previous_apart = false;
    ByteView author{};  // Includes the seal.
};
[[nodiscard]] Change to_change(const ChangeView& view);

[[nodiscard]] Bytes history_key(const ChangeId& first);
[[nodiscard]] Bytes previous_value_key(const ChangeId& first);
// A parsed key of the `history` table. A record normally holds several consecutive changes, and `first` is the position
// of the first one. If `apart` is true, the record instead holds only the large value that the change at `first`
// overwrote or deleted.
struct HistoryKey {
    ChangeId first;
    bool apart = false;
};
[[nodiscard]] Result<HistoryKey> parse_history_key(ByteView key);
[[nodiscard]] Bytes encode_history_head(consensus::Hlc timestamp);
// Returns an upper bound on the number of bytes that the change occupies in a history record.
[[nodiscard]] std::size_t change_bytes_max(const ChangeView& change);
void append_change(Bytes& content, const ChangeView& change);
// These two decoders fail with Errc::corrupted if the history record is malformed.
[[nodiscard]] Result<consensus::Hlc> decode_history_time(ByteView content);
[[nodiscard]] Result<std::vector<ChangeView>> decode_history(ByteView content);

// A request for one page of the changes that a watch has not seen yet. It selects the changes that come later in the
// history than the position `after`, and that affect the keys given by `begin` and `end`.
struct ChangeQuery {
    ChangeId after;
    Bytes begin;
    // Determines which keys are selected:
    // - If it is nullopt, only the key `begin`.
    // - If it is an empty string, all keys from `begin` on.
    // - Otherwise, the keys from `begin` up to but not including `end`.
    std::optional<Bytes> end;
    std::size_t changes_max = 1000;
    // Limit on the total size of keys and values in a page. The first change is returned even if it is larger.
    std::size_t bytes_max = 1U << 20;
    std::size_t records_max = 256;  // Maximum number of history records to scan for one page.
    bool keys_only = false;  // True if the caller removes the values, so that the client needs no permission for them.
};
// The response to a ChangeQuery.
struct ChangePage {
    std::vector<Change> changes;  // The matching changes, in revision order.
    // The history position at which the scan stopped, from which the next query should continue. The page holds every
    // matching change after ChangeQuery::after, up to and including this position.
    ChangeId upto;
    // True if the scan stopped at one of the query's limits; false if it reached the newest change.
    bool more = false;
    // Set only if the query starts at a revision that is not available, for example because it has been compacted. It
    // is then the oldest revision that the caller can continue after, and the page has no changes.
    std::optional<Revision> compacted;
};

}  // namespace loyal::kvstore
