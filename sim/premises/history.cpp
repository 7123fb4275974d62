#include "sim/premises/history.h"

namespace loyal::sim::premises {

std::optional<BlockRef> ancestor(const Headers& headers, BlockRef block, Height height) {
    while (block.height > height) {
        const auto found = headers.find(block.id);
        if (found == headers.end() || found->second.height != block.height) {
            return std::nullopt;
        }
        block = {block.height.minus(1), found->second.parent};
    }
    return block.height == height ? std::optional(block) : std::nullopt;
}

bool has_fast_version(const Headers& headers, const BlockRef& block) {
    const auto found = headers.find(block.id);
    return found != headers.end() && found->second.feature_version >= consensus::feature_version_fast_commits;
}

const ReplicaInView& ReplicaInEpoch::in(View view) const {
    static const ReplicaInView nothing;
    const auto found = views.find(view);
    return found == views.end() ? nothing : found->second;
}

void History::check_entry(const Event& event, consensus::Epoch epoch) const {
    event.require("G7-entry", epoch.value == 0 || epochs.at(epoch.value - 1).has_ended);
}

}  // namespace loyal::sim::premises
