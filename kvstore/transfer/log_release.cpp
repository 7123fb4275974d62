#include "kvstore/transfer/log_release.h"

namespace loyal::kvstore {

consensus::Height LogRelease::below(consensus::Height durable, bool has_disk_space, std::uint64_t now_ms) {
    if (durable < stable_) {
        return released_;
    }
    consensus::Height height = stable_;
    for (auto each = requests_.begin(); each != requests_.end();) {
        const PeerRequest& request = each->second;
        if (request.at_ms + kept_ms < now_ms || request.checkpoint.plus(kept_blocks) < stable_) {
            each = requests_.erase(each);
            continue;
        }
        height = has_disk_space ? std::min(height, request.checkpoint) : height;
        ++each;
    }
    released_ = std::max(released_, height);
    return released_;
}

}  // namespace loyal::kvstore
