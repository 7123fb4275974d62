// ExecutionWitness observes each executed block; the audit log uses it. The observer is called before the resulting
// state can reach disk, so after a crash it may see a block twice but never misses one. Calls come from one thread at a
// time and must not block.
#pragma once

#include "kvstore/state/machine/state_machine.h"

namespace loyal::replica {

class ExecutionWitness {
 public:
    virtual ~ExecutionWitness() = default;

    // Tells the observer where execution starts or resumes: the next block reported will be the one after the last
    // block that `machine` has executed. Blocks may thus be skipped or repeated relative to earlier reports.
    virtual void begins_at(const kvstore::StateMachine& machine) = 0;
    [[nodiscard]] virtual bool wants_changes() const = 0;
    virtual void executed(const consensus::Block& block, const kvstore::ExecutedBlock& result) = 0;
};

// Executes `block` and reports the result to the observer `witness` (the audit log), unless that is null.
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
