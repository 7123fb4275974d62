// CheckpointGrid computes the block heights at which checkpoints are taken (protocol.md S3, G15). A membership change
// (a new epoch) can change the checkpoint interval. The new interval applies only after the first checkpoint of the new
// epoch, so that a checkpoint in progress is not affected. These are the regular checkpoints; execution can add an
// extra checkpoint between two of them (S8).
#pragma once

#include <cstdint>
#include <vector>

#include "base/limits.h"
#include "consensus/types.h"

namespace loyal::consensus {

// The root of an extra checkpoint is in the header this many blocks later. No window is larger, so a replica that may
// vote for that header has executed the checkpoint's block.
inline constexpr std::uint64_t extra_checkpoint_delay = limits::window_max;

class CheckpointGrid {
 public:
    // Places a checkpoint every `interval` blocks, starting at genesis. An interval of 0 disables checkpoints.
    CheckpointGrid(std::uint64_t interval = 0) : first_{Height(), interval} {}  // NOLINT(*-explicit-*)

    // Records a membership change that sets a new checkpoint interval. `end` is the height of the last block before the
    // change. The next checkpoint is still placed by the old interval, and those after it by the new one.
    void change(Height end, std::uint64_t interval) {
        if (any() && interval != this->interval()) {
            later_.push_back({after(end), interval});
        }
    }

    [[nodiscard]] bool any() const { return first_.interval != 0; }
    [[nodiscard]] std::uint64_t first_interval() const { return first_.interval; }
    [[nodiscard]] std::uint64_t interval() const { return (later_.empty() ? first_ : later_.back()).interval; }
    // Returns true if a checkpoint is taken at `height`. Genesis counts as a checkpoint.
    [[nodiscard]] bool has(Height height) const { return any() && up_to(height) == height; }

    // up_to() returns the nearest checkpoint height at or below `height`. before() returns the nearest one strictly
    // below, and after() the nearest one strictly above. All three return 0 if checkpoints are disabled.
    [[nodiscard]] Height up_to(Height height) const {
        const Stretch& stretch = stretch_of(height);
        return any() ? height.minus((height.value - stretch.from.value) % stretch.interval) : Height();
    }
    [[nodiscard]] Height before(Height height) const { return up_to(height.minus(1)); }
    [[nodiscard]] Height after(Height height) const { return up_to(height).plus(stretch_of(height).interval); }

    // Returns the height of the block whose header certifies a regular or extra checkpoint.
    [[nodiscard]] Height carrier_of(Height checkpoint) const {
        return has(checkpoint) ? after(checkpoint) : checkpoint.plus(extra_checkpoint_delay);
    }
    // Returns true if an extra checkpoint at `height` would be certified before the next regular one is taken.
    [[nodiscard]] bool fits_extra(Height height) const {
        return any() && !has(height) && carrier_of(height) < after(height);
    }

 private:
    struct Stretch {
        Height from;
        std::uint64_t interval = 0;
    };

    [[nodiscard]] const Stretch& stretch_of(Height height) const {
        for (auto stretch = later_.rbegin(); stretch != later_.rend(); ++stretch) {
            if (stretch->from <= height) {
                return *stretch;
            }
        }
        return first_;
    }

    Stretch first_;
    std::vector<Stretch> later_;
};

}  // namespace loyal::consensus
