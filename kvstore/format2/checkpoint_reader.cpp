#include "kvstore/format2/checkpoint_reader.h"

#include <algorithm>
#include <map>

namespace loyal::kvstore {

using consensus::Height;

CheckpointReader::CheckpointReader(const ReadTxn& txn, Height checkpoint, Height complete,
                                   const consensus::CheckpointGrid& grid)
    : txn_(txn) {
    for (Height height = checkpoint; height <= complete; height = grid.after(height)) {
        checkpoints_.emplace_back(height);
    }
}

Result<std::optional<PreRecord>> CheckpointReader::before(const LeafName& name) const {
    for (const Height checkpoint : checkpoints_) {
        auto found = find_pre(txn_, checkpoint, name);
        if (!found || *found) {
            return found;
        }
    }
    return std::optional<PreRecord>();
}

Result<std::optional<ByteView>> CheckpointReader::content(const LeafName& name, StateTable table, ByteView key) const {
    const auto changed = TRY(before(name));
    // `spared` holds the leaf's digest in place of the old content, if there was no disk space to save the content.
    if (changed && changed->spared) {
        return fail(Errc::not_found,
                    "the checkpoint is missing a record, which was not saved because the disk was full");
    }
    return changed ? Result<std::optional<ByteView>>(changed->content) : linked_table(table).find(txn_, key);
}

Result<std::optional<crypto::Digest>> CheckpointReader::leaf(const LeafName& name, StateTable table,
                                                             ByteView key) const {
    const auto changed = TRY(before(name));
    if (changed && changed->spared) {
        return changed->spared;
    }
    const auto content =
        changed ? Result<std::optional<ByteView>>(changed->content) : linked_table(table).find(txn_, key);
    return content.transform([&](const std::optional<ByteView>& found) {
        return found ? std::optional(leaf_digest(table, key, *found)) : std::nullopt;
    });
}

Result<bool> CheckpointReader::changed_since(const LeafName& name) const {
    for (const Height checkpoint : checkpoints_) {
        const auto before = TRY(txn_.get(pre_table, pre_key(checkpoint, name)));
        if (before) {
            return true;
        }
    }
    return false;
}

Result<BucketLeaves> CheckpointReader::leaves(Bucket bucket) const {
    auto stored = read_leaves(txn_, bucket);
    if (!stored) {
        return stored;
    }
    std::map<LeafName, std::optional<LeafRecord>> overriding;
    // Newest first, so that the oldest pre-image overwrites the others: it is the record at the requested checkpoint.
    for (auto checkpoint = checkpoints_.rbegin(); checkpoint != checkpoints_.rend(); ++checkpoint) {
        PreCursor cursor(txn_, *checkpoint);
        TRY(cursor.start(bucket));
        while (cursor.record() && bucket_of(cursor.record()->name) == bucket) {
            const PreRecord& before = *cursor.record();
            auto& leaf = overriding[before.name];
            leaf.reset();
            if (before.content || before.spared) {
                const crypto::Digest digest =
                    before.spared ? *before.spared : leaf_digest(before.table, before.key, *before.content);
                leaf.emplace(LeafRecord{{before.name, digest}, before.table, before.key});
            }
            TRY(cursor.advance());
        }
    }
    // For a snapshot, the stored leaves may predate it, so recompute those of the records that changed since. A record
    // that the loop above did not find is unchanged since the snapshot, so the live table has its content.
    for (const Height checkpoint : below_) {
        PreCursor cursor(txn_, checkpoint);
        for (TRY(cursor.start(bucket)); cursor.record() && bucket_of(cursor.record()->name) == bucket;) {
            const PreRecord& changed = *cursor.record();
            const auto [leaf, is_new] = overriding.try_emplace(changed.name);
            // If the name is not new, the record also changed after the snapshot, so its leaf is already known.
            const auto now = is_new ? TRY(linked_table(changed.table).find(txn_, changed.key)) : std::nullopt;
            if (now) {
                leaf->second.emplace(LeafRecord{
                    {changed.name, leaf_digest(changed.table, changed.key, *now)}, changed.table, changed.key});
            }
            TRY(cursor.advance());
        }
    }
    if (overriding.empty()) {
        return stored;
    }
    BucketLeaves leaves;
    for (const LeafRecord& record : *stored) {
        if (!overriding.contains(record.leaf.name)) {
            leaves.push_back(record);
        }
    }
    for (const auto& [name, record] : overriding) {
        if (record) {
            leaves.push_back(*record);
        }
    }
    std::ranges::sort(leaves, [](const LeafRecord& a, const LeafRecord& b) { return a.leaf.name < b.leaf.name; });
    return leaves;
}

}  // namespace loyal::kvstore
