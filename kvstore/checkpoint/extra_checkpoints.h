// Places the extra checkpoints of state format 3 (protocol rule S8). One ends a round of erasure. From cluster feature
// version 8 on, one is also planned when the log has outgrown the state, or has stopped growing. The last case frees
// full disks, which refuse the writes that would trigger it. This is part of execution, so it is deterministic.
#pragma once

#include <optional>

#include "consensus/checkpoint_grid.h"
#include "consensus/messages.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::kvstore {

// The distance from a round to the first checkpoint that can complete it. The log keeps 2 * window_max + 2 blocks below
// a stable checkpoint, and a replica can have stored the blocks of one window out of order.
inline constexpr std::uint64_t round_to_checkpoint = 3 * limits::window_max + 2;

// Returns the height of the extra checkpoint that ends the round, if it has one.
[[nodiscard]] std::optional<consensus::Height> extra_checkpoint_of(const ErasureSchedule& round,
                                                                   const consensus::CheckpointGrid& grid);
// Returns true if the regular checkpoints around `height` are so far apart that extra ones are taken between them.
[[nodiscard]] bool has_long_interval(const consensus::CheckpointGrid& grid, consensus::Height height);
// Returns true if the state that `meta` describes is an extra checkpoint, for an erasure or for the log's size.
[[nodiscard]] bool is_extra_checkpoint(const StateMeta& meta, const consensus::CheckpointGrid& grid);

// These must be the same on every replica of a cluster; only tests lower them.
struct LogLimits {
    std::uint64_t bytes_min = std::uint64_t{16} << 20U;  // Fewer bytes of blocks never trigger a checkpoint.
    // The log is quiet if puts have not added another sixteenth of `bytes_min` within this time.
    std::uint64_t quiet_ms = 5'000;
};

// Counts the executed block with this header, and plans a checkpoint if one is due. Call it after
// plan_extra_checkpoint().
void count_log_growth(StateMeta& meta, consensus::Hlc parent, const consensus::Header& header,
                      const consensus::CheckpointGrid& grid, const LogLimits& log_limits);
// Returns the time from which empty blocks are needed to truncate the log, or nullopt if none are.
[[nodiscard]] std::optional<consensus::Hlc> log_needs_block(const StateMeta& meta, const LogLimits& log_limits);

}  // namespace loyal::kvstore
