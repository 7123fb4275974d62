// Pure functions that analyze the branches of a transaction without access to the key-value state.
#pragma once

#include <vector>

#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

// The puts, deletes and range reads of a transaction, in execution order, with nested transactions flattened.
using Steps = std::vector<const TxnOperation*>;
// Returns the operations that `txn` executes for the given comparison results. `succeeded` is the result for the outer
// transaction, and `inner` has one result for each nested transaction that is executed (TxnPath::inner). Returns
// nullopt if `inner` has the wrong length.
[[nodiscard]] std::optional<Steps> steps_of(const Txn& txn, bool succeeded, const std::vector<bool>& inner);
// Returns the key or key range that a put, delete or range read accesses.
[[nodiscard]] Range range_of(const TxnOperation& step);

// The dimensions of a transaction that have a limit.
struct TxnShape {
    // The transaction's size, which is the largest of three counts: comparisons, `then` operations and `otherwise`
    // operations. A nested transaction counts as its own size, which is at least 1.
    std::size_t parts = 0;
    std::size_t decisions = 0;  // The largest number of nested transactions that one execution can run.
    std::size_t depth = 0;      // The number of levels of nested transactions; 0 if there are none.
    std::size_t nodes = 0;      // The number of operations and nested transactions in all branches together.

    [[nodiscard]] bool is_within_limits() const;
};
[[nodiscard]] TxnShape shape_of(const Txn& txn);
// Returns true if no possible execution of the transaction puts the same key twice, or both puts and deletes a key.
[[nodiscard]] bool is_consistent(const Txn& txn);

}  // namespace loyal::kvstore
