// Distributed locks tied to leases, with a FIFO wait queue and fencing tokens (Burrows, "The Chubby lock service",
// OSDI'06, §2.4; Kleppmann 2016). A lock's record holds its latest token and its queue, and the first entry in the
// queue holds the lock. The token is incremented whenever a waiter reaches the head of the queue. The record is kept
// even when the queue is empty, so the tokens of a lock are unique and always increase.
//
// The table `locks`, which is covered by the state's Merkle root, maps a lock's name to encode_lock_report (answers.h).
// A leader election is a lock whose waiters each publish a value. These functions have no side effects except through
// the writer passed to them, and are not thread-safe.
#pragma once

#include "base/result.h"
#include "kvstore/operation/operation.h"
#include "kvstore/state/state_writer.h"

namespace loyal::kvstore {

// Returns the lock's record, or nullopt if no client has ever requested the lock.
[[nodiscard]] Result<std::optional<LockReport>> find_lock(StateView& view, ByteView name);

struct LockAnswer {
    Status status = Status::ok;
    LockPlace place;
    std::optional<ExceededQuota> exceeded_quota = {};  // Set if the lock's record would exceed a storage limit.
};
// Adds the lease to the lock's queue unless it is already queued, and returns its position. The caller must have
// checked that the lease exists and that another item can be attached to it.
[[nodiscard]] Result<LockAnswer> acquire_lock(StateWriter& writer, const LockAcquire& acquire,
                                              const consensus::ClientId& client);
// Removes the lease from the lock's queue. Returns Status::no_lock if the lease is not queued.
[[nodiscard]] Result<Status> release_lock(StateWriter& writer, ByteView name, LeaseId lease);
// Checks a write's fencing token, if it has one. Returns Status::fenced if the token is stale, and Status::no_lock if
// the lock or the token never existed.
[[nodiscard]] Result<Status> check_fence(StateView& view, const std::optional<Fence>& fence);

}  // namespace loyal::kvstore
