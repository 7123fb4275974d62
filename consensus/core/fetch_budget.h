// FetchBudget limits the bytes that each peer can make this replica read and send with FETCH requests (protocol rule
// N10). A request has a few bytes and its response can have megabytes, so a Byzantine peer could otherwise occupy the
// uplink by fetching the same blocks again and again.
//
// A correct peer needs each block once. Every committed block therefore adds its size to each peer's credit, and every
// response subtracts its size. A small steady rate pays for repeated requests. The core does not read the log, so it
// calculates the size of a response from the sizes of the blocks that it has committed.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "consensus/core/distances.h"
#include "consensus/core/setup.h"

namespace loyal::consensus {

class FetchBudget {
 public:
    // The credit with which a peer starts, and up to which the steady rate refills it.
    static constexpr std::int64_t burst_bytes = 16 << 20;

    // `committed` is the height at startup. The sizes of the blocks up to it are unknown.
    FetchBudget(const Setup& setup, const Distances& distances, Height committed);

    // Must be called for every committed block, in order. `stable` is the height of the stable checkpoint.
    void committed(const Header& header, Height stable);
    // Returns true if `peer` may be sent a response now. That response may overdraw its credit.
    [[nodiscard]] bool has_credit(ReplicaIndex peer, std::uint64_t tick);
    // Until this is called, the log is taken to begin at the stable checkpoint.
    void log_begins_at(Height first) { log_first_ = first; }
    void charge(const ServeCommitted& response, Height stable);
    // Charges for a response whose blocks have `bytes`.
    void charge(ReplicaIndex peer, std::uint64_t bytes);

 private:
    struct Peer {
        std::int64_t credit = burst_bytes;
        std::int64_t earned = 0;  // The value of `earned_` at the last refill.
        std::uint64_t refilled_tick = 0;
        Height unknown_from;  // The peer has not requested the blocks of unknown size from this height on.
        // The heights of unknown size with which a request has started, counting down from the highest.
        std::vector<bool> unknown_starts;
    };
    [[nodiscard]] std::int64_t earnings_of(std::uint64_t block_bytes) const;
    [[nodiscard]] std::uint64_t price_of_unknown(const ServeCommitted& response);
    [[nodiscard]] std::uint64_t price_of_known(const ServeCommitted& response) const;

    const Setup& setup_;
    const Distances& distances_;
    const std::uint64_t response_bytes_;  // The size of a response without headers and blocks.
    std::vector<Peer> peers_;
    std::optional<Height> log_first_;
    Height first_;                     // The height of the first entry of `sizes_`.
    std::deque<std::uint32_t> sizes_;  // The sizes of the committed blocks that the log may still hold.
    // The credit that all committed blocks have added, and the part of it that is due to those in `sizes_`.
    std::int64_t earned_ = 0, earned_by_kept_ = 0;
};

}  // namespace loyal::consensus
