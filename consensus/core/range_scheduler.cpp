#include "consensus/core/range_scheduler.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <tuple>

#include "base/assert.h"
#include "base/limits.h"

namespace loyal::consensus {
namespace {

// More sources would only divide the downlink further, and delay the lowest range.
constexpr std::size_t busy_sources_max = 4;
// How long the only peer that is not avoided keeps a range, however slowly it delivers.
constexpr std::uint64_t sole_source_ms = 2'000;
// Ranges are requested only this far above the committed height, so that every response fits in the buffer.
constexpr std::uint64_t bytes_ahead_max = FetchedBlocks::bytes_max - 2 * limits::fetch_bytes_max;
constexpr std::uint64_t heights_ahead_max = FetchedBlocks::heights_max - limits::fetch_blocks_max;

Height offered_by(const BlockSource& source, RangeRequest::Kind kind, const RangeScheduler::Demand& demand) {
    const RangeScheduler::Offer& offer = demand.offers[source.peer().value];
    return kind == RangeRequest::Kind::bodies ? offer.bodies : offer.headers;
}

Height highest_offer(RangeRequest::Kind kind, const RangeScheduler::Demand& demand) {
    Height highest;
    for (const RangeScheduler::Offer& offer : demand.offers) {
        highest = std::max(highest, kind == RangeRequest::Kind::bodies ? offer.bodies : offer.headers);
    }
    return highest;
}

FetchRequest send_range(BlockSource& source, const RangeRequest& range, std::uint64_t now_ms) {
    source.sent(range, now_ms);
    const bool wants_bodies = range.kind == RangeRequest::Kind::bodies;
    const auto bytes = wants_bodies ? BlockSource::request_bytes : 1;
    return {source.peer(),
            {Fetch::What::committed,
             range.from,
             {},
             static_cast<std::uint32_t>(wants_bodies ? range.count : 0),
             static_cast<std::uint32_t>(bytes)}};
}

}  // namespace

RangeScheduler::RangeScheduler(const Setup& setup, const Distances& distances, const FetchedBlocks& buffer)
    : setup_(setup), buffer_(buffer) {
    sources_.reserve(setup.sources());
    for (ReplicaIndex peer; peer.value < setup.sources(); peer = peer.next()) {
        sources_.emplace_back(peer, distances.of(peer),
                              BlockSource::Settings{setup.options.tick_ms, setup.options.heartbeat_ms, setup.quorum.n});
    }
}

std::vector<FetchRequest> RangeScheduler::plan(const Demand& demand) {
    LOYAL_ASSERT(demand.offers.size() == sources_.size(), "every source must have an offer");
    for (BlockSource& source : sources_) {
        const Heartbeat& report = demand.offers[source.peer().value].report;
        source.set_subject({demand.view.value, demand.committed.value, demand.accepted.value, report.committed.value,
                            report.prepared.value});
        if (source.requests().empty()) {
            continue;
        }
        std::uint64_t others_ms = 0;
        for (const BlockSource& other : sources_) {
            others_ms = &other == &source ? others_ms : std::max(others_ms, other.last_received_ms());
        }
        source.expire(others_ms, demand.now_ms);
    }
    std::vector<FetchRequest> requests;
    assign(demand, requests);
    if (replace_slow_sources(demand)) {
        assign(demand, requests);
    }
    return requests;
}

// Returns what has to be fetched for the block at `height`, or nullopt if the block only waits for lower ones.
std::optional<RangeRequest::Kind> RangeScheduler::need_at(Height height, const Demand& demand) const {
    if (const FetchedBlocks::Certified* known = buffer_.certified(height)) {
        return known->block == nullptr ? std::optional(Kind::bodies) : std::nullopt;
    }
    return height <= demand.accepted || buffer_.proposal(height) != nullptr ? Kind::headers : Kind::bodies;
}

std::uint64_t RangeScheduler::size_at(Height height) const {
    const FetchedBlocks::Certified* known = buffer_.certified(height);
    return known != nullptr ? known->header.body_bytes + header_bytes : typical_bytes_;
}

std::size_t RangeScheduler::busy() const {
    return static_cast<std::size_t>(std::ranges::count_if(sources_, [](const BlockSource& source) {
        return source.oldest() != nullptr && source.oldest()->kind != Kind::probe;
    }));
}

RangeScheduler::Covered RangeScheduler::covered() const {
    Covered taken;
    for (const BlockSource& source : sources_) {
        for (const RangeRequest& request : source.requests()) {
            if (!request.late && request.kind != Kind::probe) {
                taken.emplace(request.from, request);
            }
        }
    }
    return taken;
}

// Walks up from the committed height, and requests each range that is neither buffered nor requested.
void RangeScheduler::assign(const Demand& demand, std::vector<FetchRequest>& requests) {
    const Height top = std::min(demand.committed.plus(heights_ahead_max),
                                std::max(highest_offer(Kind::bodies, demand), highest_offer(Kind::headers, demand)));
    // If the next block is truncated, a state transfer will probably make the higher blocks useless.
    const Height horizon = truncated_at_ == demand.committed ? demand.committed : demand.horizon;
    Covered taken = covered();
    std::uint64_t bytes = 0;
    bool lacks_bodies = false, skips_headers = false;
    for (Height at = demand.committed.next(); at <= top && bytes < bytes_ahead_max;) {
        if (const auto above = taken.upper_bound(at); above != taken.begin() && std::prev(above)->second.end() > at) {
            const RangeRequest& request = std::prev(above)->second;
            // The blocks that appear at the tip in the meantime are collected for one later request.
            if (request.at_tip && request.kind == Kind::bodies) {
                return;
            }
            skips_headers = skips_headers || request.at_tip;
            lacks_bodies = lacks_bodies || request.kind == Kind::bodies;
            bytes += request.bytes;
            at = request.end();
            continue;
        }
        const auto kind = need_at(at, demand);
        if (!kind || (kind == Kind::headers && skips_headers)) {
            bytes += kind ? 0 : size_at(at);
            at = at.next();
            continue;
        }
        if (at > horizon && (lacks_bodies || (truncated_at_ == demand.committed && at > horizon.next()))) {
            return;
        }
        probe(at, *kind, demand, requests);
        if (BlockSource* source = choose(at, *kind, demand)) {
            const RangeRequest range = range_for(*source, at, *kind, taken, demand);
            LOYAL_ASSERT(range.count > 0, "an empty range would be requested again and again");
            requests.push_back(send_range(*source, range, demand.now_ms));
            taken.emplace(at, range);
        } else if (kind == Kind::headers) {
            skips_headers = true;
        } else {
            return;
        }
    }
}

// No timeout can be set for a peer whose distance is unknown, so its first request is one that is cheap to repeat.
void RangeScheduler::probe(Height from, Kind kind, const Demand& demand, std::vector<FetchRequest>& requests) {
    for (BlockSource& source : sources_) {
        if (!source.is_measured() && offered_by(source, kind, demand) >= from &&
            source.is_ready(Kind::probe, demand.now_ms)) {
            requests.push_back(send_range(source, {Kind::probe, from}, demand.now_ms));
        }
    }
}

// Returns true if w peers other than the primary and `slow` can supply the block at `from`, and are not avoided.
bool RangeScheduler::spares_primary(Height from, Kind kind, const Demand& demand, const BlockSource* slow) const {
    const auto usable = std::ranges::count_if(sources_, [&](const BlockSource& each) {
        return each.peer() != demand.primary && &each != slow && each.is_measured() &&
               offered_by(each, kind, demand) >= from && !each.is_avoided(demand.now_ms);
    });
    return static_cast<std::size_t>(usable) >= setup_.quorum.w;
}

// Returns the peer to ask for the range that starts at `from`, or null if the range has to wait. A peer that failed
// recently is asked only if all have. The primary needs its uplink for proposals, so it is asked only if fewer than w
// other peers are usable, which might all be Byzantine.
BlockSource* RangeScheduler::choose(Height from, Kind kind, const Demand& demand) {
    const std::uint64_t now_ms = demand.now_ms;
    const auto has_it = [&](const BlockSource& each) {
        return each.is_measured() && offered_by(each, kind, demand) >= from;
    };
    const auto usable = std::ranges::count_if(
        sources_, [&](const BlockSource& each) { return has_it(each) && !each.is_avoided(now_ms); });
    const auto rank = [&](const BlockSource& each) {
        return std::tuple(usable == 0 ? each.failed_ms() : 0, each.peer() == demand.primary, each.outstanding(),
                          each.requested_ms());
    };
    const bool may_add_source = busy() < busy_sources_max;
    BlockSource* best = nullptr;
    for (BlockSource& source : sources_) {
        const bool is_spared = (source.is_avoided(now_ms) && usable > 0) ||
                               (source.peer() == demand.primary && spares_primary(from, kind, demand)) ||
                               (source.outstanding() == 0 && !may_add_source);
        if (has_it(source) && !is_spared && source.is_ready(kind, now_ms) &&
            (best == nullptr || rank(source) < rank(*best))) {
            best = &source;
        }
    }
    return best;
}

RangeRequest RangeScheduler::range_for(const BlockSource& source, Height from, Kind kind, const Covered& taken,
                                       const Demand& demand) const {
    // A response ends at a commit certificate, which can be a window below its header limit.
    const std::uint64_t count_max = limits::fetch_blocks_max - setup_.window;
    constexpr std::uint64_t bytes_max = BlockSource::request_bytes;
    const Height last = offered_by(source, kind, demand);
    RangeRequest range{kind, from};
    for (Height at = from; range.count < count_max && at <= last; at = at.next()) {
        const std::uint64_t size = kind == Kind::bodies ? size_at(at) : 0;
        if (at > from && (taken.contains(at) || need_at(at, demand) != kind || range.bytes + size > bytes_max)) {
            break;
        }
        ++range.count;
        range.bytes += size;
    }
    range.at_tip = range.count < count_max && 2 * range.bytes < bytes_max && range.end() > highest_offer(kind, demand);
    if (kind == Kind::bodies && typical_bytes_ == 0) {
        range.bytes = limits::body_bytes_target;
    }
    return range;
}

// Takes the ranges away from a slow peer, and returns true if it did. A slow peer costs no time while the other peers
// have ranges of their own to deliver, so it is replaced only by an idle peer that would be asked instead. One call
// replaces one peer, so an idle peer has to deliver before it displaces another. A peer that is avoided after a failure
// displaces only the last peer that is not avoided, and only after a while. That last peer may have caused the others'
// failures in order to stall the fetch.
bool RangeScheduler::replace_slow_sources(const Demand& demand) {
    const std::size_t sharing = busy();
    // Returns true if another peer should be asked for `kind` at the height `from`, in place of `source`.
    const auto is_outrun_at = [&](const BlockSource& source, Height from, Kind kind) {
        const bool takes_avoided =
            demand.now_ms - source.oldest()->sent_ms >= sole_source_ms && !source.is_avoided(demand.now_ms) &&
            std::ranges::none_of(sources_, [&](const BlockSource& other) {
                return &other != &source && offered_by(other, kind, demand) >= from && !other.is_avoided(demand.now_ms);
            });
        // The view may need this replica's vote for the newest blocks, and one pause can inflate every round trip.
        const bool is_urgent = demand.horizon <= from.plus(2 * setup_.window);
        // In crash mode, this replica grants pre-votes after only half of its timeout.
        const std::uint64_t deadline_ms = setup_.crash_mode ? demand.timeout_ms / 2 : demand.timeout_ms;
        const std::uint64_t wait_ms_max = is_urgent ? deadline_ms / 2 : std::numeric_limits<std::uint64_t>::max();
        return std::ranges::any_of(sources_, [&](const BlockSource& other) {
            return other.outstanding() == 0 && other.is_ready(kind, demand.now_ms) &&
                   offered_by(other, kind, demand) >= from && (takes_avoided || !other.is_avoided(demand.now_ms)) &&
                   (other.peer() != demand.primary || !spares_primary(from, kind, demand, &source)) &&
                   source.is_outrun_by(other, sharing, wait_ms_max, demand.now_ms);
        });
    };
    // A peer's oldest request may be for something that only this peer claims to have. Its other requests keep their
    // heights from being assigned too, and so does a request for the headers of proposals that a new view has dropped.
    // Each of the next heights that lacks a body is therefore judged too. Missing headers do not count, because a peer
    // that is paused for bodies could then displace the sender of a body.
    const auto holds_up_next = [&](const BlockSource& source) {
        const Height last = demand.committed.plus(2 * setup_.window);
        for (const RangeRequest& request : source.requests()) {
            for (Height at = std::max(request.from, demand.committed.next());
                 !request.late && at < request.end() && at <= last; at = at.next()) {
                if (need_at(at, demand) == Kind::bodies && is_outrun_at(source, at, Kind::bodies)) {
                    return true;
                }
            }
        }
        return false;
    };
    for (BlockSource& source : sources_) {
        const RangeRequest* oldest = source.oldest();
        if (oldest != nullptr && (is_outrun_at(source, std::max(oldest->from, demand.committed.next()), oldest->kind) ||
                                  holds_up_next(source))) {
            source.give_up(demand.now_ms);
            return true;
        }
    }
    return false;
}

void RangeScheduler::answered(ReplicaIndex from, const Blocks& response, bool may_be_by_id, const Demand& demand) {
    LOYAL_ASSERT(from.value < sources_.size(), "only a source of blocks may respond");
    BlockSource& source = sources_[from.value];
    const auto request = source.take(response, may_be_by_id, demand.now_ms);
    if (!request) {
        return;
    }
    if (response.checkpoint) {
        truncated_at_ = demand.committed;
    }
    std::uint64_t described = 0;
    for (const Header& header : response.headers) {
        described += header.body_bytes + header_bytes;
    }
    typical_bytes_ = described == 0 ? typical_bytes_ : described / response.headers.size();
    std::uint64_t useful = 0, bytes = 0;
    for (Height at = request->from; at < request->end(); at = at.next()) {
        useful += at <= demand.committed || need_at(at, demand) != request->kind ? 1 : 0;
    }
    for (const BlockPtr& block : response.blocks) {
        const Height height = block->header.height;
        bytes += height >= request->from && height < request->end() ? block->body->size() : 0;
    }
    // A correct peer may lack a certificate or have truncated its log, but otherwise has the bodies that it reported.
    if (request->kind == Kind::bodies && useful == 0 && !response.checkpoint && !request->late) {
        source.failed(demand.now_ms);
    }
    const bool has_content = request->kind == Kind::bodies ? bytes > 0 : !response.headers.empty();
    const bool is_full = 2 * useful >= request->count || 2 * bytes >= BlockSource::request_bytes;
    if (useful > 0 && has_content && is_full && request->end() > demand.committed.next()) {
        source.forgive();
    }
    source.rate(*request, response.checkpoint ? 0 : useful, bytes, demand.pause_ms, demand.now_ms);
}

}  // namespace loyal::consensus
