// Throttles block execution during a long flush of the state to disk. With a large state, a flush can take seconds.
// Execution has to wait for it when the memory for unflushed changes (the overlay) is full, or when a checkpoint is
// reached. Slowing down gradually beforehand avoids a complete stall in which no client gets a response. The functions
// have no side effects.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "consensus/checkpoint_grid.h"

namespace loyal::replica {

// Estimates how many more blocks can be executed during a flush of the state, before execution has to wait for the
// flush to finish. Execution must wait at the next checkpoint, or when new changes fill half of the memory for
// unflushed changes (the overlay). The other half is kept for the blocks executed during the next flush. The estimate
// assumes that every block is as large as the last one.
struct BlocksLeft {
    std::size_t block_bytes = 0;
    std::size_t active_bytes = 0;
    std::size_t overlay_bytes_max = 0;
    std::uint64_t height = 0;
    consensus::CheckpointGrid checkpoints = {};

    [[nodiscard]] std::uint64_t count() const {
        const std::size_t available_bytes = overlay_bytes_max / 2 - std::min(active_bytes, overlay_bytes_max / 2);
        const std::uint64_t fit = available_bytes / std::max<std::size_t>(block_bytes, 1);
        return checkpoints.any() ? std::min(fit, checkpoints.after(consensus::Height(height)).value - height) : fit;
    }
};

// Returns the minimum delay between executing two blocks while the state is being flushed. The flush has run for
// `writing_for`, and is assumed to need the same time again. `left` estimates how many blocks can be executed before
// execution must wait for the flush, and the delay spreads them evenly over that time.
[[nodiscard]] inline std::chrono::nanoseconds block_spacing(std::chrono::nanoseconds writing_for,
                                                            const BlocksLeft& left) {
    constexpr std::chrono::milliseconds noticeable(500);
    // Upper limit on the delay that is inserted between two blocks. The limit is needed because the delay also holds up
    // reads.
    constexpr std::chrono::nanoseconds longest = std::chrono::milliseconds(100);
    if (writing_for < noticeable) {
        return {};
    }
    return std::min(longest, writing_for / static_cast<std::int64_t>(left.count() + 1));
}

}  // namespace loyal::replica
