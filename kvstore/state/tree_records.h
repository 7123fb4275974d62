// TreeRecords reads the flushed state in format 3: the records of the current tree, and the versions that they name.
#pragma once

#include "kvstore/state/key_layout.h"
#include "kvstore/state/stored_records.h"
#include "kvstore/tree/reached_height.h"
#include "kvstore/tree/segments.h"
#include "kvstore/tree/snapshot_pace.h"
#include "kvstore/tree/tree_reader.h"
#include "kvstore/tree/tree_roots.h"

namespace loyal::kvstore {

class TreeRecords final : public StoredRecords {
 public:
    // All arguments must outlive this object. Reads fail with Errc::corrupted if the store's tree is older than
    // `reached`, and raise `reached` if it is newer.
    TreeRecords(Store& store, InnerNodeCache& cache, ReachedHeight& reached, SnapshotPace* pace = nullptr)
        : store_(store), cache_(cache), reached_(reached), pace_(pace) {}

    [[nodiscard]] Result<std::optional<StateMeta>> meta() override;
    [[nodiscard]] Result<std::optional<ByteView>> find(StateTable table, ByteView key) override;
    [[nodiscard]] Result<std::unique_ptr<RecordCursor>> scan(StateTable table, ByteView from, bool reverse) override;
    [[nodiscard]] Result<std::unique_ptr<RecordCursor>> scan_keys(ByteView from, bool reverse) override;

    [[nodiscard]] Result<ByteView> encoded_version(const ChangeId& id);
    // Returns the height of the last block whose changes this object sees.
    [[nodiscard]] Result<consensus::Height> height();
    // Returns the number of existing user keys in [begin, end). An empty `end` means no upper bound.
    [[nodiscard]] Result<std::uint64_t> count_keys(ByteView begin, ByteView end);
    // Makes the flush of `block` keep its snapshot at any cost.
    void note_backup(consensus::Hlc block) {
        if (pace_ != nullptr) {
            pace_->note_backup(block);
        }
    }

 private:
    [[nodiscard]] Result<void> open();
    [[nodiscard]] Result<std::unique_ptr<RecordCursor>> open_cursor(StateTable table, ByteView from, bool reverse,
                                                                    TreeCursor::Visits visits);

    Store& store_;
    InnerNodeCache& cache_;
    ReachedHeight& reached_;
    SnapshotPace* pace_;
    std::unique_ptr<ReadTxn> txn_;
    TreeRoot root_;
    // The keys of a range are mostly in the same leaf, and their versions often follow each other in one segment.
    NodeView last_leaf_;
    SegmentView last_segment_;
    std::size_t next_position_ = 0;
};

// Returns the layout of keys and history in state format 3. Both arguments must outlive it.
[[nodiscard]] std::unique_ptr<KeyLayout> tree_layout(StateView& view, TreeRecords& stored);

}  // namespace loyal::kvstore
