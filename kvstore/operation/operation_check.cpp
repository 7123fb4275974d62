// Validates operations on the client and explains each violation. The encoder and decoder enforce the same limits, but
// they only assert or reject, without a reason.
#include <string>

#include "base/limits.h"
#include "crypto/identity.h"
#include "kvstore/operation/branches.h"
#include "kvstore/operation/encrypted_prefixes.h"
#include "kvstore/operation/long_keys.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::kvstore {

namespace {

std::unexpected<Error> out_of_bounds(std::string why) {
    return fail(Errc::invalid_argument, std::move(why));
}

Result<void> check_key(ByteView key, const char* what = "key", bool may_be_empty = false) {
    if (key.empty() && !may_be_empty) {
        return out_of_bounds(std::string("the ") + what + " is empty; it must be 1 to " +
                             std::to_string(limits::tree_key_bytes_max) + " bytes long");
    }
    if (key.size() > limits::tree_key_bytes_max) {
        return out_of_bounds(explain_oversized_key(what, key.size()));
    }
    return {};
}

Result<void> check_value(ByteView value, const char* what = "value", std::size_t bytes_max = limits::value_bytes_max) {
    if (value.size() > bytes_max) {
        return out_of_bounds(std::string("the ") + what + " is " + std::to_string(value.size()) +
                             " bytes long, but the limit is " + std::to_string(bytes_max) +
                             " bytes; use a smaller one");
    }
    return {};
}

Result<void> check_ttl(std::uint64_t ttl_ms) {
    if (ttl_ms < limits::lease_ttl_ms_min) {
        return out_of_bounds("the TTL is " + std::to_string(ttl_ms) + " ms, but the minimum is 1 s; use a longer TTL");
    }
    if (ttl_ms > limits::lease_ttl_ms_max) {
        return out_of_bounds("the TTL is " + std::to_string(ttl_ms) +
                             " ms, but the maximum is 366 days; use a shorter TTL");
    }
    return {};
}

Result<void> check_lease(LeaseId lease) {
    return lease.value != 0
               ? Result<void>()
               : Result<void>(out_of_bounds("lease ID 0 is not valid; use the ID returned when the lease was granted"));
}

Result<void> check_fence(const std::optional<Fence>& fence) {
    if (!fence) {
        return {};
    }
    if (fence->token == 0) {
        return out_of_bounds("fencing token 0 is not valid; use the token returned when the lock was acquired");
    }
    return check_key(fence->lock, "lock name in the fence");
}

Result<void> check_name(const std::string& name) {
    if (crypto::is_valid_key_name(name)) {
        return {};
    }
    const std::string length_max = std::to_string(limits::client_name_bytes_max);
    if (name.empty()) {
        return out_of_bounds("the client name is empty; it must be 1 to " + length_max + " characters long");
    }
    if (name.size() > limits::client_name_bytes_max) {
        return out_of_bounds("the client name is " + std::to_string(name.size()) + " bytes long, but the limit is " +
                             length_max + " bytes; use a shorter one");
    }
    return out_of_bounds("\"" + name +
                         "\" is not a valid client name; use only letters, digits, dots, dashes and underscores, and "
                         "start with a letter or digit");
}

template <class Right>
Result<void> check_right(const Right& right) {
    if (right.rights == 0) {
        return out_of_bounds("no permission was specified; use one or more of read, write and admin");
    }
    if (right.rights > (rights_all | rights_of_roles)) {
        return out_of_bounds("the permission mask " + std::to_string(right.rights) +
                             " has unknown bits; combine read (1), write (2), admin (4), auditor (8) and backup (16)");
    }
    if (!are_valid_rights(right.rights, right.prefix)) {
        return out_of_bounds("the roles auditor and backup apply to the whole cluster; omit the prefix");
    }
    return check_name(right.client).and_then([&] { return check_key(right.prefix, "prefix", true); });
}

Result<void> check_history_read(const Range& range) {
    if (range.end) {
        return out_of_bounds("a history read covers a single key; remove the end of the range");
    }
    if (range.selection) {
        return out_of_bounds("a history read cannot be sorted or filtered by revision; remove the selection");
    }
    if (range.reverse) {
        return out_of_bounds("a history read always returns the newest version first; do not set reverse");
    }
    if (range.count_only) {
        return out_of_bounds("a history read cannot be count-only; read the versions and count them");
    }
    if (range.at) {
        return out_of_bounds("a history read cannot start at a time; specify a revision instead");
    }
    return {};
}

Result<void> check_shape(const TxnShape& shape) {
    const auto check = [](const char* before, std::size_t count, const char* what, std::size_t limit) -> Result<void> {
        if (count <= limit) {
            return {};
        }
        return out_of_bounds(before + std::to_string(count) + what + ", but the limit is " + std::to_string(limit) +
                             "; split it into several transactions");
    };
    TRY(check("a branch of the transaction has ", shape.parts,
              " operations (counting the size of any nested transactions)", limits::txn_parts_max));
    TRY(check("a branch of the transaction runs ", shape.decisions, " nested transactions", limits::txn_parts_max));
    return check("the transaction has ", shape.nodes, " operations and nested transactions in all its branches",
                 limits::txn_nodes_max);
}

struct Checker {
    unsigned depth = 0;  // Number of transactions that enclose the operation being checked.

