#include "client/encryption/operations.h"

#include <algorithm>
#include <utility>

#include "kvstore/operation/branches.h"
#include "kvstore/operation/one_of.h"
#include "kvstore/operation/proposal.h"

namespace loyal::client {

namespace {

struct WriteEncrypter {
    const crypto::Keyring& keyring;

    Result<void> operator()(kvstore::Put& put) const {
        return put.keep_value ? Result<void>() : crypto::encrypt_value(keyring, put.key, put.value);
    }
    Result<void> operator()(kvstore::CompareAndSet& cas) const {
        return cas.value ? crypto::encrypt_value(keyring, cas.key, *cas.value) : Result<void>();
    }
    Result<void> operator()(kvstore::LockAcquire& acquire) const {
        return crypto::encrypt_value(keyring, acquire.name, acquire.value, crypto::ValueOf::lock);
    }
    Result<void> operator()(kvstore::Range& range) const { return check_sort_order(keyring, range); }
    // A proposal's key holds the hash of its value, so only the caller can encrypt that value.
    Result<void> operator()(kvstore::ProposalStep& step) const {
        const auto proposal = kvstore::decode_proposal(step.proposal);
        const kvstore::KeyChange* change = proposal ? proposal->key_change() : nullptr;
        if (change != nullptr && change->value && keyring.covers(change->key) &&
            !crypto::has_encrypted_value_marker(*change->value)) {
            return fail(Errc::invalid_argument,
                        "the keyring covers the key of the proposed change, but the value is plaintext; encrypt it "
                        "with encrypt_value() before you encode the proposal");
        }
        return {};
    }
    Result<void> operator()(kvstore::Txn& txn) const {
        for (auto* branch : {&txn.then, &txn.otherwise}) {
            for (kvstore::TxnOperation& step : *branch) {
                TRY(std::visit(*this, step));
            }
        }
        return {};
    }
    Result<void> operator()(
        kvstore::OneOf<kvstore::Delete, kvstore::LeaseGrant, kvstore::LeaseRevoke, kvstore::LeaseKeepAlive,
                       kvstore::LockRelease, kvstore::Compact, kvstore::LeaseQuery, kvstore::LockQuery,
                       kvstore::ClientAdd, kvstore::ClientRemove, kvstore::RightGrant, kvstore::RightRevoke,
                       kvstore::ClientQuery, kvstore::SnapshotTake, kvstore::MembersStep, kvstore::MembersQuery,
                       kvstore::UsageQuery, kvstore::RightSuspend, kvstore::GuestLimit, kvstore::ApprovalQuery,
                       kvstore::ProposalQuery, kvstore::ShareQuery, kvstore::PrefixEncryption> auto&) const {
        return {};
    }
};

struct RangeFinder {
    std::optional<Scope> scope;

