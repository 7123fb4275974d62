// Runs a transaction and returns the complete results of all its steps.
//
// The replicas omit the results of steps if these are too large for the response, or too large to cache for responding
// to a retry. This code reconstructs the missing results from the store's history. That is possible because a key
// changes at most once per revision, so each step saw the key as it was either just before or just after the
// transaction.
//
// Callbacks run on the client's thread, and `call` applies to each request.
#pragma once

#include <functional>

#include "client/placeholders.h"
#include "client/recipes/gather.h"

namespace loyal::client {

struct WholeTxn {
    // The transaction's result. It always includes the result of every step (`parts`) and the branches taken (`path`).
    kvstore::TxnResult result;
    kvstore::Revision revision;  // The store's revision after the transaction.

    // Returns true if a value could not be decrypted, and is a placeholder.
    [[nodiscard]] bool undecryptable() const { return holds_placeholder(result); }
};
using OnWholeTxn = std::function<void(Answer<WholeTxn>)>;

// Runs `txn` and passes its complete result to `done`. If the transaction changed something but the missing results
// cannot be read, the verdict is maybe_applied with Failure::applied, and the caller must not repeat it.
// The missing results are read through `gate`, unless that is empty.
void write_whole(Client& client, kvstore::Txn txn, OnWholeTxn done, CallOptions call = {}, PageGate gate = {});
// Does what write_whole() does after the write. `written` is the result of `txn`, which had `want_path` set.
void complete_write(Client& client, kvstore::Txn txn, const WriteResult& written, OnWholeTxn done, CallOptions call,
                    PageGate gate = {});
// Takes the partial result of a transaction that has already run, and reconstructs the missing step results from the
// history. The partial result must record which branches were taken (`answer.result.path`).
void make_whole(Client& client, kvstore::Txn txn, WholeTxn answer, OnWholeTxn done, CallOptions call = {});

}  // namespace loyal::client
