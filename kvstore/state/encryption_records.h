// EncryptionRecords holds the prefixes that are recorded as encrypted (protocol rule G26). Each is an upkeep record, so
// that no client sees it among the keys:
//
//   prefix -> has several writers u8 | the only party that has written so far, u8+bytes
#pragma once

#include <map>
#include <string>
#include <utility>

#include "consensus/governance.h"
#include "kvstore/operation/encrypted_prefixes.h"
#include "kvstore/state/stored_records.h"

namespace loyal::kvstore {

class StateWriter;

class EncryptionRecords {
 public:
    [[nodiscard]] static Result<EncryptionRecords> load(StoredRecords& stored);

    [[nodiscard]] const EncryptedPrefixes& list() const { return list_; }
    // Returns false if the change would have no effect: the prefix is already covered, or has no record to remove.
    [[nodiscard]] bool is_changed_by(const PrefixEncryption& change) const;
    // Returns how much of encrypted_list_bytes_max would be used after recording `prefix`. If `owner` is given, only
    // the prefixes of that organization count.
    [[nodiscard]] std::size_t bytes_with(const Bytes& prefix, const consensus::Organization* owner = nullptr) const;
    // Returns true if list() has changed since the last call.
    [[nodiscard]] bool take_change() { return std::exchange(has_changed_, false); }

    // A new prefix replaces the longer ones that start with it. The caller must have checked is_changed_by() and the
    // limits.
    void apply(StateWriter& writer, const PrefixEncryption& change);
    // Counts `client` as a writer of the recorded prefix of `key`, if there is one.
    void note_write(StateWriter& writer, ByteView key, const ClientRecord& client);
    // Counts every client that may write below the recorded `prefix` as one of its writers.
    void assume_writes(StateWriter& writer, const Bytes& prefix);

 private:
    [[nodiscard]] EncryptedPrefixes::iterator position_of(const Bytes& prefix);
    void add_writer(StateWriter& writer, EncryptedPrefix& entry, const ClientRecord& client);
    void store(StateWriter& writer, const EncryptedPrefix& entry) const;

    EncryptedPrefixes list_;
    std::map<Bytes, std::string> writers_;  // For each prefix, its first party, or an empty string.
    bool has_changed_ = false;
};

}  // namespace loyal::kvstore
