// Transaction builds and commits an etcd-style if/then/else transaction. Adding a get or an erase to a branch returns a
// handle, which is used to look up that step's result after the commit.
//
//     Transaction txn;
//     txn.if_absent("leader").then.put("leader", "me");
//     const auto leader = txn.otherwise.get("leader");
//     if (const auto done = txn.commit(client); done && !done->succeeded()) { follow((*done)[leader]->value); }
#pragma once

#include <string_view>

#include "client/recipes/answer.h"

namespace loyal::client {

// A handle for one step of a transaction. The template parameter is the type of that step's result.
template <class Gives>
struct TxnStep {
    bool of_then = true;
    std::size_t index = 0;
};
using KeyStep = TxnStep<std::optional<kvstore::Item>>;
using RangeStep = TxnStep<kvstore::RangeResult>;
using DeleteStep = TxnStep<std::uint64_t>;

// The result of a committed transaction.
class Committed {
 public:
    // Returns true if all conditions held and the `then` branch ran, and false if the `otherwise` branch ran.
    [[nodiscard]] bool succeeded() const { return result_.succeeded; }
    [[nodiscard]] kvstore::Revision revision() const { return written_.outcome.revision; }
    // Returns true if a value in the results could not be decrypted, and is a placeholder.
    [[nodiscard]] bool undecryptable() const { return holds_placeholder(result_); }
    // These operators return the result of one transaction step. For a single-key get, that is the key's item, or
    // nullopt if the key did not exist. For a range read it is the range's contents, and for a delete the number of
    // keys deleted. An assertion fails if the step is not in the branch that ran.
    [[nodiscard]] std::optional<kvstore::Item> operator[](KeyStep step) const;
    [[nodiscard]] const kvstore::RangeResult& operator[](RangeStep step) const;
    [[nodiscard]] std::uint64_t operator[](DeleteStep step) const;

    // The transaction as it was submitted, and the client's result for it. proof::collect_receipt() needs both.
    [[nodiscard]] const kvstore::Txn& operation() const { return operation_; }
    [[nodiscard]] const WriteResult& written() const { return written_; }

 private:
    friend class Transaction;
    Committed(kvstore::Txn operation, WriteResult written, kvstore::TxnResult result);
    [[nodiscard]] const kvstore::TxnPart& part(bool of_then, std::size_t index) const;

    kvstore::Txn operation_;
    WriteResult written_;
    kvstore::TxnResult result_;  // It has the result of every step.
};
using OnCommitted = std::function<void(Answer<Committed>)>;

class Transaction {
 public:
    class Branch {
     public:
        void put(std::string_view key, std::string_view value);
        void put(kvstore::Put put);
        DeleteStep erase(std::string_view key);
        DeleteStep erase(kvstore::Delete keys);
        DeleteStep erase_prefix(std::string_view prefix);  // An empty prefix makes the commit fail.
        [[nodiscard]] KeyStep get(std::string_view key);
        [[nodiscard]] RangeStep get(kvstore::Range range);

     private:
        friend class Transaction;
        explicit Branch(bool is_then) : is_then_(is_then) {}
        std::size_t add(kvstore::TxnOperation step);

        bool is_then_;
        bool has_empty_prefix_ = false;
        std::vector<kvstore::TxnOperation> steps_;
    };

    Transaction& if_absent(std::string_view key);
    Transaction& if_value(std::string_view key, std::string_view value);
    // Adds the condition that the key has not been modified since `item` was read.
    Transaction& if_unchanged(const kvstore::Item& item);
    Transaction& if_holds(kvstore::Compare compare);
    // Submits the transaction and blocks until its result is known.
    [[nodiscard]] Answer<Committed> commit(Client& client, const CallOptions& call = {}) const;
    // Like the above, but passes the result to a callback. This object need not outlive the call. If the
    // transaction is invalid, `done` may run before this returns.
    void commit(Client& client, OnCommitted done, const CallOptions& call = {}) const;
    // Goes on waiting for a commit of this transaction that has failed with Failure::pending (see Client::resume).
    [[nodiscard]] Answer<Committed> resume(Client& client, std::shared_ptr<PendingWrite> pending,
                                           const CallOptions& call = {}) const;

    Branch then{true};
    Branch otherwise{false};

 private:
    [[nodiscard]] kvstore::Txn operation() const;
    [[nodiscard]] static OnWrite completing(Client& client, kvstore::Txn txn, OnCommitted done, CallOptions call);

    std::vector<kvstore::Compare> compares_;
};

}  // namespace loyal::client
