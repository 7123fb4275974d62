// Distributed locks tied to leases, with a FIFO wait queue and fencing tokens (Burrows, "The Chubby lock service",
// OSDI'06, §2.4; Kleppmann 2016). A lock's record holds its latest token and its queue, and the first entry in the
// queue holds the lock. The token is incremented whenever a waiter reaches the head of the queue. Some time after the
// queue has become empty, the record is deleted (FreeLocks). That raises the state's token floor to the record's
// token. A new record starts above the floor, so the tokens of a lock are unique and always increase.
//
// The table `locks`, which is covered by the state's Merkle root, maps a lock's name to encode_lock_report (answers.h).
// A leader election is a lock whose waiters each publish a value. These functions have no side effects except through
// the writer passed to them, and are not thread-safe.
#pragma once

#include <array>
#include <optional>

#include "base/result.h"
#include "kvstore/operation/operation.h"
#include "kvstore/state/stored_records.h"

namespace loyal::kvstore {

class StateView;
class StateWriter;

inline constexpr std::uint64_t released_lock_ms_max = 60'000;
inline constexpr std::uint64_t lock_idle_ms_default = 86'400'000;

// How a lease left a lock's queue. Revoking a lease releases its locks.
enum class LockEnd : std::uint8_t { released, expired };

// Returns the lock's record, or nullopt if it has none.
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
[[nodiscard]] Result<Status> release_lock(StateWriter& writer, ByteView name, LeaseId lease, LockEnd end);
// Deletes the record of a lock that has an empty queue and this token, and ends its charge.
[[nodiscard]] Result<void> delete_free_lock(StateWriter& writer, ByteView name, std::uint64_t token);
// Checks a write's fencing token, if it has one. Returns Status::fenced if the token is stale or may belong to a
// deleted record, and Status::no_lock if the lock cannot have issued it.
[[nodiscard]] Result<Status> check_fence(StateWriter& writer, const std::optional<Fence>& fence);

// FreeLocks deletes the records of locks that have no holder, from cluster feature version 8 on. Deleting a record
// raises the token floor, so it is always safe. It also fences the last holder's token, which works until
// then, so a record is kept for a while:
// - A released lock is kept for a minute, or for the retention or the idle time if one of those is shorter.
// - A lock whose holder expired is kept for the idle time, and forever if the cluster has none.
//
// Each of the two kinds has a queue in order of time, and a lock's mark points to its one entry (upkeep_records.h). A
// free lock has no mark if its holder expired while there was no idle time, or if an earlier release left it, which did
// not record how a lock became free. One sweep deletes those, once the idle time has passed since it was turned on.
//
// The object caches what is stored, so it is the same after a restart or a state transfer.
class FreeLocks {
 public:
    [[nodiscard]] static Result<FreeLocks> load(StoredRecords& stored);

    // Returns the idle time, or 0 if there is none.
    [[nodiscard]] std::uint64_t idle_ms() const { return idle_ms_; }
    // Returns the time from which reclaim() has work, or nullopt. `retention_ms` is 0 if the cluster is not governed.
    [[nodiscard]] std::optional<consensus::Hlc> due(std::uint64_t retention_ms) const;

    // Gives a new cluster the default idle time, unless it was restored from a backup.
    [[nodiscard]] Result<void> set_default(StateWriter& writer);
    void set_idle_time(StateWriter& writer, std::uint64_t idle_ms);
    // Records that the lock's queue has just become empty.
    [[nodiscard]] Result<void> add(StateWriter& writer, ByteView name, LockEnd end);
    // Deletes a bounded number of the records that are due. Call it at the end of every block. It restarts the meter.
    [[nodiscard]] Result<void> reclaim(StateWriter& writer);

 private:
    // Returns when a lock that is free since `since_ms` may be deleted, or UINT64_MAX.
    [[nodiscard]] std::uint64_t deadline_ms(LockEnd end, std::optional<std::uint64_t> since_ms,
                                            std::uint64_t retention_ms) const;
    [[nodiscard]] bool is_due(StateWriter& writer, LockEnd end, std::optional<std::uint64_t> since_ms) const;
    [[nodiscard]] Result<void> reclaim_queue(StateWriter& writer, LockEnd end);
    [[nodiscard]] Result<void> sweep(StateWriter& writer);
    void write_setting(StateWriter& writer) const;

    std::uint64_t idle_ms_ = 0;
    std::optional<std::uint64_t> sweep_since_ms_;  // When the idle time was turned on. Nullopt once the sweep is done.
    Bytes sweep_from_;                             // The first name that the sweep has not visited.
    std::array<std::optional<std::uint64_t>, 2> oldest_ms_;  // The time of each queue's first entry, by LockEnd.
    bool are_queues_changed_ = false;                        // False between blocks.
};

}  // namespace loyal::kvstore
