#include "kvstore/transfer/tree_repair.h"

#include <algorithm>
#include <deque>
#include <functional>

#include "base/big_endian.h"
#include "kvstore/transfer/tree_sweep.h"
#include "kvstore/tree/segments.h"
#include "kvstore/tree/tree_tables.h"
#include "kvstore/tree/tree_writer.h"
#include "kvstore/tree/version_scan.h"

namespace loyal::kvstore {

namespace {

// LMDB reuses a page two commits after it was freed, so a repair needs free space for about three transactions.
constexpr std::size_t repair_transaction_bytes_max = std::size_t{1} << 20U;

// A sequence of small write transactions.
class RepairWriter {
 public:
    RepairWriter(Store& store, std::size_t transaction_bytes)
        : store_(store), transaction_bytes_(std::min(transaction_bytes, repair_transaction_bytes_max)) {}

    // Returns the transaction for the next change, which must not be split. Earlier views become invalid.
    Result<WriteTxn*> next() {
        if (txn_ && changed_bytes_ >= transaction_bytes_) {
            TRY(commit(Durability::lazy));
        }
        if (!txn_) {
            txn_ = TRY(store_.begin_write());
        }
        return txn_.get();
    }
    void count(std::size_t bytes) { changed_bytes_ += bytes; }
    Result<void> commit(Durability durability) {
        changed_bytes_ = 0;
        return txn_ ? std::exchange(txn_, nullptr)->commit(durability) : Result<void>();
    }

 private:
    Store& store_;
    std::size_t transaction_bytes_;
    std::size_t changed_bytes_ = 0;
    std::unique_ptr<WriteTxn> txn_;
};

Bytes copy_of_view(ByteView bytes) {
    return {bytes.begin(), bytes.end()};
}

// Returns the record after the key `last`, which is empty at the start of the table.
Result<std::optional<RawEntry>> record_after(const ReadTxn& txn, const TreeTable& table, ByteView last) {
    const auto entry = TRY(txn.seek(table.index, last, !last.empty()));
    if (entry && !key_less(last, entry->key)) {
        return fail(Errc::corrupted, "the keys in table " + std::string(table.name) + " are out of order");
    }
    return entry;
}

// A version's checksum covers its ID, so it can be trusted even if the segment's index is corrupt.
EncodedVersions intact_versions_in(const RawEntry& stored) {
    EncodedVersions versions;
    const SegmentView segment = SegmentView::parse(stored).value_or(SegmentView());
    for (std::size_t i = 0; i < segment.size(); ++i) {
        if (const auto encoded = segment.version(i)) {
            versions.emplace(segment.id(i), copy_of_view(*encoded));
        }
    }
    return versions;
}

// Returns the number of bytes written.
Result<std::size_t> write_as_segments(WriteTxn& txn, const EncodedVersions& versions) {
    VersionBuffer buffer;
    for (const auto& [id, encoded] : versions) {
        buffer.add_encoded(id, encoded);
    }
    std::size_t bytes = 0;
    for (const SegmentBuilder& segment : buffer.segments()) {
        TRY(segment.write(txn, history_key(segment.last())));
        bytes += segment.bytes();
    }
    return bytes;
}

// Erases the segment in which a read looks for `id`, and returns its key and the versions that a read could find there.
// The key is empty if `id` is after the last segment.
Result<std::pair<Bytes, EncodedVersions>> take_segment_for(WriteTxn& txn, const ChangeId& id) {
    const auto before = TRY(txn.seek_before(tree_versions.index, history_key(id)));
    const Bytes low = before ? copy_of_view(before->key) : Bytes();
    const auto stored = TRY(txn.seek(tree_versions.index, history_key(id)));
    if (!stored) {
        return std::pair<Bytes, EncodedVersions>();
    }
    Bytes key = copy_of_view(stored->key);
    EncodedVersions versions = intact_versions_in(*stored);
    std::erase_if(versions, [&](const auto& version) {
        const Bytes at = history_key(version.first);
        return !key_less(low, at) || key_less(key, at);
    });
    TRY(txn.erase(tree_versions.index, key));
    return std::pair(std::move(key), std::move(versions));
}

Result<void> list_reachable_nodes(const ReadTxn& txn, const NodeRef& ref, std::vector<std::uint64_t>& numbers) {
    const NodeView node = TRY(read_tree_node(txn, ref));
    numbers.push_back(ref.number);
    for (std::size_t i = 0; !node.is_leaf() && i < node.size(); ++i) {
        TRY(list_reachable_nodes(txn, node.child(i), numbers));
    }
    return {};
}

Result<void> erase_records_except(RepairWriter& writer, const TreeTable& table,
                                  const std::function<bool(ByteView key)>& is_needed) {
    for (Bytes key;;) {
        WriteTxn* txn = TRY(writer.next());
        const auto entry = TRY(record_after(*txn, table, key));
        if (!entry) {
            return {};
        }
        key = copy_of_view(entry->key);
        if (!is_needed(key)) {
            writer.count(key.size() + entry->value.size());
            TRY(txn->erase(table.index, key));
        }
    }
}

// Iterates over the IDs of the versions that a tree refers to, in ascending order.
class NeededVersions {
 public:
    NeededVersions(const NodeRef& root, std::size_t batch) : root_(root), batch_(batch) {}

