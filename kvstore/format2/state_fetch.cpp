#include "kvstore/format2/state_fetch.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <span>
#include <tuple>

#include "base/assert.h"
#include "base/limits.h"

namespace loyal::kvstore {

using consensus::LeafName;
using consensus::ReplicaId;
using crypto::Digest;

namespace {

// Limits on the buckets whose leaves are not requested yet, and on those whose records are incomplete.
constexpr std::size_t wanted_buckets_max = 4'096, gathering_max = 16'384;
// The number of samples that a mean keeps when the target changes.
constexpr double mean_weight_kept = 16;

// In strictly ascending order, of that bucket, and not none.
bool is_of(Bucket bucket, const std::vector<Leaf>& leaves) {
    const auto falls = [](const Leaf& a, const Leaf& b) { return a.name >= b.name; };
    return !leaves.empty() && std::adjacent_find(leaves.begin(), leaves.end(), falls) == leaves.end() &&
           bucket_of(leaves.front().name) == bucket && bucket_of(leaves.back().name) == bucket;
}

}  // namespace

StateFetch::StateFetch(const FetchOptions& options, const StateRoot& target, StateBuilder& builder, LocalState& local)
    : StateFetcher(options, target), builder_(builder), local_(local) {
    begin();
}

// ---- Its driver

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
    return result;
}

// ---- Targets

void StateFetch::begin() {
    for (const auto& [key, request] : outstanding_) {
        peers_.forgotten(request.ticket);
    }
    outstanding_.clear();
    subtrees_asked_ = buckets_asked_ = 0;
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
        return std::any_of(known.begin(), known.end(), [&](const auto& digests) { return tree_.take(part, digests); });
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
        return !failed_;  // what came meanwhile is looked at first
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

// Bounded by what is gathered, and by what is wanted and not yet asked for.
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
    std::set_difference(into.leaves.begin(), into.leaves.end(), kept.begin(), kept.end(), std::back_inserter(missing));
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

}  // namespace loyal::kvstore
