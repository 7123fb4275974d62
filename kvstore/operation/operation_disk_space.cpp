// Defines which operations do not grow the state and are therefore accepted when disk space is low
// (docs/concepts/durability.md, "When disks are full").
#include <algorithm>

#include "kvstore/operation/operation.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::kvstore {

namespace {

struct NeedsNoDiskSpace {
    bool operator()(const Put&) const { return false; }
    bool operator()(const Delete&) const { return true; }
    bool operator()(const CompareAndSet& cas) const { return !cas.value; }
    bool operator()(const Range&) const { return true; }
    bool operator()(const Txn& txn) const {
        const auto all = [this](const std::vector<TxnOperation>& branch) {
            return std::ranges::all_of(branch, [this](const TxnOperation& each) { return std::visit(*this, each); });
        };
        return all(txn.then) && all(txn.otherwise);
    }
    bool operator()(const LeaseGrant&) const { return false; }
    bool operator()(const LeaseRevoke&) const { return true; }
    // Rejecting a keep-alive would expire the lease of a healthy client and delete its keys.
    bool operator()(const LeaseKeepAlive&) const { return true; }
    bool operator()(const LockAcquire&) const { return false; }
    bool operator()(const LockRelease&) const { return true; }
    // StateMachine::admit() excepts erasures and snapshots in the clusters in which they need much space.
    bool operator()(const Compact&) const { return true; }
    bool operator()(const LeaseQuery&) const { return true; }
    bool operator()(const LockQuery&) const { return true; }
    bool operator()(const ClientAdd&) const { return false; }
    bool operator()(const ClientRemove&) const { return true; }
    bool operator()(const RightGrant&) const { return false; }
    bool operator()(const RightRevoke&) const { return true; }
    bool operator()(const ClientQuery&) const { return true; }
    bool operator()(const SnapshotTake&) const { return true; }
    // Membership changes are bounded in size, and are needed to move to larger disks.
    bool operator()(const MembersStep&) const { return true; }
    bool operator()(const MembersQuery&) const { return true; }
    bool operator()(const ApprovalQuery&) const { return true; }
    bool operator()(const ProposalQuery&) const { return true; }
    bool operator()(const ShareQuery&) const { return true; }
    bool operator()(const UsageQuery&) const { return true; }
    bool operator()(const RightSuspend&) const { return true; }
    bool operator()(const GuestLimit&) const { return true; }
    bool operator()(const PrefixEncryption&) const { return true; }
    // The cluster's proposals are bounded too, and are needed to compact.
    bool operator()(const ProposalStep& step) const { return !is_change_key(step.key); }
};

}  // namespace

bool takes_no_room(const Operation& operation) {
    return std::visit(NeedsNoDiskSpace{}, operation);
}

}  // namespace loyal::kvstore
