// The status and outcome of an executed operation, which are identical on every correct replica. All functions are
// pure.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/bytes.h"
#include "consensus/types.h"

namespace loyal::kvstore {

// A revision counts the changes to the whole store, starting at 1.
using Revision = consensus::Number<struct RevisionTag, std::uint64_t>;
// Lease IDs are assigned in grant order, starting at 1.
using LeaseId = consensus::Number<struct LeaseTag, std::uint64_t>;

enum class Status : std::uint8_t {
    ok = 0,
    not_found = 1,       // The key does not exist, for example in a delete.
    mismatch = 2,        // The comparison of a compare-and-set failed.
    invalid = 3,         // An operation in the request batch (envelope) is malformed or exceeds a limit.
    expired = 4,         // The operation was not executed, because its request had expired by the block's timestamp.
    beyond_horizon = 5,  // The operation was not executed, because its request's expiry time is too far in the future.
    // The operation was not executed, because the client has too many unacknowledged operations. Either the client's
    // total is too high, or this operation's sequence number is limits::session_window or more above the oldest
    // unacknowledged one in its session.
    window = 6,
    // The operation was not executed for lack of capacity, and the client retries it. Either of these can be the cause:
    // - The client has too many sessions, and none is idle enough to evict.
    // - The block has reached its limit on work or on the bytes of values overwritten or deleted.
    no_session = 7,
    // The client lacks the required permission, or the operation violates a prefix rule. In the latter case, the result
    // holds a RuleViolation.
    denied = 8,
    // The operation exceeds a size or work limit, in one of these ways:
    // - A read's result does not fit in the response alongside the other results of its batch or block. Retry the read
    //   on its own.
    // - A delete covers more than limits::delete_keys_max keys or limits::replaced_bytes_max bytes of values.
    // - The operation exceeds the work limit for one operation. For a query, the result holds that limit.
    too_large = 9,
    // The requested revision or time has been compacted. The result holds the oldest readable revision.
    compacted = 10,
    future_revision = 11,  // The requested revision is newer than the store's current revision.
    no_lease = 12,         // The lease is unknown, revoked or expired, or belongs to another client.
    fenced = 13,           // The write's fencing token is stale: a newer token has been issued for the lock.
    // The lock named in the operation is not in the expected state. Either a write's fencing token refers to a lock or
    // token that never existed, or a lock release names a lease that is not in the lock's queue.
    no_lock = 14,
    // A limit was reached: leases per client, keys per lease, waiters per lock, number of clients, permission grants
    // per client, or the rate of snapshots. If the limit is a storage quota or a guest's storage limit, the result
    // holds it (ExceededQuota).
    exhausted = 15,
    // The named client does not exist. A request to revoke permissions also gets this status if the client has none of
    // those permissions on the given key prefix.
    no_client = 16,
    exists = 17,  // A client with that name or key already exists.
    // The operation was rejected because it would remove an operator (a client with admin permission on all keys) that
    // the cluster needs: either the last operator, or an approver of membership changes.
    last_operator = 18,
};
[[nodiscard]] bool is_status(std::uint8_t number);
[[nodiscard]] std::string_view to_string(Status status);

// The outcome of one executed operation. It is identical on every correct replica, and a retry of the operation
// receives the same outcome (protocol rules C4 and P2).
struct Outcome {
    consensus::Seq seq;
    consensus::Height height;  // Height of the block that first executed the operation.
    consensus::View view;      // View of the block that first executed the operation.
    consensus::Hlc hlc;        // The operation's timestamp, which is that of its block.
    Revision revision;         // The store's revision after the operation.
    Status status = Status::ok;
    Bytes result;  // The encoded result; answers.h lists the type for each operation.
    friend bool operator==(const Outcome&, const Outcome&) = default;
};
// Returns the hash of all fields of an outcome. A client accepts an outcome once f+1 replicas have reported the same
// hash (one replica in crash mode).
[[nodiscard]] crypto::Digest outcome_digest(const Outcome& outcome);

}  // namespace loyal::kvstore
