#include "consensus/core/vote_set.h"

#include <algorithm>
#include <tuple>

#include "base/assert.h"

namespace loyal::consensus {

void VoteSet::add(MemberIndex voter, const Vote& vote) {
    LOYAL_ASSERT(vote.voter == ReplicaIndex(voter), "a vote must be counted for its own voter");
    std::vector<Vote>& kept = votes_[voter];
    const auto same = std::ranges::find(kept, vote.view, &Vote::view);
    if (same != kept.end()) {
        if (std::tie(vote.prep.height, vote.com.height) >= std::tie(same->prep.height, same->com.height)) {
            *same = vote;
        }
        return;
    }
    kept.push_back(vote);
    std::ranges::sort(kept, std::greater<>(), &Vote::view);
    if (kept.size() > views_kept) {
        kept.pop_back();
    }
}

void VoteSet::drop(MemberIndex voter, const Vote& vote) {
    std::erase(votes_[voter], vote);
}

void VoteSet::prove(MemberIndex voter, const Vote& vote) {
    LOYAL_ASSERT(vote.voter == ReplicaIndex(voter), "a verified vote must be recorded for its own voter");
    if (is_proven(voter, vote)) {
        return;
    }
    std::vector<Vote>& known = proven_[voter];
    known.insert(known.begin(), vote);
    known.resize(std::min(known.size(), views_kept));
}

bool VoteSet::is_proven(MemberIndex voter, const Vote& vote) const {
    const std::vector<Vote>& known = proven_[voter];
    return std::ranges::contains(known, vote);
}

const Vote* VoteSet::of(View view, MemberIndex voter) const {
    const std::vector<Vote>& kept = of(voter);
    const auto found = std::ranges::find(kept, view, &Vote::view);
    return found == kept.end() ? nullptr : &*found;
}

VoteRefs VoteSet::of(View view) const {
    VoteRefs found;
    found.reserve(votes_.size());
    for (const auto& kept : votes_) {
        for (const Vote& vote : kept) {
            if (vote.view == view) {
                found.push_back(&vote);
            }
        }
    }
    return found;
}

VoteRefs VoteSet::of_all_views() const {
    VoteRefs found;
    for (const auto& kept : votes_) {
        for (const Vote& vote : kept) {
            found.push_back(&vote);
        }
    }
    return found;
}

std::vector<Vote> VoteSet::all() const {
    std::vector<Vote> found;
    for (const auto& kept : votes_) {
        found.insert(found.end(), kept.begin(), kept.end());
    }
    return found;
}

std::optional<Vote> VoteSet::latest(MemberIndex voter) const {
    const auto& kept = votes_[voter];
    return kept.empty() ? std::nullopt : std::optional(kept.front());
}

}  // namespace loyal::consensus
