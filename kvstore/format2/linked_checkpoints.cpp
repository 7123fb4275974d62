// Checkpoints for state format 2. The work is divided as follows:
//
// - StateMachine freezes its in-memory changes exactly at each checkpoint height c. After that, the first transaction
//   to change a record also saves the record's content at c (or its absence) in the table `pre`, as pre[c].
// - Checkpoints runs in the background, in bounded transactions. pre[c - C] lists exactly the records that changed
//   between the two checkpoints. Updating their leaves and buckets yields the root at c.
//
// The state at c is therefore the live tables overridden by `pre`, and it survives a restart.
#include <algorithm>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/checkpoint/state_proof.h"
#include "kvstore/checkpoint/tree_proof_check.h"
#include "kvstore/format2/checkpoint_reader.h"
#include "kvstore/format2/checkpoint_taker.h"
#include "kvstore/format2/snapshot_taker.h"
#include "kvstore/format2/state_scrubber.h"

namespace loyal::kvstore {

namespace {

using consensus::Height;

class StoredCheckpoints final : public Checkpoints {
 public:
    StoredCheckpoints(Store& store, const CheckpointOptions& options)
        : store_(store),
          salt_(options.salt),
          taker_(store, options),
          snapshots_(store, taker_),
          snapshot_rest_(options.snapshot_rest),
          scrubber_(store, options.salt, taker_) {}

    [[nodiscard]] Result<void> load() { return taker_.load(); }

    Result<bool> work(std::size_t records_max) override;
    StateFormat format_at(Height) const override { return StateFormat::linked_tables; }
    std::optional<Snapshot> snapshot() const override {
        snapshots_.note_served();  // the caller waits for other replicas before it reads the snapshot
        return snapshots_.snapshot();
    }
    std::vector<StateRoot> roots() const override {
        std::vector<StateRoot> roots = taker_.kept();
        if (roots.front().height == Height(0)) {
            roots.erase(roots.begin());
        }
        return roots;
    }
    void release_below(Height height) override { taker_.release_below(height); }
    std::optional<crypto::Digest> genesis_root() const override {
        const StateRoot& oldest = taker_.kept().front();
        return taker_.grid().any() && oldest.height == Height(0) ? std::optional(oldest.root) : std::nullopt;
    }
    Result<std::uint64_t> give_back_room() override {
        snapshots_.save_disk_space(snapshot_rest_);
        return store_.give_back_room();
    }
    Result<ScrubStep> scrub(std::size_t records_max) override { return scrubber_.step(records_max); }

    Result<void> prove(const PageRequest& request, const ClientRecord&, StateProof& proof) const override {
        StateProof records = TRY(make_state_proof(*this, proof.root().height, salt_, StateTable::keys, request.begin));
        proof.record = std::move(records.record);
        proof.meta = std::move(records.meta);
        return {};
    }
    Result<std::vector<crypto::Digest>> subtree(Height checkpoint, std::uint32_t index) const override;
    Result<std::vector<Leaf>> leaves(Height checkpoint, Bucket bucket) const override;
    Result<std::vector<StateRecord>> records(Height checkpoint, const std::vector<LeafName>& names,
                                             std::size_t bytes_max) const override;

 private:
    struct Reading {
        std::unique_ptr<ReadTxn> txn;
        CheckpointReader reader;
        const DigestTree& tree;
        // Returns the bucket's leaves, which hash to the bucket's digest.
        [[nodiscard]] Result<BucketLeaves> leaves(Bucket bucket) const;
    };
    [[nodiscard]] Result<Reading> begin(Height checkpoint) const;
    [[nodiscard]] const DigestTree* readable(Height checkpoint) const;

