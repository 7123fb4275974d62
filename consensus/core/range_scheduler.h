// RangeScheduler divides the heights that a lagging replica lacks into disjoint ranges, and assigns them to peers
// (protocol rule N10). A range is requested a second time only if its request seems to be lost, or if a peer that has
// nothing else to do would be much faster.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "consensus/core/distances.h"
#include "consensus/core/fetch/block_source.h"
#include "consensus/core/fetch/fetched_blocks.h"

namespace loyal::consensus {

// A FETCH request and the peer to send it to.
struct FetchRequest {
    ReplicaIndex to;
    Fetch what;
};

class RangeScheduler {
 public:
    RangeScheduler(const Setup& setup, const Distances& distances, const FetchedBlocks& buffer);

    // The highest blocks whose bodies and whose certified headers may be requested from one peer.
    struct Offer {
        Height bodies;
        Height headers;
        Heartbeat report;  // The latest one from that peer.
    };
    struct Demand {
        std::uint64_t now_ms = 0;
        View view;
        Height committed;
        Height accepted;  // This replica has accepted a block for each height up to this one.
        // The highest block that is known to exist. Only the lowest missing range may start above it.
        Height horizon;
        std::vector<Offer> offers;  // By replica index.
        std::optional<ReplicaIndex> primary;
        std::uint64_t pause_ms = 0;    // The time before a peer is asked again after a response of little use.
        std::uint64_t timeout_ms = 0;  // The current progress timeout of the view.
    };

    // Returns the requests that are due.
    [[nodiscard]] std::vector<FetchRequest> plan(const Demand& demand);
    void receives(ReplicaIndex from, std::uint64_t bytes, std::uint64_t now_ms) {
        sources_[from.value].receives(bytes, now_ms);
    }
    // Records a response, whose blocks must already be in the buffer.
    void answered(ReplicaIndex from, const Blocks& response, bool may_be_by_id, const Demand& demand);

 private:
    using Kind = RangeRequest::Kind;
    using Covered = std::map<Height, RangeRequest>;  // The outstanding requests, by their first height.

    [[nodiscard]] std::optional<Kind> need_at(Height height, const Demand& demand) const;
    [[nodiscard]] std::uint64_t size_at(Height height) const;
    [[nodiscard]] std::size_t busy() const;
    [[nodiscard]] Covered covered() const;
    void assign(const Demand& demand, std::vector<FetchRequest>& requests);
    void probe(Height from, Kind kind, const Demand& demand, std::vector<FetchRequest>& requests);
    [[nodiscard]] bool spares_primary(Height from, Kind kind, const Demand& demand,
                                      const BlockSource* slow = nullptr) const;
    [[nodiscard]] BlockSource* choose(Height from, Kind kind, const Demand& demand);
    [[nodiscard]] RangeRequest range_for(const BlockSource& source, Height from, Kind kind, const Covered& taken,
                                         const Demand& demand) const;
    [[nodiscard]] bool replace_slow_sources(const Demand& demand);

    const Setup& setup_;
    const FetchedBlocks& buffer_;
    std::vector<BlockSource> sources_;  // By replica index.
    // The mean size of the blocks that the last response's headers describe; 0 before the first response.
    std::uint64_t typical_bytes_ = 0;
    // The committed height at which a peer last offered a checkpoint in place of the next block.
    std::optional<Height> truncated_at_;
};

}  // namespace loyal::consensus
