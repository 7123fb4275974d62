// Translates operations into etcd requests, and both stores' responses into JSON objects that are equal if the
// responses are equivalent (differences.h). Keys and values are in base64, and revisions use LoyalKV's numbering.
#pragma once

#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "kvstore/operation/operation.h"

namespace loyal::compare {

struct EtcdRequest {
    std::string method;  // such as "kv/put"
    nlohmann::json body;
};
// Returns the etcd requests for `operation`; the response to the last one is its result. `next_lease` is the ID for a
// lease that it grants. Throws std::logic_error unless `operation` comes from in_common() (differences.h).
//
// `empty` is the etcd revision that corresponds to LoyalKV's revision 0: 1 for a new etcd, higher for an emptied one.
[[nodiscard]] std::vector<EtcdRequest> to_etcd(const kvstore::Operation& operation, kvstore::LeaseId next_lease,
                                               kvstore::Revision empty);

[[nodiscard]] nlohmann::json said_by_etcd(const kvstore::Operation& operation, const nlohmann::json& answer,
                                          kvstore::Revision empty);
[[nodiscard]] nlohmann::json said_by_us(const kvstore::Operation& operation, const kvstore::Outcome& outcome);

// refused() builds an error response in the common JSON form, and is_refusal() recognizes one.
[[nodiscard]] nlohmann::json refused(kvstore::Status status);
[[nodiscard]] bool is_refusal(const nlohmann::json& said);

}  // namespace loyal::compare
