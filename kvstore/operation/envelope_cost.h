// EnvelopeCost tells from an envelope's operations whether executing it can cost far more than its size suggests. It is
// used only for scheduling (docs/internals/shares.md), so results do not depend on it.
#pragma once

#include <cstddef>
#include <variant>

#include "kvstore/operation/one_of.h"
#include "kvstore/operation/operation.h"

namespace loyal::kvstore {

struct EnvelopeCost {
    static constexpr std::size_t plain_steps_max = 16'384;

    // The comparisons, operations and nested transactions in all branches of the transactions.
    std::size_t steps = 0;
    // True if an operation reads or deletes a range of keys, or reads a stored proposal, or if there are more than
    // `plain_steps_max` steps.
    bool scans = false;

    void add(const Operation& operation) { std::visit(*this, operation); }

    void operator()(const Range& range) { scans = scans || range.end || range.history; }
    void operator()(const Delete& erase) { scans = scans || erase.end; }
    // These can name a stored proposal in a few bytes, and a replica then decodes all of it.
    void operator()(const OneOf<ProposalStep, ApprovalQuery> auto&) { scans = true; }
    void operator()(const PrefixEncryption&) { scans = true; }
    void operator()(const Txn& txn) {
        steps += txn.compares.size() + txn.then.size() + txn.otherwise.size();
        scans = scans || steps > plain_steps_max;
        for (const Compare& compare : txn.compares) {
            scans = scans || compare.end;
        }
        for (const auto* branch : {&txn.then, &txn.otherwise}) {
            for (const TxnOperation& step : *branch) {
                std::visit(*this, step);
            }
        }
    }
    void operator()(
        const OneOf<Put, CompareAndSet, LeaseGrant, LeaseRevoke, LeaseKeepAlive, LockAcquire, LockRelease, Compact,
                    LeaseQuery, LockQuery, ClientAdd, ClientRemove, RightGrant, RightRevoke, ClientQuery, SnapshotTake,
                    MembersStep, MembersQuery, UsageQuery, RightSuspend, GuestLimit, ProposalQuery, ShareQuery> auto&) {
    }
};

}  // namespace loyal::kvstore
