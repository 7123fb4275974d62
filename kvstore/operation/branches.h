// What can be said of a transaction's branches without a state. Pure.
#pragma once

#include <vector>

#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

// Puts, deletes and ranges, in the order in which they are executed.
using Steps = std::vector<const TxnOperation*>;
// Of a transaction that went that way; nothing when `inner` does not fit it.
[[nodiscard]] std::optional<Steps> steps_of(const Txn& txn, bool succeeded, const std::vector<bool>& inner);
// The keys that a step is about.
[[nodiscard]] Range range_of(const TxnOperation& step);

// What limits::txn_parts_max bounds: the most of comparisons and of either branch, where an inner one counts as its
// own.
[[nodiscard]] std::size_t parts_of(const Txn& txn);
// Whichever way it goes, no key is put twice, or put and deleted.
[[nodiscard]] bool is_consistent(const Txn& txn);

}  // namespace loyal::kvstore
