// Erases truncated blocks from the disk. Truncation alone only forgets them: their bytes stay in the segment files
// until those are recycled and overwritten.
#include "base/assert.h"
#include "kvstore/log/consensus_log.h"

namespace loyal::kvstore {

void ConsensusLog::erase_up_to(consensus::Height height) {
    const std::shared_lock guard(mutex_);
    if (height.value > erasable_.load() && index_.base().height >= height && !index_.has_block_up_to(height)) {
        erasable_ = height.value;
    }
}

Result<void> ConsensusLog::erase_step() {
    // Blocks with corrupt headers are not in the index, so the truncation must have finished too.
    if (erasable_.load() <= erased_.load() || (!erase_pass_ && truncating_.load())) {
        return {};
    }
    const consensus::Height height = erase_pass_.value_or(consensus::Height(erasable_.load()));
    LOYAL_ASSERT(height.value > erased_.load() && height.value <= erasable_.load(),
                 "a pass must erase blocks that are truncated and not yet erased");
    const std::lock_guard at_rest(commit_mutex_);
    const auto has_more = records_->clear_deleted(!erase_pass_);
    if (!has_more) {
        return has_more.error().code == Errc::disk_full ? Result<void>() : tl::unexpected(has_more.error());
    }
    erase_pass_ = *has_more ? std::optional(height) : std::nullopt;
    if (!*has_more) {
        erased_ = height.value;
    }
    return {};
}

}  // namespace loyal::kvstore