    void add(const Bytes& begin, const Bytes& end) {
        if (!scope) {
            scope = {begin, end};
        }
        if (text_of(begin) < text_of(scope->begin)) {
            scope->begin = begin;
        }
        if (!scope->end.empty() && (end.empty() || text_of(end) > text_of(scope->end))) {
            scope->end = end;
        }
    }
    void operator()(const kvstore::Range& range) {
        if (range.end && reads_values(range)) {
            add(range.begin, *range.end);
        }
    }
    void operator()(const kvstore::Delete& erase) {
        if (erase.end && erase.want_previous) {
            add(erase.key, *erase.end);
        }
    }
    void operator()(const kvstore::Txn& txn) {
        for (const auto* branch : {&txn.then, &txn.otherwise}) {
            for (const kvstore::TxnOperation& step : *branch) {
                std::visit(*this, step);
            }
        }
    }
    void operator()(
        const kvstore::OneOf<kvstore::Put, kvstore::CompareAndSet, kvstore::LeaseGrant, kvstore::LeaseRevoke,
                             kvstore::LeaseKeepAlive, kvstore::LockAcquire, kvstore::LockRelease, kvstore::Compact,
                             kvstore::LeaseQuery, kvstore::LockQuery, kvstore::ClientAdd, kvstore::ClientRemove,
                             kvstore::RightGrant, kvstore::RightRevoke, kvstore::ClientQuery, kvstore::SnapshotTake,
                             kvstore::MembersStep, kvstore::MembersQuery, kvstore::UsageQuery, kvstore::RightSuspend,
                             kvstore::GuestLimit, kvstore::ProposalStep, kvstore::ApprovalQuery, kvstore::ProposalQuery,
                             kvstore::ShareQuery, kvstore::PrefixEncryption> auto&) {}
};

// Returns the items that one step of a transaction has read, or null.
kvstore::RangeResult* items_in(kvstore::TxnPart& part) {
    if (auto* put = std::get_if<kvstore::PutDone>(&part)) {
        return put->previous ? &*put->previous : nullptr;
    }
    if (auto* erase = std::get_if<kvstore::DeleteDone>(&part)) {
        return erase->previous ? &*erase->previous : nullptr;
    }
    return &std::get<kvstore::RangeResult>(part);
}

}  // namespace

std::optional<Scope> scope_of(const kvstore::Operation& operation) {
    RangeFinder finder;
    std::visit(finder, operation);
    return std::move(finder.scope);
}

Result<void> check_sort_order(const crypto::Keyring& keyring, const kvstore::Range& range) {
    if (range.selection && range.selection->order == kvstore::SortBy::value && range.end &&
        keyring.overlaps(range.begin, *range.end)) {
        return fail(Errc::invalid_argument,
                    "a range with encrypted values cannot be sorted by value; sort it in the application");
    }
    return {};
}

Result<void> encrypt_writes(const crypto::Keyring& keyring, kvstore::Operation& operation) {
    return std::visit(WriteEncrypter{keyring}, operation);
}

Result<void> decrypt_items(const DecryptValue& decrypt, kvstore::RangeResult& result) {
    for (kvstore::Item& item : result.items) {
        if (item.version != 0) {  // Version 0 is a deletion in a history read.
            TRY(decrypt(item.key, item.value, crypto::ValueOf::key));
        }
    }
    return {};
}

Result<void> decrypt_lock_report(const DecryptValue& of_holder, const DecryptValue& of_waiter, ByteView name,
                                 Bytes& result) {
    if (Result<kvstore::LockReport> report = kvstore::decode_lock_report(result)) {
        for (kvstore::LockWaiter& waiter : report->queue) {
            const DecryptValue& chosen = &waiter == &report->queue.front() ? of_holder : of_waiter;
            TRY(chosen(name, waiter.value, crypto::ValueOf::lock));
        }
        result = kvstore::encode_lock_report(*report);
    }
    return {};
}

Result<void> decrypt_parts(const DecryptValue& decrypt, const kvstore::Txn* txn, kvstore::TxnResult& result) {
    if (!result.parts) {
        return {};
    }
    // Only the request shows whether an empty value was omitted, or is plaintext under an encrypted prefix.
    std::optional<kvstore::Steps> steps;
    if (txn != nullptr) {
        steps = kvstore::steps_of(*txn, result.succeeded, result.path.value_or(kvstore::TxnPath{}).inner);
        if (!steps || steps->size() != result.parts->size()) {
            return fail(Errc::unauthentic, "a quorum of replicas agreed on a result that does not match the request");
        }
    }
    for (std::size_t i = 0; i < result.parts->size(); ++i) {
        const auto* range = steps ? std::get_if<kvstore::Range>((*steps)[i]) : nullptr;
        kvstore::RangeResult* items = items_in((*result.parts)[i]);
        if (items != nullptr && (range == nullptr || reads_values(*range))) {
            TRY(decrypt_items(decrypt, *items));
        }
    }
    return {};
}

Result<void> decrypt_change(const DecryptValue& decrypt, kvstore::Change& change) {
    for (kvstore::KeyRecord* record : {&change.now, change.previous ? &*change.previous : nullptr}) {
        if (record != nullptr && record->version != 0) {
            TRY(decrypt(change.key, record->value, crypto::ValueOf::key));
        }
    }
    return {};
}

}  // namespace loyal::client
