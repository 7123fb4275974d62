#include "consensus/core/fetch/block_source.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"

namespace loyal::consensus {
namespace {

// The most bytes requested from one peer at a time. It allows about 200 Mbit/s per peer at a round trip of 300 ms.
constexpr std::uint64_t source_bytes_max = 8U << 20U;
// The pipeline grows while a response takes at most this long plus two round trips.
constexpr std::uint64_t source_queue_ms = 300;
// The time allowed for reading or verifying the largest response, during which no data arrives.
constexpr std::uint64_t source_work_ms = limits::fetch_bytes_max / limits::bytes_per_ms_min;
// No response takes longer than this, whatever else arrives from the peer.
constexpr std::uint64_t source_response_ms_max = 30'000;
constexpr std::uint64_t source_round_trip_ms_max = 1'000;
constexpr std::uint64_t source_avoided_ms = 500, source_forgiven_ms = 60'000;
constexpr std::uint64_t source_rate_sample_bytes = 64U << 10U;

// Returns true if the response has bodies that a peer which obeys the request's limits would not have sent.
bool exceeds_limits(const Blocks& response, const RangeRequest& request) {
    std::uint64_t bytes = 0;
    for (const BlockPtr& block : response.blocks) {
        bytes += block->body->size();
        if (request.kind != RangeRequest::Kind::bodies || block->header.height >= request.end()) {
            return true;
        }
    }
    return response.blocks.size() > 1 && bytes > BlockSource::request_bytes;
}

}  // namespace

// ---- Events

void BlockSource::sent(RangeRequest request, std::uint64_t now_ms) {
    // A repeated probe continues the sample, because the response to the first probe may still be in transit.
    const bool is_stale = !timed_since_ms_ || now_ms - *timed_since_ms_ > source_round_trip_ms_max;
    if (requests_.empty() || (request.kind == RangeRequest::Kind::probe && is_stale)) {
        timed_since_ms_ = now_ms;
    } else if (request.kind != RangeRequest::Kind::probe && outstanding() == 0) {
        timed_since_ms_.reset();
    }
    if (outstanding() == 0) {
        turn_ms_ = now_ms;
        arrived_bytes_.reset();
    }
    if (requests_.size() >= 2 * ServeCommitted::pipelined_max) {
        LOYAL_ASSERT(requests_.front().late, "the late requests must come first, and only they may be dropped");
        requests_.pop_front();
    }
    request.sent_ms = requested_ms_ = now_ms;
    requests_.push_back(request);
}

void BlockSource::note_received(std::uint64_t now_ms) {
    last_received_ms_ = now_ms;
    if (timed_since_ms_) {
        latency_.add_round_trip((now_ms - *timed_since_ms_) * 1'000);
        timed_since_ms_.reset();
    }
}

void BlockSource::receives(std::uint64_t bytes, std::uint64_t now_ms) {
    if (!requests_.empty()) {
        note_received(now_ms);
        arrived_bytes_ = arrived_bytes_.value_or(0) + bytes;
    }
}

// A response does not name its request, so it is matched by its first height, preferably to a request whose limits it
// fits. Any other response without headers, such as an empty one or a checkpoint offer, belongs to the oldest request.
std::optional<RangeRequest> BlockSource::take(const Blocks& response, bool may_be_by_id, std::uint64_t now_ms) {
    const bool has_headers = !response.headers.empty(), has_bodies = !response.blocks.empty();
    const Height first = has_headers  ? response.headers.front().height
                         : has_bodies ? response.blocks.front()->header.height
                                      : Height();
    const auto starts_there = [&](const RangeRequest& request) {
        return request.from == first && (has_bodies || request.kind != RangeRequest::Kind::bodies);
    };
    auto same = std::find_if(requests_.rbegin(), requests_.rend(), [&](const RangeRequest& request) {
        return starts_there(request) && !exceeds_limits(response, request);
    });
    if (same == requests_.rend()) {
        same = std::find_if(requests_.rbegin(), requests_.rend(), starts_there);
    }
    auto found = same == requests_.rend() ? requests_.end() : std::prev(same.base());
    if (found == requests_.end() && !has_headers && !may_be_by_id) {
        found = std::ranges::find_if(requests_, [](const auto& request) { return !request.late; });
        found = found == requests_.end() ? requests_.begin() : found;
    }
    if (found == requests_.end()) {
        return std::nullopt;
    }
    const RangeRequest request = *found;
    requests_.erase(requests_.begin(), std::next(found));
    note_received(now_ms);
    last_turn_ms_ = now_ms - turn_ms_;
    turn_ms_ = now_ms;
    arrived_bytes_.reset();
    misses_ = 0;
    return request;
}

void BlockSource::rate(const RangeRequest& request, std::uint64_t useful, std::uint64_t bytes, std::uint64_t pause_ms,
                       std::uint64_t now_ms) {
    Pace& pace = pace_of(request.kind);
    if (useful > 0 || request.kind == RangeRequest::Kind::probe) {
        pace.backoff.reset();
    }
    if (request.kind == RangeRequest::Kind::probe) {
        return;
    }
    if (bytes >= source_rate_sample_bytes) {
        bytes_per_ms_ = std::max<std::uint64_t>(1, bytes / (last_turn_ms_ + settings_.tick_ms));
    }
    const bool wants_bodies = request.kind == RangeRequest::Kind::bodies;
    if (useful == 0) {
        pace.paused_until_ms = now_ms + pause_ms;
        pace.backoff.add(request.sent_ms);
        failed_ms_ = now_ms;
        avoided_until_ms_ = std::max(avoided_until_ms_, now_ms + source_avoided_ms + settings_.members * overdue_ms());
        depth_ = 1;
    } else if (wants_bodies && 2 * useful < request.count && 2 * bytes < request_bytes) {
        pace.paused_until_ms = now_ms + pause_ms + overdue_ms();
        depth_ = 1;
    } else if (now_ms - request.sent_ms <= source_queue_ms + 2 * overdue_ms()) {
        depth_ = std::min(depth_ + 1, ServeCommitted::pipelined_max);
    } else {
        depth_ = std::max<std::size_t>(depth_ - 1, 2);  // The second request keeps the connection busy.
    }
}

void BlockSource::give_up(std::uint64_t now_ms) {
    const bool is_probe = oldest() != nullptr && oldest()->kind == RangeRequest::Kind::probe;
    for (RangeRequest& request : requests_) {
        if (!std::exchange(request.late, true)) {
            pace_of(request.kind).backoff.add(request.sent_ms);
        }
    }
    if (is_probe) {
        return;  // The round trip is unknown, so the peer may just be distant.
    }
    misses_ = std::min(misses_ + 1, 2U);
    failed(now_ms);
}

void BlockSource::failed(std::uint64_t now_ms) {
    failures_ = now_ms - failed_ms_ > source_forgiven_ms ? 0 : std::min(failures_ + 1, 6U);
    failed_ms_ = now_ms;
    avoided_until_ms_ = now_ms + (source_avoided_ms << failures_);
    depth_ = 1;
}

// While other responses arrive, this one may be waiting for its share of the downlink.
void BlockSource::expire(std::uint64_t others_ms, std::uint64_t now_ms) {
    while (!requests_.empty() && requests_.front().late &&
           now_ms - requests_.front().sent_ms > source_response_ms_max) {
        requests_.pop_front();
    }
    const std::uint64_t silent = silent_ms(now_ms);
    const std::uint64_t allowed = lost_after_ms() * (others_ms + silent > now_ms ? 4 : 1);
    if (outstanding() > 0 && (silent >= allowed || now_ms - turn_ms_ > source_response_ms_max)) {
        give_up(now_ms);
    }
}

// ---- Queries

std::size_t BlockSource::outstanding() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(requests_, [](const auto& request) { return !request.late; }));
}

