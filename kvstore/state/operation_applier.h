// Applies single operations to the state: what each does, and with what status (operation.h, outcome.h). Sessions, time
// and repetition are the block executor's. One object a block; deterministic; one thread. Errors are the store's.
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
    bool repeatable = false;  // a query: executed again for a retry
    // The operation did not fit into the block's work budget and changed nothing. The client sends it again.
    [[nodiscard]] bool is_deferred() const { return status == Status::no_session; }
};

// Who asks, and what its reply still has room for: a reply carries one full page, a block a few of them. Beyond that
// ranges answer too_large, so that no client can make every replica copy gigabytes within one block.
struct Caller {
    consensus::ClientId client;
    std::size_t result_bytes_left = 0;
};

class OperationApplier {
 public:
    // References outlive it.
    OperationApplier(StateWriter& writer, Governor& governor, std::uint64_t history_revisions,
                     std::uint64_t lease_margin_ms);

    // After StateWriter::begin_operation(), and after the writer's meter was started if the block has a work budget.
    [[nodiscard]] Result<Applied> apply(Caller& caller, const Operation& operation);
    // Behind the last envelope: leases end, and what the history is not to keep goes.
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
    [[nodiscard]] Applied take_snapshot();

    // Clients and their rights (client_applier.cpp)
    [[nodiscard]] Result<Applied> add(const ClientAdd& add);
    [[nodiscard]] Result<Applied> remove(const ClientRemove& remove);
    [[nodiscard]] Result<Applied> grant(const RightGrant& grant);
    [[nodiscard]] Result<Applied> revoke(const RightRevoke& revoke);

    // Transactions (txn_applier.cpp)
    [[nodiscard]] Result<Applied> txn(Caller& caller, const Txn& txn);
    // What a transaction will do, decided before it changes anything.
    struct TxnPlan {
        Status status = Status::ok;
        bool succeeded = false;
        TxnPath path;
        Steps steps;
        std::uint64_t write_units = 0;   // the price of its puts and deletes
        std::size_t replaced_bytes = 0;  // of the values that they replace
    };
    [[nodiscard]] Result<void> make_plan(const Caller& caller, const Txn& txn, TxnPlan& plan);
    [[nodiscard]] Result<Applied> run_plan(Caller& caller, const Txn& txn, TxnPlan plan);
    // Nothing: it would have to look at too many keys.
    [[nodiscard]] Result<std::optional<bool>> holds(const Compare& compare);
    [[nodiscard]] Result<std::optional<bool>> succeeds(const Txn& txn);
    [[nodiscard]] Result<RangeResult> read_part(const Range& range, std::size_t& bytes_left);
    // Adds the number of keys that the steps change to `keys`, and the bytes of their present values to `replaced`.
    [[nodiscard]] Result<Status> check_branch(const Caller& caller, const Steps& steps, std::uint64_t& keys,
                                              std::size_t& replaced);
    [[nodiscard]] Bytes oldest_for(const Steps& steps);
    [[nodiscard]] Result<TxnPart> apply_part(const Caller& caller, const TxnOperation& operation,
                                             std::size_t& bytes_left);

    // ---- Parts of them
    // The outcome of an operation whose allowance was too small: deferred, or too_large if no block allows more.
    [[nodiscard]] Applied out_of_work() const;
    // Returns false if an operation that replaces this many bytes of values must wait, because the block is full.
    [[nodiscard]] bool fits_block(std::size_t replaced_bytes) const;
    // Returns how many of the keys existed.
    [[nodiscard]] Result<std::uint64_t> delete_keys(const std::vector<Bytes>& keys);
    // Of a put whose fence and lease were checked.
    [[nodiscard]] Result<Applied> write(const Caller& caller, const Put& put);
    // Not there, or somebody else's: Status::no_lease.
    [[nodiscard]] Result<Status> check_lease(const Caller& caller, LeaseId id, bool for_item,
                                             std::size_t more_items = 1);
    [[nodiscard]] Status may_grant(const Caller& caller) const;
    // Its owner, or an operator.
    [[nodiscard]] bool may_use(const Caller& caller, const LeaseRecord& lease) const;
    // How many keys went or will go with it: when they are too much for one block the rest follows in the next ones,
    // and nobody can use the lease any more. With `all_keys`, every key is deleted now, even in a full block.
    [[nodiscard]] Result<std::uint64_t> end_lease(LeaseId id, bool all_keys = false);
    // Adds the sizes of the lease's values to `bytes`, and stops once they exceed limits::replaced_block_bytes.
    [[nodiscard]] Result<void> measure_values(LeaseId id, std::size_t& bytes);
    [[nodiscard]] Result<void> put_off(LeaseId id);
    struct Erased {
        std::vector<Bytes> keys;
        std::size_t bytes = 0;  // of their values
    };
    // The keys of a delete, or nothing when they are too many or too much for one operation.
    [[nodiscard]] Result<std::optional<Erased>> keys_of(const Delete& erase);

    StateWriter& writer_;
    Governor& governor_;
    std::uint64_t history_revisions_;
    std::uint64_t lease_margin_ms_;
    std::size_t result_bytes_left_;
};

}  // namespace loyal::kvstore
