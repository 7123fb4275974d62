#include "kvstore/format2/checkpoint_taker.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace loyal::kvstore {

namespace {

using consensus::Height;

// A checkpoint that is being fetched stays readable for at most this many more intervals and blocks, and the old
// contents of the records that they change are kept as long. An interval above held_blocks_max gets no extension,
// because its checkpoints already live long enough.
constexpr std::uint64_t held_intervals_max = 32, held_blocks_max = 2048;
constexpr std::size_t held_max = 3;

void set_leaf(BucketLeaves& bucket, const PreRecord& of, const std::optional<crypto::Digest>& digest) {
    const auto at = std::ranges::lower_bound(bucket, of.name, {},
                                             [](const LeafRecord& record) -> auto& { return record.leaf.name; });
    const bool is_there = at != bucket.end() && at->leaf.name == of.name;
    if (!digest) {
        if (is_there) {
            bucket.erase(at);
        }
        return;
    }
    const LeafRecord record{{of.name, *digest}, of.table, of.key};
    if (is_there) {
        *at = record;
    } else {
        bucket.insert(at, record);
    }
}

}  // namespace

Result<void> CheckpointTaker::load() {
    auto txn = TRY(store_.begin_read());
    const auto transfer = TRY(read_transfer(*txn));
    if (transfer) {
        return fail(Errc::unavailable,
                    "the state has no checkpoints yet, because its transfer or restore is incomplete");
    }
    auto progress = TRY(read_progress(*txn, options_.grid.first_interval()));
    TRY(check_first_interval(options_, progress.interval));
    progress_ = std::move(progress);
    trees_.clear();
    std::vector<Height> heights;
    for (const StateRoot& root : progress_.kept) {
        heights.push_back(root.height);
    }
    if (progress_.taking != Height(0)) {
        heights.push_back(progress_.taking);
    }
    const auto take = [&](Bucket bucket, ByteView checksummed) -> Result<void> {
        return open_node(bucket, checksummed).transform([&](const BucketNode& node) {
            for (const Height height : heights) {
                trees_[height].set_bucket(bucket, node.at(height));
            }
        });
    };
    TRY(walk_buckets(*txn, nodes_table, take));
    for (const Height height : heights) {
        trees_[height].update();
    }
    for (const StateRoot& root : progress_.kept) {
        if (trees_[root.height].root() != root.root) {
            return fail(Errc::corrupted, "the stored digests of the state at height " +
                                             std::to_string(root.height.value) + " do not match its Merkle root");
        }
    }
    return {};
}

const DigestTree* CheckpointTaker::tree(Height checkpoint) const {
    const bool kept = std::ranges::contains(progress_.kept, checkpoint, &StateRoot::height);
    if (kept) {
        return &trees_.at(checkpoint);
    }
    const auto held = held_.find(checkpoint);
    return held == held_.end() ? nullptr : &held->second;
}

void CheckpointTaker::hold(Height checkpoint) {
    if (checkpoint != Height(0) && options_.grid.interval() <= held_blocks_max && served_.contains(checkpoint)) {
        held_[checkpoint] = trees_.at(checkpoint);
    }
}

// Runs once per interval. Drops the held checkpoints that were not requested since the last call, are too old, or
// exceed held_max.
void CheckpointTaker::let_go_of_held() {
    const std::uint64_t blocks = std::min(held_blocks_max, held_intervals_max * options_.grid.interval());
    for (auto held = held_.begin(); held != held_.end();) {
        const bool goes = !served_.contains(held->first) || held_.size() > held_max ||
                          held->first.plus(blocks) < progress_.newest().height;
        held = goes ? held_.erase(held) : std::next(held);
    }
    served_.clear();
}

void CheckpointTaker::release_below(Height height) {
    // The newest checkpoint is always kept, because the next one is computed from it.
    while (progress_.kept.size() > 1 && progress_.kept.front().height < height) {
        hold(progress_.kept.front().height);
        trees_.erase(progress_.kept.front().height);
        progress_.kept.erase(progress_.kept.begin());
        released_ = true;
    }
}

Result<bool> CheckpointTaker::work(std::size_t records_max) {
    if (!options_.grid.any()) {
        return false;
    }
    const auto due = is_due();
    if (!due) {
        return due;
    }
    if (*due) {
        return take(std::max<std::size_t>(records_max, 1)).transform([] { return true; });
    }
    return forget(std::max<std::size_t>(records_max, 1));
}

Result<bool> CheckpointTaker::is_due() const {
    if (progress_.taking != Height(0)) {
        return true;
    }
    auto txn = TRY(store_.begin_read());
    return read_meta(*txn).transform(
        [this](const std::optional<StateMeta>& meta) { return meta && meta->height >= next_checkpoint(); });
}

Result<void> CheckpointTaker::take(std::size_t records_max) {
    if (progress_.taking == Height(0)) {
        // Only two digests are stored per bucket, and from here on they belong to the newest checkpoint and the next
        // one. The next one's block has been executed, so a committed header carries the newest one's root, which makes
        // that checkpoint stable.
        release_below(progress_.newest().height);
        let_go_of_held();
        progress_.taking = next_checkpoint();
        progress_.next = 0;
        trees_[progress_.taking] = trees_[progress_.newest().height];
    }
    const auto step = TRY(read_step(records_max));
    return write_step(step);
}

