// The replicated records of state format 3 that format 2 does not have: versions, and the entries of the tables `keys`
// and `history` that refer to them (docs/internals/storage.md). The codecs are pure, and decoders fail with
// Errc::corrupted on malformed input.
#pragma once

#include <optional>
#include <vector>

#include "base/result.h"
#include "crypto/digest.h"
#include "kvstore/operation/history.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

// Returns the key under which the tree holds a record: its table's number, followed by its key in that table.
[[nodiscard]] Bytes tree_key(StateTable table, ByteView key);

// One change of one key. It is the only record that holds the value.
struct Version {
    ByteView key;
    KeyView now;
    std::optional<ChangeId> previous;  // The key's preceding version, which can be a tombstone.
    ByteView author;
};
[[nodiscard]] std::size_t version_bytes(const Version& version);
void append_version(Bytes& out, const Version& version);
[[nodiscard]] Result<Version> decode_version(ByteView encoded);
// `encoded` must be a well-formed version.
[[nodiscard]] crypto::Digest version_digest(ByteView encoded);

struct VersionRef {
    ChangeId id;
    crypto::Digest digest;
};

// The content of a record of the table `keys`.
struct KeyEntry {
    VersionRef version;
    bool exists = false;  // False if the version is a tombstone.
};
[[nodiscard]] Bytes encode_key_entry(const KeyEntry& entry);
[[nodiscard]] Result<KeyEntry> decode_key_entry(ByteView content);

// Returns the digest by which a leaf commits to one of its entries. For a user's key, it is the version's digest.
[[nodiscard]] crypto::Digest entry_digest(ByteView tree_key, ByteView content);
// Returns true if a leaf's entry is a user's key that exists.
[[nodiscard]] bool is_existing_key(ByteView tree_key, ByteView content);

// One change in a record of the table `history`. Such a record begins with its block's timestamp, as in format 2.
struct HistoryEntry {
    enum class Kind : std::uint8_t { created = 1, updated = 2, deleted = 3 };
    Kind kind = Kind::created;
    ChangeId id;  // The version's digest is in the key's entry, or in the history entry of the key's next change.
    std::optional<VersionRef> previous;
    std::uint32_t previous_bytes = 0;  // The size of the previous key and value, which the history keeps on disk.
};
// `previous_digest` is ignored if the version has no predecessor.
[[nodiscard]] HistoryEntry history_entry_of(const Version& version, std::size_t previous_value_bytes,
                                            const crypto::Digest& previous_digest);
[[nodiscard]] Result<std::vector<HistoryEntry>> decode_history_entries(ByteView content);

// Collects consecutive changes of one block into a record of the table `history`.
class HistoryGroup {
 public:
    // Returns true if the record must end with this change.
    [[nodiscard]] bool add(consensus::Hlc timestamp, const HistoryEntry& entry, std::size_t version_bytes);
    [[nodiscard]] bool empty() const { return entries_ == 0; }
    struct Record {
        Bytes key, content;
    };
    // Returns the record, and starts the next one.
    [[nodiscard]] Record take();

 private:
    std::size_t entries_ = 0, versions_bytes_ = 0;
    ChangeId first_;
    Bytes content_;
};

// Appends the versions for which a record holds the digest. Each version of a state belongs to exactly one record.
[[nodiscard]] Result<void> append_versions_of(ByteView tree_key, ByteView content, std::vector<VersionRef>& versions);

}  // namespace loyal::kvstore
