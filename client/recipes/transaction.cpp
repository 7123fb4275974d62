#include "client/recipes/transaction.h"

#include "base/assert.h"
#include "client/loop/host_program.h"
#include "kvstore/operation/branches.h"

namespace loyal::client {

const kvstore::TxnPart& Committed::part(bool of_then, std::size_t index) const {
    LOYAL_ASSERT(of_then == succeeded() && index < answer_.result.parts->size(),
                 "only the steps of the branch that ran have a result");
    return (*answer_.result.parts)[index];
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

Answer<Committed> Transaction::commit(Client& client, const CallOptions& call) const {
    assert_may_block(client);
    kvstore::Txn txn{compares_, then.steps_, otherwise.steps_};
    if (!kvstore::is_consistent(txn)) {
        return tl::unexpected(
            Failure{Verdict::refused, kvstore::Status::invalid,
                    "a branch of the transaction puts the same key twice, or both puts and deletes it"});
    }
    const auto promise = std::make_shared<std::promise<Answer<WholeTxn>>>();
    auto future = promise->get_future();
    write_whole(
        client, std::move(txn), [promise](Answer<WholeTxn> answer) { promise->set_value(std::move(answer)); }, call);
    return future.get().map([](WholeTxn&& answer) { return Committed(std::move(answer)); });
}

}  // namespace loyal::client
