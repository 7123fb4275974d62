// etcd's requests as operations, and their results as its responses. An empty etcd is at revision 1 and an empty store
// at 0, so every revision is one more out there. Pure.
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

// Bounds may be longer than any key.
[[nodiscard]] Reply<kvstore::Range> keys_of(const std::string& key, const std::string& range_end);

[[nodiscard]] Reply<kvstore::Range> translate(const etcd::RangeRequest& request);
[[nodiscard]] Reply<kvstore::Put> translate(const etcd::PutRequest& request);
[[nodiscard]] Reply<kvstore::Delete> translate(const etcd::DeleteRangeRequest& request);
[[nodiscard]] Reply<kvstore::Txn> translate(const etcd::TxnRequest& request);

// All but their headers.
void fill(etcd::RangeResponse& response, const kvstore::RangeResult& result);
void fill(etcd::PutResponse& response, const kvstore::PutDone& done);
void fill(etcd::DeleteRangeResponse& response, const kvstore::DeleteDone& done);  // adds to it
// `response` has its header; `result` is whole (client/recipes/whole_txn.h).
void fill(etcd::TxnResponse& response, const kvstore::Txn& txn, const kvstore::TxnResult& result);
void fill(etcd::Event& event, const kvstore::Change& change);

}  // namespace loyal::gateway
