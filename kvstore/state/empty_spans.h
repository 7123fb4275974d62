// EmptySpans remembers key ranges of one table that are known to hold no record, so that scans can skip them.
//
// An erased record leaves a marker in the overlay until its generation is written. Each replica writes at its own pace,
// so the work budget cannot charge for passing markers. With this cache a long run of markers is passed once, and not
// once per scan. It never changes the result of a scan. One thread.
#pragma once

#include <map>
#include <utility>

#include "base/bytes.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

class EmptySpans {
 public:
    using Span = std::pair<const Bytes, Bytes>;  // first <= key < second

    // Returns null if no known span contains `key`. The pointer is valid until the next change.
    [[nodiscard]] const Span* containing(ByteView key) const;
    // Merges the span with those that it overlaps.
    void add(Bytes begin, Bytes end);
    // Called when `key` gets a record.
    void split_at(ByteView key);
    void clear() { spans_.clear(); }

 private:
    std::map<Bytes, Bytes, KeyLess> spans_;  // disjoint
};

// Returns the smallest byte string that is greater than `key`.
[[nodiscard]] Bytes successor_of(ByteView key);

}  // namespace loyal::kvstore
