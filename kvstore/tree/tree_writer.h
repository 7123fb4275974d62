// TreeWriter appends the segments and nodes of a new version of the state's tree, and finally makes it current. It uses
// as many transactions as it needs, so its memory does not grow with the size of the state. Nothing refers to the new
// records before finish(), and the next writer erases those of an interrupted one.
//
// Only one writer may work on a store at a time. The methods fail with Errc::corrupted or with the store's errors,
// after which the object must be discarded and the previous version is still current.
#pragma once

#include <memory>

#include "kvstore/tree/garbage.h"
#include "kvstore/tree/tree_merge.h"

namespace loyal::kvstore {

// Larger transactions save few bytes, and their commits delay the syncs of the log.
inline constexpr std::size_t tree_transaction_bytes = std::size_t{4} << 20U;

// What finish() records about the new version of the tree.
struct TreeLabel {
    consensus::Height height;
    Revision revision;
    bool is_kept = false;  // If true, the version stays readable for a checkpoint or a snapshot.
    bool is_snapshot = false;
    bool is_conversion = false;  // If true, the store enters TreePhase::converted.
    bool is_extra_checkpoint = false;
};

class TreeWriter final : public NodeSink {
 public:
    explicit TreeWriter(Store& store, std::size_t transaction_bytes = tree_transaction_bytes)
        : store_(store), transaction_bytes_(transaction_bytes) {}

    // Must be called first. Returns the current version of the tree.
    [[nodiscard]] Result<TreeRoot> begin();
    // Appends a segment whose versions are newer than all stored ones.
    [[nodiscard]] Result<void> append(const SegmentBuilder& segment);
    [[nodiscard]] Result<NodeBuilder::Built> store(NodeBuilder& node) override;
    void replaced(std::uint64_t number) override { garbage_.nodes.push_back(number); }
    // Reports versions that the new tree does not refer to any more.
    void release(std::span<const ChangeId> versions);
    // Returns a transaction that sees what has been appended. It is valid until the next write.
    [[nodiscard]] const ReadTxn& written() const { return *txn_; }
    [[nodiscard]] Result<void> finish(const NodeRef& root, const TreeLabel& label, Durability durability,
                                      const ProvisionalNodes& provisional = {});

 private:
    [[nodiscard]] Result<void> count_written(std::size_t bytes);
    [[nodiscard]] Result<void> next_transaction();

    Store& store_;
    std::size_t transaction_bytes_;
    std::unique_ptr<WriteTxn> txn_;
    std::size_t written_ = 0;  // By the current transaction.
    std::uint64_t next_node_ = 0;
    Garbage garbage_;
};

// Erases up to `count_max` records of a table, starting at the key `first`, and returns their number.
[[nodiscard]] Result<std::size_t> erase_from(WriteTxn& txn, TableIndex table, ByteView first,
                                             std::size_t count_max = SIZE_MAX);

}  // namespace loyal::kvstore
