// Injects state faults into the random schedules of run_chaos() when checkpoints are enabled: delayed state roots, lost
// states, state transfers, and checkpoints offered by Byzantine replicas.
#pragma once

#include <random>
#include <vector>

#include "tests/unit/consensus/schedules.h"

namespace loyal::consensus::test {

class StateTrouble {
 public:
    // The arguments must outlive this object.
    StateTrouble(TestCluster& cluster, std::mt19937_64& random, const std::vector<std::size_t>& honest)
        : cluster_(cluster), random_(random), honest_(honest) {}

    void disturb();  // Injects random faults. Call it once per round.
    void heal();     // Completes the pending root computations and state transfers.
    // Returns the checkpoint root, true or forged, that a Byzantine primary sends to `replica` in a child of `parent`.
    [[nodiscard]] StateRoot claim(std::size_t replica, const BlockRef& parent);
    // Throws TestCluster::Unsafe if a quorum certified a wrong state root, or if a correct replica reports that its
    // state has diverged.
    void check() const;
    [[nodiscard]] std::uint64_t transfers() const { return transfers_; }

 private:
    [[nodiscard]] bool chance(double probability) {
        return static_cast<double>(random_() % 10'000) < probability * 10'000;
    }
    [[nodiscard]] std::size_t anybody() { return honest_[static_cast<std::size_t>(random_() % honest_.size())]; }
    void offer_checkpoint();

    TestCluster& cluster_;
    std::mt19937_64& random_;
    const std::vector<std::size_t>& honest_;
    std::uint64_t transfers_ = 0;
};

}  // namespace loyal::consensus::test
