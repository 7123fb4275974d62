// SnapshotPace decides which snapshots for proofs this replica keeps (protocol rule S7). A kept snapshot needs the
// canonical tree, which chosen keys can make expensive, and any reader may request one. Expensive snapshots therefore
// run up a debt, during which the replica skips further ones. The decision is local and changes no result.
//
// A proof needs f+1 replicas that keep the same snapshot, but their debts differ. A pause therefore ends at the next
// block timestamp that is a multiple of a power of two. The end of the longest pause also ends all shorter ones, so
// all replicas keep the snapshot that follows it.
//
// note_backup() runs on the executor thread, and the other methods on the thread that flushes.
#pragma once

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstdint>

#include "consensus/types.h"

namespace loyal::kvstore {

class SnapshotPace {
 public:
    // With nodes of 4 KiB, the debt is paid at 2 MiB per second, and a debt of up to 8 MiB causes no pause.
    static constexpr std::uint64_t ms_per_node = 2, free_debt_ms = 4'096;

    void note_backup(consensus::Hlc block) { backup_ = block.packed; }
    // Returns true if a backup needs the snapshot of `block`. The executor can be one snapshot ahead of the flush, so
    // the result is also true for the snapshot before a backup's.
    [[nodiscard]] bool is_for_backup(consensus::Hlc block) const { return block.packed <= backup_; }

    [[nodiscard]] bool is_paused(consensus::Hlc block) const { return block.wall_ms() < pause_ends_ms_; }
    // Records that the snapshot of `block` wrote `nodes` more than an ordinary flush may.
    void charge(consensus::Hlc block, std::uint64_t nodes) {
        const std::uint64_t now_ms = block.wall_ms();
        paid_ms_ = std::max(paid_ms_, now_ms) + nodes * ms_per_node;
        if (const std::uint64_t debt_ms = paid_ms_ - now_ms; debt_ms > free_debt_ms) {
            const std::uint64_t period_ms = std::bit_ceil(debt_ms);
            pause_ends_ms_ = (now_ms / period_ms + 1) * period_ms;
        }
    }

 private:
    std::atomic<std::uint64_t> backup_{0};  // The timestamp of the last block in which a backup requested a snapshot.
    std::uint64_t paid_ms_ = 0;             // The time at which the debt will have been paid.
    std::uint64_t pause_ends_ms_ = 0;
};

}  // namespace loyal::kvstore
