// StateEngine is the port between execution and storage. Operations, sessions, leases and permissions exist once, above
// it, and each state format implements it once (docs/internals/storage.md).
#pragma once

#include <memory>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/state/key_layout.h"
#include "kvstore/state/stored_records.h"

namespace loyal::kvstore {

// How a state format wants the changes in memory to be flushed.
struct FlushPolicy {
    std::size_t batch_bytes;         // The changes are flushed when they reach this size.
    std::size_t overlay_bytes_max;   // Execution waits for a flush while the unflushed changes exceed this size.
    std::size_t replay_batch_bytes;  // Replaces `batch_bytes` while the log is replayed.
    // If true, a flush is slow but costs less per write the more it covers. It is then postponed under load, and the
    // replica does not wait for one at startup.
    bool is_postponed;
};

class StateEngine {
 public:
    virtual ~StateEngine() = default;

    struct Access {
        std::unique_ptr<StoredRecords> stored;
        std::unique_ptr<KeyLayout> layout;  // Refers to `stored`.
    };
    // Returns the objects through which `view` reads. It does no I/O, and does not call `view`.
    [[nodiscard]] virtual Access access(StateView& view) const = 0;

    // Writes a generation atomically, as StateMachine::write_frozen() describes. `from` is the height that the store
    // holds. The call may run on another thread than the reads.
    [[nodiscard]] virtual Result<void> write(const Generation& generation, consensus::Height from,
                                             Durability durability, bool sparing) = 0;
    [[nodiscard]] virtual const FlushPolicy& flush_policy() const = 0;  // The result outlives the engine.
    // Frees all that earlier calls of write() have replaced and no checkpoint needs, in transactions of about
    // `step_bytes`. It is for a store whose Checkpoints do no background work.
    [[nodiscard]] virtual Result<void> free_garbage(std::size_t step_bytes) = 0;
};

// `store` must outlive the engine.
[[nodiscard]] std::unique_ptr<StateEngine> linked_tables_engine(Store& store, const CheckpointOptions& options);
[[nodiscard]] std::unique_ptr<StateEngine> tree_engine(Store& store, const CheckpointOptions& options);

}  // namespace loyal::kvstore
