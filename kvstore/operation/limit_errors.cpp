#include "kvstore/operation/limit_errors.h"

#include <algorithm>
#include <set>

#include "base/limits.h"
#include "base/safe_text.h"
#include "kvstore/operation/one_of.h"
#include "kvstore/operation/proposal.h"
#include "kvstore/operation/system_keys.h"

namespace loyal::kvstore {

namespace {

// The properties of an operation that determine which limits it can exceed. Covers all branches of a transaction.
struct LimitExposure {
    std::set<LeaseId> leases;  // The existing leases to which keys are attached.
    std::size_t writes = 0;    // Number of puts and deletes.
    bool creates_lease = false;
    bool deletes_range = false;
    bool compares_range = false;

    void operator()(const Put& put) {
        ++writes;
        creates_lease = creates_lease || put.ttl_ms != 0;
        if (put.lease.value != 0) {
            leases.insert(put.lease);
        }
    }
    void operator()(const Delete& erase) {
        ++writes;
        deletes_range = deletes_range || erase.end.has_value();
    }
    void operator()(const LeaseGrant& /*grant*/) { creates_lease = true; }
    void operator()(const Txn& txn) {
        for (const Compare& compare : txn.compares) {
            compares_range = compares_range || compare.end.has_value();
        }
        for (const auto* branch : {&txn.then, &txn.otherwise}) {
            for (const TxnOperation& step : *branch) {
                std::visit(*this, step);
            }
        }
    }
    void operator()(const OneOf<CompareAndSet, Range, LeaseRevoke, LeaseKeepAlive, LockAcquire, LockRelease, Compact,
                                LeaseQuery, LockQuery, ClientAdd, ClientRemove, RightGrant, RightRevoke, ClientQuery,
                                SnapshotTake, MembersStep, MembersQuery, UsageQuery, RightSuspend, GuestLimit,
                                ProposalStep, ApprovalQuery, ProposalQuery, ShareQuery, PrefixEncryption> auto&) {}
};

LimitExposure exposure_of(const Operation& operation) {
    LimitExposure exposure;
    std::visit(exposure, operation);
    return exposure;
}

void add_possible_cause(std::string& causes, const std::string& cause) {
    causes += (causes.empty() ? "" : ", or ") + cause;
}

std::string explain_lease_limits(const LimitExposure& exposure) {
    std::string causes;
    if (!exposure.leases.empty()) {
        const std::string lease = exposure.leases.size() == 1 ? "the lease" : "one of the leases";
        causes = lease + " would exceed the limit of " + std::to_string(limits::lease_keys_max) +
                 " keys per lease (use another lease, or delete some of its keys)";
    }
    if (exposure.creates_lease) {
        add_possible_cause(causes, "this client would exceed the limit of " +
                                       std::to_string(limits::leases_per_client_max) +
                                       " leases per client (revoke unused leases, or let keys share a lease)");
        add_possible_cause(causes, "in a governed cluster its organization would exceed " +
                                       std::to_string(limits::keys_per_organization_limit) + " times that limit");
    }
    return causes;
}

// Returns an empty string for an operation that has no such limit.
std::string explain_exhausted(const Operation& operation) {
    if (std::holds_alternative<LockAcquire>(operation)) {
        return "the lock's queue is at its limit of " + std::to_string(limits::lock_queue_max) +
               " entries (try again later), or the lease is at its limit of " + std::to_string(limits::lease_keys_max) +
               " keys and locks (use another lease)";
    }
    if (std::holds_alternative<ProposalStep>(operation)) {
        return "this party is at its limit of " + std::to_string(proposals_per_approver_max) + " proposals or " +
               std::to_string(changes_per_party_max) +
               " proposed changes, which count until they are executed or expire, or the cluster is at its limit of " +
               std::to_string(prefix_rules_max) + " prefix rules or at that of encrypted prefixes";
    }
    if (std::holds_alternative<PrefixEncryption>(operation)) {
        return "the cluster is at its limit of encrypted prefixes, or the organization is at its share of them; "
               "remove unused ones with `loyal keyring unrecord`, or replace several with a shorter common prefix";
    }
    if (std::holds_alternative<ClientAdd>(operation)) {
        return "the cluster is at its limit of " + std::to_string(limits::known_clients_max) +
               " clients, or the organization is at its share of them; remove an unused client first";
    }
    if (const auto* grant = std::get_if<RightGrant>(&operation)) {
        return "client " + grant->client + " is at the limit of " + std::to_string(limits::grants_per_client_max) +
               " permission prefixes, or its organization's client records are at their limit of " +
               std::to_string(limits::client_bytes_per_organization_max >> 20U) +
               " MiB; revoke some, or replace several with a shorter common prefix";
    }
    if (const auto* take = std::get_if<SnapshotTake>(&operation)) {
        return "the previous snapshot was taken less than " +
               std::to_string(take->for_proof ? limits::proof_snapshot_pause_ms : limits::snapshot_pause_ms) +
               " ms ago; wait and try again";
    }
    return explain_lease_limits(exposure_of(operation));
}

std::string explain_quota(const ExceededQuota& exceeded) {
    constexpr const char* on_journals =
        ". The entries of a journal (see `loyal rule list`) stay charged after a delete or compaction, so if they "
        "fill the space, only a higher limit helps; --journal-share keeps one party from doing that";
    constexpr const char* on_locks =
        ". Locks count too: a released one for up to a minute, and one that expired or predates feature version 8 for "
        "the time set by `loyal propose lock-idle-time`, which needs state format 3";
    if (exceeded.is_guest_limit) {
        return "the write would exceed the guest limit of " + std::to_string(exceeded.bytes) +
               " bytes that this client's organization may store below the owner's prefixes, which includes the "
               "values that were overwritten or deleted within the retention (see `loyal usage`); delete keys and wait "
               "for the retention to pass, or ask the owner's admin to raise the limit with `loyal auth limit`" +
               on_journals + on_locks;
    }
    if (exceeded.bytes == 0) {
        return "no organization with a storage quota owns the key; assign a prefix and a quota with `loyal members "
               "set`";
    }
    return "the write would exceed the organization's storage quota of " + std::to_string(exceeded.bytes) +
           " bytes, which includes the values that it overwrote or deleted within the retention (see `loyal "
           "usage`); delete keys and wait for the retention to pass, or propose a compaction or a larger quota (`loyal "
           "members set quota.ORG=SIZE`)" +
           on_journals + on_locks;
}

// The result of a read that exceeded the work limit holds that limit.
std::string explain_too_large_read(ByteView result) {
    const auto units = decode_count(result);
    return "the read is too large: it exceeds the work limit" +
           (units ? " of " + std::to_string(*units) + " units" : "") +
           "; read a smaller range, or remove deleted keys and old versions with `loyal compact REV`";
}

std::string explain_too_large_write(const Operation& operation) {
    const LimitExposure exposure = exposure_of(operation);
    std::string causes;
    if (exposure.deletes_range) {
        causes = "deletes more than " + std::to_string(limits::delete_keys_max) + " keys in one range";
    }
    if (exposure.deletes_range || exposure.writes * limits::value_bytes_max > limits::replaced_bytes_max) {
        add_possible_cause(causes, "replaces or deletes more than " +
                                       std::to_string(limits::replaced_bytes_max >> 20U) + " MiB of values");
    }
    if (exposure.compares_range) {
        add_possible_cause(causes, "compares a range of more than " + std::to_string(range_count_max) + " keys");
    }
    add_possible_cause(causes, "exceeds the work limit of one operation");

    const bool is_txn = std::holds_alternative<Txn>(operation);
    const bool scans = exposure.deletes_range || exposure.compares_range;
    return std::string(is_txn ? "the transaction" : "the operation") + " is too large, so nothing was changed: it " +
           causes +
           (scans ? "; use smaller ranges, and run `loyal compact REV` if they hold many deleted keys"
                  : "; split it into smaller ones");
}

// A violation holds only its prefix, so this class finds the keys that the operation would change below that prefix.
class SuspectKeys {
 public:
    explicit SuspectKeys(const RuleViolation& violation)
        : prefix_(violation.flag == seal_system ? bytes_of(system_prefix) : violation.prefix) {}

