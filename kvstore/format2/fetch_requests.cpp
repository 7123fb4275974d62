// Builds the requests of a state transfer, and handles their timeouts (rule S6).
#include <algorithm>

#include "base/limits.h"
#include "kvstore/format2/state_fetch.h"

namespace loyal::kvstore {

using consensus::ReplicaId;
using consensus::StatePart;
using consensus::StateRequest;

namespace {

constexpr std::size_t subtree_bytes = subtree_digests * sizeof(crypto::Digest);
// Subtrees have priority while fewer buckets than this wait for a request, and fewer subtrees than this are requested.
constexpr std::size_t buckets_ahead = 256, subtrees_ahead = 24;
// Records get a turn after this many other requests, because only complete buckets outlast a change of the target.
constexpr std::size_t upper_requests_max = 3;
// Limits on the timed-out requests whose late responses are still used, and on those whose late responses are not held
// against a peer.
constexpr std::size_t late_max = 512, given_up_max = 4'096;

}  // namespace

std::vector<std::pair<ReplicaId, StateRequest>> StateFetch::take_requests() {
    if (!failed_ && !finished_) {
        expire();
        while (ask_next()) {
        }
    }
    return std::exchange(requests_, {});
}

// The three levels form a pipeline. An upper level has priority only until it is far enough ahead to keep the windows
// full, because what it has fetched ahead is wasted when the transfer switches to a newer checkpoint.
bool StateFetch::ask_next() {
    if (upper_requests_ >= upper_requests_max && ask_records()) {
        return true;
    }
    const bool needs_subtrees =
        cursors_.empty() && wanted_.buckets.size() < buckets_ahead && subtrees_asked_ < subtrees_ahead;
    const double records_ahead =
        static_cast<double>(wanted_.records.size()) + static_cast<double>(buckets_asked_) * bucket_leaves_.value;
    const bool needs_leaves = records_ahead * record_bytes_.value < 2 * static_cast<double>(peers_.windows_bytes());
    return (needs_subtrees && ask_subtree()) || (needs_leaves && ask_leaves()) || ask_records() || ask_leaves() ||
           ask_subtree();
}

StateFetch::PeerChoice StateFetch::choose(StatePart part, std::uint32_t index, PeerChoice avoid) {
    return peers_.pick(avoid, now_ms_, [&](ReplicaId peer) {
        return outstanding_.contains(RequestKey{peer, part, index});
    });
}

void StateFetch::send(ReplicaId peer, StateRequest request, Outstanding one, FetchPeers::ResponseSize size) {
    const RequestKey key{peer, request.part, request.index};
    one.ticket = peers_.asked(peer, size, now_ms_);
    one.ticket.is_repeat = given_up_.contains(key) || late_.contains(key);
    ++counts_.requests;
    subtrees_asked_ += request.part == StatePart::subtree ? 1U : 0U;
    buckets_asked_ += one.filled;
    upper_requests_ = request.part == StatePart::records ? 0 : upper_requests_ + 1;
    outstanding_[key] = std::move(one);
    requests_.emplace_back(peer, std::move(request));
}

bool StateFetch::ask_subtree() {
    if (wanted_.subtrees.empty()) {
        return false;
    }
    const auto [index, avoid] = wanted_.subtrees.front();
    const PeerChoice peer = choose(StatePart::subtree, index, avoid);
    if (!peer) {
        return false;
    }
    wanted_.subtrees.pop_front();
    send(*peer, {target_.height, StatePart::subtree, index, {}, 1}, {}, {subtree_bytes, subtree_bytes});
    return true;
}

// A range of buckets may include empty ones, whose leaves cost nothing.
bool StateFetch::extends(Bucket first, std::uint32_t count, const WantedBucket& next) const {
    if (next.bucket < first + count || next.bucket >= first + limits::state_buckets_max) {
        return false;
    }
    return tree_.are_empty(first + count, next.bucket);
}

bool StateFetch::ask_leaves() {
    if (wanted_.buckets.empty() || !may_open()) {
        return false;
    }
    const WantedBucket first = wanted_.buckets.front();
    const PeerChoice peer = choose(StatePart::leaves, first.bucket, first.avoid);
    if (!peer) {
        return false;
    }
    const double bucket_bytes = bucket_leaves_.value * static_cast<double>(sizeof(Leaf));
    const std::size_t filled_max = fitting_items(peers_.request_bytes(*peer), bucket_bytes, wanted_.buckets.size());
    std::uint32_t count = 1, filled = 1;
    while (filled < filled_max && wanted_.buckets[filled].avoid == first.avoid &&
           extends(first.bucket, count, wanted_.buckets[filled])) {
        count = wanted_.buckets[filled].bucket - first.bucket + 1;
        ++filled;
    }
    wanted_.buckets.erase(wanted_.buckets.begin(), wanted_.buckets.begin() + filled);
    const auto bytes = static_cast<std::size_t>(filled * bucket_bytes);
    send(*peer, {target_.height, StatePart::leaves, first.bucket, {}, count}, {count, filled}, {bytes, 4 * bytes});
    return true;
}

bool StateFetch::ask_records() {
    if (wanted_.records.empty()) {
        return false;
    }
    const PeerChoice avoid = wanted_.records.front().avoid;
    const Bucket index = bucket_of(wanted_.records.front().leaf.name);
    const PeerChoice peer = choose(StatePart::records, index, avoid);
    if (!peer) {
        return false;
    }
    const std::size_t count_max = fitting_items(peers_.request_bytes(*peer), record_bytes_.value,
                                                std::min(options_.names_per_request, limits::state_names_max));
    StateRequest request{target_.height, StatePart::records, index, {}, 1};
    Outstanding one;
    while (one.leaves.size() < count_max && !wanted_.records.empty() && wanted_.records.front().avoid == avoid) {
        request.names.push_back(wanted_.records.front().leaf.name);
        one.leaves.push_back(wanted_.records.front().leaf);
        wanted_.records.pop_front();
    }
    const FetchPeers::ResponseSize size{
        static_cast<std::size_t>(static_cast<double>(one.leaves.size()) * record_bytes_.value),
        std::min(one.leaves.size() * limits::state_record_bytes_max, limits::state_chunk_bytes_max)};
    send(*peer, std::move(request), std::move(one), size);
    return true;
}

StateFetch::Outstanding StateFetch::retire(Requests::iterator at, PeerChoice avoid) {
    const RequestKey key = at->first;
    Outstanding request = std::move(outstanding_.extract(at).mapped());
    buckets_asked_ -= request.filled;
    if (key.part == StatePart::subtree) {
        --subtrees_asked_;
        if (!tree_.knows(key.index)) {
            wanted_.subtrees.emplace_front(key.index, avoid);
        }
    }
    for (std::uint32_t i = request.count; i > 0; --i) {
        if (bucket_states_[key.index + i - 1] == BucketState::wanted) {
            wanted_.buckets.push_front({key.index + i - 1, avoid});
        }
    }
    for (auto leaf = request.leaves.rbegin(); leaf != request.leaves.rend(); ++leaf) {
        if (is_missing(*leaf)) {
            wanted_.records.push_front({*leaf, avoid});
        }
    }
    return request;
}

void StateFetch::expire() {
    for (auto at = outstanding_.begin(); at != outstanding_.end();) {
        if (!peers_.is_overdue(at->second.ticket, now_ms_)) {
            ++at;
            continue;
        }
        const RequestKey key = at->first;
        ++counts_.late;
        peers_.late(at->second.ticket, now_ms_);
        if (given_up_.size() < given_up_max) {
            ++given_up_[key];
        }
        if (late_.size() >= late_max) {
            late_.erase(std::min_element(late_.begin(), late_.end(), [](const auto& a, const auto& b) {
                return a.second.ticket.number < b.second.ticket.number;
            }));
        }
        late_[key] = retire(at++, key.peer);
    }
}

void StateFetch::forget_supplied() {
    std::erase_if(wanted_.subtrees, [this](const auto& one) { return tree_.knows(one.first); });
    std::erase_if(wanted_.buckets,
                  [this](const WantedBucket& one) { return bucket_states_[one.bucket] != BucketState::wanted; });
    std::erase_if(wanted_.records, [this](const WantedRecord& one) { return !is_missing(one.leaf); });
}

}  // namespace loyal::kvstore
