// StateBuilder assembles a state in an empty store from records that have been verified against a certified Merkle root
// (rule S6). It collects the records as sorted runs and merges them into their tables once every bucket is complete
// (sorted_runs.h). If the transfer then switches to a newer checkpoint, the differences are applied directly to the
// tables. An interrupted build can be resumed, because completed buckets are recorded in the same transactions as their
// records. Until finish() succeeds, the store is marked as incomplete and StateMachine::open rejects it, so it is never
// used for reads or execution.
//
// The class is not thread-safe. Methods fail with Errc::disk_full, Errc::io, or Errc::corrupted if the assembled state
// does not have the target's root.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/store/store.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

// Limits the size of a batch, and so both the memory use and the size of a transaction.
struct BuilderLimits {
    std::size_t batch_records = 65'536;
    std::size_t batch_bytes = std::size_t{16} << 20U;
    std::size_t block_bytes = std::size_t{60} << 10U;  // of a run
};

class StateBuilder {
 public:
    // `store` must be empty or left by an interrupted transfer, possibly for an older target. Its buckets are kept if
    // their digests still match. On return, the store is durably marked as transferring to `target`. Fails with
    // Errc::conflict if it holds a state that is in use. An interruption loses what was put since the last sync.
    [[nodiscard]] static Result<std::unique_ptr<StateBuilder>> begin(Store& store, const CheckpointOptions& options,
                                                                     const StateRoot& target,
                                                                     const BuilderLimits& limits = {});
    virtual ~StateBuilder() = default;

    // Returns the digest of a bucket that is complete in the store or waiting to be written. Returns zero for a bucket
    // that holds nothing yet, which is complete if it is empty in the target too.
    [[nodiscard]] virtual std::optional<crypto::Digest> done(Bucket bucket) const = 0;
    // Returns the leaves that the bucket already has, for this target or an older one.
    [[nodiscard]] virtual Result<std::vector<Leaf>> leaves(Bucket bucket) const = 0;
    // Replaces the bucket's leaves with `leaves`. `records` are the records that the store lacks, and the caller must
    // have verified each against its leaf. Changes are buffered and written in bounded transactions.
    [[nodiscard]] virtual Result<void> put(Bucket bucket, const std::vector<Leaf>& leaves,
                                           std::vector<StateRecord> records) = 0;
    // Switches to a newer target, keeping the unchanged buckets. The switch and all earlier puts are durable on return.
    [[nodiscard]] virtual Result<void> retarget(const StateRoot& target) = 0;
    // Call this when every bucket is complete. It merges the records into their tables and reads them back, which takes
    // time proportional to the state's size. A newer target then costs only the differences. After Errc::corrupted, the
    // transfer must start over.
    [[nodiscard]] virtual Result<void> settle() = 0;
    // Calls settle(), checks the root, removes the transfer marker and syncs. After Errc::corrupted, the marker stays
    // and the transfer must start over.
    [[nodiscard]] virtual Result<void> finish() = 0;
};

}  // namespace loyal::kvstore
