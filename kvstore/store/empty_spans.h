// EmptySpans remembers key ranges of one table that are known to hold no record, so that scans can skip them.
//
// An erased record leaves a deletion marker (tombstone) in the in-memory write buffer until the buffer is flushed, and
// scans have to step over these markers. Operations cannot be charged for that work, because each replica flushes at
// its own pace, so the charges would differ between replicas. This cache limits the cost instead, because a long run of
// markers is traversed only once rather than by every scan. A second instance does the same for the buffered
// tombstones of deleted keys (StateView::walk_keys). The cache never changes the result of a scan. It is not
// thread-safe.
#pragma once

#include <map>
#include <utility>

#include "base/bytes.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

class EmptySpans {
 public:
    using Span = std::pair<const Bytes, Bytes>;  // The half-open key range [first, second).

    // Returns the known empty range that contains `key`, or null if there is none. The pointer is valid until the next
    // change.
    [[nodiscard]] const Span* containing(ByteView key) const;
    // Records that [begin, end) is empty, merging it with any known ranges that it overlaps.
    void add(Bytes begin, Bytes end);
    // Removes `key` from the empty range that contains it, if any. Call this when a record is written under `key`.
    void split_at(ByteView key);
    void clear() { spans_.clear(); }

 private:
    std::map<Bytes, Bytes, KeyLess> spans_;  // Maps the start of each range to its end. The ranges are disjoint.
};

// Returns the smallest byte string that is greater than `key`.
[[nodiscard]] Bytes successor_of(ByteView key);

}  // namespace loyal::kvstore
