#include "replica/state/disk_watch.h"

#include <algorithm>

#include "base/limits.h"

namespace loyal::replica {

namespace {

// The two texts of the disk_full alarm. `takes_nothing` is used when disk writes keep failing for lack of space
// (DiskUse::finds_none).
constexpr std::string_view nearly_full =
    "the data directory's disk is nearly full, so writes are refused until space is freed";
constexpr std::string_view takes_nothing =
    "the data directory's disk or disk quota is full, so this replica's disk writes are blocked";

bool exceeds(std::uint64_t used, std::uint64_t limit, bool already) {
    return used > (already ? limit - limit / 8 : limit);
}

}  // namespace

// On a small disk, the reserve is an eighth of the disk's size.
std::uint64_t disk_reserve_of(std::uint64_t total_bytes) {
    return std::min(limits::disk_reserve_bytes, total_bytes / 8);
}

// `/ 7 * 6` is six sevenths of the state quota: three quarters of a large map, whose quota is seven eighths of it.
bool should_release_disk_space(const DiskUse& use) {
    return use.free_bytes < 2 * disk_reserve_of(use.total_bytes) ||
           use.kv_largest_bytes > state_quota_of(use.map_bytes) / 7 * 6;
}

// Returns the minimum number of bytes that evicting the checkpoints must free:
// - 0 (any gain will do) if disk writes keep failing for lack of space.
// - If the disk or the state quota is nearly full, an eighth of the reserve, which is the margin that clears the
// disk_full alarm, or an eighth of the available space if that is less.
// - Otherwise nullopt: do not evict.
std::optional<std::uint64_t> worth_evicting(const DiskUse& use) {
    const std::uint64_t reserve = disk_reserve_of(use.total_bytes);
    const std::uint64_t available_bytes = use.free_bytes + use.held_bytes;
    if (use.finds_none) {
        return 0;
    }
    const bool is_full =
        available_bytes < reserve + reserve / 8 || use.kv_largest_bytes > state_quota_of(use.map_bytes) / 7 * 6;
    return is_full ? std::optional(std::min(reserve / 8, available_bytes / 8)) : std::nullopt;
}

bool may_fill_soon(const DiskUse& use) {
    return use.free_bytes < 8 * disk_reserve_of(use.total_bytes) || should_release_disk_space(use);
}

void DiskWatch::look(const DiskUse& use) {
    auto& [full, log, state] = alarms_;
    const std::uint64_t reserve = disk_reserve_of(use.total_bytes);
    const std::uint64_t available_bytes = use.free_bytes + use.held_bytes;
    // Failing disk writes (`finds_none`) stop deletes and compaction only if the executor cannot continue in memory
    // (`executes_on`), because executing those may free space.
    exhausted_ = (use.finds_none && !use.executes_on) || available_bytes < reserve / 8 * (exhausted_ ? 2 : 1);
    full.raised = use.finds_none || available_bytes < reserve + (full.raised ? reserve / 8 : 0);
    full.text = use.finds_none ? takes_nothing : nearly_full;
    log.raised = exceeds(use.log_bytes, limits_.log_quota_bytes, log.raised);
    state.raised = exceeds(use.kv_largest_bytes, limits_.state_quota_bytes, state.raised);
}

bool DiskWatch::refuses_writes() const {
    return std::ranges::any_of(alarms_, &Alarm::raised);
}

}  // namespace loyal::replica
