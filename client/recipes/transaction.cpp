#include "client/recipes/transaction.h"

#include "base/assert.h"
#include "client/recipes/pause.h"
#include "client/recipes/range_delete.h"
#include "client/recipes/whole_txn.h"
#include "kvstore/operation/branches.h"

namespace loyal::client {

Committed::Committed(kvstore::Txn operation, WriteResult written, kvstore::TxnResult result)
    : operation_(std::move(operation)), written_(std::move(written)), result_(std::move(result)) {}

const kvstore::TxnPart& Committed::part(bool of_then, std::size_t index) const {
    LOYAL_ASSERT(of_then == succeeded() && index < result_.parts->size(),
                 "only the steps of the branch that ran have a result");
    return (*result_.parts)[index];
}

std::optional<kvstore::Item> Committed::operator[](KeyStep step) const {
    const auto& items = (*this)[RangeStep{step.of_then, step.index}].items;
    return items.empty() ? std::nullopt : std::optional(items.front());
}

const kvstore::RangeResult& Committed::operator[](RangeStep step) const {
    return std::get<kvstore::RangeResult>(part(step.of_then, step.index));
}

std::uint64_t Committed::operator[](DeleteStep step) const {
    return std::get<kvstore::DeleteDone>(part(step.of_then, step.index)).keys;
}

std::size_t Transaction::Branch::add(kvstore::TxnOperation step) {
    steps_.push_back(std::move(step));
    return steps_.size() - 1;
}

void Transaction::Branch::put(std::string_view key, std::string_view value) {
    put({bytes_of(key), bytes_of(value)});
}

void Transaction::Branch::put(kvstore::Put put) {
    add(std::move(put));
}

DeleteStep Transaction::Branch::erase(std::string_view key) {
    return erase(kvstore::Delete{bytes_of(key)});
}

DeleteStep Transaction::Branch::erase(kvstore::Delete keys) {
    return {is_then_, add(std::move(keys))};
}

DeleteStep Transaction::Branch::erase_prefix(std::string_view prefix) {
    has_empty_prefix_ |= prefix.empty();
    return erase({bytes_of(prefix), kvstore::end_of_prefix(view_of(prefix))});
}

KeyStep Transaction::Branch::get(std::string_view key) {
    return {is_then_, add(kvstore::Range{bytes_of(key)})};
}

RangeStep Transaction::Branch::get(kvstore::Range range) {
    return {is_then_, add(std::move(range))};
}

Transaction& Transaction::if_absent(std::string_view key) {
    return if_holds({bytes_of(key), kvstore::CompareTarget::version, kvstore::Relation::equal, 0, {}});
}

Transaction& Transaction::if_value(std::string_view key, std::string_view value) {
    return if_holds({bytes_of(key), kvstore::CompareTarget::value, kvstore::Relation::equal, 0, bytes_of(value)});
}

Transaction& Transaction::if_unchanged(const kvstore::Item& item) {
    return if_holds({item.key, kvstore::CompareTarget::modified, kvstore::Relation::equal, item.revision.value, {}});
}

Transaction& Transaction::if_holds(kvstore::Compare compare) {
    compares_.push_back(std::move(compare));
    return *this;
}

kvstore::Txn Transaction::operation() const {
    return {compares_, then.steps_, otherwise.steps_, /*want_path=*/true};
}

OnWrite Transaction::completing(Client& client, kvstore::Txn txn, OnCommitted done, CallOptions call) {
    return [&client, txn = std::move(txn), done = std::move(done), call = std::move(call)](const WriteResult& written) {
        const auto finish = [txn, written, done](Answer<WholeTxn> whole) {
            done(std::move(whole).transform(
                [&](WholeTxn&& each) { return Committed(txn, written, std::move(each.result)); }));
        };
        complete_write(client, txn, written, finish, call);
    };
}

void Transaction::commit(Client& client, OnCommitted done, const CallOptions& call) const {
    kvstore::Txn txn = operation();
    if (then.has_empty_prefix_ || otherwise.has_empty_prefix_) {
        return done(empty_prefix_refused());
    }
    if (!kvstore::is_consistent(txn)) {
        return done(std::unexpected(
            Failure{Verdict::refused, kvstore::Status::invalid,
                    "a branch of the transaction puts the same key twice, or both puts and deletes it"}));
    }
    OnWrite take = completing(client, txn, std::move(done), call);
    client.write(std::move(txn), std::move(take), call);
}

Answer<Committed> Transaction::commit(Client& client, const CallOptions& call) const {
    return wait_for_callback<Answer<Committed>>(client,
                                                [&](OnCommitted done) { commit(client, std::move(done), call); });
}

Answer<Committed> Transaction::resume(Client& client, std::shared_ptr<PendingWrite> pending,
                                      const CallOptions& call) const {
    return wait_for_callback<Answer<Committed>>(client, [&](OnCommitted done) {
        client.resume(std::move(pending), completing(client, operation(), std::move(done), call), call);
    });
}

}  // namespace loyal::client
