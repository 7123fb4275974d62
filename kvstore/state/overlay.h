// Overlay is an in-memory write buffer, like a memtable. It holds changes that have been executed but not yet written
// to the state database (docs/internals/architecture.md). It consists of up to two batches of changes, called
// generations. The executor modifies the active generation. The frozen generation, if there is one, is immutable, and
// another thread writes it to the store in one transaction. A generation is frozen only between blocks, so the store
// always holds the complete state at some height.
//
// Only the executor thread may use the overlay, except that the writer thread may read the frozen generation.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>

#include "base/bytes.h"
#include "consensus/checkpoint_grid.h"
#include "kvstore/state/changed_records.h"
#include "kvstore/state/erasure.h"
#include "kvstore/store/empty_spans.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tables/sessions.h"
#include "kvstore/tree/key_tally.h"
#include "kvstore/tree/segments.h"

namespace loyal::kvstore {

struct Generation {
    // The changed records, one set per table. Changed sessions and metadata are not included; they are kept separately
    // in decoded form.
    std::array<ChangedRecords, rooted_tables.size()> tables;
    std::map<SessionKey, std::optional<ExecutedWindow>> sessions;
    // The state's metadata after the last block in this batch of changes. Set when the batch is frozen for writing.
    StateMeta meta;
    std::uint8_t feature_version = 0;  // The cluster feature version of that block.
    std::size_t bytes = 0;             // Estimated memory usage.

    // ---- Members that only state format 3 uses
    VersionBuffer versions;
    std::vector<ChangeId> released;  // The versions that the state has stopped referring to.
    KeyTally created, deleted;       // One entry for each creation and each deletion of a key.

    [[nodiscard]] const ChangedRecords& table(StateTable id) const { return tables[static_cast<std::size_t>(id) - 1]; }
    [[nodiscard]] ChangedRecords& table(StateTable id) { return tables[static_cast<std::size_t>(id) - 1]; }
};

// Returns true if the state after this block stays readable as a checkpoint or a snapshot, so that a generation must
// end with the block.
[[nodiscard]] inline bool is_kept_state(const consensus::CheckpointGrid& grid, const StateMeta& meta) {
    return grid.any() && (grid.has(meta.height) || meta.snapshot == meta.hlc || is_extra_checkpoint(meta, grid));
}

class Overlay {
 public:
    [[nodiscard]] const Generation& active() const { return active_; }
    [[nodiscard]] const Generation* frozen() const { return frozen_.get(); }
    [[nodiscard]] std::size_t bytes() const { return active_.bytes + (frozen_ ? frozen_->bytes : 0); }
    // Returns an encoded version, or nullopt if neither generation holds it.
    [[nodiscard]] std::optional<ByteView> find_version(const ChangeId& id) const;
    // Returns the cache of key ranges that scans have found to be empty in a table. These ranges are empty both in this
    // write buffer and in the store.
    [[nodiscard]] EmptySpans& empty_spans(StateTable id) const {
        return empty_spans_[static_cast<std::size_t>(id) - 1];
    }
    // Returns the cache of key ranges in which StateView::walk_keys() has found nothing to visit.
    [[nodiscard]] EmptySpans& keyless_spans() const { return keyless_spans_; }

    // ---- Methods that modify the writable part of the buffer (the active generation)
    void put(StateTable table, ByteView key, Bytes content);
    void erase(StateTable table, ByteView key);
    VersionRef add_version(const Version& version);
    void release_version(const ChangeId& id);
    // Counts the creation or the deletion of a key whose record has just been put.
    void count_key(ByteView key, bool is_created);
    // Returns the client session if it is in the writable part of the buffer (the active generation), and null
    // otherwise.
    [[nodiscard]] ExecutedWindow* active_session(const SessionKey& key);
    ExecutedWindow& put_session(const SessionKey& key, ExecutedWindow session);
    void erase_session(const SessionKey& key);
    // Updates the buffer's estimate of its memory use after a client session in it has changed. `before` and `after`
    // are the old and new number of outcomes that the session caches for retries.
    void count_session_change(std::size_t before, std::size_t after);

    // Makes the current batch of changes (the active generation) immutable so that it can be written to disk, and
    // starts an empty one. Asserts that no other batch is still frozen.
    void freeze(StateMeta meta, std::uint8_t feature_version);
    void drop_frozen();
    // Undoes freeze(): merges the immutable batch of changes (the frozen generation) back into the writable one. No
    // other thread may still be reading the frozen batch.
    void thaw();

 private:
    Generation active_;
    std::unique_ptr<Generation> frozen_;
    mutable std::array<EmptySpans, rooted_tables.size()> empty_spans_;
    mutable EmptySpans keyless_spans_;
};

}  // namespace loyal::kvstore
