#include "replica/state/open_state.h"

#include <utility>

namespace loyal::replica {
namespace {

Result<void> write_frozen(kvstore::StateMachine& machine, kvstore::Durability durability) {
    if (!machine.freeze()) {
        return {};
    }
    return machine.write_frozen(durability).transform([&] { machine.drop_frozen(); });
}

Result<std::uint64_t> replay_blocks(kvstore::StateMachine& machine, const kvstore::ConsensusLog& log,
                                    ExecutionWitness* witness, std::uint64_t blocks_max) {
    if (witness != nullptr) {
        witness->begins_at(machine);
    }
    if (machine.freeze_due()) {  // A conversion of the state was interrupted, or its epoch has just begun.
        TRY(write_frozen(machine, kvstore::Durability::synced));
    }
    std::uint64_t blocks = 0;
    for (; blocks < blocks_max; ++blocks) {
        const auto block = log.committed_block(machine.executed().next());
        if (!block || !*block) {
            break;  // The remaining blocks are fetched from peers. A corrupt log does not make the state corrupt.
        }
        const auto executed = execute_before(witness, machine, ***block, kvstore::Changes::left_out);
        if (!executed) {
            return std::unexpected(executed.error());
        }
        if (machine.freeze_due() || machine.overlay_bytes() >= machine.flush_policy().replay_batch_bytes) {
            const auto durability = machine.freeze_due() ? kvstore::Durability::synced : kvstore::Durability::lazy;
            TRY(write_frozen(machine, durability));
        }
    }
    return blocks;
}

}  // namespace

Result<void> open_machine(const StateOptions& options, OpenState& state) {
    auto machine = TRY(kvstore::StateMachine::open(*state.store, options.machine));
    // Format 3 always needs the Checkpoints object, because it also frees the garbage.
    if (options.checkpoints.grid.any() || options.checkpoints.formats.tree_from) {
        auto checkpoints = TRY(kvstore::Checkpoints::open(*state.store, options.checkpoints));
        // This check is possible only as long as the checkpoint at height 0 is kept.
        if (const auto genesis = checkpoints->genesis_root(); genesis && *genesis != options.genesis_state) {
            return fail(Errc::corrupted, "the state at height 0 does not match genesis_state in cluster.toml");
        }
        state.checkpoints = std::move(checkpoints);
    }
    state.machine = std::move(machine);
    return {};
}

Result<std::uint64_t> execute_again(kvstore::StateMachine& machine, const kvstore::ConsensusLog& log,
                                    ExecutionWitness* witness, std::uint64_t blocks_max) {
    const std::uint64_t blocks = TRY(replay_blocks(machine, log, witness, blocks_max));
    return write_frozen(machine, kvstore::Durability::lazy).transform([blocks] { return blocks; });
}

Result<std::uint64_t> replay_at_startup(kvstore::StateMachine& machine, const kvstore::ConsensusLog& log,
                                        ExecutionWitness* witness) {
    return machine.flush_policy().is_postponed ? replay_blocks(machine, log, witness, UINT64_MAX)
                                               : execute_again(machine, log, witness);
}

Result<consensus::Recovered> recover_without_state(const kvstore::ConsensusLog& log) {
    // Recovers as if all committed blocks had been executed, so that no more of the log is read than the core needs.
    consensus::BlockRef head;
    if (const auto block = log.committed_block(log.committed()); block && *block) {
        head = (**block)->ref();
    }
    auto recovered = log.recover(head);
    if (!recovered) {
        return recovered;
    }
    auto proof = log.checkpoint_proof(log.newest_checkpoint());
    if (proof && *proof) {
        recovered->stable = std::move(**proof);
    }
    return recovered;
}

Result<consensus::Recovered> recover_with(const OpenState& state, const kvstore::ConsensusLog& log) {
    auto recovered = log.recover(state.machine->executed_block());
    if (!recovered) {
        return recovered;
    }
    recovered->executed_digests = state.machine->recent_digests();
    recovered->executed_hlc = state.machine->hlc();
    recovered->governance = state.machine->governance();
    recovered->encrypted_prefixes = state.machine->encrypted_prefixes();
    recovered->extra_checkpoint = state.machine->extra_checkpoint();
    recovered->regular_checkpoint = state.machine->regular_checkpoint();
    if (state.checkpoints) {
        recovered->roots = state.checkpoints->roots();
    }
    auto proof = log.checkpoint_proof(log.newest_checkpoint());
    if (proof && *proof) {
        recovered->stable = std::move(**proof);
    }
    // If the state came from a transfer and nothing was executed since, the log has no block at this height.
    const consensus::BlockRef executed = state.machine->executed_block();
    if (recovered->stable && recovered->stable->block.height == executed.height) {
        const auto block = log.block(executed.id);
        if (block && !*block) {
            recovered->installed = recovered->stable->block;
        }
    }
    state.machine->recall_feature_version(*recovered, log.feature_version());
    recovered->due = state.machine->due(*recovered);
    recovered->wait_ms = state.machine->wait_ms(*recovered);
    return recovered;
}

}  // namespace loyal::replica
