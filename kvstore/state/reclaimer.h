// Reclaimer removes what the state no longer needs from the store's file, for a defragmentation or for a round of
// erasure (erasure.h). Both take one pass, which rewrites every segment that has a dead version and then clears the
// store's unused space. A defragmentation leaves the kept checkpoints alone. An erasure first waits until no state from
// before its round is kept. All of this is local to a replica, and each step is one bounded transaction.
//
// The last completed round is recorded in the table `tree_roots`, so that a restart does not repeat it:
//
//   "erased"  ->  height u64 | revision u64 | checksum
//
// An object serves one store and one thread. Methods fail like those of Checkpoints, and may then be called again.
#pragma once

#include <chrono>
#include <optional>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/operation/history.h"

namespace loyal::kvstore {

// The round that began after the block at `height`, and covers the changes up to `revision`. Zeros mean none.
struct ErasureRound {
    consensus::Height height;
    Revision revision;
};

class Reclaimer {
 public:
    using Clock = std::chrono::steady_clock;
    // A snapshot that is being read delays a round for at most this long.
    static constexpr std::chrono::hours snapshot_patience{1};

    // Requests a pass. It is complete once passes() has reached the returned number.
    [[nodiscard]] std::uint64_t defragment() { return wanted_ = passes_ + (pass_ ? 2 : 1); }
    [[nodiscard]] std::uint64_t passes() const { return passes_; }

    // Does one step, and returns false if there is nothing to do for now. Call it when Checkpoints::work() has nothing
    // to do. `log_erased` is the height up to which the consensus log has erased its blocks.
    [[nodiscard]] Result<bool> step(Store& store, Checkpoints& checkpoints, consensus::Height log_erased,
                                    Clock::time_point now);

    [[nodiscard]] const ErasureRound& erased() const { return erased_; }
    // Returns the round in progress. The log must erase its blocks up to that height.
    [[nodiscard]] const std::optional<ErasureRound>& erasing() const { return erasing_; }

 private:
    struct Pass {
        enum class Phase : std::uint8_t { garbage, segments, first_clearing, clearing };
        Phase phase = Phase::garbage;
        bool erases = false;  // True if no state from before the round in progress was kept when the pass began.
        Bytes next_segment = {};
    };

    [[nodiscard]] Result<void> look_for_round(Store& store, Clock::time_point now);
    [[nodiscard]] Result<void> extend_round(Store& store, Checkpoints& checkpoints);
    [[nodiscard]] Result<void> complete_round(Store& store);
    [[nodiscard]] Result<bool> advance(Store& store, Pass& pass) const;

    std::uint64_t passes_ = 0, wanted_ = 0;
    std::optional<Pass> pass_;
    ErasureRound erased_;
    // A round is completed before a newer one is looked at, so that frequent rounds cannot starve each other.
    std::optional<ErasureRound> erasing_;
    bool is_state_erased_ = false;  // True if the round in progress waits only for the log.
    Clock::time_point erasing_since_, next_look_;
};

}  // namespace loyal::kvstore
