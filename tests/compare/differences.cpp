#include "tests/compare/differences.h"

#include <algorithm>

#include "kvstore/operation/branches.h"

namespace loyal::compare {

using kvstore::CompareAndSet;
using kvstore::Delete;
using kvstore::Operation;
using kvstore::Put;
using kvstore::Range;
using kvstore::Txn;
using kvstore::TxnOperation;

namespace {

// How many of its operations could be refused for what the state is.
std::size_t reasons_in(const Txn& txn) {
    std::size_t most = 0;
    for (const auto* branch : {&txn.then, &txn.otherwise}) {
        std::size_t reasons = 0;
        for (const TxnOperation& each : *branch) {
            if (const auto* put = std::get_if<Put>(&each)) {
                reasons += (put->lease.value != 0 ? 1U : 0U) + (put->keep_value || put->keep_lease ? 1U : 0U);
            } else if (const auto* range = std::get_if<Range>(&each)) {
                reasons += range->revision ? 1U : 0U;
            } else if (const auto* inner = std::get_if<Txn>(&each)) {
                reasons += reasons_in(*inner);
            }
        }
        most = std::max(most, reasons);
    }
    return most;
}

// Without the deletes that etcd may overlook.
Txn as_etcd_checks(Txn txn, bool is_inner) {
    for (auto* branch : {&txn.then, &txn.otherwise}) {
        std::erase_if(*branch, [&](const TxnOperation& each) {
            const auto* erase = std::get_if<Delete>(&each);
            return erase != nullptr && (is_inner || (erase->end && erase->end->empty()));
        });
        for (TxnOperation& each : *branch) {
            if (auto* inner = std::get_if<Txn>(&each)) {
                *inner = as_etcd_checks(*inner, true);
            }
        }
    }
    return txn;
}

// Nothing passes of a thousand times a time to live of seconds: blocks are a millisecond apart, and etcd lives for
// less. Whole seconds, because etcd knows no others.
std::uint64_t long_enough(std::uint64_t ttl_ms) {
    return ttl_ms / 1000 * 1'000'000;
}

bool is_in_common(const Range& range) {
    return !range.history;
}
void reduce(Put& put) {
    put.fence.reset();
    put.ttl_ms = put.keep_value ? 0 : long_enough(put.ttl_ms);
}
void reduce(Range& range) {
    range.at.reset();
}
void reduce(std::vector<TxnOperation>& branch) {
    std::erase_if(branch, [](const TxnOperation& each) {
        const auto* range = std::get_if<Range>(&each);
        return range != nullptr && !is_in_common(*range);
    });
    for (TxnOperation& each : branch) {
        if (auto* put = std::get_if<Put>(&each)) {
            reduce(*put);
            put->ttl_ms = 0;
        } else if (auto* erase = std::get_if<Delete>(&each)) {
            erase->fence.reset();
        } else if (auto* inner = std::get_if<Txn>(&each)) {
            reduce(inner->then);
            reduce(inner->otherwise);
        } else {
            reduce(std::get<Range>(each));
        }
    }
}

}  // namespace

std::optional<Operation> in_common(Operation operation) {
    if (auto* put = std::get_if<Put>(&operation)) {
        reduce(*put);
    } else if (auto* erase = std::get_if<Delete>(&operation)) {
        erase->fence.reset();
    } else if (auto* cas = std::get_if<CompareAndSet>(&operation)) {
        cas->fence.reset();
    } else if (auto* range = std::get_if<Range>(&operation)) {
        reduce(*range);
        return is_in_common(*range) ? std::optional(operation) : std::nullopt;
    } else if (auto* txn = std::get_if<Txn>(&operation)) {
        reduce(txn->then);
        reduce(txn->otherwise);
    } else if (auto* query = std::get_if<kvstore::LeaseQuery>(&operation)) {
        query->after_key.clear();
    } else if (auto* grant = std::get_if<kvstore::LeaseGrant>(&operation)) {
        grant->ttl_ms = long_enough(grant->ttl_ms);
    } else if (auto* compact = std::get_if<kvstore::Compact>(&operation)) {
        compact->keep_changes = true;
    } else if (!std::holds_alternative<kvstore::LeaseRevoke>(operation) &&
               !std::holds_alternative<kvstore::LeaseKeepAlive>(operation)) {
        return std::nullopt;
    }
    return operation;
}

bool may_have_several_reasons(const kvstore::Operation& operation) {
    if (const auto* put = std::get_if<Put>(&operation)) {
        return put->lease.value != 0 && put->keep_value;
    }
    return std::holds_alternative<Txn>(operation) && reasons_in(std::get<Txn>(operation)) > 1;
}

bool overlaps_unseen(const kvstore::Operation& operation) {
    const auto* txn = std::get_if<Txn>(&operation);
    return txn != nullptr && !kvstore::is_consistent(*txn) && kvstore::is_consistent(as_etcd_checks(*txn, false));
}

}  // namespace loyal::compare
