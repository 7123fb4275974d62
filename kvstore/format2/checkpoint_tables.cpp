#include "kvstore/format2/checkpoint_tables.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/big_endian.h"
#include "base/limits.h"
#include "crypto/canonical.h"
#include "crypto/checksum.h"

namespace loyal::kvstore {

namespace {

using consensus::Height;

constexpr std::string_view checkpoints_key = "checkpoints";
constexpr std::string_view transfer_key = "transfer";
constexpr std::string_view snapshot_key = "snapshot";
constexpr std::size_t kept_max = 2;
// The fixed part of a leaf in the table `leaves`: name, digest, table and key length.
constexpr std::size_t leaf_head_bytes = 16 + 32 + 1 + 4;

std::unexpected<Error> malformed_in(std::string_view table) {
    return fail(Errc::corrupted, "malformed record in the table " + std::string(table));
}

bool rooted(std::uint8_t number) {
    return std::ranges::any_of(rooted_tables,
                               [&](const RootedTable& table) { return static_cast<std::uint8_t>(table.id) == number; });
}

LeafName read_leaf_name(crypto::CanonicalReader& in) {
    LeafName name{};
    const ByteView bytes = in.raw(name.size());
    std::ranges::copy(bytes, name.begin());
    return name;
}

// Returns the verified content of a record of a small table, or nullopt if there is no such record.
Result<std::optional<ByteView>> read_verified(const ReadTxn& txn, TableIndex table, std::string_view name,
                                              ByteView key) {
    const auto checksummed = TRY(txn.get(table, key));
    if (!checksummed) {
        return std::optional<ByteView>();
    }
    return crypto::verify_checksum(name, key, *checksummed).transform([](ByteView content) {
        return std::optional(content);
    });
}

}  // namespace

// ---- pre

namespace {

constexpr std::uint8_t pre_absent = 0, pre_present = 1, pre_spared = 2;

}  // namespace

Bytes pre_key(Height checkpoint, const LeafName& name) {
    Bytes key;
    key.reserve(sizeof checkpoint.value + name.size());
    append_big_endian(key, checkpoint.value);
    key.insert(key.end(), name.begin(), name.end());
    return key;
}

Result<std::pair<Height, LeafName>> parse_pre_key(ByteView key) {
    std::pair<Height, LeafName> parsed;
    if (key.size() != sizeof(std::uint64_t) + parsed.second.size()) {
        return malformed_in(pre_table_name);
    }
    parsed.first = Height(read_big_endian<std::uint64_t>(key));
    std::copy_n(key.begin() + sizeof(std::uint64_t), parsed.second.size(), parsed.second.begin());
    return parsed;
}

Bytes checksummed_pre(ByteView pre_key, const PreRecord& record) {
    crypto::CanonicalWriter out(40 + record.key.size() + (record.content ? record.content->size() : 0));
    out.number(std::to_underlying(record.table)).sized(record.key);
    if (record.spared) {
        out.number(pre_spared).digest(*record.spared);
    } else {
        out.number(record.content ? pre_present : pre_absent).raw(record.content.value_or(ByteView{}));
    }
    return crypto::with_checksum(pre_table_name, pre_key, out.view());
}

Result<PreRecord> open_pre(const RawEntry& entry) {
    const auto parsed = TRY(parse_pre_key(entry.key));
    const auto content = TRY(crypto::verify_checksum(pre_table_name, entry.key, entry.value));
    crypto::CanonicalReader in(content);
    PreRecord record;
    record.name = parsed.second;
    const auto table = in.number<std::uint8_t>();
    record.table = static_cast<StateTable>(table);
    record.key = in.sized(limits::table_key_bytes_max - 1);
    const auto present = in.number<std::uint8_t>();
    const ByteView rest = in.raw(in.left());
    crypto::Digest digest;
    if (!in.finish() || !rooted(table) || present > pre_spared || (present == pre_absent && !rest.empty()) ||
        (present == pre_spared && rest.size() != digest.bytes.size())) {
        return malformed_in(pre_table_name);
    }
    if (present == pre_present) {
        record.content = rest;
    } else if (present == pre_spared) {
        std::ranges::copy(rest, digest.bytes.begin());
        record.spared = digest;
    }
    return record;
}

Result<std::optional<PreRecord>> find_pre(const ReadTxn& txn, Height checkpoint, const LeafName& name) {
    const Bytes key = pre_key(checkpoint, name);
    const auto checksummed = TRY(txn.get(pre_table, key));
    if (!checksummed) {
        return std::optional<PreRecord>();
    }
    return open_pre({key, *checksummed}).transform([](const PreRecord& record) { return std::optional(record); });
}

Result<void> PreCursor::start(Bucket from) {
    LeafName name{};
    name[0] = static_cast<std::uint8_t>(from >> 8U);
    name[1] = static_cast<std::uint8_t>(from);
    at_ = pre_key(checkpoint_, name);
    return settle(txn_.seek(pre_table, at_));
}

Result<void> PreCursor::advance() {
    return settle(txn_.seek(pre_table, at_, true));
}

Result<void> PreCursor::settle(const Result<std::optional<RawEntry>>& found) {
    record_.reset();
    if (!found) {
        return std::unexpected(found.error());
    }
    if (!*found) {
        return {};
    }
    const auto parsed = TRY(parse_pre_key((*found)->key));
    if (parsed.first != checkpoint_) {
        return {};
    }
    at_.assign((*found)->key.begin(), (*found)->key.end());
    return open_pre(**found).transform([&](const PreRecord& record) { record_ = record; });
}

// ---- leaves

Bytes bucket_key(Bucket bucket) {
    Bytes key;
    append_big_endian(key, static_cast<std::uint16_t>(bucket));
    return key;
}

Result<Bucket> parse_bucket_key(ByteView key) {
    if (key.size() != sizeof(std::uint16_t)) {
        return fail(Errc::corrupted, "malformed bucket key in the table leaves or nodes");
    }
    return static_cast<Bucket>(read_big_endian<std::uint16_t>(key));
}

Bytes checksummed_leaves(Bucket bucket, const BucketLeaves& leaves) {
    if (leaves.empty()) {
        return {};
    }
    std::size_t bytes = 0;
    for (const LeafRecord& record : leaves) {
        bytes += leaf_head_bytes + record.key.size();
    }
    crypto::CanonicalWriter out(bytes);
    for (const LeafRecord& record : leaves) {
        out.raw(record.leaf.name).digest(record.leaf.digest);
        out.number(std::to_underlying(record.table)).sized(record.key);
    }
    return crypto::with_checksum(leaves_table_name, bucket_key(bucket), out.view());
}

Result<BucketLeaves> open_leaves(Bucket bucket, ByteView checksummed) {
    const auto content = TRY(crypto::verify_checksum(leaves_table_name, bucket_key(bucket), checksummed));
    crypto::CanonicalReader in(content);
    BucketLeaves leaves;
    leaves.reserve(content.size() / leaf_head_bytes);
    if (content.empty()) {
        return malformed_in(leaves_table_name);  // an empty bucket is never stored
    }
    while (in.ok() && in.left() > 0) {
        LeafRecord record;
        record.leaf.name = read_leaf_name(in);
        record.leaf.digest = in.digest();
        const auto table = in.number<std::uint8_t>();
        record.key = in.sized(limits::table_key_bytes_max - 1);
        const bool ascends = leaves.empty() || leaves.back().leaf.name < record.leaf.name;
        if (!in.ok() || !rooted(table) || bucket_of(record.leaf.name) != bucket || !ascends) {
            return malformed_in(leaves_table_name);
        }
        record.table = static_cast<StateTable>(table);
        leaves.push_back(record);
    }
    return leaves;
}

Result<BucketLeaves> open_checked_leaves(const ReadTxn& txn, Bucket bucket, ByteView checksummed) {
    auto leaves = open_leaves(bucket, checksummed);
    if (!leaves) {
        return leaves;
    }
    const auto node = TRY(read_node(txn, bucket));
    if (digest_of_bucket(*leaves) != node.newest.digest) {
        return fail(Errc::corrupted, "table leaves at bucket " + std::to_string(bucket) +
                                         ": the leaves do not match the bucket's digest");
    }
    return leaves;
}

Result<BucketLeaves> read_leaves(const ReadTxn& txn, Bucket bucket) {
    const auto checksummed = TRY(txn.get(leaves_table, bucket_key(bucket)));
    return checksummed ? open_leaves(bucket, *checksummed) : BucketLeaves();
}

Result<void> write_leaves(WriteTxn& txn, Bucket bucket, ByteView checksummed) {
    const Bytes key = bucket_key(bucket);
    return checksummed.empty() ? txn.erase(leaves_table, key) : txn.put(leaves_table, key, checksummed);
}

std::vector<Leaf> leaves_of(const BucketLeaves& bucket) {
    std::vector<Leaf> leaves;
    leaves.reserve(bucket.size());
    for (const LeafRecord& record : bucket) {
        leaves.push_back(record.leaf);
    }
    return leaves;
}

crypto::Digest digest_of_bucket(const BucketLeaves& bucket) {
    return bucket_digest(leaves_of(bucket));
}

// ---- nodes

Bytes checksummed_node(Bucket bucket, const BucketNode& node) {
    crypto::CanonicalWriter out(80);
    for (const BucketVersion& version : {node.newest, node.previous}) {
        out.number(version.since.value).digest(version.digest);
    }
    return crypto::with_checksum(nodes_table_name, bucket_key(bucket), out.view());
}

Result<BucketNode> open_node(Bucket bucket, ByteView checksummed) {
    const auto content = TRY(crypto::verify_checksum(nodes_table_name, bucket_key(bucket), checksummed));
    crypto::CanonicalReader in(content);
    BucketNode node;
    for (BucketVersion* version : {&node.newest, &node.previous}) {
        version->since = Height(in.number<std::uint64_t>());
        version->digest = in.digest();
    }
    if (!in.finish() || node.newest.since < node.previous.since) {
        return malformed_in(nodes_table_name);
    }
    return node;
}

Result<BucketNode> read_node(const ReadTxn& txn, Bucket bucket) {
    const auto checksummed = TRY(txn.get(nodes_table, bucket_key(bucket)));
    return checksummed ? open_node(bucket, *checksummed) : BucketNode();
}

Result<void> write_node(WriteTxn& txn, Bucket bucket, const BucketNode& node) {
    return txn.put(nodes_table, bucket_key(bucket), checksummed_node(bucket, node));
}

// ---- progress

Result<CheckpointProgress> read_progress(const ReadTxn& txn, std::uint64_t interval) {
    const auto content = TRY(read_verified(txn, progress_table, progress_table_name, view_of(checkpoints_key)));
    CheckpointProgress progress;
    progress.interval = interval;
    if (!content) {
        progress.kept.push_back(StateRoot{});
        return progress;
    }
    crypto::CanonicalReader in(*content);
    progress.interval = in.number<std::uint64_t>();
    const auto count = in.number<std::uint8_t>();
    for (std::uint8_t i = 0; i < count && in.ok(); ++i) {
        const Height height(in.number<std::uint64_t>());
        progress.kept.push_back({height, in.digest()});
    }
    progress.taking = Height(in.number<std::uint64_t>());
    progress.next = in.number<std::uint32_t>();
    if (!in.finish() || count == 0 || count > kept_max || progress.next > buckets) {
        return malformed_in(progress_table_name);
    }
    return progress;
}

Result<void> write_progress(WriteTxn& txn, const CheckpointProgress& progress) {
    LOYAL_ASSERT(!progress.kept.empty() && progress.kept.size() <= kept_max, "one or two checkpoints must be kept");
    crypto::CanonicalWriter out(128);
    out.number(progress.interval).number(static_cast<std::uint8_t>(progress.kept.size()));
    for (const StateRoot& root : progress.kept) {
        out.number(root.height.value).digest(root.root);
    }
    out.number(progress.taking.value).number(progress.next);
    const ByteView key = view_of(checkpoints_key);
    return txn.put(progress_table, key, crypto::with_checksum(progress_table_name, key, out.view()));
}

namespace {

Bytes changed_key(Height checkpoint) {
    Bytes key = bytes_of("changed ");
    append_big_endian(key, checkpoint.value);
    return key;
}

}  // namespace

Result<ChangedCount> read_changed_count(const ReadTxn& txn, Height checkpoint) {
    const auto content = TRY(read_verified(txn, progress_table, progress_table_name, changed_key(checkpoint)));
    if (!content) {
        return ChangedCount{};
    }
    crypto::CanonicalReader in(*content);
    ChangedCount count;
    count.stored = in.number<std::uint64_t>();
    count.met = in.number<std::uint64_t>();
    if (!in.finish()) {
        return malformed_in(progress_table_name);
    }
    return count;
}

Result<void> write_changed_count(WriteTxn& txn, Height checkpoint, const ChangedCount& count) {
    const Bytes key = changed_key(checkpoint);
    crypto::CanonicalWriter out(16);
    out.number(count.stored).number(count.met);
    return txn.put(progress_table, key, crypto::with_checksum(progress_table_name, key, out.view()));
}

Result<void> erase_changed_count(WriteTxn& txn, Height checkpoint) {
    return txn.erase(progress_table, changed_key(checkpoint));
}

Result<Height> read_snapshot(const ReadTxn& txn) {
    const auto content = TRY(read_verified(txn, progress_table, progress_table_name, view_of(snapshot_key)));
    if (!content) {
        return Height(0);
    }
    crypto::CanonicalReader in(*content);
    const Height snapshot(in.number<std::uint64_t>());
    return in.finish() ? Result<Height>(snapshot) : malformed_in(progress_table_name);
}

Result<void> write_snapshot(WriteTxn& txn, Height snapshot) {
    const ByteView key = view_of(snapshot_key);
    crypto::CanonicalWriter out(8);
    out.number(snapshot.value);
    return txn.put(progress_table, key, crypto::with_checksum(progress_table_name, key, out.view()));
}

Result<void> erase_snapshot(WriteTxn& txn) {
    return txn.erase(progress_table, view_of(snapshot_key));
}

Result<std::optional<StateRoot>> read_transfer(const ReadTxn& txn) {
    const auto content = TRY(read_verified(txn, progress_table, progress_table_name, view_of(transfer_key)));
    if (!content) {
        return std::optional<StateRoot>();
    }
    crypto::CanonicalReader in(*content);
    const Height height(in.number<std::uint64_t>());
    const StateRoot target{height, in.digest()};
    if (!in.finish()) {
        return malformed_in(progress_table_name);
    }
    return std::optional(target);
}

Result<void> write_transfer(WriteTxn& txn, const StateRoot& target) {
    crypto::CanonicalWriter out(40);
    out.number(target.height.value).digest(target.root);
    const ByteView key = view_of(transfer_key);
    return txn.put(progress_table, key, crypto::with_checksum(progress_table_name, key, out.view()));
}

Result<void> erase_transfer(WriteTxn& txn) {
    return txn.erase(progress_table, view_of(transfer_key));
}

}  // namespace loyal::kvstore
