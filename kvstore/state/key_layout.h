// KeyLayout and ChangeRecorder are the ports through which execution reads and writes the tables `keys` and `history`,
// whose contents differ between the state formats (state_engine.h). In every format, a history record holds consecutive
// changes of one block, begins with the block's timestamp, and has the key history_key(its first change).
//
// Both classes work on one StateView and charge their reads to its work meter. An error is a storage failure, or an
// interruption by that meter.
#pragma once

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "kvstore/operation/history.h"
#include "kvstore/state/overlay.h"

namespace loyal::kvstore {

class StateView;
struct StoredVersion;

// The number of history records that any block may delete.
inline constexpr std::size_t deleted_history_records = 512;

// What compaction must know about a history record.
struct HistorySummary {
    ChangeId last;
    consensus::Hlc timestamp;
    std::uint64_t bytes = 0;                                 // The record's share of StateMeta::history_bytes.
    std::vector<std::pair<Bytes, ChangeId>> deletions = {};  // The keys that it deleted, in order.
    std::vector<ChangeId> releases = {};                     // The versions to release when the record is deleted.
};

// Writes the changes of one block to the overlay, and counts them in StateMeta::history_bytes.
class ChangeRecorder {
 public:
    virtual ~ChangeRecorder() = default;
    // Updates the key and appends the change to the history. `replaced` is the content of the key's record before the
    // change, if it had one. Views of that content are invalid afterwards.
    [[nodiscard]] virtual Result<void> record(const ChangeView& change, std::optional<ByteView> replaced) = 0;
    // Ends the current history record, so that reads can see its changes.
    virtual void flush() = 0;
    // Reports that neither the table `keys` nor the history refers to this version any more.
    virtual void release(const ChangeId& id) = 0;
    // Returns how many history records compaction may delete at the end of this block.
    [[nodiscard]] virtual std::size_t deletable_records() const = 0;
};

class KeyLayout {
 public:
    virtual ~KeyLayout() = default;

    // Returns the version that a record of the table `keys` stands for. It can be a tombstone.
    [[nodiscard]] virtual Result<KeyView> version_in(ByteView key_record) = 0;
    // Returns the encoding and the digest of the version `id`, which this layout has read last, and charges no work.
    // Only format 3 stores versions.
    [[nodiscard]] virtual Result<StoredVersion> stored_version(const ChangeId& id);
    // Returns true if a record of the table `keys` is a tombstone, and the format can skip tombstones without reading
    // them (StateView::walk_keys).
    [[nodiscard]] virtual bool is_skippable(ByteView /*key_record*/) const { return false; }
    // Returns a change together with the key's previous version. The result is valid until the next call. Fails with
    // Errc::corrupted if the history lacks the change.
    [[nodiscard]] virtual Result<ChangeView> change(const ChangeId& id) = 0;
    // Returns the changes in a history record. Their previous versions are complete only after fill_previous().
    [[nodiscard]] virtual Result<std::vector<ChangeView>> changes_in(ByteView history_record) = 0;
    [[nodiscard]] virtual Result<void> fill_previous(ChangeView& change) = 0;
    [[nodiscard]] virtual Result<HistorySummary> summarize(ByteView history_record) = 0;
    // Returns the number of keys in [begin, end) at revision `at`, which must be readable. `changes_since` is the
    // number of revisions after `at`. Returns nullopt if the caller should scan the range instead.
    [[nodiscard]] virtual Result<std::optional<std::uint64_t>> count(ByteView begin, ByteView end, Revision at,
                                                                     std::uint64_t changes_since) = 0;

    // Returns true if the format supports the erasure of compacted values (erasure.h).
    [[nodiscard]] virtual bool can_erase() const { return false; }

    // `overlay` and `meta` must outlive the recorder. `feature_version` is the block's.
    [[nodiscard]] virtual std::unique_ptr<ChangeRecorder> recorder(Overlay& overlay, StateMeta& meta,
                                                                   std::uint8_t feature_version) = 0;
};

// A copy of one history record, which holds consecutive changes starting with the change `first`.
struct HistoryRecord {
    ChangeId first;
    Bytes content;
};
// Returns the last history record that starts at or before the change `id`, or nullopt if there is none.
[[nodiscard]] Result<std::optional<HistoryRecord>> history_record_at(StateView& view, const ChangeId& id);
[[nodiscard]] std::unexpected<Error> missing_change(const ChangeId& id);

}  // namespace loyal::kvstore
