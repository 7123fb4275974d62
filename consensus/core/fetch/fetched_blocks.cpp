#include "consensus/core/fetch/fetched_blocks.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"

namespace loyal::consensus {

// The first header that arrives for a height stays. Two certified headers can differ only if more than f replicas are
// Byzantine, and the core halts when it finds that the buffered headers do not form a chain.
void FetchedBlocks::add_certified(const ClusterContext& context, const Blocks& response, const Lookup& known) {
    const std::vector<Header>& headers = response.headers;
    for (std::size_t i = 0; i < headers.size(); ++i) {
        const Height height = headers[i].height;
        if (height <= committed_ || height > committed_.plus(heights_max)) {
            continue;
        }
        const bool is_last = i + 1 == headers.size();
        const crypto::Digest id = is_last ? header_id(context, headers[i]) : headers[i + 1].parent;
        Certified& entry = certified_.try_emplace(height, Certified{headers[i], id, nullptr, {}}).first->second;
        if (is_last && entry.id == id && !entry.certificate) {
            entry.certificate = response.commit;
        }
        if (const auto proposed = proposals_.find(height); proposed != proposals_.end()) {
            set_body(entry, proposed->second);
            drop_proposal(proposed);
        }
        if (entry.block == nullptr) {
            set_body(entry, known(entry.id));
        }
    }
    for (const BlockPtr& block : response.blocks) {
        if (const auto entry = certified_.find(block->header.height); entry != certified_.end()) {
            set_body(entry->second, block);
        }
    }
}

void FetchedBlocks::set_body(Certified& entry, BlockPtr block) {
    if (block == nullptr || entry.block != nullptr || block->id != entry.id) {
        return;
    }
    certified_bytes_ += block->body->size();
    entry.block = std::move(block);
    for (auto highest = certified_.rbegin(); certified_bytes_ > bytes_max; ++highest) {
        LOYAL_ASSERT(highest != certified_.rend(), "only buffered bodies may be counted");
        if (const BlockPtr dropped = std::exchange(highest->second.block, nullptr)) {
            certified_bytes_ -= dropped->body->size();
        }
    }
}

void FetchedBlocks::add_proposal(const BlockPtr& block, bool replaces) {
    const Height height = block->header.height;
    if (const auto entry = certified_.find(height); entry != certified_.end()) {
        return set_body(entry->second, block);
    }
    if (const auto other = proposals_.find(height); other != proposals_.end() && replaces) {
        drop_proposal(other);
    }
    if (height <= committed_ || !proposals_.emplace(height, block).second) {
        return;
    }
    proposal_bytes_ += block->body->size();
    while (proposal_bytes_ > bytes_max || proposals_.size() > heights_max) {
        drop_proposal(std::prev(proposals_.end()));
    }
}

void FetchedBlocks::drop_proposal(std::map<Height, BlockPtr>::iterator at) {
    LOYAL_ASSERT(proposal_bytes_ >= at->second->body->size(), "every buffered proposal must be counted");
    proposal_bytes_ -= at->second->body->size();
    proposals_.erase(at);
}

void FetchedBlocks::committed(Height height) {
    committed_ = std::max(committed_, height);
    while (!proposals_.empty() && proposals_.begin()->first <= committed_) {
        drop_proposal(proposals_.begin());
    }
    while (!certified_.empty() && certified_.begin()->first <= committed_) {
        const BlockPtr& block = certified_.begin()->second.block;
        certified_bytes_ -= block == nullptr ? 0 : block->body->size();
        certified_.erase(certified_.begin());
    }
    LOYAL_ASSERT((!certified_.empty() || certified_bytes_ == 0) && (!proposals_.empty() || proposal_bytes_ == 0),
                 "an empty buffer must count no bytes");
}

void FetchedBlocks::drop_proposals_above(Height base) {
    while (!proposals_.empty() && proposals_.rbegin()->first > base) {
        drop_proposal(std::prev(proposals_.end()));
    }
}

const FetchedBlocks::Certified* FetchedBlocks::certified(Height height) const {
    const auto found = certified_.find(height);
    return found == certified_.end() ? nullptr : &found->second;
}

BlockPtr FetchedBlocks::proposal(Height height) const {
    const auto found = proposals_.find(height);
    return found == proposals_.end() ? nullptr : found->second;
}

bool FetchedBlocks::within_bounds() const {
    return certified_.size() <= heights_max && proposals_.size() <= heights_max && certified_bytes_ <= bytes_max &&
           proposal_bytes_ <= bytes_max;
}

}  // namespace loyal::consensus