    [[nodiscard]] Result<void> check_previous(bool wanted) const {
        return wanted && depth == 0
                   ? Result<void>(out_of_bounds(
                         "previous values can be requested only inside a transaction; wrap the operation in one"))
                   : Result<void>();
    }
    Result<void> operator()(const Put& put) const {
        if (put.lease.value != 0 && put.ttl_ms != 0) {
            return out_of_bounds("a put cannot have both a lease and a TTL; specify only one of them");
        }
        if (put.keep_value && !put.value.empty()) {
            return out_of_bounds("a put cannot both keep the key's value and set a new one; leave the value empty");
        }
        if (put.keep_lease && (put.lease.value != 0 || put.ttl_ms != 0)) {
            return out_of_bounds("a put cannot both keep the key's lease and set a new one; omit the lease or TTL");
        }
        TRY(check_previous(put.want_previous));
        return check_key(put.key)
            .and_then([&] { return check_value(put.value); })
            .and_then([&] { return put.ttl_ms == 0 ? Result<void>() : check_ttl(put.ttl_ms); })
            .and_then([&] { return check_fence(put.fence); });
    }
    Result<void> operator()(const Delete& erase) const {
        TRY(check_previous(erase.want_previous));
        return check_key(erase.key, "key", erase.end.has_value())
            .and_then([&] { return erase.end ? check_key(*erase.end, "end of the range", true) : Result<void>(); })
            .and_then([&] { return check_fence(erase.fence); });
    }
    Result<void> operator()(const CompareAndSet& cas) const {
        return check_key(cas.key)
            .and_then([&] { return cas.expect ? check_value(*cas.expect, "expected value") : Result<void>(); })
            .and_then([&] { return cas.value ? check_value(*cas.value) : Result<void>(); })
            .and_then([&] { return check_fence(cas.fence); });
    }
    Result<void> operator()(const Range& range) const {
        if (range.revision && range.revision->value == 0) {
            return out_of_bounds("revision 0 is not valid; use a revision of 1 or higher");
        }
        if (range.revision && range.at) {
            return out_of_bounds("a read cannot have both a revision and a time; specify only one of them");
        }
        if (range.authors && !range.history) {
            return out_of_bounds("authors are available only in a history read; request the key's history");
        }
        if (range.seals && !range.authors) {
            return out_of_bounds("seals are available only together with authors; request the authors too");
        }
        if (range.history) {
            TRY(check_history_read(range));
        }
        return check_key(range.begin, range.end ? "start of the range" : "key", range.end.has_value()).and_then([&] {
            return range.end ? check_key(*range.end, "end of the range", true) : Result<void>();
        });
    }
    Result<void> operator()(const Txn& txn) const {
        if (depth > limits::txn_depth_max) {
            return out_of_bounds("transactions can be nested at most " + std::to_string(limits::txn_depth_max) +
                                 " levels deep; flatten the innermost transactions");
        }
        if (depth > 0 && txn.want_path) {
            return out_of_bounds("a nested transaction cannot set want_path; set it on the outer transaction");
        }
        if (txn.compares.size() > limits::txn_parts_max) {
            return out_of_bounds("the transaction has " + std::to_string(txn.compares.size()) +
                                 " comparisons, but the limit is " + std::to_string(limits::txn_parts_max) +
                                 "; use fewer comparisons");
        }
        for (const Compare& compare : txn.compares) {
            TRY((*this)(Range{compare.key, compare.end}));
            TRY(check_value(compare.value, "value in a comparison"));
        }
        for (const auto* branch : {&txn.then, &txn.otherwise}) {
            for (const TxnOperation& operation : *branch) {
                TRY(std::visit(Checker{depth + 1}, operation));
            }
        }
        // Checked last, so that a nested transaction that is too large reports its own cause.
        return check_shape(shape_of(txn));
    }
    Result<void> operator()(const LeaseGrant& grant) const { return check_ttl(grant.ttl_ms); }
    Result<void> operator()(const LeaseRevoke& revoke) const { return check_lease(revoke.lease); }
    Result<void> operator()(const LeaseKeepAlive& keep) const { return check_lease(keep.lease); }
    Result<void> operator()(const LockAcquire& acquire) const {
        return check_key(acquire.name, "lock name").and_then([&] { return check_lease(acquire.lease); }).and_then([&] {
            return check_value(acquire.value, "lock value", limits::lock_value_bytes_max);
        });
    }
    Result<void> operator()(const LockRelease& release) const {
        return check_key(release.name, "lock name").and_then([&] { return check_lease(release.lease); });
    }
    Result<void> operator()(const Compact& compact) const {
        return compact.revision.value != 0
                   ? Result<void>()
                   : Result<void>(out_of_bounds("revision 0 is not valid; use a revision of 1 or higher"));
    }
    Result<void> operator()(const LeaseQuery& query) const {
        if (query.lease.value == 0 && !query.after_key.empty()) {
            return out_of_bounds("after_key applies only to a query for one lease; set the lease or clear after_key");
        }
        if (query.lease.value != 0 && query.after.value != 0) {
            return out_of_bounds(
                "`after` applies only when listing leases; use after_key to page through one lease's keys");
        }
        return check_key(query.after_key, "key", true);
    }
    Result<void> operator()(const LockQuery& query) const { return check_key(query.name, "lock name"); }
    Result<void> operator()(const ClientAdd& add) const { return check_name(add.name); }
    Result<void> operator()(const ClientRemove& remove) const { return check_name(remove.name); }
    Result<void> operator()(const RightGrant& grant) const { return check_right(grant); }
    Result<void> operator()(const RightRevoke& revoke) const { return check_right(revoke); }
    Result<void> operator()(const ClientQuery& query) const {
        return query.after.empty() ? Result<void>() : check_name(query.after);
    }
    Result<void> operator()(const SnapshotTake&) const { return {}; }
    Result<void> operator()(const MembersStep& step) const {
        return check_value(step.roster, "proposed configuration", limits::configuration_bytes_max);
    }
    Result<void> operator()(const ProposalStep& step) const {
        TRY(check_key(step.key, "proposal's key"));
        return check_value(step.proposal, "proposal",
                           step.kind == ProposalStep::Kind::propose ? limits::value_bytes_max : 0);
    }
    Result<void> operator()(const MembersQuery&) const { return {}; }
    Result<void> operator()(const ApprovalQuery& query) const { return check_key(query.key, "approval's key"); }
    Result<void> operator()(const ProposalQuery& query) const {
        if (query.rule_prefix.empty() || query.rule_prefix.size() > rule_prefix_bytes_max ||
            query.limit > limits::range_items_max) {
            return fail(Errc::invalid_argument,
                        "a query of proposals needs the prefix of a rule, and a limit of at most " +
                            std::to_string(limits::range_items_max));
        }
        return check_key(query.key, "proposed key");
    }
    Result<void> operator()(const ShareQuery&) const { return {}; }
    Result<void> operator()(const UsageQuery&) const { return {}; }
    Result<void> operator()(const RightSuspend& suspend) const { return check_right(suspend); }
    Result<void> operator()(const PrefixEncryption& change) const {
        return check_value(change.prefix, "encrypted prefix", encrypted_prefix_bytes_max);
    }
    Result<void> operator()(const GuestLimit& limit) const {
        if (!limit.guest.empty() && !crypto::is_valid_key_name(limit.guest)) {
            return out_of_bounds("the organization's name is not valid; `loyal members` lists the organizations");
        }
        return {};
    }
};

}  // namespace

Result<void> check_operation(const Operation& operation) {
    return std::visit(Checker{}, operation);
}

}  // namespace loyal::kvstore
