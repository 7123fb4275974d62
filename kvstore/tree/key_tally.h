// KeyTally is a multiset of keys that counts those in a range in logarithmic time. It keeps a few sorted runs of
// doubling size (Bentley and Saxe, "Decomposable searching problems I", 1980), and sorts only when it is asked to
// count. The class is not thread-safe, even for counting.
#pragma once

#include <vector>

#include "base/bytes.h"

namespace loyal::kvstore {

class KeyTally {
 public:
    void add(ByteView key) { keys_.push_back(key); }  // The key's bytes must outlive the tally.
    // Returns the number of keys in [begin, end). An empty `end` means no upper bound.
    [[nodiscard]] std::uint64_t count(ByteView begin, ByteView end) const;
    [[nodiscard]] const std::vector<ByteView>& keys() const { return keys_; }

 private:
    void sort_new_keys() const;

    mutable std::vector<ByteView> keys_;
    mutable std::vector<std::ptrdiff_t> bounds_{
        0};  // The start of each sorted run in `keys_`, and the end of the last.
};

}  // namespace loyal::kvstore
