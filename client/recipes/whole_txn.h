// A transaction with all of its answer. What had no room in the replicas' reply, or was not kept for a retry, is read
// from the history: a key changes at most once in a revision, so each step saw it as it was before or as it is after.
// Completions run as the client's do; `call` is of each request.
#pragma once

#include <functional>

#include "client/recipes/answer.h"

namespace loyal::client {

struct WholeTxn {
    kvstore::TxnResult result;   // has parts, and a path
    kvstore::Revision revision;  // of the store after it
};
using OnWholeTxn = std::function<void(Answer<WholeTxn>)>;

// When it has changed something and the rest cannot be read, the verdict is maybe_applied: it must not be repeated.
void write_whole(Client& client, kvstore::Txn txn, OnWholeTxn done, CallOptions call = {});
// The second half of that, for an answer that has a path.
void make_whole(Client& client, kvstore::Txn txn, WholeTxn answer, OnWholeTxn done, CallOptions call = {});

}  // namespace loyal::client
