#include "kvstore/tree/tree_scrubber.h"

#include "crypto/canonical.h"
#include "crypto/checksum.h"
#include "kvstore/tree/garbage.h"
#include "kvstore/tree/tree_reader.h"
#include "kvstore/tree/tree_tables.h"

namespace loyal::kvstore {

namespace {

constexpr std::size_t referenced_bytes_per_step = 16U << 10U;

Result<void> check_stored_node(const RawEntry& entry) {
    const ByteView content = TRY(crypto::verify_checksum(tree_nodes.name, entry.key, entry.value));
    crypto::CanonicalReader in(content);
    const crypto::Digest digest = in.digest();
    const NodeView node = TRY(NodeView::parse(in.raw(in.left())));
    if (node.compute_digest() != digest) {
        return fail(Errc::corrupted, "node " + to_hex(entry.key) + " of the state's tree does not match its digest");
    }
    return {};
}

Result<std::uint64_t> check_segment(const RawEntry& entry) {
    const SegmentView segment = TRY(SegmentView::parse(entry));
    TRY(segment.verify_index());
    for (std::size_t i = 0; i < segment.size(); ++i) {
        TRY(segment.version(i));
    }
    return std::max<std::uint64_t>(segment.size(), 1);
}

// The marks are reached through their own table, because a record with a corrupt key belongs to no segment.
Result<void> check_marks(const ReadTxn& txn, const RawEntry& entry) {
    const auto stored = TRY(txn.get(tree_versions.index, entry.key));
    if (!stored) {
        return fail(Errc::corrupted, "record " + to_hex(entry.key) + " of table tree_dead has no segment");
    }
    const SegmentView segment = TRY(SegmentView::parse({entry.key, *stored}));
    return verify_dead_marks(txn, segment);
}

}  // namespace

Result<TreeScrubber::Step> TreeScrubber::step(const ReadTxn& txn) {
    const TreeRoots roots = TRY(read_tree_roots(txn));
    const bool is_last = stage_ == Stage::references;
    const auto records = is_last ? check_references(txn, roots.current) : check_stored(txn);
    if (records ? *records == 0 : is_last) {
        stage_ = is_last ? Stage::nodes : static_cast<Stage>(static_cast<unsigned>(stage_) + 1);
        last_key_.clear();
    }
    return records.transform([&](std::uint64_t count) { return Step{count, is_last && count == 0}; });
}

Result<std::uint64_t> TreeScrubber::check_stored(const ReadTxn& txn) {
    const TreeTable& table = stage_ == Stage::nodes      ? tree_nodes
                             : stage_ == Stage::segments ? tree_versions
                             : stage_ == Stage::marks    ? tree_dead
                                                         : tree_garbage;
    const auto entry = TRY(txn.seek(table.index, last_key_, !last_key_.empty()));
    if (!entry) {
        return 0;
    }
    if (!key_less(last_key_, entry->key)) {
        return fail(Errc::corrupted, "the keys in table " + std::string(table.name) + " are out of order");
    }
    last_key_.assign(entry->key.begin(), entry->key.end());
    if (stage_ == Stage::segments) {
        return check_segment(*entry);
    }
    TRY(stage_ == Stage::nodes   ? check_stored_node(*entry)
        : stage_ == Stage::marks ? check_marks(txn, *entry)
                                 : verify_garbage_list(*entry));
    return 1;
}

Result<std::uint64_t> TreeScrubber::check_references(const ReadTxn& txn, const TreeRoot& current) {
    if (last_key_.empty()) {
        TRY(read_provisional_nodes(txn, current));
    }
    TreeCursor cursor(txn, current.node, false);
    TRY(cursor.start(last_key_));
    std::uint64_t records = 0;
    for (std::size_t bytes = 0; !cursor.at_end() && bytes < referenced_bytes_per_step; ++records) {
        std::vector<VersionRef> versions;
        TRY(append_versions_of(cursor.key(), cursor.content(), versions));
        bytes += cursor.content().size();
        for (const VersionRef& version : versions) {
            const ByteView encoded = TRY(read_encoded_version(txn, version.id));
            if (version_digest(encoded) != version.digest) {
                return fail(Errc::corrupted, "a version of revision " + std::to_string(version.id.revision.value) +
                                                 " does not match its digest in the state's tree");
            }
            bytes += encoded.size();
        }
        last_key_.assign(cursor.key().begin(), cursor.key().end());
        last_key_.push_back(0);
        TRY(cursor.advance());
    }
    return records;
}

}  // namespace loyal::kvstore
