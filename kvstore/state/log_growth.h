// Plans a checkpoint when the log has outgrown the state, or has stopped growing (protocol rule S8). The second case
// frees full disks: they refuse writes, so no request would ever trigger the checkpoint. This is part of execution, so
// it is deterministic. It needs state format 3 and cluster feature version 8.
#pragma once

#include <optional>

#include "consensus/checkpoint_grid.h"
#include "consensus/messages.h"
#include "kvstore/tables/kv_tables.h"

namespace loyal::kvstore {

// These must be the same on every replica of a cluster; only tests lower them.
struct LogLimits {
    std::uint64_t bytes_min = std::uint64_t{16} << 20U;  // Fewer bytes of blocks never trigger a checkpoint.
    // The log is quiet if requests have not added another sixteenth of `bytes_min` within this time.
    std::uint64_t quiet_ms = 5'000;
};

// Counts the executed block with this header, and plans a checkpoint if one is due. Call it after
// plan_extra_checkpoint().
void count_log_growth(StateMeta& meta, const consensus::Header& header, const consensus::CheckpointGrid& grid,
                      const LogLimits& log_limits);
// Returns the time from which empty blocks are needed to truncate the log, or nullopt if none are.
[[nodiscard]] std::optional<consensus::Hlc> log_needs_block(const StateMeta& meta, const LogLimits& log_limits);

}  // namespace loyal::kvstore
