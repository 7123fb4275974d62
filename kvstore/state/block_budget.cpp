#include "kvstore/state/block_budget.h"

#include <algorithm>
#include <set>

#include "base/limits.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::kvstore {
namespace {

// An organization and its admin together must leave enough of the pool for the largest operation.
constexpr std::uint64_t administrative_share_divisor = 16;

template <class... Kinds>
bool is_any_kind_of(const Operation& operation) {
    return (std::holds_alternative<Kinds>(operation) || ...);
}

}  // namespace

// Unlike principal_of(), this charges an admin's reads and writes to its organization. Otherwise the admin's key and
// one more would exhaust the block.
BlockBudget::Account& BlockBudget::account_of(const consensus::ClientId& id, const ClientRecord& client,
                                              const Operation& operation, std::uint8_t feature_version) {
    if (feature_version < consensus::feature_version_organization_limits || !client.affiliation) {
        return accounts_[id];
    }
    const auto* step = std::get_if<ProposalStep>(&operation);
    if (client.affiliation->approves &&
        (step != nullptr
             ? !is_change_key(step->key)
             : is_any_kind_of<MembersStep, MembersQuery, ClientAdd, ClientRemove, ClientQuery, RightGrant, RightRevoke,
                              RightSuspend, GuestLimit, UsageQuery, PrefixEncryption>(operation))) {
        return administrative_accounts_.try_emplace(id, Account{.is_administrative = true}).first->second;
    }
    const std::string& organization = client.affiliation->organization;
    return organization.empty() ? accounts_[id] : organization_accounts_[organization];
}

std::uint64_t BlockBudget::share_of(const Account& account) const {
    return limits_.client / (account.is_administrative ? administrative_share_divisor : 1);
}

std::uint64_t BlockBudget::pool_left_for(const Account& account) const {
    return std::min(limits_.pool() - drawn_, share_of(account) - account.drawn);
}

// A full block still takes small writes of the clients that did not fill it, or one client could starve all writers.
// OperationApplier::fits_block() limits the bytes that each of them replaces, except for one large write per block.
Allowance BlockBudget::allowance(const Account& account, bool writes_into_full_block) const {
    const std::uint64_t available = limits_.own + pool_left_for(account);
    std::uint64_t units = std::min(available - std::min(available, account.debt), limits_.operation);
    if (writes_into_full_block) {
        const bool may_write =
            account.replaced_bytes < limits::value_bytes_max && replaced_when_full_ < limits::replaced_block_bytes;
        units = may_write ? units : 0;
    }
    // No later block gives an administrative account more than its whole share, so deferring would not help.
    const bool is_whole_share = account.is_administrative && units == limits_.own + share_of(account);
    return {units, units == limits_.operation || is_whole_share};
}

void BlockBudget::charge(Account& account, std::uint64_t units, std::size_t replaced_bytes,
                         bool writes_into_full_block) {
    const std::uint64_t due = std::max(account.debt + units, limits_.own) - limits_.own;
    const std::uint64_t drawn = std::min(due, pool_left_for(account));
    drawn_ += drawn;
    account.drawn += drawn;
    account.debt = due - drawn;
    account.replaced_bytes += replaced_bytes;
    // The one large write that a full block takes counts as a small one, so that it does not shut out the others.
    replaced_when_full_ += writes_into_full_block ? std::min(replaced_bytes, full_block_replaced_bytes_max) : 0;
}

bool is_work_bounded(const consensus::Block& block, const BlockWork& work, const WorkLimits& limits) {
    if (block.header.feature_version < consensus::feature_version_block_budget) {
        return true;
    }
    std::set<consensus::ClientId> clients;
    std::uint64_t operations = 0;
    for (const consensus::Envelope& envelope : block.envelopes) {
        clients.insert(envelope.client);
        operations += envelope.count;
    }
    // What one client can overdraw: the lookups of one plain write, or the values that one revoked lease held.
    constexpr std::uint64_t overdrawn_rows = 16;
    constexpr std::uint64_t overdrawn_bytes = limits::replaced_block_bytes + 4 * limits::value_bytes_max;
    const std::uint64_t rows_max = std::min<std::uint64_t>(limits.pool(), clients.size() * limits.client) +
                                   operations * limits.own + clients.size() * overdrawn_rows;
    // The work after the operations: expiring leases, of which the last may have the maximum number of keys, and
    // trimming the history once.
    constexpr std::uint64_t last_lease_rows = 4 * limits::lease_keys_max;
    constexpr std::uint64_t trimming_rows = 150'000;
    return work.operations.rows <= rows_max &&
           work.operations.bytes <= 2 * rows_max * price::bytes_per_unit + clients.size() * overdrawn_bytes &&
           work.total.rows - work.operations.rows <= limits.operation + last_lease_rows + trimming_rows;
}

}  // namespace loyal::kvstore
