#include "kvstore/format2/old_state.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/limits.h"

namespace loyal::kvstore {

OldState::OldState(const Checkpoints* checkpoints) : checkpoints_(checkpoints) {
    if (checkpoints_ != nullptr) {
        roots_ = checkpoints_->roots();
        std::ranges::reverse(roots_);
    }
}

std::vector<std::vector<crypto::Digest>> OldState::subtrees(std::uint32_t index) {
    std::vector<std::vector<crypto::Digest>> found;
    for (const StateRoot& root : roots_) {
        if (auto digests = checkpoints_->subtree(root.height, index)) {
            found.push_back(std::move(*digests));
        }
    }
    return found;
}

std::vector<std::vector<Leaf>> OldState::leaves(Bucket bucket) {
    std::vector<std::vector<Leaf>> found;
    for (const StateRoot& root : roots_) {
        if (auto leaves = checkpoints_->leaves(root.height, bucket)) {
            found.push_back(std::move(*leaves));
        }
    }
    return found;
}

std::vector<StateRecord> OldState::records(const std::vector<Leaf>& wanted) {
    std::vector<StateRecord> found;
    std::vector<Leaf> missing = wanted;
    for (const StateRoot& root : roots_) {
        if (missing.empty()) {
            break;
        }
        const auto leaves = checkpoints_->leaves(root.height, bucket_of(missing.front().name));
        if (!leaves) {
            continue;
        }
        std::vector<Leaf> here, elsewhere;
        for (const Leaf& leaf : missing) {
            (std::ranges::binary_search(*leaves, leaf) ? here : elsewhere).push_back(leaf);
        }
        std::vector<LeafName> names;
        std::ranges::transform(here, std::back_inserter(names), &Leaf::name);
        auto read = checkpoints_->records(root.height, names, limits::state_chunk_bytes_max);
        if (read && read->size() == names.size()) {
            std::ranges::move(*read, std::back_inserter(found));
            missing = std::move(elsewhere);
            continue;
        }
        for (const LeafName& name : names) {  // one by one, so that a corrupt record does not fail the others
            if (auto one = checkpoints_->records(root.height, {name}, limits::state_chunk_bytes_max); one) {
                std::ranges::move(*one, std::back_inserter(found));
            }
        }
    }
    return found;
}

}  // namespace loyal::kvstore
