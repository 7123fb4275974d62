// OperationApplier applies individual operations to the state and determines their status and result (operation.h,
// outcome.h). Sessions, deadlines and deduplication are handled by BlockExecutor. There is one object per block, used
// by one thread, and it is deterministic. An error Result always means a storage failure.
#pragma once

#include "kvstore/operation/branches.h"
#include "kvstore/operation/operation.h"
#include "kvstore/state/governor.h"
#include "kvstore/state/locks.h"
#include "kvstore/state/state_writer.h"

namespace loyal::kvstore {

struct Applied {
    Status status = Status::ok;
    Bytes result;
    bool repeatable = false;  // True for a query. Its result is not cached, so a retry executes it again.
    // Returns true if the operation did not fit in the block's work budget. It changed nothing, and the client sends it
    // again.
    [[nodiscard]] bool is_deferred() const { return status == Status::no_session; }
};

// The client that submitted an operation, and how many more bytes of results fit in its reply.
//
// One reply can carry one full page of range results, and all replies of a block together can carry a few pages. A
// range read that exceeds either limit fails with too_large. This keeps a client from making every replica copy
// gigabytes in a single block.
struct Caller {
    consensus::ClientId client;
    std::size_t result_bytes_left = 0;
};

class OperationApplier {
 public:
    // `writer` and `governor` must outlive the applier.
    OperationApplier(StateWriter& writer, Governor& governor, std::uint64_t history_revisions,
                     std::uint64_t lease_margin_ms);

    // Applies one operation. The caller must first call StateWriter::begin_operation() and, if the block has a work
    // budget, start the writer's work meter.
    [[nodiscard]] Result<Applied> apply(Caller& caller, const Operation& operation);
    // Runs after the block's last envelope: records membership decisions, executes an approved compaction, expires
    // leases and trims the key history.
    [[nodiscard]] Result<void> end_block();

 private:
    [[nodiscard]] Result<Applied> put(Caller& caller, const Put& put);
    [[nodiscard]] Result<Applied> erase(const Delete& erase);
    [[nodiscard]] Result<Applied> compare_and_set(const CompareAndSet& cas);
    [[nodiscard]] Result<Applied> query(Caller& caller, const Query& query);
    [[nodiscard]] Result<Applied> grant(const Caller& caller, const LeaseGrant& grant);
    [[nodiscard]] Result<Applied> revoke(const Caller& caller, const LeaseRevoke& revoke);
    [[nodiscard]] Result<Applied> keep_alive(const Caller& caller, const LeaseKeepAlive& keep);
    [[nodiscard]] Result<Applied> acquire(const Caller& caller, const LockAcquire& acquire);
    [[nodiscard]] Result<Applied> release(const Caller& caller, const LockRelease& release);
    [[nodiscard]] Result<Applied> compact(const Compact& compact);
    [[nodiscard]] Applied take_snapshot(const SnapshotTake& take);
    [[nodiscard]] Result<Applied> take_step(const ProposalStep& step);

    // ---- Operations that manage clients and their permissions, defined in client_applier.cpp
    [[nodiscard]] Result<Applied> add(const Caller& caller, const ClientAdd& add);
    [[nodiscard]] Result<Applied> remove(const Caller& caller, const ClientRemove& remove);
    [[nodiscard]] Result<Applied> grant(const Caller& caller, const RightGrant& grant);
    [[nodiscard]] Result<Applied> revoke(const Caller& caller, const RightRevoke& revoke);
    [[nodiscard]] Result<Applied> suspend(const Caller& caller, const RightSuspend& suspend);
    [[nodiscard]] Result<Applied> limit_guest(const Caller& caller, const GuestLimit& limit);
    [[nodiscard]] Result<Applied> record_encryption(const PrefixEncryption& change);
    // Returns true unless the cluster is governed and the client belongs to another organization than the caller.
    [[nodiscard]] bool may_change(const Caller& caller, const consensus::ClientId& client) const;

    // ---- Functions that execute transactions, defined in txn_applier.cpp
    [[nodiscard]] Result<Applied> txn(Caller& caller, const Txn& txn);
    // The execution plan of a transaction, computed before the transaction changes anything.
    struct TxnPlan {
        Status status = Status::ok;
        std::optional<Applied> refusal_for_space;
        std::optional<RuleViolation> violation;
        bool succeeded = false;
        TxnPath path;
        Steps steps;
        // The keys of the first step, if that is a delete. No earlier step can change them.
        std::optional<std::vector<Bytes>> first_keys;
        std::uint64_t write_units = 0;    // The work units that the transaction's puts and deletes will cost.
        std::uint64_t journal_units = 0;  // The part of them that journals cost.
        std::size_t replaced_bytes = 0;   // Total size of the values that will be overwritten or deleted.
    };
    [[nodiscard]] Result<void> make_plan(const Caller& caller, const Txn& txn, TxnPlan& plan);
    [[nodiscard]] Result<Applied> run_plan(Caller& caller, const Txn& txn, TxnPlan plan);
    // Evaluates one comparison of a transaction. Returns nullopt if that would scan too many keys.
    [[nodiscard]] Result<std::optional<bool>> holds(const Compare& compare);
    [[nodiscard]] Result<std::optional<bool>> succeeds(const Txn& txn);
    // Evaluates the comparisons of `txn` and of the nested transactions that it executes, and appends the result of
    // each transaction to `decisions`. Returns false if a comparison would scan too many keys.
    [[nodiscard]] Result<bool> decide(const Txn& txn, std::vector<bool>& decisions);
    [[nodiscard]] Result<RangeResult> read_part(const Range& range, std::size_t& bytes_left);
    // Checks a transaction's operations without applying them. Returns ok if all of them would succeed, and otherwise
    // the status of one that would fail. It fills in the plan's `violation`, `journal_units` and `replaced_bytes`, and
    // adds the number of keys that the operations would change to `keys`.
    [[nodiscard]] Result<Status> check_branch(const Caller& caller, TxnPlan& plan, std::uint64_t& keys);
    [[nodiscard]] Bytes oldest_for(const Steps& steps);
    [[nodiscard]] Result<TxnPart> apply_part(const Caller& caller, const TxnOperation& operation,
                                             std::optional<std::vector<Bytes>> deleted_keys, std::size_t& bytes_left);

