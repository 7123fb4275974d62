// Where the state is large, writing a generation takes seconds. Execution must stop until that is done when the overlay
// is full, and at a checkpoint; rather than run into either at full speed and then answer nobody, it slows down on its
// way there. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "consensus/checkpoint_grid.h"

namespace loyal::replica {

// How many more blocks like the last one can be executed before the writer has to be waited for. The active generation
// has half of the overlay, so that the next one finds the other half.
struct BlocksLeft {
    std::size_t block_bytes = 0;
    std::size_t active_bytes = 0;
    std::size_t overlay_bytes_max = 0;
    std::uint64_t height = 0;
    consensus::CheckpointGrid checkpoints = {};

    [[nodiscard]] std::uint64_t count() const {
        const std::size_t room = overlay_bytes_max / 2 - std::min(active_bytes, overlay_bytes_max / 2);
        const std::uint64_t fit = room / std::max<std::size_t>(block_bytes, 1);
        return checkpoints.any() ? std::min(fit, checkpoints.after(consensus::Height(height)).value - height) : fit;
    }
};

// The least time from one block to the next: those that are left last as long again as the write has taken so far.
[[nodiscard]] inline std::chrono::nanoseconds block_spacing(std::chrono::nanoseconds writing_for,
                                                            const BlocksLeft& left) {
    constexpr std::chrono::milliseconds noticeable(500);
    constexpr std::chrono::nanoseconds longest = std::chrono::milliseconds(100);  // reads wait as long
    if (writing_for < noticeable) {
        return {};
    }
    return std::min(longest, writing_for / static_cast<std::int64_t>(left.count() + 1));
}

}  // namespace loyal::replica
