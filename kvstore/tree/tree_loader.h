// Bulk loading of the state's tree from a sorted stream, for restoring a backup and for converting a state. The input
// may be untrusted: records or versions that are out of order or malformed cause Errc::corrupted.
#pragma once

#include "kvstore/tree/tree_writer.h"

namespace loyal::kvstore {

// Builds a tree from records that are sorted by table and key.
class SortedRecordFeed {
 public:
    explicit SortedRecordFeed(NodeSink& sink) : tree_(sink) {}

    [[nodiscard]] Result<void> add(StateTable table, ByteView key, ByteView content);
    [[nodiscard]] Result<NodeRef> finish() { return tree_.finish(); }

 private:
    TreeAssembler tree_;
    Bytes last_key_;
};

// Discards the nodes. With a SortedRecordFeed, it computes a state root without a store.
class DiscardingNodeSink final : public NodeSink {
 public:
    [[nodiscard]] Result<NodeBuilder::Built> store(NodeBuilder& node) override { return node.take(++nodes_); }
    void replaced(std::uint64_t) override {}

 private:
    std::uint64_t nodes_ = 0;
};

// Loads a state into a store that has no tree yet. Versions and records may be interleaved. The caller must add exactly
// the versions that the records refer to (append_versions_of). Errors are those of TreeWriter.
class TreeLoader {
 public:
    explicit TreeLoader(Store& store, std::size_t transaction_bytes = tree_transaction_bytes)
        : writer_(store, transaction_bytes), records_(writer_) {}

    // Must be called first. Fails with Errc::conflict if the store already has a tree.
    [[nodiscard]] Result<void> begin();
    // Adds an encoded version, whose ID must be higher than all earlier ones.
    [[nodiscard]] Result<void> add_version(ByteView encoded);
    // Returns the digest of a version that has been added.
    [[nodiscard]] Result<crypto::Digest> digest_of(const ChangeId& id) const;
    [[nodiscard]] Result<void> add_record(StateTable table, ByteView key, ByteView content) {
        return records_.add(table, key, content);
    }
    // Makes the tree current and durable, and returns its root.
    [[nodiscard]] Result<crypto::Digest> finish(const TreeLabel& label);

 private:
    TreeWriter writer_;
    SortedRecordFeed records_;
    SegmentBuilder segment_;
    ChangeId last_version_;
};

}  // namespace loyal::kvstore
