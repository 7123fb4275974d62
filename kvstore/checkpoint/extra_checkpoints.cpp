#include "kvstore/checkpoint/extra_checkpoints.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "consensus/elapsed_time.h"

namespace loyal::kvstore {

namespace {

// The log keeps this many blocks below a stable checkpoint, so a checkpoint that much later frees all counted blocks.
constexpr std::uint64_t plan_to_checkpoint = 2 * limits::window_max + 2;
// These are fractions of LogLimits::bytes_min. A block's header, votes and padding count as 8 KiB, and a block from
// before the counting began as 128 KiB.
constexpr std::uint64_t empty_blocks_per_min = 2'048, uncounted_blocks_per_min = 128, busy_steps_per_min = 16;

// With a checkpoint interval of at most this many blocks, the cluster waits for regular checkpoints, which releases up
// to 0.3.0 can verify too.
constexpr std::uint64_t short_interval_max = 128;

consensus::Hlc log_quiet_at(const LogGrowth& growth, const LogLimits& log_limits) {
    return {growth.busy_at.wall_ms() + log_limits.quiet_ms, 0};
}

// Postpones the planned checkpoint until the block that `meta` describes can be one. An extra checkpoint must be
// certified before the next checkpoint of any kind is taken. Like plan_extra_checkpoint(), this looks no further than
// the next regular one.
void place_planned_checkpoint(StateMeta& meta, const consensus::CheckpointGrid& grid) {
    consensus::Height& planned = meta.growth->checkpoint;
    const consensus::Height now = meta.height, carrier = now.plus(consensus::extra_checkpoint_delay);
    const auto erasure = extra_checkpoint_of(meta.erasure, grid);
    if (erasure == now && planned > now) {
        planned = std::max(planned, carrier.next());
    }
    const bool meets_erasure = erasure && *erasure > now && *erasure <= carrier;
    const bool fits = has_long_interval(grid, now) ? grid.fits_extra(now) && !meets_erasure : grid.has(now);
    if (planned == now && !fits) {
        planned = now.next();
    }
}

}  // namespace

std::optional<consensus::Height> extra_checkpoint_of(const ErasureSchedule& round,
                                                     const consensus::CheckpointGrid& grid) {
    if (round.height.value == 0 || round.fill_at != consensus::Hlc()) {
        return std::nullopt;
    }
    const consensus::Height first = round.height.plus(round_to_checkpoint);
    const consensus::Height height = grid.fits_extra(first) ? first : grid.after(first.minus(1)).next();
    return grid.fits_extra(height) ? std::optional(height) : std::nullopt;
}

bool has_long_interval(const consensus::CheckpointGrid& grid, consensus::Height height) {
    return grid.after(height) > grid.up_to(height).plus(short_interval_max);
}

bool is_extra_checkpoint(const StateMeta& meta, const consensus::CheckpointGrid& grid) {
    return extra_checkpoint_of(meta.erasure, grid) == meta.height ||
           (meta.growth && meta.growth->checkpoint == meta.height && !grid.has(meta.height));
}

void count_log_growth(StateMeta& meta, consensus::Hlc parent, const consensus::Header& header,
                      const consensus::CheckpointGrid& grid, const LogLimits& log_limits) {
    const std::uint64_t bytes_min = log_limits.bytes_min, step = bytes_min / busy_steps_per_min;
    // A short interval already bounds the space that small blocks take.
    const std::uint64_t overhead = has_long_interval(grid, meta.height) ? bytes_min : 0;
    if (!meta.growth) {
        meta.growth = {
            meta.height.minus(1).value * (overhead / uncounted_blocks_per_min), 0, meta.hlc, {}, {}, meta.revision};
    }
    LogGrowth& growth = *meta.growth;
    // The quiet period must also pass while the timestamps stand still.
    if (header.feature_version >= consensus::feature_version_elapsed_time &&
        consensus::gap_ms_between(parent, meta.hlc) == 0) {
        const std::uint64_t busy_ms = growth.busy_at.wall_ms();
        growth.busy_at = {busy_ms - std::min(busy_ms, consensus::stated_elapsed_ms(parent, meta.hlc)), 0};
    }
    const std::uint64_t before = growth.log_bytes;
    growth.log_bytes += header.body_bytes + overhead / empty_blocks_per_min;
    // Full disks still accept renewals and deletes, so only a put shows that they have space.
    if (std::exchange(growth.has_put, false) && growth.log_bytes / step > before / step) {
        growth.busy_at = meta.hlc;
    }
    if (grid.has(meta.height) && !growth.regular_root) {
        growth.regular_root.emplace();
    }
    place_planned_checkpoint(meta, grid);
    // Wait for the blocks after the header that carries the root, from which all replicas learn that it is committed.
    if (growth.checkpoint.value != 0 && meta.height < grid.carrier_of(growth.checkpoint).plus(2)) {
        return;
    }
    growth.checkpoint = {};
    const bool has_outgrown = growth.log_bytes >= growth.data_bytes + meta.history_bytes;
    if (growth.log_bytes >= bytes_min && (has_outgrown || meta.hlc >= log_quiet_at(growth, log_limits))) {
        growth.checkpoint = meta.height.plus(plan_to_checkpoint);
        growth.log_bytes = 0;
    }
}

std::optional<consensus::Hlc> log_needs_block(const StateMeta& meta, const LogLimits& log_limits) {
    if (!meta.growth || (meta.growth->checkpoint.value == 0 && meta.growth->log_bytes < log_limits.bytes_min)) {
        return std::nullopt;
    }
    return log_quiet_at(*meta.growth, log_limits);
}

}  // namespace loyal::kvstore
