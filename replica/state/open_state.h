// OpenState is an open state store with its state machine and checkpoints. Each state transfer creates a new store,
// called a generation. The functions here replay the log on a state at startup or after a transfer.
#pragma once

#include <memory>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/log/consensus_log.h"
#include "kvstore/state/machine/state_machine.h"
#include "kvstore/store/store.h"
#include "replica/state/execution_witness.h"

namespace loyal::replica {

inline constexpr std::uint64_t first_generation = 1;

// An open key-value store with the state machine and checkpoints on top of it. The state machine is null if the store
// is unusable. The store then cannot execute blocks or serve reads, but a state transfer may still reuse records from
// its checkpoints.
struct OpenState {
    std::uint64_t generation = first_generation;
    std::shared_ptr<kvstore::Store> store;
    std::unique_ptr<kvstore::StateMachine> machine;
    // The checkpoints in this store. Null if they cannot be opened, or if a simulated cluster runs without checkpoints.
    std::unique_ptr<kvstore::Checkpoints> checkpoints;

    void close() {
        checkpoints.reset();
        machine.reset();
        store.reset();
    }
};

struct StateOptions {
    kvstore::StateMachineOptions machine;
    kvstore::CheckpointOptions checkpoints;
    crypto::Digest genesis_state = {};  // Root hash of the state at height 0; all zeros if the cluster starts empty.
};

// Opens the state machine and the checkpoints of `state.store`. Fails with Errc::unavailable if a state transfer is
// still building the store, and with Errc::corrupted if the store is corrupt.
[[nodiscard]] Result<void> open_machine(const StateOptions& options, OpenState& state);
// Brings the state machine up to date by replaying committed blocks from the log, at most `blocks_max` of them, and
// writes the changes to the store. Returns the number of blocks replayed. `witness` is an optional observer of the
// executed blocks.
[[nodiscard]] Result<std::uint64_t> execute_again(kvstore::StateMachine& machine, const kvstore::ConsensusLog& log,
                                                  ExecutionWitness* witness,
                                                  std::uint64_t blocks_max = ~std::uint64_t{0});
// Works like execute_again(), but leaves the last changes in memory for the executor to flush if
// FlushPolicy::is_postponed is set, so that the replica can serve meanwhile.
[[nodiscard]] Result<std::uint64_t> replay_at_startup(kvstore::StateMachine& machine, const kvstore::ConsensusLog& log,
                                                      ExecutionWitness* witness);
// Collects from the log and the state everything that the consensus core needs to start. `state.machine` must not be
// null.
[[nodiscard]] Result<consensus::Recovered> recover_with(const OpenState& state, const kvstore::ConsensusLog& log);
// Like recover_with(), but reads only the log. Used to start the consensus core when the key-value state is lost.
[[nodiscard]] Result<consensus::Recovered> recover_without_state(const kvstore::ConsensusLog& log);

}  // namespace loyal::replica