    Store& store_;
    Salt salt_;
    mutable CheckpointTaker taker_;  // these two remember what was read
    mutable SnapshotTaker snapshots_;
    std::chrono::milliseconds snapshot_rest_;
    StateScrubber scrubber_;
};

// A snapshot has priority unless it yields (SnapshotTaker::replace_by), because a client is waiting for it and no
// checkpoint may be computed meanwhile.
Result<bool> StoredCheckpoints::work(std::size_t records_max) {
    if (!taker_.grid().any()) {
        return false;
    }
    const auto taken = TRY(snapshots_.take(records_max));
    const auto worked = taken ? Result<bool>(true) : taker_.work(records_max);
    return worked && !*worked ? snapshots_.forget(records_max) : worked;
}

const DigestTree* StoredCheckpoints::readable(Height checkpoint) const {
    const DigestTree* snapshot = snapshots_.tree(checkpoint);
    if (snapshot != nullptr) {
        snapshots_.note_served();
    }
    const DigestTree* tree = !taker_.grid().any() ? nullptr : taker_.tree(checkpoint);
    if (tree != nullptr) {
        taker_.note_served(checkpoint);
    }
    return tree != nullptr ? tree : snapshot;
}

Result<StoredCheckpoints::Reading> StoredCheckpoints::begin(Height checkpoint) const {
    const DigestTree* tree = readable(checkpoint);
    if (tree == nullptr) {
        return no_checkpoint(checkpoint);
    }
    auto txn = TRY(store_.begin_read());
    const auto meta = TRY(read_meta(*txn));
    const bool is_snapshot = tree == snapshots_.tree(checkpoint);
    if (is_snapshot) {
        // Once the store keeps a newer snapshot, this snapshot's records are no longer protected from overwrites.
        const auto kept = TRY(read_snapshot(*txn));
        if (kept != checkpoint) {
            return no_checkpoint(checkpoint);
        }
    }
    const CheckpointReader reader =
        is_snapshot ? snapshots_.reader(*txn)
                    : CheckpointReader(*txn, checkpoint, meta ? meta->height : Height(0), taker_.grid());
    return Reading{std::move(txn), reader, *tree};
}

Result<BucketLeaves> StoredCheckpoints::Reading::leaves(Bucket bucket) const {
    auto found = reader.leaves(bucket);
    if (found && digest_of_bucket(*found) != tree.at(bucket_level, bucket)) {
        return fail(Errc::corrupted, "the leaves of bucket " + std::to_string(bucket) +
                                         " of the state do not match the bucket's digest");
    }
    return found;
}

Result<std::vector<crypto::Digest>> StoredCheckpoints::subtree(Height checkpoint, std::uint32_t index) const {
    const DigestTree* tree = readable(checkpoint);
    if (tree == nullptr) {
        return no_checkpoint(checkpoint);
    }
    if (index > subtree_digests) {
        return fail(Errc::invalid_argument, "the state's Merkle tree has no subtree " + std::to_string(index));
    }
    return tree->subtree(index);
}

Result<std::vector<Leaf>> StoredCheckpoints::leaves(Height checkpoint, Bucket bucket) const {
    if (bucket >= buckets) {
        return fail(Errc::invalid_argument, "the state's Merkle tree has no bucket " + std::to_string(bucket));
    }
    const auto reading = TRY(begin(checkpoint));
    return reading.leaves(bucket).transform([](const BucketLeaves& leaves) { return leaves_of(leaves); });
}

Result<std::vector<StateRecord>> StoredCheckpoints::records(Height checkpoint, const std::vector<LeafName>& names,
                                                            std::size_t bytes_max) const {
    const auto reading = TRY(begin(checkpoint));
    std::vector<StateRecord> records;
    std::size_t bytes = 0;
    std::optional<Bucket> bucket;
    BucketLeaves leaves;
    for (const LeafName& name : names) {
        if (bucket != bucket_of(name)) {
            bucket = bucket_of(name);
            leaves = TRY(reading.leaves(*bucket));
        }
        const auto leaf = std::ranges::lower_bound(leaves, name, {},
                                                   [](const LeafRecord& record) -> auto& { return record.leaf.name; });
        if (leaf == leaves.end() || leaf->leaf.name != name) {
            continue;
        }
        const auto content = TRY(reading.reader.content(name, leaf->table, leaf->key));
        if (!content || leaf_digest(leaf->table, leaf->key, *content) != leaf->leaf.digest) {
            return linked_table(leaf->table)
                .damaged(leaf->key, "the record does not match its digest in the checkpoint");
        }
        bytes += 9 + leaf->key.size() + content->size();
        if (bytes > bytes_max && !records.empty()) {
            break;
        }
        records.push_back(
            {leaf->table, Bytes(leaf->key.begin(), leaf->key.end()), Bytes(content->begin(), content->end())});
    }
    return records;
}

}  // namespace

Result<std::unique_ptr<Checkpoints>> open_linked_checkpoints(Store& state, const CheckpointOptions& options) {
    auto checkpoints = std::make_unique<StoredCheckpoints>(state, options);
    return checkpoints->load().transform([&] { return std::unique_ptr<Checkpoints>(std::move(checkpoints)); });
}

}  // namespace loyal::kvstore
