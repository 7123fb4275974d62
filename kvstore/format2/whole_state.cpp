#include "kvstore/format2/whole_state.h"

#include <array>
#include <cstring>
#include <string>

#include "kvstore/format2/checkpoint_tables.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::kvstore {

namespace {

using consensus::Height;

// An order-independent summary of leaf digests: their count, and the sum modulo 2^64 of each of their four words. It is
// needed because leaves are read in name order and records in key order. It detects faults of this replica's disk and
// memory. It need not resist an attacker who chooses digests, because each digest was already verified.
class DigestSum {
 public:
    void add(const crypto::Digest& digest) {
        for (std::size_t i = 0; i < words_.size(); ++i) {
            std::uint64_t word = 0;
            std::memcpy(&word, digest.bytes.data() + i * sizeof word, sizeof word);
            words_[i] += word;
        }
        ++count_;
    }
    [[nodiscard]] std::uint64_t count() const { return count_; }
    friend bool operator==(const DigestSum&, const DigestSum&) = default;

 private:
    std::array<std::uint64_t, 4> words_{};
    std::uint64_t count_ = 0;
};

// Returns the sum of all leaves. Also checks that each leaf's name matches its key, and that they hash to the root.
Result<DigestSum> sum_of_leaves(const ReadTxn& txn, const Salt& salt, const StateRoot& expected) {
    DigestTree tree;
    DigestSum sum;
    const auto take = [&](Bucket bucket, ByteView stored) -> Result<void> {
        const auto leaves = TRY(open_checked_leaves(txn, bucket, stored));
        for (const LeafRecord& record : leaves) {
            if (record.leaf.name != leaf_name(salt, record.table, record.key)) {
                return linked_table(record.table)
                    .damaged(record.key, "the name of its Merkle leaf does not match the key");
            }
            sum.add(record.leaf.digest);
        }
        tree.set_bucket(bucket, digest_of_bucket(leaves));
        return {};
    };
    TRY(walk_buckets(txn, leaves_table, take));
    tree.update();
    if (tree.root() != expected.root) {
        return wrong_root(expected, tree.root());
    }
    return sum;
}

Result<DigestSum> sum_of_records(const ReadTxn& txn) {
    DigestSum sum;
    for (const RootedTable& rooted : rooted_tables) {
        LinkedCursor cursor(rooted.table, txn);
        TRY(cursor.start({}));
        while (cursor.entry()) {
            sum.add(leaf_digest(rooted.id, cursor.entry()->key, cursor.entry()->content));
            TRY(cursor.advance());
        }
    }
    return sum;
}

}  // namespace

Result<void> check_whole_state(const ReadTxn& txn, const Salt& salt, const StateRoot& expected) {
    const auto leaves = TRY(sum_of_leaves(txn, salt, expected));
    const auto records = TRY(sum_of_records(txn));
    if (leaves != records) {
        return fail(Errc::corrupted, "the assembled state has " + std::to_string(records.count()) +
                                         " records, which do not match its " + std::to_string(leaves.count()) +
                                         " Merkle leaves");
    }
    return check_height(txn, expected.height);
}

Result<void> check_height(const ReadTxn& txn, Height expected) {
    const auto meta = TRY(read_meta(txn));
    const Height height = meta ? meta->height : Height(0);
    return height == expected
               ? Result<void>()
               : fail(Errc::corrupted, "the assembled state is at height " + std::to_string(height.value) +
                                           " instead of " + std::to_string(expected.value));
}

std::unexpected<Error> wrong_root(const StateRoot& expected, const crypto::Digest& root) {
    return fail(Errc::corrupted, "the assembled state for height " + std::to_string(expected.height.value) +
                                     " has the root " + root.hex() + " instead of " + expected.root.hex());
}

}  // namespace loyal::kvstore
