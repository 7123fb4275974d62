// VoteSet stores the votes that this replica has received. For each voter it keeps only the two highest views in which
// that voter has voted, and only the latest vote of each view. This bounds the memory that peers can use
// (docs/internals/protocol/model.md). One vote per view is enough, because a vote for a block also counts for all of
// that block's ancestors.
#pragma once

#include <algorithm>
#include <optional>
#include <vector>

#include "consensus/core/member_index.h"
#include "consensus/messages.h"

namespace loyal::consensus {

// Pointers to votes inside a VoteSet. Any change to the set invalidates them.
using VoteRefs = std::vector<const Vote*>;

class VoteSet {
 public:
    static constexpr std::size_t views_kept = 2;

    explicit VoteSet(const MemberSet& members) : votes_(members), proven_(members) {}

    // Stores a vote, unless a newer vote by the same replica is already stored for that view. Here and in the functions
    // below, `voter` must be the replica named in the vote.
    void add(MemberIndex voter, const Vote& vote);
    // Removes a vote whose signature turned out to be invalid.
    void drop(MemberIndex voter, const Vote& vote);
    // Records that the vote's signature has been verified, so that it is not verified again (protocol rule N9). This is
    // remembered only for the two most recently verified votes of each voter.
    void prove(MemberIndex voter, const Vote& vote);
    [[nodiscard]] bool is_proven(MemberIndex voter, const Vote& vote) const;
    [[nodiscard]] VoteRefs of(View view) const;
    // Returns the number of votes in `view` that satisfy the predicate `is`.
    template <class Is>
    [[nodiscard]] std::size_t count(View view, const Is& is) const {
        std::size_t found = 0;
        for (const std::vector<Vote>& kept : votes_) {
            for (const Vote& vote : kept) {
                found += vote.view == view && is(vote) ? 1 : 0;
            }
        }
        return found;
    }
    // Returns the views that have a vote that satisfies the predicate `is`, in ascending order.
    template <class Is>
    [[nodiscard]] std::vector<View> views_of(const Is& is) const {
        std::vector<View> found;
        for (const std::vector<Vote>& kept : votes_) {
            for (const Vote& vote : kept) {
                if (is(vote) && !std::ranges::contains(found, vote.view)) {
                    found.push_back(vote.view);
                }
            }
        }
        std::ranges::sort(found);
        return found;
    }
    [[nodiscard]] const std::vector<Vote>& of(MemberIndex voter) const { return votes_[voter]; }
    [[nodiscard]] const Vote* of(View view, MemberIndex voter) const;  // Returns null if there is no such vote.
    [[nodiscard]] VoteRefs of_all_views() const;
    [[nodiscard]] std::vector<Vote> all() const;
    [[nodiscard]] std::optional<Vote> latest(MemberIndex voter) const;

 private:
    PerMember<std::vector<Vote>> votes_;  // Each voter's latest votes, highest view first.
    // For each replica, its most recent votes whose signatures have been verified. At most two are kept per replica.
    PerMember<std::vector<Vote>> proven_;
};

}  // namespace loyal::consensus
