#include "kvstore/format2/state_fetch.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <span>
#include <tuple>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/format2/linked_parts.h"
#include "kvstore/transfer/serve_state.h"

namespace loyal::kvstore {

using consensus::LeafName;
using consensus::ReplicaIndex;
using consensus::StateChunk;
using consensus::StatePart;
using consensus::StateRequest;
using crypto::Digest;

namespace {

// Limits on the buckets whose leaves are not requested yet, and on those whose records are incomplete.
constexpr std::size_t wanted_buckets_max = 4'096, gathering_max = 16'384;
// The number of samples that a mean keeps when the target changes.
constexpr double mean_weight_kept = 16;

// Returns true if `leaves` is not empty, is strictly ascending, and belongs to `bucket`.
bool is_of(Bucket bucket, const std::vector<Leaf>& leaves) {
    const auto falls = [](const Leaf& a, const Leaf& b) { return a.name >= b.name; };
    return !leaves.empty() && std::ranges::adjacent_find(leaves, falls) == leaves.end() &&
           bucket_of(leaves.front().name) == bucket && bucket_of(leaves.back().name) == bucket;
}

}  // namespace

StateFetch::StateFetch(const FetchOptions& options, const StateRoot& target, StateBuilder& builder, LocalState& local)
    : StateFetcher(options, target), builder_(builder), local_(local) {
    begin();
}

// ---- Functions that the transfer's driver calls

bool StateFetch::work() {
    if (failed_ || finished_) {
        return false;
    }
    if (newer_ && needs_newer()) {
        move_on();
    }
    const bool more = open_buckets();
    if (buckets_done_ == buckets && !failed_) {
        return complete();
    }
    return more && !failed_;
}

FetchProgress StateFetch::progress() const {
    FetchProgress result = StateFetcher::progress();
    result.buckets_done = buckets_done_;
    result.bytes_left = buckets_done_ > 0 ? result.bytes * (buckets - buckets_done_) / buckets_done_ : 0;
    return result;
}

// ---- Targets

void StateFetch::begin() {
    for (const auto& [key, request] : outstanding_) {
        peers_.forgotten(request.ticket);
    }
    outstanding_.clear();
    subtrees_requested_ = buckets_requested_ = 0;
    late_.clear();
    given_up_.clear();
    requests_.clear();
    bucket_states_.assign(buckets, BucketState::unknown);
    buckets_done_ = 0;
    cursors_.clear();
    wanted_ = {};
    gathering_.clear();
    gathered_bytes_ = 0;
    finished_ = false;
    failed_.reset();
    tree_.begin(target_.root);
    if (tree_.knows(0)) {  // The state is empty.
        look_below_top();
    } else {
        look_for_subtree(0);
    }
}

void StateFetch::look_for_subtree(std::uint32_t part) {
    const auto is_here = [&] {
        if (tree_.take_earlier(part)) {
            return true;
        }
        const auto known = local_.subtrees(part);
        return std::ranges::any_of(known, [&](const auto& digests) { return tree_.take(part, digests); });
    };
    if (!is_here()) {
        wanted_.subtrees.emplace_back(part, std::nullopt);
    } else if (part == 0) {
        look_below_top();
    }
}

void StateFetch::look_below_top() {
    for (std::size_t i = 0; i < subtree_digests; ++i) {
        const auto part = static_cast<std::uint32_t>((first_subtree_ + i) % subtree_digests + 1);
        if (!tree_.knows(part)) {
            look_for_subtree(part);
        }
        if (tree_.knows(part)) {
            cursors_.push_back(TargetTree::first_bucket_of(part));
        }
    }
}

void StateFetch::move_on() {
    target_ = *std::exchange(newer_, std::nullopt);
    if (Result<void> moved = builder_.retarget(target_); !moved) {
        failed_ = std::move(moved.error());
        return;
    }
    peers_.retarget();
    // Continue where the previous pass stopped. Starting over would fetch the changes to the first buckets again for
    // every checkpoint, and might never reach the last buckets.
    for (std::size_t i = 0; i < buckets; ++i) {
        const std::size_t bucket = (first_subtree_ * subtree_digests + i) % buckets;
        if (bucket_states_[bucket] != BucketState::done) {
            first_subtree_ = static_cast<std::uint32_t>(bucket / subtree_digests);
            break;
        }
    }
    record_bytes_.weight = std::min(record_bytes_.weight, mean_weight_kept);
    begin();
}

bool StateFetch::complete() {
    if (!std::exchange(settled_, true)) {
        if (Result<void> whole = builder_.settle(); !whole) {
            failed_ = std::move(whole.error());
        }
        return !failed_;  // let the caller first handle what has arrived in the meantime
    }
    if (prefers_newer()) {
        move_on();
        return !failed_;
    }
    if (Result<void> whole = builder_.finish(); !whole) {
        failed_ = std::move(whole.error());
        return false;
    }
    finished_ = true;
    return false;
}

// ---- Buckets

// Returns true while the records already gathered, plus those not yet requested, stay within the memory limits.
bool StateFetch::may_open() const {
    const double each = record_bytes_.value + static_cast<double>(sizeof(WantedRecord) + 2 * sizeof(Leaf));
    const auto expected = static_cast<std::size_t>(static_cast<double>(wanted_.records.size()) * each);
    return gathering_.empty() ||
           (gathered_bytes_ + expected < options_.gathered_bytes_max && gathering_.size() < gathering_max);
}

// Examines subtrees in the order in which they were verified, so that a withheld one does not delay the others. Returns
// true if more buckets can be examined immediately.
bool StateFetch::open_buckets() {
    for (std::size_t step = 0; step < options_.buckets_per_step; ++step) {
        if (cursors_.empty() || failed_ || wanted_.buckets.size() >= wanted_buckets_max || !may_open()) {
            return false;
        }
        const Bucket bucket = cursors_.front()++;
        if (cursors_.front() % subtree_digests == 0) {
            cursors_.pop_front();
        }
        open(bucket);
    }
    return !cursors_.empty();
}

void StateFetch::open(Bucket bucket) {
    const Digest& wanted = tree_.digest_of(bucket);
    if (builder_.done(bucket) == wanted) {
        mark_done(bucket);
        return;
    }
    if (wanted == Digest{}) {
        if (Result<void> put = builder_.put(bucket, {}, {}); !put) {
            failed_ = std::move(put.error());
            return;
        }
        mark_done(bucket);
        return;
    }
    auto kept = builder_.leaves(bucket);
    if (!kept) {
        kept = std::vector<Leaf>();  // unreadable: as if there were none
    }
    bucket_states_[bucket] = BucketState::wanted;
    if (is_of(bucket, *kept) && bucket_digest(*kept) == wanted) {
        begin_gathering(bucket, *kept, *kept);
        return;
    }
    for (std::vector<Leaf>& leaves : local_.leaves(bucket)) {
        if (is_of(bucket, leaves) && bucket_digest(leaves) == wanted) {
            begin_gathering(bucket, std::move(leaves), *kept);
            return;
        }
    }
    wanted_.buckets.push_back({bucket, std::nullopt});
}

void StateFetch::begin_gathering(Bucket bucket, std::vector<Leaf> leaves, const std::vector<Leaf>& kept) {
    Gathering& into = gathering_[bucket];
    into.leaves = std::move(leaves);
    bucket_states_[bucket] = BucketState::gathering;
    std::vector<Leaf> missing;
    std::ranges::set_difference(into.leaves, kept, std::back_inserter(missing));
    counts_.records_kept += into.leaves.size() - missing.size();
    std::map<LeafName, const Leaf*> unknown;
    for (const Leaf& leaf : missing) {
        unknown.emplace(leaf.name, &leaf);
    }
    if (!missing.empty()) {
        for (StateRecord& record : local_.records(missing)) {
            const auto found = unknown.find(leaf_name(options_.salt, record.table, record.key));
            if (found == unknown.end() ||
                leaf_digest(record.table, record.key, record.content) != found->second->digest) {
                continue;
            }
            ++counts_.records_local;
            add(into, std::move(record));
            unknown.erase(found);
        }
    }
    for (const auto& [name, leaf] : unknown) {
        into.missing.insert(into.missing.end(), name);
        wanted_.records.push_back({*leaf, std::nullopt});
    }
    complete_if_whole(bucket);
}

void StateFetch::add(Gathering& into, StateRecord record) {
    const std::size_t bytes = record.key.size() + record.content.size() + sizeof(StateRecord);
    into.records.push_back(std::move(record));
    into.bytes += bytes;
    gathered_bytes_ += bytes;
}

void StateFetch::complete_if_whole(Bucket bucket) {
    const auto found = gathering_.find(bucket);
    if (!found->second.missing.empty() || failed_) {
        return;
    }
    if (Result<void> put = builder_.put(bucket, found->second.leaves, std::move(found->second.records)); !put) {
        failed_ = std::move(put.error());
        return;
    }
    gathered_bytes_ -= found->second.bytes;
    gathering_.erase(found);
    mark_done(bucket);
}

void StateFetch::mark_done(Bucket bucket) {
    bucket_states_[bucket] = BucketState::done;
    ++buckets_done_;
}

// ==== Requests
//
// Builds the requests of a state transfer, and handles their timeouts (rule S6).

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

std::vector<std::pair<ReplicaIndex, StateRequest>> StateFetch::take_requests() {
    if (!failed_ && !finished_) {
        expire();
        while (request_next()) {
        }
    }
    return std::exchange(requests_, {});
}

// The three levels form a pipeline. An upper level has priority only until it is far enough ahead to keep the windows
// full, because what it has fetched ahead is wasted when the transfer switches to a newer checkpoint.
bool StateFetch::request_next() {
    if (upper_requests_ >= upper_requests_max && request_records()) {
        return true;
    }
    const bool needs_subtrees =
        cursors_.empty() && wanted_.buckets.size() < buckets_ahead && subtrees_requested_ < subtrees_ahead;
    const double records_ahead =
        static_cast<double>(wanted_.records.size()) + static_cast<double>(buckets_requested_) * bucket_leaves_.value;
    const bool needs_leaves = records_ahead * record_bytes_.value < 2 * static_cast<double>(peers_.windows_bytes());
    return (needs_subtrees && request_subtree()) || (needs_leaves && request_leaves()) || request_records() ||
           request_leaves() || request_subtree();
}

StateFetch::PeerChoice StateFetch::choose(StatePart part, std::uint32_t index, PeerChoice avoid) {
    return peers_.pick(avoid, now_ms_,
                       [&](ReplicaIndex peer) { return outstanding_.contains(RequestKey{peer, part, index}); });
}

void StateFetch::send(ReplicaIndex peer, StateRequest request, Outstanding one, FetchPeers::ResponseSize size) {
    const RequestKey key{peer, request.part, request.index};
    one.ticket = peers_.request_sent(peer, size, now_ms_);
    one.ticket.is_repeat = given_up_.contains(key) || late_.contains(key);
    ++counts_.requests;
    subtrees_requested_ += request.part == StatePart::subtree ? 1U : 0U;
    buckets_requested_ += one.filled;
    upper_requests_ = request.part == StatePart::records ? 0 : upper_requests_ + 1;
    outstanding_[key] = std::move(one);
    requests_.emplace_back(peer, std::move(request));
}

bool StateFetch::request_subtree() {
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

bool StateFetch::request_leaves() {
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

bool StateFetch::request_records() {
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
    buckets_requested_ -= request.filled;
    if (key.part == StatePart::subtree) {
        --subtrees_requested_;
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
            late_.erase(std::ranges::min_element(
                late_, [](const auto& a, const auto& b) { return a.second.ticket.number < b.second.ticket.number; }));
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

// ==== Responses
//
// Handles peers' responses during a state transfer. Each response is verified against its parent digest in the Merkle
// tree before any of it is used (rule S6).

void StateFetch::on_chunk(ReplicaIndex from, const StateChunk& chunk) {
    if (failed_ || finished_ || !peers_.known(from) || peers_.dropped(from)) {
        return;
    }
    const RequestKey key{from, chunk.part, chunk.index};
    const auto found = chunk.checkpoint == target_.height ? outstanding_.find(key) : outstanding_.end();
    if (found == outstanding_.end()) {
        if (!take_late(key, chunk) && peers_.unsolicited(from)) {
            drop(from, "it sent too many unrequested chunks");
        }
        return;
    }
    if (!chunk.available) {
        peers_.refused(retire(found, from).ticket, now_ms_);
        return;
    }
    const std::string wrong = use(chunk, found->second);
    if (wrong.empty()) {
        counts_.bytes += chunk.content->size();
        peers_.answered(retire(found, std::nullopt).ticket, chunk.content->size(), now_ms_);
        return;
    }
    // This may be a late response to a timed-out request with the same index, which is not the peer's fault.
    if (take_late(key, chunk)) {
        return;
    }
    if (const auto excused = given_up_.find(key); excused != given_up_.end()) {
        if (--excused->second == 0) {
            given_up_.erase(excused);
        }
        (void)peers_.unsolicited(from);
        return;
    }
    drop(from, wrong);
}

bool StateFetch::take_late(const RequestKey& key, const StateChunk& chunk) {
    const auto found = chunk.checkpoint == target_.height ? late_.find(key) : late_.end();
    if (found == late_.end()) {
        return false;
    }
    const Outstanding request = std::move(late_.extract(found).mapped());
    if (!chunk.available) {
        peers_.has_no_checkpoint(key.peer, now_ms_);
        return false;
    }
    if (!use(chunk, request).empty()) {
        return false;
    }
    counts_.bytes += chunk.content->size();
    peers_.answered(request.ticket, chunk.content->size(), now_ms_);
    forget_supplied();
    return true;
}

// A request that timed out can get two responses, so items that have already arrived are skipped.
std::string StateFetch::use(const StateChunk& chunk, const Outstanding& request) {
    if (chunk.content == nullptr) {
        return "it sent a response without content";
    }
    switch (chunk.part) {
        case StatePart::subtree: return use_subtree(chunk);
        case StatePart::leaves: return use_leaves(chunk, request);
        case StatePart::records: return use_records(chunk, request);
    }
    return {};
}

std::string StateFetch::use_subtree(const StateChunk& chunk) {
    const auto digests = decode_subtree(*chunk.content);
    if (!digests || digests->size() != subtree_digests) {
        return "it sent malformed digests";
    }
    const bool was_known = tree_.knows(chunk.index);
    if (!tree_.take(chunk.index, *digests)) {
        return "it sent digests that do not match their parent in the Merkle tree";
    }
    if (was_known) {
        return {};
    }
    if (chunk.index == 0) {
        look_below_top();
    } else {
        cursors_.push_back(TargetTree::first_bucket_of(chunk.index));
    }
    return {};
}

std::string StateFetch::use_leaves(const StateChunk& chunk, const Outstanding& request) {
    auto groups = decode_buckets(chunk.index, request.count, *chunk.content);
    if (!groups) {
        return "it sent malformed leaves";
    }
    for (std::size_t i = 0; i < groups->size(); ++i) {
        const auto bucket = chunk.index + static_cast<Bucket>(i);
        if (bucket_digest((*groups)[i]) != tree_.digest_of(bucket)) {
            return "it sent leaves that do not match their bucket's digest";
        }
    }
    if (groups->size() < request.count && chunk.content->size() < state_answer_bytes_min) {
        return "it omitted requested buckets that would have fit in the response";
    }
    for (std::size_t i = 0; i < groups->size(); ++i) {
        const auto bucket = chunk.index + static_cast<Bucket>(i);
        if (bucket_states_[bucket] == BucketState::wanted && !failed_) {
            bucket_leaves_.add((*groups)[i].size(), 1);
            const auto kept = builder_.leaves(bucket);
            begin_gathering(bucket, std::move((*groups)[i]), kept ? *kept : std::vector<Leaf>());
        }
    }
    return {};
}

std::string StateFetch::use_records(const StateChunk& chunk, const Outstanding& request) {
    auto records = decode_records(*chunk.content);
    if (!records) {
        return "it sent malformed records";
    }
    if (records->empty() || records->size() > request.leaves.size()) {
        return "it sent the wrong number of records";
    }
    for (std::size_t i = 0; i < records->size(); ++i) {
        const StateRecord& record = (*records)[i];
        const Leaf& leaf = request.leaves[i];
        if (leaf_name(options_.salt, record.table, record.key) != leaf.name ||
            leaf_digest(record.table, record.key, record.content) != leaf.digest) {
            return "it sent a record that does not match its Merkle leaf";
        }
    }
    if (records->size() < request.leaves.size() && chunk.content->size() < state_answer_bytes_min) {
        return "it omitted requested records that would have fit in the response";
    }
    record_bytes_.add(chunk.content->size(), records->size());
    for (std::size_t i = 0; i < records->size(); ++i) {
        const Leaf& leaf = request.leaves[i];
        if (!is_missing(leaf)) {
            continue;
        }
        ++counts_.records_fetched;
        Gathering& into = gathering_.at(bucket_of(leaf.name));
        add(into, std::move((*records)[i]));
        into.missing.erase(leaf.name);
        complete_if_whole(bucket_of(leaf.name));
    }
    return {};
}

bool StateFetch::is_missing(const Leaf& leaf) const {
    const auto found = gathering_.find(bucket_of(leaf.name));
    return found != gathering_.end() && found->second.missing.contains(leaf.name);
}

void StateFetch::drop(ReplicaIndex peer, const std::string& why) {
    for (auto at = outstanding_.lower_bound({peer, StatePart{}, 0});
         at != outstanding_.end() && at->first.peer == peer;) {
        peers_.forgotten(retire(at++, peer).ticket);
    }
    drop_peer(peer, why);
}

}  // namespace loyal::kvstore
