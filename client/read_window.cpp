#include "client/read_window.h"

#include <algorithm>

namespace loyal::client {

namespace {

constexpr std::size_t small_reads_max = 512, large_reads_max = 64;
// On a wide-area network, a read spends most of its time in transit. The limits therefore grow by their base value for
// every `distance_step_ms` of round-trip time. The factor is capped so that the reads still fit a replica's queue.
constexpr std::uint64_t distance_step_ms = 20, distance_factor_max = 4;
constexpr std::size_t remembered_queries_max = 1024;

// No store reaches this revision. The gateway's cache reads at it to learn the current one, and gets no keys.
bool reads_no_key(const kvstore::Query& query) {
    const auto* range = std::get_if<kvstore::Range>(&query);
    return range != nullptr && range->revision == kvstore::Revision(INT64_MAX);
}

ReadLane small_lane_of(const kvstore::Query& query) {
    const auto* range = std::get_if<kvstore::Range>(&query);
    return range != nullptr && (range->end || range->history) && !reads_no_key(query) ? ReadLane::scan
                                                                                      : ReadLane::point;
}

// Reads of the same keys at different revisions have results of about the same size.
Bytes size_key_of(kvstore::Query query) {
    if (auto* range = std::get_if<kvstore::Range>(&query); range != nullptr && !reads_no_key(query)) {
        range->revision.reset();
        range->at.reset();
    }
    return kvstore::encode_query(query);
}

}  // namespace

ReadShare ReadWindow::share_for(const kvstore::Query& query) const {
    const auto known = allowances_.empty() ? allowances_.end() : allowances_.find(size_key_of(query));
    return known != allowances_.end() ? ReadShare{ReadLane::large, known->second} : ReadShare{small_lane_of(query), 0};
}

bool ReadWindow::has_room_for(const ReadShare& share) const {
    const std::size_t reads = reads_.at(static_cast<std::size_t>(share.lane));
    const std::size_t factor = std::min(1 + distances_.distance_ms() / distance_step_ms, distance_factor_max);
    if (share.lane == ReadLane::large) {
        const bool fills_line = distances_.is_wide_area() && reads >= 2 && large_bytes_ >= line_.bytes();
        return reads < factor * large_reads_max && !fills_line &&
               (bytes_ == 0 || bytes_ + share.allowance <= options_.read_bytes_max);
    }
    return reads < factor * (share.lane == ReadLane::scan ? scans_max_ : small_reads_max);
}

void ReadWindow::delivered(std::size_t bytes_ahead, std::uint64_t took_ms) {
    if (distances_.is_wide_area()) {
        line_.completed(bytes_ahead, took_ms, 2 * distances_.distance_ms(), options_.retry_ms);
    }
}

void ReadWindow::take(const ReadShare& share) {
    ++reads_.at(static_cast<std::size_t>(share.lane));
    bytes_ += share.allowance;
    large_bytes_ += share.lane == ReadLane::large ? share.allowance : 0;
}

void ReadWindow::release(const ReadShare& share) {
    --reads_.at(static_cast<std::size_t>(share.lane));
    bytes_ -= share.allowance;
    large_bytes_ -= share.lane == ReadLane::large ? share.allowance : 0;
}

void ReadWindow::remember(const kvstore::Query& query, std::size_t allowance) {
    if (allowances_.size() >= remembered_queries_max) {
        allowances_.clear();
    }
    allowances_[size_key_of(query)] = allowance;
    if (small_lane_of(query) == ReadLane::scan) {
        scans_max_ = scans_min;
    }
}

// The first guess is that the result resembles the last large one.
ReadShare ReadWindow::outgrown(const kvstore::Query& query, std::size_t allowance) {
    const ReadShare share{ReadLane::large, allowance == 0 ? last_allowance_ : read_allowance_max};
    remember(query, share.allowance);
    return share;
}

void ReadWindow::learn(const kvstore::Query& query, std::size_t bytes) {
    if (bytes > options_.read_small_bytes) {
        last_allowance_ = std::min(bytes + bytes / 4, read_allowance_max);
        return remember(query, last_allowance_);
    }
    if (!allowances_.empty()) {
        allowances_.erase(size_key_of(query));
    }
    if (small_lane_of(query) == ReadLane::scan) {
        scans_max_ = std::min(scans_max_ + 1, small_reads_max);
    }
}

void ReadWindow::release_later(const ReadShare& share, std::uint64_t nonce, consensus::ReplicaIndex from,
                               std::uint64_t until_ms) {
    abandoned_.push_back({share, nonce, from, until_ms});
}

template <class Predicate>
void ReadWindow::release_abandoned(const Predicate& is_over) {
    for (const Abandoned& each : abandoned_) {
        if (is_over(each)) {
            release(each.share);
        }
    }
    std::erase_if(abandoned_, is_over);
}

void ReadWindow::replied(std::uint64_t nonce, consensus::ReplicaIndex from) {
    release_abandoned([&](const Abandoned& each) { return each.nonce == nonce && each.from == from; });
}

void ReadWindow::expire(std::uint64_t now_ms) {
    release_abandoned([&](const Abandoned& each) { return each.until_ms <= now_ms; });
}

}  // namespace loyal::client
