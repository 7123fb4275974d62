// Schedules the rounds in which replicas erase compacted values from their files (docs/operate/erasure.md). This is
// part of execution, so it is deterministic. Only state format 3 has rounds.
//
// A round begins after a block at whose end the history holds no compacted change. Each replica completes the round on
// its own (reclaimer.h) once a later checkpoint is stable, because its log and its older checkpoints are needed until
// then. If clients do not write enough blocks for that, the state requests empty ones (protocol rule B5), and takes an
// extra checkpoint so that few are needed (S8).
#pragma once

#include <optional>

#include "consensus/checkpoint_grid.h"
#include "kvstore/checkpoint/extra_checkpoints.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::kvstore {

class Overlay;
class StateView;

// The time from a compaction to its round, and again from there to the first empty block. The next round is due only
// after a third delay, so a compaction waits for empty blocks at most three times this long.
inline constexpr std::uint64_t erasure_delay_ms = 8 * 3'600'000;

// Returns true if a round should begin after the block that `meta` describes.
[[nodiscard]] bool is_erasure_due(const StateMeta& meta);
// Splits the history record that holds both compacted and newer changes, because only whole records can be dropped.
[[nodiscard]] Result<void> split_history_at_compaction(StateView& view, Overlay& overlay, StateMeta& meta);
// Begins a round that covers the changes up to `revision`, unless the history still holds one of them.
[[nodiscard]] Result<void> begin_erasure(StateView& view, StateMeta& meta, Revision revision);
// Schedules a round if changes have been compacted since the last one began. Call it at the end of each block.
void schedule_erasure(StateMeta& meta);

// Begins the current round again, to end with an extra checkpoint, if it needs empty blocks and the regular checkpoints
// are far away. Call it at the end of each block from cluster feature version 7 on.
void plan_extra_checkpoint(StateMeta& meta, const consensus::CheckpointGrid& grid);

// Returns the time at which erasure needs another block, or nullopt if it needs none.
[[nodiscard]] std::optional<consensus::Hlc> erasure_needs_block(const StateMeta& meta,
                                                                const consensus::CheckpointGrid& grid);

}  // namespace loyal::kvstore
