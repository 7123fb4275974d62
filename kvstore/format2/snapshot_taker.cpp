#include "kvstore/format2/snapshot_taker.h"

#include <algorithm>
#include <utility>

namespace loyal::kvstore {

namespace {

using consensus::Height;

// An unused snapshot is discarded after this many blocks, about ten seconds under load. An idle cluster keeps it at no
// cost.
constexpr std::uint64_t idle_blocks_max = 8192;

// Returns the first key in the snapshots' section of `pre`, or nullopt if there is none or it belongs to `snapshot`.
Result<std::optional<Bytes>> first_stale(const ReadTxn& txn, Height snapshot) {
    const auto first = TRY(txn.seek(pre_table, pre_key(snapshot_base(Height(0)), {})));
    if (!first) {
        return std::optional<Bytes>();
    }
    const auto parsed = TRY(parse_pre_key(first->key));
    const bool current = snapshot != Height(0) && parsed.first == snapshot_base(snapshot);
    return current ? std::optional<Bytes>() : std::optional(Bytes(first->key.begin(), first->key.end()));
}

}  // namespace

std::vector<Height> SnapshotTaker::checkpoints_up_to_it() const {
    std::vector<Height> heights;
    for (Height at = checkpoints_.kept().back().height; at <= height_; at = checkpoints_.grid().after(at)) {
        heights.push_back(at);
    }
    return heights;
}

CheckpointReader SnapshotTaker::reader(const ReadTxn& txn) const {
    return {txn, snapshot_base(height_), checkpoints_up_to_it()};
}

std::optional<Checkpoints::Snapshot> SnapshotTaker::snapshot() const {
    if (height_ == Height(0)) {
        return std::nullopt;
    }
    const Bucket looked_at = checkpoint_above_ ? checkpoints_.looked_at() : next_;
    return Checkpoints::Snapshot{{height_, whole_ ? tree_.root() : crypto::Digest{}}, whole_, looked_at};
}

void SnapshotTaker::note_served() {
    served_ = true;
    served_time_ = Clock::now();
    spared_ = false;
}

void SnapshotTaker::save_disk_space(std::chrono::milliseconds rest) {
    spared_ = height_ != Height(0) && Clock::now() - served_time_ >= rest;
}

// A snapshot that is replaced before its digests are complete has delayed the next checkpoint for nothing. That
// checkpoint now goes first, or a rapid series of snapshots would prevent all checkpoints and log truncation.
void SnapshotTaker::replace_by(Height height) {
    if (begun_ && !whole_) {
        checkpoint_above_ = checkpoints_.kept().back().height;
    }
    height_ = height;
    next_ = 0;
    begun_ = whole_ = false;
    note_served();
}

Result<bool> SnapshotTaker::waits_for_checkpoint() {
    if (checkpoint_above_ == checkpoints_.kept().back().height && TRY(checkpoints_.is_due())) {
        return true;
    }
    checkpoint_above_.reset();
    return false;
}

Result<bool> SnapshotTaker::take(std::size_t records_max) {
    auto txn = TRY(store_.begin_read());
    const auto marked = TRY(read_snapshot(*txn));
    if (marked != height_) {
        replace_by(marked);
    }
    if (height_ == Height(0) || whole_ || spared_ || TRY(waits_for_checkpoint())) {
        return false;
    }
    if (!begun_) {
        tree_ = *checkpoints_.tree(checkpoints_.kept().back().height);
        begun_ = true;
    }
    const CheckpointReader state = reader(*txn);
    for (std::size_t records = 0; records < records_max;) {
        const auto bucket = TRY(next_changed(*txn));
        if (!bucket) {
            tree_.update();
            next_ = buckets;
            whole_ = true;
            break;
        }
        const auto leaves = TRY(state.leaves(*bucket));
        tree_.set_bucket(*bucket, digest_of_bucket(leaves));
        records += leaves.size() + 1;
        next_ = *bucket + 1;
    }
    return true;
}

// The next bucket whose records at the snapshot may differ from those at the newest checkpoint.
Result<std::optional<Bucket>> SnapshotTaker::next_changed(const ReadTxn& txn) const {
    std::optional<Bucket> next;
    if (next_ == buckets) {
        return next;
    }
    std::vector<Height> bases = checkpoints_up_to_it();
    bases.push_back(snapshot_base(height_));
    for (const Height base : bases) {
        PreCursor cursor(txn, base);
        TRY(cursor.start(next_));
        if (cursor.record()) {
            next = std::min(next.value_or(buckets), bucket_of(cursor.record()->name));
        }
    }
    return next;
}

Result<bool> SnapshotTaker::is_idle(const ReadTxn& txn) {
    const auto meta = TRY(read_meta(txn));
    const Height now = meta ? meta->height : Height(0);
    if (std::exchange(served_, false)) {
        served_at_ = now;
    }
    return height_ != Height(0) && (spared_ || now > served_at_.plus(idle_blocks_max));
}

Result<bool> SnapshotTaker::forget(std::size_t records_max) {
    bool idle = false;
    {
        auto txn = TRY(store_.begin_read());
        idle = TRY(is_idle(*txn));
        const auto stale = TRY(first_stale(*txn, height_));
        if (!idle && !stale) {
            return false;
        }
    }
    auto txn = TRY(store_.begin_write());
    const auto marked = TRY(read_snapshot(*txn));
    if (marked != height_) {
        return true;  // there is a newer snapshot, which take() must handle first
    }
    if (idle) {
        TRY(erase_snapshot(*txn));
        replace_by(Height(0));
    }
    for (std::size_t i = 0; i < records_max; ++i) {
        const auto stale = TRY(first_stale(*txn, height_));
        if (!stale) {
            break;
        }
        TRY(txn->erase(pre_table, *stale));
    }
    return txn->commit(Durability::lazy).transform([] { return true; });
}

}  // namespace loyal::kvstore
