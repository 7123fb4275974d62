// Defines the lowest cluster feature version that supports each operation.
#include <algorithm>

#include "base/limits.h"
#include "consensus/messages.h"
#include "kvstore/operation/one_of.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/proposal.h"

namespace loyal::kvstore {

namespace {

std::uint8_t etcd_version_if(bool is_needed) {
    return is_needed ? consensus::feature_version_etcd : 0;
}
std::uint8_t limits_version_if(bool is_needed) {
    return is_needed ? consensus::feature_version_etcd_limits : 0;
}
std::uint8_t version_for(const Bytes& value) {
    return limits_version_if(value.size() > limits::early_value_bytes_max);
}
std::uint8_t version_for(const std::optional<Bytes>& value) {
    return value ? version_for(*value) : 0;
}

std::uint8_t version_for_rights(std::uint8_t rights) {
    return (rights & rights_of_roles) != 0 ? consensus::feature_version_governed : 0;
}

struct LowestVersion {
    unsigned depth = 0;  // Number of transactions that enclose the operation.

    std::uint8_t operator()(const Put& put) const {
        return std::max(etcd_version_if(put.want_previous || put.keep_value || put.keep_lease), version_for(put.value));
    }
    std::uint8_t operator()(const Delete& erase) const { return etcd_version_if(erase.want_previous); }
    std::uint8_t operator()(const CompareAndSet& cas) const {
        return std::max(version_for(cas.expect), version_for(cas.value));
    }
    std::uint8_t operator()(const Range& range) const {
        return range.seals ? consensus::feature_version_shared_records
                           : etcd_version_if(range.selection || range.authors);
    }
    std::uint8_t operator()(const Txn& txn) const {
        std::uint8_t version = std::max(etcd_version_if(txn.want_path || depth > 0), limits_version_if(depth > 1));
        for (const Compare& compare : txn.compares) {
            version = std::max({version, etcd_version_if(compare.end.has_value()), version_for(compare.value)});
        }
        for (const auto* branch : {&txn.then, &txn.otherwise}) {
            for (const TxnOperation& each : *branch) {
                version = std::max(version, std::visit(LowestVersion{depth + 1}, each));
            }
        }
        return version;
    }
    std::uint8_t operator()(const LeaseGrant& grant) const { return limits_version_if(grant.id.value != 0); }
    std::uint8_t operator()(const Compact& compact) const {
        return limits_version_if(compact.keep_changes || compact.erase);
    }
    std::uint8_t operator()(const LeaseQuery& query) const { return etcd_version_if(!query.after_key.empty()); }
    std::uint8_t operator()(const SnapshotTake& take) const {
        return take.for_proof ? consensus::feature_version_proof_snapshots : consensus::feature_version_snapshots;
    }
    std::uint8_t operator()(const MembersStep&) const { return consensus::feature_version_members; }
    std::uint8_t operator()(const MembersQuery& query) const {
        return query.retractions ? consensus::feature_version_shared_records : consensus::feature_version_members;
    }
    std::uint8_t operator()(const ApprovalQuery& query) const {
        return query.rejections ? consensus::feature_version_final_proposals
                                : consensus::feature_version_approval_states;
    }
    std::uint8_t operator()(const ProposalQuery&) const { return consensus::feature_version_final_proposals; }
    std::uint8_t operator()(const ShareQuery&) const { return consensus::feature_version_journal_shares; }
    std::uint8_t operator()(const UsageQuery& query) const {
        return query.guests ? consensus::feature_version_organization_limits : consensus::feature_version_governed;
    }
    std::uint8_t operator()(const ClientQuery& query) const {
        return query.suspended ? consensus::feature_version_organization_limits : 0;
    }
    std::uint8_t operator()(const RightSuspend&) const { return consensus::feature_version_organization_limits; }
    std::uint8_t operator()(const GuestLimit&) const { return consensus::feature_version_organization_limits; }
    std::uint8_t operator()(const PrefixEncryption&) const { return consensus::feature_version_encrypted_prefixes; }
    std::uint8_t operator()(const ProposalStep& step) const {
        return step.kind == ProposalStep::Kind::reject ? consensus::feature_version_final_proposals
                                                       : consensus::feature_version_shared_records;
    }
    std::uint8_t operator()(const RightGrant& grant) const { return version_for_rights(grant.rights); }
    std::uint8_t operator()(const RightRevoke& revoke) const { return version_for_rights(revoke.rights); }
    std::uint8_t operator()(const OneOf<LeaseRevoke, LeaseKeepAlive, LockAcquire, LockRelease, LockQuery, ClientAdd,
                                        ClientRemove> auto&) const {
        return 0;
    }
};

}  // namespace

std::uint8_t feature_version_of(const Operation& operation) {
    return std::visit(LowestVersion{}, operation);
}

}  // namespace loyal::kvstore
