// A state of format 3 as a stream: all records in the order of table and key, and then all versions in the order of
// their IDs. A backup file holds this stream, and a restore transforms it. The functions treat their input as
// untrusted, and fail with Errc::corrupted or with the errors of the store or of the callbacks.
#pragma once

#include <array>
#include <functional>

#include "kvstore/tables/kv_tables.h"
#include "kvstore/tree/tree_loader.h"
#include "kvstore/tree/version_scan.h"

namespace loyal::backup {

struct TreeVisitor {
    std::function<Result<void>(const kvstore::StateRecord&)> record;
    std::function<Result<void>(ByteView encoded)> version;
};
// A function that passes a whole state to a visitor. It can be called more than once.
using TreeStream = std::function<Result<void>(const TreeVisitor&)>;

// Checks that the stored nodes below `root` form a sorted tree with the right digests and counts. Checksums do not rule
// out a forged cycle, which a reader would follow forever, or a forged separator, which would hide records from it.
[[nodiscard]] Result<void> check_tree_shape(const kvstore::ReadTxn& txn, const kvstore::NodeRef& root);
// Streams one version of a stored tree, and checks each version against the digest in its record. The memory is that of
// one VersionScan of `version_batch`.
[[nodiscard]] Result<void> visit_tree(const kvstore::ReadTxn& txn, const kvstore::NodeRef& root,
                                      const TreeVisitor& visitor,
                                      std::size_t version_batch = kvstore::version_batch_default);
// Streams the current tree of `store`, which must outlive the result.
[[nodiscard]] TreeStream stream_of(kvstore::Store& store);

// Computes the root of a stream in bounded memory, and checks that its versions are exactly those of its records.
class TreeChecker {
 public:
    TreeChecker();
    TreeChecker(const TreeChecker&) = delete;
    TreeChecker& operator=(const TreeChecker&) = delete;

    [[nodiscard]] Result<void> add_record(const kvstore::StateRecord& record);
    [[nodiscard]] Result<void> add_version(ByteView encoded);
    // Returns the root of the records. Call it only once.
    [[nodiscard]] Result<kvstore::NodeRef> finish_records() { return records_.finish(); }
    [[nodiscard]] Result<void> check_versions() const;

    [[nodiscard]] std::uint64_t items() const { return items_; }  // Records and versions.
    // Returns the total size of the keys' current values. It is meaningful only if check_versions() succeeds.
    [[nodiscard]] std::uint64_t value_bytes() const { return stored_bytes_ - std::min(stored_bytes_, other_bytes_); }

 private:
    // An additive multiset hash (Clarke et al., ASIACRYPT 2003). A forger does not know the key, and so cannot choose
    // versions whose terms add up to the same sum.
    using VersionSum = std::array<std::uint64_t, 4>;
    void add_to(VersionSum& sum, const kvstore::VersionRef& version) const;

    kvstore::DiscardingNodeSink nodes_;
    kvstore::SortedRecordFeed records_{nodes_};
    crypto::Digest secret_;
    VersionSum referenced_{}, present_{};
    kvstore::ChangeId last_version_;
    std::uint64_t items_ = 0;
    std::uint64_t stored_bytes_ = 0;  // The keys and values of all versions.
    std::uint64_t other_bytes_ = 0;   // Those of them that are not a current value.
};

// Returns the root of a stream, after checking it with a TreeChecker.
[[nodiscard]] Result<crypto::Digest> tree_root_of(const TreeStream& stream);
// Writes a stream into `store`, which must have no tree, and keeps the tree as the checkpoint `root`. Fails if the
// records have another root or height. The stream itself must fail if its versions are wrong, as visit_tree() does.
[[nodiscard]] Result<void> load_tree(kvstore::Store& store, const kvstore::StateRoot& root, const TreeStream& stream);

}  // namespace loyal::backup
