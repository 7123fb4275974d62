// The tree orders its records by key, but versions are stored in the order of their IDs. The classes here produce that
// order in bounded memory and without temporary files: each pass over the records selects the next batch of IDs.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "kvstore/tree/tree_entries.h"
#include "kvstore/tree/tree_node.h"

namespace loyal::kvstore {

// At 48 bytes per item, and twice as many items during a pass, a batch needs 48 MiB.
inline constexpr std::size_t version_batch_default = std::size_t{1} << 19U;

// Selects the items with the lowest `id` above `after`: at least `count` of them if there are that many, and fewer than
// twice as many.
template <class Item>
class LowestIds {
 public:
    LowestIds(const ChangeId& after, std::size_t count) : after_(after), count_(count) {}

    void offer(const Item& item) {
        if (item.id <= after_ || (limit_ && item.id >= *limit_)) {
            return;
        }
        items_.push_back(item);
        if (items_.size() == 2 * count_) {
            std::nth_element(items_.begin(), items_.begin() + static_cast<std::ptrdiff_t>(count_), items_.end(), by_id);
            limit_ = items_[count_].id;
            items_.resize(count_);
        }
    }

    // Returns true if items with higher IDs were left out.
    [[nodiscard]] bool has_more() const { return limit_.has_value(); }
    [[nodiscard]] std::vector<Item> take_sorted() {
        std::ranges::sort(items_, by_id);
        return std::move(items_);
    }

 private:
    static bool by_id(const Item& a, const Item& b) { return a.id < b.id; }

    ChangeId after_;
    std::size_t count_;
    std::optional<ChangeId> limit_;
    std::vector<Item> items_;
};

// One pass over a version of the tree, which selects the next batch of the versions that it refers to.
class VersionScan {
 public:
    VersionScan(const NodeRef& root, const ChangeId& after, std::size_t batch = version_batch_default)
        : root_(root), lowest_(after, batch) {}

    // Reads up to `records_max` more records, and returns true when the pass is complete. Each call may use another
    // transaction. Fails with the errors of TreeCursor.
    [[nodiscard]] Result<bool> step(const ReadTxn& txn, std::size_t records_max = SIZE_MAX);
    [[nodiscard]] bool has_more() const { return lowest_.has_more(); }
    [[nodiscard]] std::vector<VersionRef> take_sorted() { return lowest_.take_sorted(); }

 private:
    NodeRef root_;
    LowestIds<VersionRef> lowest_;
    Bytes next_key_;
};

}  // namespace loyal::kvstore
