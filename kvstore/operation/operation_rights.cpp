// Defines which permissions each operation needs, and on which keys (rights.h).
#include <algorithm>

#include "consensus/messages.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::kvstore {

namespace {

const KeySpan all_keys{{}, ByteView{}};

std::optional<ByteView> end_of(const std::optional<Bytes>& end) {
    return end ? std::optional<ByteView>(*end) : std::nullopt;
}

KeySpan below(const Bytes& prefix) {
    // Checking the prefix as a single key is enough: a grant that covers it also covers every key that starts with it.
    return {prefix, std::nullopt};
}

bool reveals_values(const Range& range) {
    return (!range.keys_only && !range.count_only) || (range.selection && range.selection->order == SortBy::value);
}

struct Needs {
    const ClientRecord& client;
    bool has_system_keys = true;
    bool has_journals = true;

    // The status of a fenced write reveals the lock's token, which may belong to another organization.
    [[nodiscard]] bool may_use(const std::optional<Fence>& fence) const {
        return !fence || !client.affiliation || may(client, {fence->lock, {}}, right_read) ||
               may(client, {fence->lock, {}}, right_write);
    }
    [[nodiscard]] bool manages_clients() const {
        return client.affiliation ? client.affiliation->manages : is_operator(client);
    }

    bool operator()(const Put& put) const {
        return may(client, {put.key, {}}, right_write) && may_use(put.fence) &&
               (!put.want_previous || may(client, {put.key, {}}, right_read));
    }
    bool operator()(const Delete& erase) const {
        const KeySpan keys{erase.key, end_of(erase.end)};
        return may(client, keys, right_write) && may_use(erase.fence) &&
               (!erase.want_previous || may(client, keys, right_read));
    }
    bool operator()(const CompareAndSet& cas) const {
        return may(client, {cas.key, {}}, right_write) && may_use(cas.fence);
    }
    bool operator()(const Range& range) const {
        const KeySpan keys{range.begin, end_of(range.end)};
        return may(client, keys, right_read) || (has_system_keys && may_read_system_keys(client, keys)) ||
               (has_journals && may_read_journal_keys(client, keys)) ||
               (!reveals_values(range) && may_anything(client, right_auditor));
    }
    bool operator()(const Txn& txn) const {
        const auto branch_ok = [&](const std::vector<TxnOperation>& branch) {
            return std::ranges::all_of(branch, [&](const TxnOperation& each) { return std::visit(*this, each); });
        };
        const bool compares = std::ranges::all_of(txn.compares, [&](const Compare& compare) {
            return may(client, {compare.key, end_of(compare.end)}, right_read);
        });
        return compares && branch_ok(txn.then) && branch_ok(txn.otherwise) &&
               may_anything(client, right_read | right_write);
    }
    bool operator()(const LeaseGrant&) const { return may_anything(client, right_write); }
    bool operator()(const LeaseRevoke&) const { return may_anything(client, right_write); }
    bool operator()(const LeaseKeepAlive&) const { return may_anything(client, right_write); }
    bool operator()(const LockAcquire& acquire) const { return may(client, {acquire.name, {}}, right_write); }
    bool operator()(const LockRelease& release) const { return may(client, {release.name, {}}, right_write); }
    bool operator()(const Compact& compact) const {
        return !client.affiliation && may(client, all_keys, right_write) && (!compact.erase || is_operator(client));
    }
    bool operator()(const LeaseQuery&) const { return may_anything(client, right_read); }
    bool operator()(const LockQuery& query) const { return may(client, {query.name, {}}, right_read); }
    bool operator()(const ClientAdd&) const { return manages_clients(); }
    bool operator()(const ClientRemove&) const { return manages_clients(); }
    bool operator()(const RightGrant& grant) const { return may(client, below(grant.prefix), right_admin); }
    bool operator()(const RightRevoke& revoke) const {
        return may(client, below(revoke.prefix), right_admin) || manages_clients();
    }
    bool operator()(const ClientQuery&) const { return may_inspect(client); }
    bool operator()(const SnapshotTake& take) const {
        return take.for_proof ? may_anything(client, right_read) || may_inspect(client) : may_back_up(client);
    }
    bool operator()(const MembersStep&) const { return is_operator_or_approver(client); }
    bool operator()(const MembersQuery&) const { return may_inspect(client); }
    bool operator()(const ApprovalQuery& query) const { return (*this)(Range{.begin = query.key, .keys_only = true}); }
    bool operator()(const ProposalQuery& query) const {
        const Bytes proposals = changes_prefix_of(query.rule_prefix);
        return (*this)(Range{proposals, end_of_prefix(proposals)});
    }
    bool operator()(const ShareQuery&) const { return true; }
    bool operator()(const UsageQuery&) const { return true; }
    bool operator()(const RightSuspend& suspend) const {
        return client.affiliation && may(client, below(suspend.prefix), right_admin);
    }
    bool operator()(const GuestLimit&) const { return client.affiliation && client.affiliation->manages; }
    bool operator()(const PrefixEncryption& change) const { return may(client, below(change.prefix), right_admin); }
    bool operator()(const ProposalStep& step) const {
        return is_change_key(step.key) ? may_anything(client, right_write) : is_operator_or_approver(client);
    }
};

}  // namespace

Range range_of(const ChangeQuery& query) {
    Range range;
    range.begin = query.begin;
    range.end = query.end;
    range.keys_only = query.keys_only;
    return range;
}

bool allows(const ClientRecord& client, const Operation& operation, std::uint8_t feature_version) {
    return std::visit(Needs{client, feature_version >= consensus::feature_version_shared_records,
                            feature_version >= consensus::feature_version_journal},
                      operation);
}

bool allows(const ClientRecord& client, const Query& query) {
    return std::visit(Needs{client}, query);
}

}  // namespace loyal::kvstore