    [[nodiscard]] std::string text(const Operation& operation) {
        std::visit(*this, operation);
        std::string list;
        for (std::size_t i = 0; i < names_.size(); ++i) {
            list += (i == 0 ? "" : " or ") + (i < names_max ? names_[i] : "another key");
        }
        return list.empty() ? "" : " (refused for " + list + ")";
    }

    void operator()(const Put& put) { add_key(put.key); }
    void operator()(const CompareAndSet& cas) { add_key(cas.key); }
    void operator()(const Delete& erase) {
        if (!erase.end) {
            add_key(erase.key);
        } else if (is_below(erase.key) || covers(erase.key, erase.end, prefix_)) {
            add("a key in the range from " + shown(erase.key));
        }
    }
    void operator()(const Txn& txn) {
        for (const auto* branch : {&txn.then, &txn.otherwise}) {
            for (const TxnOperation& each : *branch) {
                std::visit(*this, each);
            }
        }
    }
    void operator()(const OneOf<Range, LeaseGrant, LeaseRevoke, LeaseKeepAlive, LockAcquire, LockRelease, Compact,
                                LeaseQuery, LockQuery, ClientAdd, ClientRemove, RightGrant, RightRevoke, ClientQuery,
                                SnapshotTake, MembersStep, MembersQuery, UsageQuery, RightSuspend, GuestLimit,
                                ProposalStep, ApprovalQuery, ProposalQuery, ShareQuery, PrefixEncryption> auto&) {}

 private:
    static constexpr std::size_t names_max = 4, shown_bytes_max = 128;  // A gRPC error must fit into a header.

    static std::string shown(ByteView key) {
        return quoted_key(text_of(key).substr(0, shown_bytes_max)) + (key.size() > shown_bytes_max ? "..." : "");
    }
    [[nodiscard]] bool is_below(ByteView key) const { return text_of(key).starts_with(text_of(prefix_)); }
    void add_key(ByteView key) {
        if (is_below(key)) {
            add("the key " + shown(key));
        }
    }
    void add(std::string name) {
        if (names_.size() <= names_max && !std::ranges::contains(names_, name)) {
            names_.push_back(std::move(name));
        }
    }

    Bytes prefix_;
    std::vector<std::string> names_;
};

}  // namespace

std::string explain_status(const Operation& operation, Status status, ByteView result) {
    if (status == Status::too_large) {
        return is_query(operation) ? explain_too_large_read(result) : explain_too_large_write(operation);
    }
    if (const auto violation = decode_violation(result); violation && status == Status::denied) {
        return violation->text() + SuspectKeys(*violation).text(operation);
    }
    if (const auto quota = decode_exceeded_quota(result); quota && status == Status::exhausted) {
        return explain_quota(*quota);
    }
    const std::string why = status == Status::exhausted ? explain_exhausted(operation) : "";
    return why.empty() ? std::string(to_string(status)) : why;
}

}  // namespace loyal::kvstore
