// The formats of the tables that store checkpoints (FORMAT.md). Every record has a checksum.
//
//   pre        checkpoint u64 big-endian | name 16  ->  table u8 | u32+key | present u8 | content
//              a record's content at that checkpoint, for each record written between it and the next checkpoint
//   leaves     bucket u16 big-endian  ->  (name 16 | leaf 32 | table u8 | u32+key)*, ascending by name
//   nodes      bucket u16 big-endian  ->  (since u64 | bucket digest 32) twice: the current and the previous digest
//   progress   "checkpoints"  ->  which checkpoints are kept, and how far the next one has been computed
//              "transfer"     ->  present while the state is being assembled (state_builder.h) and must not be used
//              "snapshot"     ->  height u64 of the snapshot that is kept (snapshot_taker.h)
//
// The functions have no side effects except on the store. They fail with Errc::corrupted if a record is malformed or
// does not match its checksum.
#pragma once

#include <optional>
#include <utility>
#include <vector>

#include "kvstore/store/store.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

// ---- pre

struct PreRecord {
    LeafName name{};
    StateTable table = StateTable::keys;
    ByteView key;
    std::optional<ByteView> content;       // nullopt if the record was absent, or if `spared` is set
    std::optional<crypto::Digest> spared;  // the leaf's digest, if there was no disk space for the content
};
[[nodiscard]] Bytes pre_key(consensus::Height checkpoint, const LeafName& name);
[[nodiscard]] Result<std::pair<consensus::Height, LeafName>> parse_pre_key(ByteView key);
[[nodiscard]] Bytes checksummed_pre(ByteView pre_key, const PreRecord& record);
// The result points into `entry`.
[[nodiscard]] Result<PreRecord> open_pre(const RawEntry& entry);
[[nodiscard]] Result<std::optional<PreRecord>> find_pre(const ReadTxn& txn, consensus::Height checkpoint,
                                                        const LeafName& name);

// The records of one checkpoint, from a bucket on.
class PreCursor {
 public:
    PreCursor(const ReadTxn& txn, consensus::Height checkpoint) : txn_(txn), checkpoint_(checkpoint) {}
    [[nodiscard]] Result<void> start(Bucket from);
    [[nodiscard]] Result<void> advance();
    [[nodiscard]] const std::optional<PreRecord>& record() const { return record_; }

 private:
    [[nodiscard]] Result<void> settle(const Result<std::optional<RawEntry>>& found);

    const ReadTxn& txn_;
    consensus::Height checkpoint_;
    Bytes at_;
    std::optional<PreRecord> record_;
};

// ---- leaves

struct LeafRecord {
    Leaf leaf;
    StateTable table = StateTable::keys;
    ByteView key;  // points into the buffer that it was read from
};
using BucketLeaves = std::vector<LeafRecord>;
[[nodiscard]] Bytes bucket_key(Bucket bucket);
[[nodiscard]] Result<Bucket> parse_bucket_key(ByteView key);
// Calls take(bucket, value) -> Result<void> for every record of `leaves` or `nodes`, in ascending order.
template <class Take>
[[nodiscard]] Result<void> walk_buckets(const ReadTxn& txn, TableIndex table, const Take& take) {
    auto entry = txn.seek(table, {});
    while (entry && *entry) {
        const auto bucket = TRY(parse_bucket_key((*entry)->key));
        TRY(take(bucket, (*entry)->value));
        entry = txn.seek(table, (*entry)->key, true);
    }
    return entry ? Result<void>() : Result<void>(std::unexpected(entry.error()));
}
[[nodiscard]] Bytes checksummed_leaves(Bucket bucket, const BucketLeaves& leaves);
[[nodiscard]] Result<BucketLeaves> open_leaves(Bucket bucket, ByteView checksummed);
// Like open_leaves(), but also checks the leaves against the bucket's newest digest in `nodes`.
[[nodiscard]] Result<BucketLeaves> open_checked_leaves(const ReadTxn& txn, Bucket bucket, ByteView checksummed);
// Empty when the bucket has no record.
[[nodiscard]] Result<BucketLeaves> read_leaves(const ReadTxn& txn, Bucket bucket);
// An empty bucket has no record, so its checksummed form is empty.
[[nodiscard]] Result<void> write_leaves(WriteTxn& txn, Bucket bucket, ByteView checksummed);
[[nodiscard]] std::vector<Leaf> leaves_of(const BucketLeaves& bucket);
[[nodiscard]] crypto::Digest digest_of_bucket(const BucketLeaves& bucket);

