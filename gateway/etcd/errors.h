// The errors that etcd returns. etcd clients match these strings exactly, so they must not change.
#pragma once

#include "gateway/transport/call.h"

namespace loyal::gateway {

namespace errors {

inline const std::unexpected<Ending> empty_key = refuse(Code::invalid_argument, "etcdserver: key is not provided");
inline const std::unexpected<Ending> no_key = refuse(Code::invalid_argument, "etcdserver: key not found");
inline const std::unexpected<Ending> value_given = refuse(Code::invalid_argument, "etcdserver: value is provided");
inline const std::unexpected<Ending> lease_given = refuse(Code::invalid_argument, "etcdserver: lease is provided");
inline const std::unexpected<Ending> too_many_operations =
    refuse(Code::invalid_argument, "etcdserver: too many operations in txn request");
inline const std::unexpected<Ending> duplicate_key =
    refuse(Code::invalid_argument, "etcdserver: duplicate key given in txn request");
inline const std::unexpected<Ending> bad_order = refuse(Code::invalid_argument, "etcdserver: invalid sort option");
inline const std::unexpected<Ending> too_large = refuse(Code::invalid_argument, "etcdserver: request is too large");
inline const std::unexpected<Ending> compacted =
    refuse(Code::out_of_range, "etcdserver: mvcc: required revision has been compacted");
inline const std::unexpected<Ending> future_revision =
    refuse(Code::out_of_range, "etcdserver: mvcc: required revision is a future revision");
inline const std::unexpected<Ending> no_space =
    refuse(Code::resource_exhausted, "etcdserver: mvcc: database space exceeded");
inline const std::unexpected<Ending> too_many_requests =
    refuse(Code::resource_exhausted, "etcdserver: too many requests");
inline const std::unexpected<Ending> no_lease = refuse(Code::not_found, "etcdserver: requested lease not found");
inline const std::unexpected<Ending> lease_exists =
    refuse(Code::failed_precondition, "etcdserver: lease already exists");
inline const std::unexpected<Ending> ttl_too_large = refuse(Code::out_of_range, "etcdserver: too large lease TTL");
inline const std::unexpected<Ending> denied = refuse(Code::permission_denied, "etcdserver: permission denied");
inline const std::unexpected<Ending> no_authentication =
    refuse(Code::failed_precondition, "etcdserver: authentication is not enabled");
inline const std::unexpected<Ending> wrong_password =
    refuse(Code::invalid_argument, "etcdserver: authentication failed, invalid user ID or password");
inline const std::unexpected<Ending> no_user = refuse(Code::invalid_argument, "etcdserver: user name is empty");
inline const std::unexpected<Ending> bad_token = refuse(Code::unauthenticated, "etcdserver: invalid auth token");
inline const std::unexpected<Ending> no_leader = refuse(Code::unavailable, "etcdserver: no leader");
inline const std::unexpected<Ending> timed_out = refuse(Code::unavailable, "etcdserver: request timed out");
inline const std::unexpected<Ending> session_expired = refuse(Code::unknown, "mutex: session is expired");
inline const std::unexpected<Ending> not_elected = refuse(Code::unknown, "election: not leader");
inline const std::unexpected<Ending> none_elected = refuse(Code::unknown, "election: no leader");
inline const std::unexpected<Ending> no_leader_key = refuse(Code::unknown, "\"leader\" field must be provided");

}  // namespace errors

}  // namespace loyal::gateway
