// Frees the tree nodes and versions that no kept root needs. All of this is local to a replica. A version here is one
// stored change of a key, and a segment is a record of `tree_versions` that holds a run of versions (segments.h). A
// kept root (tree_roots.h) retains the whole tree as of an earlier height, such as a checkpoint or snapshot.
//
// The two tables, as key -> value. A long list is split into numbered chunks, and each (revision, part) is a version.
//   tree_garbage  free from height u64 | first height u64 | chunk u32, all big-endian
//                 ->  nodes u32, each u64 | (revision u64 | part u32)* | checksum
//   tree_dead     a segment's key  ->  one bit for each of its versions, set if the version is dead | checksum
//
// A tree commit lists what it has made obsolete in `tree_garbage`. A list is processed once no kept root is below its
// "free from" height: its nodes are erased, and its versions are marked in `tree_dead`. A segment is rewritten without
// its dead versions when they make up half of it. The functions fail with Errc::corrupted or with the store's errors.
//
// "First height" lets unpin_garbage() tell which kept roots need a list: those from that height up to, but excluding,
// the commit's. The two heights in the key of a list are:
//   no kept root needs it          free from 0, first height = the commit's
//   the oldest kept root needs it  both are the commit's height, so unpin_garbage() skips the list
//   otherwise                      free from the commit's height, first height = that of the oldest root that needs it
#pragma once

#include <vector>

#include "kvstore/tree/segments.h"
#include "kvstore/tree/tree_roots.h"

namespace loyal::kvstore {

struct Garbage {
    std::vector<std::uint64_t> nodes;
    std::vector<ChangeId> versions;
};

// Records the garbage of the commit at `height`. `kept` are the roots that were kept before that commit.
[[nodiscard]] Result<void> write_garbage(WriteTxn& txn, consensus::Height height, const std::vector<TreeRoot>& kept,
                                         Garbage garbage);

// Releases for collection the lists that no kept root needs any more, even though an older root is still kept. It does
// a bounded step from the key `from` (empty to start), and returns the key at which to continue. It returns nullopt
// only if the step reached the end and released nothing, so a step that releases the last list still returns a key.
[[nodiscard]] Result<std::optional<Bytes>> unpin_garbage(Store& store, ByteView from);

struct CollectOptions {
    // A transaction stops after writing about this many bytes, which is the disk space that it needs.
    std::size_t step_bytes = std::size_t{8} << 20U;
    // If true, every segment with a dead version is rewritten, however few it has.
    bool is_thorough = false;
};

// Returns true if collect_garbage() has something to do. Unlike that function, it does not wait for the store's writer.
[[nodiscard]] Result<bool> has_free_garbage(const ReadTxn& txn, const CollectOptions& options = {});
// Verifies the checksum of a record of the table `tree_garbage`.
[[nodiscard]] Result<void> verify_garbage_list(const RawEntry& entry);
// Verifies the checksum of a segment's record in the table `tree_dead`, if it has one.
[[nodiscard]] Result<void> verify_dead_marks(const ReadTxn& txn, const SegmentView& segment);

// Measures, in steps, the garbage that cannot be collected because kept roots refer to it.
struct PinnedGarbage {
    std::uint64_t bytes = 0;
    bool has_versions = false;  // True if some of it is compacted history, and not only replaced nodes.
    consensus::Height oldest;   // The oldest readable root. The count starts again when that changes.
    Bytes next_list;

    // Adds the next list of garbage, and returns false if there is none.
    [[nodiscard]] Result<bool> count_more(const ReadTxn& txn);
};

// Does one transaction of the work, and returns false if there was nothing to do. It may run on another thread than
// commit_tree() and the readers.
[[nodiscard]] Result<bool> collect_garbage(Store& store, const CollectOptions& options = {});
// Rewrites the segments that have a dead version, starting at the key `from`, in one transaction. Returns the key at
// which to continue, or nullopt at the end. Unlike a thorough collection, such a pass ends even if versions keep dying.
[[nodiscard]] Result<std::optional<Bytes>> rewrite_marked_segments(Store& store, ByteView from);

}  // namespace loyal::kvstore
