#include "kvstore/format2/target_tree.h"

#include <algorithm>
#include <utility>

namespace loyal::kvstore {

using crypto::Digest;

void TargetTree::begin(const Digest& root) {
    root_ = root;
    earlier_.resize(digests_.size());
    for (std::size_t bucket = 0; bucket < digests_.size(); ++bucket) {
        if (subtree_known_[bucket / subtree_digests]) {
            earlier_[bucket] = digests_[bucket];
        }
    }
    digests_.assign(buckets, Digest{});
    const bool is_empty = root == Digest{};
    top_.clear();
    if (is_empty) {
        top_.resize(subtree_digests);
    }
    subtree_known_.assign(subtree_digests, is_empty);
}

bool TargetTree::take(std::uint32_t part, std::span<const Digest> digests) {
    if (digests.size() != subtree_digests || node_digest(digests) != (part == 0 ? root_ : top_.at(part - 1))) {
        return false;
    }
    if (part == 0) {
        top_.assign(digests.begin(), digests.end());
        for (std::size_t node = 0; node < subtree_digests; ++node) {
            subtree_known_[node] = subtree_known_[node] || top_[node] == Digest{};
        }
        return true;
    }
    const std::size_t node = part - 1;
    std::ranges::copy(digests, digests_.begin() + static_cast<std::ptrdiff_t>(node * subtree_digests));
    subtree_known_[node] = true;
    return true;
}

bool TargetTree::take_earlier(std::uint32_t part) {
    return part > 0 && !earlier_.empty() &&
           take(part, std::span<const Digest>(earlier_).subspan((part - 1) * subtree_digests, subtree_digests));
}

bool TargetTree::are_empty(Bucket first, Bucket end) const {
    return std::all_of(digests_.begin() + first, digests_.begin() + end,
                       [](const Digest& digest) { return digest == Digest{}; });
}

}  // namespace loyal::kvstore
