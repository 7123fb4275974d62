#include "client/proof/proven_values.h"

#include "client/encryption/system_values.h"
#include "crypto/encrypted_value.h"
#include "kvstore/operation/branches.h"
#include "kvstore/operation/one_of.h"

namespace loyal::proof {

namespace {

Result<void> visit_proven_items(std::vector<kvstore::Item>& items, const ValueVisitor& visit) {
    for (kvstore::Item& item : items) {
        if (item.version != 0) {  // Version 0 is a deletion in a history read.
            TRY(visit(item.key, item.value));
        }
    }
    return {};
}

struct ProvenValues {
    ProvenOperation& proven;
    const ValueVisitor& visit;

    Result<void> operator()(kvstore::Put& put) const {
        return put.keep_value ? Result<void>() : visit(put.key, put.value);
    }
    Result<void> operator()(kvstore::CompareAndSet& cas) const {
        TRY(cas.expect ? visit(cas.key, *cas.expect) : Result<void>());
        return cas.value ? visit(cas.key, *cas.value) : Result<void>();
    }
    Result<void> operator()(kvstore::Range& range) const {
        const bool has_values = proven.range && !range.keys_only && !range.count_only;
        return has_values ? visit_proven_items(proven.range->items, visit) : Result<void>();
    }
    // Visits only the puts that ran. The other branch may hold values for another keyring.
    Result<void> operator()(kvstore::Txn& txn) const {
        const auto result = kvstore::decode_txn_result(proven.outcome.result);
        if (proven.outcome.status != kvstore::Status::ok || !result) {
            return {};
        }
        const auto steps = kvstore::steps_of(txn, result->succeeded, result->path.value_or(kvstore::TxnPath()).inner);
        for (const kvstore::TxnOperation* step : steps.value_or(kvstore::Steps())) {
            TRY(std::visit(*this, const_cast<kvstore::TxnOperation&>(*step)));  // The steps point into `txn`.
        }
        return {};
    }
    Result<void> operator()(
        kvstore::OneOf<kvstore::Delete, kvstore::LeaseGrant, kvstore::LeaseRevoke, kvstore::LeaseKeepAlive,
                       kvstore::LockAcquire, kvstore::LockRelease, kvstore::Compact, kvstore::LeaseQuery,
                       kvstore::LockQuery, kvstore::ClientAdd, kvstore::ClientRemove, kvstore::RightGrant,
                       kvstore::RightRevoke, kvstore::ClientQuery, kvstore::SnapshotTake, kvstore::MembersStep,
                       kvstore::MembersQuery, kvstore::UsageQuery, kvstore::RightSuspend, kvstore::GuestLimit,
                       kvstore::ProposalStep, kvstore::ApprovalQuery, kvstore::ProposalQuery, kvstore::ShareQuery,
                       kvstore::PrefixEncryption> auto&) const {
        return {};
    }
};

}  // namespace

Result<void> for_each_value(Proven& proven, const ValueVisitor& visit) {
    if (auto* operation = std::get_if<ProvenOperation>(&proven.what)) {
        return std::visit(ProvenValues{*operation, visit}, operation->operation);
    }
    auto& record = std::get<ProvenRecord>(proven.what);
    TRY(record.item ? visit(record.item->key, record.item->value) : Result<void>());
    return record.range ? visit_proven_items(record.range->items, visit) : Result<void>();
}

Result<void> decrypt_values(const crypto::Keyring& keyring, Proven& proven, client::Undecryptable mode) {
    const auto* operation = std::get_if<ProvenOperation>(&proven.what);
    const auto* read = operation != nullptr ? std::get_if<kvstore::Range>(&operation->operation) : nullptr;
    const bool is_range = operation != nullptr ? read != nullptr && read->end.has_value()
                                               : std::get<ProvenRecord>(proven.what).range.has_value();
    return for_each_value(proven, [&](ByteView key, Bytes& value) -> Result<void> {
        if (client::is_system_value(key, value)) {
            return {};
        }
        Result<void> decrypted = crypto::decrypt_value(keyring, key, value);
        if (decrypted || !is_range || mode != client::Undecryptable::placeholder) {
            return decrypted;
        }
        value = bytes_of(crypto::undecryptable_placeholder);
        return {};
    });
}

}  // namespace loyal::proof
