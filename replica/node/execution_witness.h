// Who is told of each block that is executed, before the state that has it can be on disk: so after a crash it is told
// again rather than not at all. Calls come from one thread at a time, and must not wait.
#pragma once

#include "kvstore/state/state_machine.h"

namespace loyal::replica {

class ExecutionWitness {
 public:
    virtual ~ExecutionWitness() = default;

    // The next block is the one above this state, whatever was told before.
    virtual void begins_at(const kvstore::StateMachine& machine) = 0;
    [[nodiscard]] virtual bool wants_changes() const = 0;
    virtual void executed(const consensus::Block& block, const kvstore::ExecutedBlock& result) = 0;
};

// `witness` may be null.
[[nodiscard]] inline Result<kvstore::ExecutedBlock> execute_before(ExecutionWitness* witness,
                                                                   kvstore::StateMachine& machine,
                                                                   const consensus::Block& block,
                                                                   kvstore::Changes changes) {
    const bool is_listed = witness != nullptr && witness->wants_changes();
    Result<kvstore::ExecutedBlock> executed = machine.execute(block, is_listed ? kvstore::Changes::listed : changes);
    if (executed && witness != nullptr) {
        witness->executed(block, *executed);
    }
    return executed;
}

}  // namespace loyal::replica
