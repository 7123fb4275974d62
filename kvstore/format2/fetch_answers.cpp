// Handles peers' responses during a state transfer. Each response is verified against its parent digest in the Merkle
// tree before any of it is used (rule S6).
#include <algorithm>
#include <functional>
#include <iterator>
#include <set>
#include <tuple>

#include "base/assert.h"
#include "base/limits.h"
#include "kvstore/format2/linked_parts.h"
#include "kvstore/format2/state_fetch.h"
#include "kvstore/transfer/serve_state.h"

namespace loyal::kvstore {

using consensus::ReplicaId;
using consensus::StateChunk;
using consensus::StatePart;

void StateFetch::on_chunk(ReplicaId from, const StateChunk& chunk) {
    if (failed_ || finished_ || !peers_.known(from) || peers_.dropped(from)) {
        return;
    }
    const RequestKey key{from, chunk.part, chunk.index};
    const auto found = chunk.checkpoint == target_.height ? outstanding_.find(key) : outstanding_.end();
    if (found == outstanding_.end()) {
        if (!take_late(key, chunk) && peers_.unasked(from)) {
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
        (void)peers_.unasked(from);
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

void StateFetch::drop(ReplicaId peer, const std::string& why) {
    for (auto at = outstanding_.lower_bound({peer, StatePart{}, 0});
         at != outstanding_.end() && at->first.peer == peer;) {
        peers_.forgotten(retire(at++, peer).ticket);
    }
    drop_peer(peer, why);
}

}  // namespace loyal::kvstore
