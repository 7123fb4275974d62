// Translates etcd requests into LoyalKV operations, and their results into etcd responses. An empty etcd is at revision
// 1 and an empty LoyalKV store at revision 0, so etcd clients see every revision increased by one. The functions are
// pure.
#pragma once

#include "gateway/etcd/errors.h"
#include "gateway/etcd/etcd.pb.h"
#include "kvstore/operation/operation.h"

namespace loyal::gateway {

[[nodiscard]] inline std::int64_t outer(kvstore::Revision revision) {
    return static_cast<std::int64_t>(revision.value + 1);
}
[[nodiscard]] inline kvstore::Revision inner(std::int64_t revision) {
    return kvstore::Revision(revision <= 1 ? 0 : static_cast<std::uint64_t>(revision - 1));
}

// Converts etcd's `key` and `range_end` into a Range. The bounds may be longer than the maximum key length.
[[nodiscard]] Reply<kvstore::Range> keys_of(const std::string& key, const std::string& range_end);

[[nodiscard]] Reply<kvstore::Range> translate(const etcd::RangeRequest& request);
[[nodiscard]] Reply<kvstore::Put> translate(const etcd::PutRequest& request);
[[nodiscard]] Reply<kvstore::Delete> translate(const etcd::DeleteRangeRequest& request);
[[nodiscard]] Reply<kvstore::Txn> translate(const etcd::TxnRequest& request);

// The fill() overloads copy a result into an etcd response. They leave the response's header unchanged.
void fill(etcd::KeyValue& kv, const kvstore::Item& item);
void fill(etcd::RangeResponse& response, const kvstore::RangeResult& result);
void fill(etcd::PutResponse& response, const kvstore::PutDone& done);
// Copies the result of a delete into an etcd response. If it is called several times on one response, the deleted keys
// accumulate.
void fill(etcd::DeleteRangeResponse& response, const kvstore::DeleteDone& done);
// Copies the result of a transaction into an etcd response, whose header must already be set. `result` must be
// complete, with the result of every operation that the transaction ran (client/recipes/whole_txn.h).
void fill(etcd::TxnResponse& response, const kvstore::Txn& txn, const kvstore::TxnResult& result);
void fill(etcd::Event& event, const kvstore::Change& change);

// Encodes an element of WatchResponse.events.
[[nodiscard]] EncodedField encode_event(const kvstore::Change& change);
// These two encode an element of RangeResponse.kvs. The change must be a put.
[[nodiscard]] EncodedField encode_kv(const kvstore::Item& item);
[[nodiscard]] EncodedField encode_kv(const kvstore::Change& change);

}  // namespace loyal::gateway
