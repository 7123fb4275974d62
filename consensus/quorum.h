// Computes quorum sizes from the cluster size and the fault model (docs/internals/protocol/model.md). The sizes give
// two guarantees:
// - Any two quorums overlap in more replicas than can be Byzantine, so they share a correct replica.
// - A client waits for more matching responses than there can be Byzantine replicas, so one is from a correct replica.
#pragma once

#include <cstddef>
#include <cstdint>

#include "consensus/types.h"

namespace loyal::consensus {

struct Quorum {
    std::size_t n = 0;
    std::size_t f = 0;   // Number of faulty replicas tolerated.
    std::size_t fb = 0;  // Number of Byzantine replicas tolerated: f, or 0 in the crash fault model.
    std::size_t q = 0;   // Quorum size: the number of votes in a certificate.
    // Number of matching responses that a client needs to accept a result: f+1, or 1 in the crash fault model.
    std::size_t w = 0;

    [[nodiscard]] static constexpr Quorum of(FaultModel model, std::size_t n) {
        Quorum quorum;
        quorum.n = n;
        quorum.f = model == FaultModel::byzantine ? (n - 1) / 3 : (n - 1) / 2;
        quorum.fb = model == FaultModel::byzantine ? quorum.f : 0;
        quorum.q = (n + quorum.fb) / 2 + 1;
        quorum.w = quorum.fb + 1;
        return quorum;
    }
    // Returns true if any two quorums share a correct replica (safety) and the correct replicas alone form a quorum
    // (liveness).
    [[nodiscard]] constexpr bool is_sound() const { return 2 * q - n > fb && q <= n - f; }
};

static_assert(Quorum::of(FaultModel::byzantine, 4).q == 3 && Quorum::of(FaultModel::byzantine, 5).q == 4);
static_assert(Quorum::of(FaultModel::byzantine, 6).q == 4 && Quorum::of(FaultModel::byzantine, 7).q == 5);
static_assert(Quorum::of(FaultModel::byzantine, 31).q == 21);
static_assert(Quorum::of(FaultModel::crash, 3).q == 2 && Quorum::of(FaultModel::crash, 5).q == 3);

[[nodiscard]] inline ReplicaIndex primary_of(View view, std::size_t n) {
    return ReplicaIndex(static_cast<std::uint16_t>(view.value % n));
}

}  // namespace loyal::consensus