    // Returns the next IDs, up to the segment key `bound`.
    Result<std::vector<ChangeId>> take_up_to(const ReadTxn& txn, ByteView bound) {
        std::vector<ChangeId> taken;
        while (true) {
            const bool has_next = TRY(load(txn));
            if (!has_next || key_less(bound, history_key(ids_.front()))) {
                return taken;
            }
            taken.push_back(ids_.front());
            ids_.pop_front();
        }
    }

    // Returns false if no ID is left.
    Result<bool> load(const ReadTxn& txn) {
        if (ids_.empty() && has_more_) {
            VersionScan scan(root_, last_, batch_);
            TRY(scan.step(txn));
            has_more_ = scan.has_more();
            for (const VersionRef& version : scan.take_sorted()) {
                last_ = ids_.emplace_back(version.id);
            }
        }
        return !ids_.empty();
    }

 private:
    NodeRef root_;
    std::size_t batch_;
    ChangeId last_;
    std::deque<ChangeId> ids_;
    bool has_more_ = true;
};

bool holds_exactly(const RawEntry& stored, const std::vector<ChangeId>& ids) {
    const auto segment = SegmentView::parse(stored);
    bool is_exact = segment && !ids.empty() && segment->size() == ids.size() && segment->verify_index();
    for (std::size_t i = 0; is_exact && i < ids.size(); ++i) {
        is_exact = segment->id(i) == ids[i] && segment->version(i);
    }
    return is_exact;
}

std::unexpected<Error> lacks_a_version() {
    return fail(Errc::corrupted, "the repaired state lacks a version");
}

// Rewrites each segment that holds anything but needed versions. The next tree commit erases the segments whose keys
// are after the root's revision, so those are rewritten too.
Result<void> keep_needed_versions(RepairWriter& writer, const TreeRoot& root, std::size_t batch) {
    const Bytes end = history_key({root.revision.next(), 0});
    NeededVersions needed(root.node, batch);
    for (Bytes key;;) {
        WriteTxn* txn = TRY(writer.next());
        const auto stored = TRY(record_after(*txn, tree_versions, key));
        if (!stored) {
            const bool has_next = TRY(needed.load(*txn));
            return has_next ? lacks_a_version() : Result<void>();
        }
        key = copy_of_view(stored->key);
        const std::vector<ChangeId> ids = TRY(needed.take_up_to(*txn, key));
        if (key_less(key, end) && holds_exactly(*stored, ids)) {
            continue;
        }
        EncodedVersions versions = intact_versions_in(*stored);
        std::erase_if(versions, [&](const auto& version) { return !std::ranges::binary_search(ids, version.first); });
        if (versions.size() != ids.size()) {
            return lacks_a_version();
        }
        writer.count(stored->value.size());
        TRY(txn->erase(tree_versions.index, key));
        TRY(write_as_segments(*txn, versions));
    }
}

}  // namespace

Result<void> insert_versions(Store& store, EncodedVersions versions, std::size_t transaction_bytes) {
    RepairWriter writer(store, transaction_bytes);
    while (!versions.empty()) {
        WriteTxn* txn = TRY(writer.next());
        auto [key, merged] = TRY(take_segment_for(*txn, versions.begin()->first));
        do {
            auto version = versions.extract(versions.begin());
            merged[version.key()] = std::move(version.mapped());
        } while (!versions.empty() && (key.empty() || !key_less(key, history_key(versions.begin()->first))));
        const std::size_t bytes = TRY(write_as_segments(*txn, merged));
        writer.count(bytes);
    }
    return writer.commit(Durability::lazy);
}

// The lists of garbage go first, because they can name records of the new root. The roots are replaced next, so that
// the store names no tree whose records are being erased. The record of the last erasure goes with them, which makes
// the replica repeat that round and clear the pages that the repair has freed.
Result<void> complete_repaired_tree(Store& store, TreeRoot root, std::size_t version_batch,
                                    std::size_t transaction_bytes) {
    RepairWriter writer(store, transaction_bytes);
    WriteTxn* txn = TRY(writer.next());
    std::vector<std::uint64_t> nodes;
    TreeRoots roots{root, {}};
    if (root.node.number != 0) {
        TRY(list_reachable_nodes(*txn, root.node, nodes));
        std::ranges::sort(nodes);
        root.revision = TRY(read_assembled_revision(*txn, root));
        roots = {root, {root}};
    }
    for (const TreeTable& table : {tree_garbage, tree_dead}) {
        TRY(erase_records_except(writer, table, [](ByteView) { return false; }));
    }
    txn = TRY(writer.next());
    TRY(erase_from(*txn, tree_roots.index, {}));
    TRY(write_tree_roots(*txn, roots));
    TRY(erase_records_except(writer, tree_nodes, [&nodes](ByteView key) {
        return key.size() == sizeof(std::uint64_t) &&
               std::ranges::binary_search(nodes, read_big_endian<std::uint64_t>(key));
    }));
    TRY(keep_needed_versions(writer, root, version_batch));
    TRY(writer.commit(Durability::lazy));
    return store.sync();
}

}  // namespace loyal::kvstore
