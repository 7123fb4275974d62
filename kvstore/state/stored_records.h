// StoredRecords is the port through which execution reads the records that have been flushed to the store. Each state
// format implements it (state_engine.h). An object serves one block or one read, and holds a read transaction from its
// first access onward.
//
// Corruption never hides a record: a read fails with Errc::corrupted instead. The class is not thread-safe.
#pragma once

#include <memory>
#include <optional>

#include "crypto/canonical.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tables/upkeep_records.h"

namespace loyal::kvstore {

// Iterates over the records of one table.
class RecordCursor {
 public:
    virtual ~RecordCursor() = default;
    // Returns the current key, which is valid until the cursor moves. It is empty at the end, which no key is.
    [[nodiscard]] virtual ByteView key() const = 0;
    [[nodiscard]] virtual ByteView content() const = 0;
    [[nodiscard]] virtual Result<void> advance() = 0;
    // Moves to where a new scan at `from` would start, which must be ahead of the cursor. `from` must not be empty.
    [[nodiscard]] virtual Result<void> skip_to(ByteView from) = 0;
};

class StoredRecords {
 public:
    virtual ~StoredRecords() = default;

    // Returns the state's metadata, or nullopt if nothing has been flushed yet. Fails with Errc::unavailable if a state
    // transfer or a restore into the store is incomplete.
    [[nodiscard]] virtual Result<std::optional<StateMeta>> meta() = 0;
    // Contents, from here or from a cursor, are valid as long as this object.
    [[nodiscard]] virtual Result<std::optional<ByteView>> find(StateTable table, ByteView key) = 0;
    // Returns a forward cursor at the first key >= `from`, or a reverse cursor at the last key < `from`. A reverse
    // cursor starts at the table's last key if `from` is empty.
    [[nodiscard]] virtual Result<std::unique_ptr<RecordCursor>> scan(StateTable table, ByteView from, bool reverse) = 0;
    // Like scan() of the table `keys`, but leaves out the records for which KeyLayout::is_skippable() is true.
    [[nodiscard]] virtual Result<std::unique_ptr<RecordCursor>> scan_keys(ByteView from, bool reverse) {
        return scan(StateTable::keys, from, reverse);
    }
};

// Calls `read` with the name and a reader of the content of each upkeep record of one kind.
template <class Read>
[[nodiscard]] Result<void> read_upkeep_records(StoredRecords& stored, Upkeep kind, const Read& read) {
    const Bytes prefix = upkeep_key(kind);
    for (const auto cursor = TRY(stored.scan(StateTable::lease_items, prefix, false));
         text_of(cursor->key()).starts_with(text_of(prefix));) {
        crypto::CanonicalReader in(cursor->content());
        read(cursor->key().subspan(prefix.size()), in);
        if (!in.finish()) {
            return fail(Errc::corrupted, "an upkeep record in the table lease_items is malformed");
        }
        TRY(cursor->advance());
    }
    return {};
}

}  // namespace loyal::kvstore