    // ---- Helpers shared by several operations
    // Returns the outcome for an operation that ran out of work allowance. The operation is deferred to a later block,
    // or fails with too_large if it already had the largest possible allowance.
    [[nodiscard]] Applied out_of_work() const;
    // Returns true if an operation that overwrites or deletes `replaced_bytes` of values may run in the current block.
    // Otherwise the operation must wait for a later block.
    //
    // Each block has a limit on the bytes that it overwrites or deletes. Past that limit, it accepts small operations
    // but only one large one. A call that returns true may count as that one, so the caller must then apply the
    // operation.
    [[nodiscard]] bool fits_block(std::size_t replaced_bytes);
    // Returns the bytes that a put adds to the storage usage of its key's owner.
    [[nodiscard]] Result<Growth> growth_of(const Put& put);
    [[nodiscard]] static Applied over_quota(const ExceededQuota& exceeded);
    // Returns the refusal of puts that exceed a share of a journal, a quota or a guest limit, or nullopt.
    [[nodiscard]] std::optional<Applied> refusal_for_space(std::span<const Growth> puts);
    [[nodiscard]] static Applied violates(const RuleViolation& violation);
    // Deletes the keys and returns how many of them existed.
    [[nodiscard]] Result<std::uint64_t> delete_keys(const std::vector<Bytes>& keys);
    // Applies a put whose fence and lease have already been checked.
    [[nodiscard]] Result<Applied> write(const Caller& caller, const Put& put);
    // Checks that the caller may use a lease. Returns Status::no_lease if it may not, or if the lease does not exist.
    // If `for_item` is true, also checks that `more_items` additional keys or locks can be attached to the lease, and
    // returns Status::exhausted if they cannot.
    [[nodiscard]] Result<Status> check_lease(const Caller& caller, LeaseId id, bool for_item,
                                             std::size_t more_items = 1);
    // Returns Status::exhausted if the caller or its organization may not have this many more leases. Spare
    // leases do not count, because delete_excess_leases() deletes them after the operation.
    [[nodiscard]] Status may_grant(const Caller& caller, std::size_t leases = 1) const;
    // The same for the leases of these puts, less those that they turn into spare ones.
    [[nodiscard]] Result<Status> may_grant_for(const Caller& caller, std::span<const Put* const> puts);
    [[nodiscard]] bool fits_without_spares(const Caller& caller, std::size_t leases) const;
    void delete_excess_leases(const consensus::ClientId& client);
    // Returns true if the caller is the lease's owner or an operator, and the lease is not already being removed. If
    // the owner chose the lease's ID, an operator may only revoke the lease.
    [[nodiscard]] bool may_use(const Caller& caller, const LeaseRecord& lease, bool revokes = false) const;
    // Removes a lease, deleting its keys and releasing its locks, and returns the number of its keys. A block may
    // delete only a limited number of bytes. If the lease's keys exceed that limit, later blocks delete the rest, and
    // the lease is unusable in the meantime. If `all_keys` is true, the limit is ignored and this block deletes every
    // key.
    [[nodiscard]] Result<std::uint64_t> end_lease(LeaseId id, LockEnd end, bool all_keys = false);
    // Adds the total size of the values of the lease's keys to `bytes`. Stops early once `bytes` exceeds what one block
    // may delete (limits::replaced_block_bytes).
    [[nodiscard]] Result<void> measure_values(LeaseId id, std::size_t& bytes);
    [[nodiscard]] Result<void> put_off(LeaseId id);
    [[nodiscard]] Result<void> abandon_leases_of(const consensus::ClientId& owner);
    // Deletes a key of a lease that ends, unless the lease was abandoned and a remaining organization wrote the key.
    [[nodiscard]] Result<void> end_leased_key(const Bytes& key, bool is_abandoned);
    struct Erased {
        std::vector<Bytes> keys;
        std::size_t bytes = 0;  // Total size of the values that the delete would remove.
        std::uint64_t journal_units = 0;
    };
    // Returns the keys that a delete would remove, or nullopt if their number or total value size exceeds the limit for
    // one operation.
    [[nodiscard]] Result<std::optional<Erased>> keys_of(const Delete& erase);

    StateWriter& writer_;
    Governor& governor_;
    std::uint64_t history_revisions_;
    std::uint64_t lease_margin_ms_;
    std::size_t result_bytes_left_;
    // A block that has reached its limit on overwritten or deleted bytes still accepts one more large write. This flag
    // is true once the block has accepted that write.
    bool took_large_write_ = false;
};

}  // namespace loyal::kvstore