Result<CheckpointTaker::Step> CheckpointTaker::read_step(std::size_t records_max) const {
    auto txn = TRY(store_.begin_read());
    const auto meta = TRY(read_meta(*txn));
    if (!meta || meta->height < progress_.taking) {
        return fail(Errc::corrupted, "the state's height is below that of the checkpoint being computed");
    }
    const CheckpointReader reader(*txn, progress_.taking, meta->height, options_.grid);
    PreCursor changed(*txn, progress_.newest().height);
    TRY(changed.start(progress_.next));
    Step step;
    for (std::size_t records = 0; changed.record();) {
        if (records >= records_max) {
            step.next = bucket_of(changed.record()->name);
            return step;
        }
        auto bucket = TRY(read_bucket(*txn, reader, changed, records));
        step.records = records;
        step.buckets.push_back(std::move(bucket));
    }
    step.next = buckets;
    return step;
}

Result<CheckpointTaker::ChangedBucket> CheckpointTaker::read_bucket(const ReadTxn& txn, const CheckpointReader& reader,
                                                                    PreCursor& changed, std::size_t& records) const {
    ChangedBucket result;
    result.bucket = bucket_of(changed.record()->name);
    auto leaves = read_leaves(txn, result.bucket);
    const auto node = read_node(txn, result.bucket);
    if (!leaves || !node) {
        return std::unexpected(!leaves ? leaves.error() : node.error());
    }
    if (digest_of_bucket(*leaves) != node->newest.digest) {
        return fail(Errc::corrupted, "the leaves of bucket " + std::to_string(result.bucket) +
                                         " do not match the digest stored for the last checkpoint");
    }
    for (; changed.record() && bucket_of(changed.record()->name) == result.bucket; ++records) {
        const PreRecord& record = *changed.record();
        const auto digest = TRY(reader.leaf(record.name, record.table, record.key));
        set_leaf(*leaves, record, digest);
        TRY(changed.advance());
    }
    result.digest = digest_of_bucket(*leaves);
    result.leaves = checksummed_leaves(result.bucket, *leaves);
    return result;
}

// Checks that every changed record was read. If corruption hid a record of `pre`, its leaf would not be updated and the
// root would be wrong.
Result<void> CheckpointTaker::count_changed(WriteTxn& txn, const Step& step, bool taken) const {
    const Height since = progress_.newest().height;
    auto count = TRY(read_changed_count(txn, since));
    count.met += step.records;
    if (taken && count.met != count.stored) {
        return fail(Errc::corrupted, std::to_string(count.stored) + " records changed since height " +
                                         std::to_string(since.value) + ", but the table pre holds " +
                                         std::to_string(count.met));
    }
    if (count.stored == 0) {
        return {};
    }
    return taken ? erase_changed_count(txn, since) : write_changed_count(txn, since, count);
}

Result<void> CheckpointTaker::write_step(const Step& step) {
    auto begun = TRY(store_.begin_write());
    WriteTxn& txn = *begun;
    DigestTree& tree = trees_[progress_.taking];
    for (const auto& [bucket, digest, leaves] : step.buckets) {
        auto node = TRY(read_node(txn, bucket));
        if (node.newest.since != progress_.taking) {
            node.previous = node.newest;
        }
        node.newest = {progress_.taking, digest};
        tree.set_bucket(bucket, node.newest.digest);
        auto written = write_leaves(txn, bucket, leaves);
        if (written) {
            written = write_node(txn, bucket, node);
        }
        if (!written) {
            return written;
        }
    }
    CheckpointProgress after = progress_;
    after.next = step.next;
    const bool taken = step.next == buckets;
    TRY(count_changed(txn, step, taken));
    if (taken) {
        tree.update();
        after.kept.push_back({progress_.taking, tree.root()});
        after.taking = Height(0);
        after.next = 0;
    }
    TRY(write_progress(txn, after));
    // Sync a finished checkpoint, so that a root that was sent to other replicas survives a crash.
    TRY(txn.commit(taken ? Durability::synced : Durability::lazy));
    progress_ = std::move(after);
    released_ = false;
    return {};
}

Result<bool> CheckpointTaker::forget(std::size_t records_max) {
    const Height oldest = oldest_readable();
    const auto to_forget = [&](const ReadTxn& txn) -> Result<std::optional<Bytes>> {
        const auto first = TRY(txn.seek(pre_table, {}));
        if (!first) {
            return std::optional<Bytes>();
        }
        const auto parsed = TRY(parse_pre_key(first->key));
        return parsed.first < oldest ? std::optional(Bytes(first->key.begin(), first->key.end()))
                                     : std::optional<Bytes>();
    };
    if (!released_) {
        auto txn = TRY(store_.begin_read());
        const auto first = to_forget(*txn);
        if (!first || !*first) {
            return first.transform([](const std::optional<Bytes>&) { return false; });
        }
    }
    auto begun = TRY(store_.begin_write());
    WriteTxn& txn = *begun;
    for (std::size_t i = 0; i < records_max; ++i) {
        const auto key = TRY(to_forget(txn));
        if (!key) {
            break;
        }
        TRY(txn.erase(pre_table, *key));
    }
    return write_progress(txn, progress_).and_then([&] { return txn.commit(Durability::lazy); }).transform([&] {
        released_ = false;
        return true;
    });
}

}  // namespace loyal::kvstore
