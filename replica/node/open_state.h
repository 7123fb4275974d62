// OpenState: one generation of the state, and the steps that bring it up to date with the log at a start or after a
// state transfer.
#pragma once

#include <memory>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/log/consensus_log.h"
#include "kvstore/state/state_machine.h"
#include "kvstore/store/store.h"
#include "replica/node/execution_witness.h"

namespace loyal::replica {

inline constexpr std::uint64_t first_generation = 1;

// Without a machine the state cannot be executed or read, but its checkpoints may still be of use to a transfer.
struct OpenState {
    std::uint64_t generation = first_generation;
    std::shared_ptr<kvstore::Store> store;
    std::unique_ptr<kvstore::StateMachine> machine;
    std::unique_ptr<kvstore::Checkpoints> checkpoints;  // also null in a simulated cluster without checkpoints

    void close() {
        checkpoints.reset();
        machine.reset();
        store.reset();
    }
};

struct StateOptions {
    kvstore::StateMachineOptions machine;
    kvstore::CheckpointOptions checkpoints;
    crypto::Digest genesis_state = {};  // root of the state at height 0; zero: empty
};

// Opens the machine and the checkpoints of `state.store`. Errc::unavailable: the store is under construction.
// Errc::corrupted: it is corrupt.
[[nodiscard]] Result<void> open_machine(const StateOptions& options, OpenState& state);
// Replays up to `blocks_max` committed blocks above the machine's state, one at a time, and writes the changes to the
// store. Returns the number of blocks. `witness` may be null.
[[nodiscard]] Result<std::uint64_t> execute_again(kvstore::StateMachine& machine, const kvstore::ConsensusLog& log,
                                                  ExecutionWitness* witness,
                                                  std::uint64_t blocks_max = ~std::uint64_t{0});
// Returns what a core starts from. `state` must have a machine.
[[nodiscard]] Result<consensus::Recovered> recover_with(const OpenState& state, const kvstore::ConsensusLog& log);
// The same from the log alone, when the state is lost.
[[nodiscard]] Result<consensus::Recovered> recover_without_state(const kvstore::ConsensusLog& log);

}  // namespace loyal::replica
