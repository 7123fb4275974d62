#include "client/backup/last_block.h"

#include <algorithm>
#include <map>

namespace loyal::backup {
namespace {

using consensus::BlockRef;
using consensus::Lock;

// Returns the blocks from `top` down to `height`, inclusive, or nullopt if one is missing.
std::optional<std::vector<BlockRef>> down_to(consensus::Height height, const BlockRef& top, const ParentOf& parent_of) {
    std::vector<BlockRef> blocks{top};
    while (blocks.back().height > height) {
        const auto parent = parent_of(blocks.back());
        if (!parent) {
            return std::nullopt;
        }
        blocks.push_back(*parent);
    }
    return blocks;
}

// A replica that fetched blocks may know a commit above all locks here. Locks on other branches are then stale.
Lock highest_lock(const Heads& heads, const ParentOf& parent_of) {
    const Lock commit = *std::ranges::max_element(heads.commits, [](const Lock& a, const Lock& b) {
        return std::pair(a.block.height, a.view) < std::pair(b.block.height, b.view);
    });
    Lock highest = commit;
    for (const Lock& lock : heads.locks) {
        if (lock.rank() > highest.rank()) {
            const auto chain = down_to(commit.block.height, lock.block, parent_of);
            highest = !chain || chain->back() == commit.block ? lock : highest;
        }
    }
    return highest;
}

}  // namespace

// A fast-committed block has the votes of all correct replicas, and so more than any other block at its height.
LastBlock last_block(const Heads& heads, const ParentOf& parent_of) {
    const Lock base = highest_lock(heads, parent_of);
    LastBlock last{base.block, base.block};
    std::vector<std::vector<BlockRef>> chains;  // Each extends `last.voted`; the highest block comes first.
    for (const consensus::Prepared& vote : heads.last_votes) {
        if (consensus::LockView(vote.view) >= base.view && vote.block.height > base.block.height) {
            auto chain = down_to(base.block.height, vote.block, parent_of);
            last.is_sure = last.is_sure && chain;
            if (chain) {
                chains.push_back(std::move(*chain));
            }
        }
    }
    while (true) {
        std::erase_if(chains, [&](const auto& chain) { return chain.size() < 2 || chain.back() != last.voted; });
        std::map<BlockRef, std::size_t> votes;
        for (std::vector<BlockRef>& chain : chains) {
            chain.pop_back();
            ++votes[chain.back()];
        }
        const auto most =
            std::ranges::max_element(votes, [](const auto& a, const auto& b) { return a.second < b.second; });
        if (most == votes.end() || most->second < heads.votes_needed) {
            return last;
        }
        last.voted = most->first;
    }
}

Result<void> check_uncertified_header(const consensus::Header& header, const consensus::Header& parent,
                                      std::uint64_t latest_ms) {
    const auto forged = [&header](const char* what) {
        return fail(Errc::unauthentic, "the uncertified block " + std::to_string(header.height.value) + " " + what +
                                           ". Use only data directories that you trust");
    };
    if (header.hlc < parent.hlc) {
        return forged("has an earlier time than its parent");
    }
    if (header.hlc.wall_ms() > latest_ms) {
        return forged("has a time in the future, unless this machine's clock is wrong");
    }
    if (header.feature_version < parent.feature_version || header.feature_version > consensus::feature_version_newest) {
        return forged("has a feature version that cannot follow its parent's");
    }
    return {};
}

}  // namespace loyal::backup