const RangeRequest* BlockSource::oldest() const {
    const auto found = std::ranges::find_if(requests_, [](const auto& each) { return !each.late; });
    return found == requests_.end() ? nullptr : &*found;
}

bool BlockSource::is_ready(RangeRequest::Kind kind, std::uint64_t now_ms) const {
    std::uint64_t bytes = 0;
    for (const RangeRequest& request : requests_) {
        bytes += request.late ? 0 : request.bytes;
    }
    // A new request would only wait behind a late response that is still arriving.
    const bool owes = !requests_.empty() && requests_.front().late && silent_ms(now_ms) < lost_after_ms();
    const Pace& pace = kind == RangeRequest::Kind::bodies ? bodies_ : headers_;
    return outstanding() < depth_ && bytes < source_bytes_max && !owes && now_ms >= pace.paused_until_ms &&
           !pace.backoff.waits(now_ms);
}

std::uint64_t BlockSource::overdue_ms() const {
    return std::max(latency_.overdue_us(), connection_.overdue_us()) / 1'000;
}

std::uint64_t BlockSource::silent_ms(std::uint64_t now_ms) const {
    LOYAL_ASSERT(now_ms >= turn_ms_ && now_ms >= last_received_ms_, "ticks must not go back");
    return now_ms - std::max(turn_ms_, last_received_ms_);
}

// A peer has a pipeline of requests only after it has delivered useful responses.
std::uint64_t BlockSource::grace_ms() const {
    return arrived_bytes_ || outstanding() > 1 ? source_work_ms : 0;
}

std::uint64_t BlockSource::lost_after_ms() const {
    return (2 * (settings_.heartbeat_ms + overdue_ms()) << misses_) + grace_ms();
}

// This peer can inflate its own estimates, so both limits are bounded by the estimates of the other peer.
bool BlockSource::is_outrun_by(const BlockSource& other, std::size_t busy, std::uint64_t wait_ms_max,
                               std::uint64_t now_ms) const {
    const RangeRequest* request = oldest();
    if (request == nullptr || request->kind == RangeRequest::Kind::probe) {
        return false;
    }
    const std::uint64_t others_ms = other.is_measured() ? other.overdue_ms() : source_round_trip_ms_max / 4;
    // The first estimates have a large deviation, and twice that would outlast the progress timeout of the view.
    const std::uint64_t usual_ms = std::max(latency_.smoothed_us(), connection_.smoothed_us()) / 1'000;
    // The caller's limit ignores the distances until probes have measured them.
    const std::uint64_t limit_ms = other.connection_.has_round_trip() ? wait_ms_max : 8 * others_ms;
    const std::uint64_t latency_ms =
        settings_.heartbeat_ms +
        std::min({2 * overdue_ms(), 8 * others_ms, 3 * usual_ms + settings_.heartbeat_ms, limit_ms});
    const std::uint64_t bytes =
        std::max(request->bytes, std::min<std::uint64_t>(arrived_bytes_.value_or(0), limits::body_bytes_target));
    const std::uint64_t whole_ms = latency_ms + grace_ms() + (2 + busy) * bytes / other.bytes_per_ms_;
    return silent_ms(now_ms) >= latency_ms + grace_ms() || now_ms - turn_ms_ >= whole_ms;
}

}  // namespace loyal::consensus
