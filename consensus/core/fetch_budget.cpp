#include "consensus/core/fetch_budget.h"

#include <algorithm>

#include "base/assert.h"
#include "base/limits.h"

namespace loyal::consensus {
namespace {

constexpr std::uint64_t certificate_bytes_per_vote = 256;
// The log keeps at most this many blocks below the stable checkpoint. The value must equal LogRelease::kept_blocks,
// which is defined in a higher layer.
constexpr std::uint64_t kept_blocks = 2'048;
// A request for truncated blocks gets the proof of a checkpoint. A correct peer repeats it throughout a state transfer.
constexpr std::uint64_t proof_bytes = 16U << 10U;
// The price of a range of unknown size that begins inside an earlier one. A correct peer requests such ranges if the
// earlier response was cut short.
constexpr std::uint64_t overlap_bytes = 64U << 10U;
// The log reads the first block of a range even if only headers are requested. That costs this fraction of sending it.
constexpr std::uint64_t reads_per_send = 16;

}  // namespace

FetchBudget::FetchBudget(const Setup& setup, const Distances& distances, Height committed)
    : setup_(setup),
      distances_(distances),
      response_bytes_(setup.quorum.q * certificate_bytes_per_vote),
      peers_(places_max),
      first_(committed.next()) {}

// The surplus pays for the headers and certificates that accompany a block.
std::int64_t FetchBudget::earnings_of(std::uint64_t block_bytes) const {
    return static_cast<std::int64_t>(block_bytes + block_bytes / 8 + response_bytes_);
}

void FetchBudget::committed(const Header& header, Height stable) {
    sizes_.push_back(static_cast<std::uint32_t>(header.body_bytes + header_bytes));
    earned_ += earnings_of(sizes_.back());
    earned_by_kept_ += earnings_of(sizes_.back());
    // Below an extra checkpoint, the log may keep as many blocks as the regular ones would (S5).
    const CheckpointGrid& grid = setup_.grid;
    const Height kept = grid.fits_extra(stable) ? grid.before(grid.up_to(stable)) : stable;
    while (!sizes_.empty() && first_.plus(kept_blocks) < kept) {
        earned_by_kept_ -= earnings_of(sizes_.front());
        sizes_.pop_front();
        first_ = first_.next();
    }
    LOYAL_ASSERT(earned_by_kept_ >= 0 && earned_by_kept_ <= earned_,
                 "a truncated block must give back exactly what it earned");
}

// A peer cannot save more credit than it needs to fetch the whole log. The steady rate is such that f peers together
// get at most a sixth of the uplink.
bool FetchBudget::has_credit(ReplicaIndex peer, std::uint64_t tick) {
    Peer& own = peers_.at(peer.value);
    const std::uint64_t refill = setup_.ms_of(tick - own.refilled_tick) * distances_.expected_bytes_per_ms(peer);
    own.credit = std::max(own.credit, std::min(own.credit + static_cast<std::int64_t>(refill), burst_bytes));
    own.credit = std::min(own.credit + earned_ - own.earned, burst_bytes + earned_by_kept_);
    own.earned = earned_;
    own.refilled_tick = tick;
    return own.credit > 0 || !setup_.rules.has("N10-budget");
}

void FetchBudget::charge(ReplicaIndex peer, std::uint64_t bytes) {
    peers_.at(peer.value).credit -= static_cast<std::int64_t>(bytes + response_bytes_);
}

void FetchBudget::charge(const ServeCommitted& response, Height stable) {
    const Height from = std::max(response.from, Height(1));
    if (from < log_first_.value_or(stable)) {
        charge(response.to, proof_bytes);
    } else {
        charge(response.to, from >= first_ ? price_of_known(response) : price_of_unknown(response));
    }
}

// Prices a response with blocks that were committed before startup, whose sizes are unknown. Those blocks added no
// credit, so fetching them once costs almost nothing. A repeated request is priced as if the blocks were large.
std::uint64_t FetchBudget::price_of_unknown(const ServeCommitted& response) {
    if (response.blocks_max == 0) {
        return limits::fetch_blocks_max * header_bytes;
    }
    Peer& peer = peers_.at(response.to.value);
    const Height from = std::max(response.from, Height(1));
    LOYAL_ASSERT(from < first_, "a block that was committed since startup has a known size");
    const std::size_t depth = first_.value - from.value;
    peer.unknown_starts.resize(std::max(peer.unknown_starts.size(), depth + 1));
    if (peer.unknown_starts[depth]) {
        return std::clamp<std::uint64_t>(response.bytes_max, limits::body_bytes_target, limits::fetch_bytes_max);
    }
    peer.unknown_starts[depth] = true;
    if (from < peer.unknown_from) {
        return overlap_bytes;
    }
    peer.unknown_from = from.plus(std::min<std::uint64_t>(response.blocks_max, limits::fetch_blocks_max));
    return 0;
}

// Follows the rules by which the response is built (replica/node/serve_committed.cpp).
std::uint64_t FetchBudget::price_of_known(const ServeCommitted& response) const {
    const std::uint64_t bytes_max = std::min<std::uint64_t>(response.bytes_max, limits::fetch_bytes_max);
    std::uint64_t bodies = 0, headers = 0, unsent = 0;
    bool is_full = false;
    const auto add = [&](std::uint64_t bytes) {
        is_full = is_full || (bodies != 0 && bodies + bytes > bytes_max);
        bodies += is_full ? 0 : bytes;
    };
    for (Height at = std::max(response.from, Height(1));
         at <= response.top && at.value - first_.value < sizes_.size() && headers < limits::fetch_blocks_max;
         at = at.next(), ++headers) {
        const std::uint64_t bytes = sizes_[at.value - first_.value];
        if (headers < response.blocks_max) {
            add(bytes);
        } else if (headers == 0) {
            unsent = bytes;
        }
    }
    for (const BlockPtr& block : response.tail.blocks) {
        if (block->header.height >= std::max(response.from, Height(1)).plus(headers)) {
            add(block->body->size() + header_bytes);
        }
    }
    return bodies + headers * header_bytes + unsent / reads_per_send;
}

}  // namespace loyal::consensus
