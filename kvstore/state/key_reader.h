// KeyReader reads keys at the current revision or at an older one: single keys, pages of a range, counts, key
// histories, and the changes that watches request (MVCC; Reed, "Naming and Synchronization in a Decentralized Computer
// System", 1978). A read at an older revision starts at the key's current record and follows the history backwards, one
// change at a time, until it reaches the version that was current at that revision.
//
// Statuses meant for the client, such as Status::compacted, are part of a successful Result. An error Result always
// means a storage failure. Like its StateView, a KeyReader is used by one thread, for one block or one read.
#pragma once

#include <optional>

#include "kvstore/operation/history.h"
#include "kvstore/operation/operation.h"
#include "kvstore/state/state_view.h"

namespace loyal::kvstore {

// Once a block has scanned this many records, it starts no further long reads. This limit applies only before cluster
// feature version 6, which replaces it with a work budget.
inline constexpr std::uint64_t block_scan_max = 4 * range_count_max;

class KeyReader {
 public:
    // `view` and `meta` must outlive the reader. `meta` must be the metadata of the state that `view` reads.
    // `feature_version` is the cluster feature version: from version 7 on, scans of the current state skip deleted keys
    // in state format 3.
    KeyReader(StateView& view, const StateMeta& meta, std::uint8_t feature_version)
        : view_(view), meta_(meta), feature_version_(feature_version) {}

    // Returns the key's current version, or nullopt if the key does not exist. The returned value is valid until the
    // key changes or the StateView is destroyed.
    [[nodiscard]] Result<std::optional<KeyView>> find(ByteView key);
    // Like find(), but also returns the tombstone (version 0) of a deleted key.
    [[nodiscard]] Result<std::optional<KeyView>> record(ByteView key);
    // walk() calls a Visitor for each existing key in [begin, end), where an empty `end` means no upper bound. The
    // Visitor returns false to stop the scan.
    using Visitor = std::function<bool(ByteView key, const KeyView& view)>;
    [[nodiscard]] Result<void> walk(ByteView begin, ByteView end, bool reverse, const Visitor& visit);

    struct Answer {
        Status status = Status::ok;
        RangeResult range;  // Valid only if `status` is Status::ok.
    };
    // Reads one page of a range, subject to these limits:
    // - A page holds at most limits::range_items_max items, and also at most `bytes_max` bytes. If `first_fits` is
    //   true, the first item is returned even if it exceeds the byte limit.
    // - A count that has to scan the range covers at most range_count_max keys.
    // - A read that reaches its work limit returns a shorter page, from which the client can continue. It returns
    //   Status::too_large instead if it is a history read or has not produced any item to continue from. A sorted or
    //   filtered read always returns a page.
    [[nodiscard]] Result<Answer> range(const Range& range, std::size_t bytes_max, bool first_fits = true);
    // Like range(), but returns the page's stored versions in `versions` instead of its items. They are valid as long
    // as the StateView. Preconditions: the state has format 3, and lists_versions(range).
    [[nodiscard]] Result<Answer> versions(const Range& range, std::size_t bytes_max,
                                          std::vector<StoredVersion>& versions);
    // Returns true if `range` reads values in the order of their keys, without a filter.
    [[nodiscard]] static bool lists_versions(const Range& range);
    // Returns true if the current block has scanned so many records that it may start no further long reads. This limit
    // (block_scan_max) applies only before cluster feature version 6.
    [[nodiscard]] bool is_past_scan_max() const {
        return !view_.meter().is_limited() && view_.scanned() >= block_scan_max;
    }
    // Checks whether the revision or time that `range` requests can be read. Returns ok, compacted or future_revision.
    [[nodiscard]] Status check(const Range& range) const;
    // For a read that failed with Status::compacted, returns the oldest revision that the client can read instead.
    [[nodiscard]] Revision oldest_for(const Range& range) const {
        return range.revision ? meta_.oldest(*range.revision) : meta_.compacted;
    }
    // Returns the timestamp of a revision. The revision must have existed: restoring a cluster from a backup skips some
    // revision numbers, and those must not be passed.
    [[nodiscard]] Result<consensus::Hlc> time_of(Revision revision);
    [[nodiscard]] Result<ChangePage> changes(const ChangeQuery& query);
    // Returns true if the oldest history record contains only compacted changes. The next block then deletes that
    // record.
    [[nodiscard]] Result<bool> begins_with_compacted();

 private:
    struct Page;
    [[nodiscard]] Result<Answer> read_page(Page& page);
    // Visits the records that a scan of the current state has to read. They can include tombstones.
    [[nodiscard]] Result<void> walk_present(ByteView begin, ByteView end, bool reverse,
                                            const StateView::Visitor& visit);
    // Returns the version that a key had at revision `at`, by following the history backwards from the key's current
    // version, `newest`. Returns nullopt if the key did not exist at that revision.
    [[nodiscard]] Result<std::optional<KeyView>> version_at(const KeyView& newest, Revision at);
    [[nodiscard]] Result<std::optional<KeyView>> previous_of(const KeyView& view);
    // Returns the revision that `range` reads at, or nullopt if it reads the current state.
    [[nodiscard]] Result<std::optional<Revision>> revision_of(const Range& range);
    [[nodiscard]] Result<Revision> revision_at(consensus::Hlc time);
    [[nodiscard]] Result<void> fill(const Range& range, Page& page);
    [[nodiscard]] Result<void> count(const Range& range, std::optional<Revision> at, Page& page);
    [[nodiscard]] Result<void> single(const Range& range, std::optional<Revision> at, Page& page);
    [[nodiscard]] Result<void> select(const Range& range, std::optional<Revision> at, Page& page);
    // Returns the number of keys in the range, or nullopt if the range has to be scanned to count them.
    [[nodiscard]] Result<std::optional<std::uint64_t>> count_without_scan(const Range& range,
                                                                          std::optional<Revision> at);
    // Answers a selection that neither sorts nor filters by reading only the keys of the page.
    [[nodiscard]] Result<void> page_with_total(const Range& range, std::optional<Revision> at, std::uint64_t total,
                                               Page& page);
    [[nodiscard]] Result<void> history(const Range& range, Page& page);
    [[nodiscard]] Result<void> walk_at(const Range& range, std::optional<Revision> at, Page& page,
                                       const Visitor& visit);

    StateView& view_;
    const StateMeta& meta_;
    std::uint8_t feature_version_;
};

}  // namespace loyal::kvstore
