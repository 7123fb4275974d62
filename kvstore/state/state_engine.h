// StateEngine is the port between execution and storage. Operations, sessions, leases and permissions exist once, above
// it, and each state format implements it once (docs/internals/storage.md).
#pragma once

#include <memory>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/state/key_layout.h"
#include "kvstore/state/stored_records.h"

namespace loyal::kvstore {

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
};

// `store` must outlive the engine.
[[nodiscard]] std::unique_ptr<StateEngine> linked_tables_engine(Store& store, const CheckpointOptions& options);
[[nodiscard]] std::unique_ptr<StateEngine> tree_engine(Store& store, const CheckpointOptions& options);

}  // namespace loyal::kvstore