// ---- nodes

struct BucketVersion {
    consensus::Height since;
    crypto::Digest digest;
};
struct BucketNode {
    BucketVersion newest;
    BucketVersion previous;
    // Returns the bucket's digest at the checkpoint `height`, which must not be below `previous.since`.
    [[nodiscard]] const crypto::Digest& at(consensus::Height height) const {
        return newest.since <= height ? newest.digest : previous.digest;
    }
};
[[nodiscard]] Bytes checksummed_node(Bucket bucket, const BucketNode& node);
[[nodiscard]] Result<BucketNode> open_node(Bucket bucket, ByteView checksummed);
[[nodiscard]] Result<BucketNode> read_node(const ReadTxn& txn, Bucket bucket);  // zeros when there is none
[[nodiscard]] Result<void> write_node(WriteTxn& txn, Bucket bucket, const BucketNode& node);

// ---- progress

struct CheckpointProgress {
    std::uint64_t interval = 0;
    std::vector<StateRoot> kept;  // ascending, the newest last; one or two, among them genesis
    // The checkpoint being computed, or 0 if there is none. The buckets below `next` already reflect it.
    consensus::Height taking;
    Bucket next = 0;
    [[nodiscard]] const StateRoot& newest() const { return kept.back(); }
};
// If no progress was ever stored, the result lists only genesis, which is the empty state.
[[nodiscard]] Result<CheckpointProgress> read_progress(const ReadTxn& txn, std::uint64_t interval);
[[nodiscard]] Result<void> write_progress(WriteTxn& txn, const CheckpointProgress& progress);

// Counts a checkpoint's records in `pre`, and how many of them the computation of the next checkpoint has read so far.
// `pre` has no predecessor hashes, so only this count reveals a record that corruption has hidden. Both counts are zero
// if nothing is stored.
struct ChangedCount {
    std::uint64_t stored = 0;
    std::uint64_t met = 0;
};
[[nodiscard]] Result<ChangedCount> read_changed_count(const ReadTxn& txn, consensus::Height checkpoint);
[[nodiscard]] Result<void> write_changed_count(WriteTxn& txn, consensus::Height checkpoint, const ChangedCount& count);
[[nodiscard]] Result<void> erase_changed_count(WriteTxn& txn, consensus::Height checkpoint);

// The height of the kept snapshot is 0 if there is none. The snapshot's old record contents are stored in `pre` as if
// for a checkpoint at snapshot_base(), which is above all real heights.
[[nodiscard]] constexpr consensus::Height snapshot_base(consensus::Height snapshot) {
    return consensus::Height(snapshot.value | std::uint64_t{1} << 63U);
}
[[nodiscard]] Result<consensus::Height> read_snapshot(const ReadTxn& txn);
[[nodiscard]] Result<void> write_snapshot(WriteTxn& txn, consensus::Height snapshot);
[[nodiscard]] Result<void> erase_snapshot(WriteTxn& txn);

// The transfer marker is present while the store's state is being assembled.
[[nodiscard]] Result<std::optional<StateRoot>> read_transfer(const ReadTxn& txn);
[[nodiscard]] Result<void> write_transfer(WriteTxn& txn, const StateRoot& target);
[[nodiscard]] Result<void> erase_transfer(WriteTxn& txn);

}  // namespace loyal::kvstore
