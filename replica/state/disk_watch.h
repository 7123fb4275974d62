// DiskWatch decides from the disk usage which writes to refuse and which alarms to raise:
// - When free space drops below a threshold, the disk reserve, only writes that need no additional space are accepted,
//   such as deletes (kvstore::takes_no_room).
// - When only an eighth of the reserve is left, all new writes are refused, so that those in progress can finish.
// - Persistently failing writes also count as a full disk, because a user quota or the file system's metadata can be
//   exhausted while free bytes remain.
//
// To avoid flapping, an alarm clears only when usage is back within its limit by a margin of one eighth.
// Single-threaded, without I/O.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/limits.h"
#include "consensus/types.h"
#include "kvstore/log/consensus_log.h"

namespace loyal::replica {

struct DiskUse {
    std::uint64_t free_bytes = 0;
    // Disk space that the replica holds in a preallocated file, and can release when the disk is full (disk_reserve.h).
    std::uint64_t held_bytes = 0;
    std::uint64_t total_bytes = 0;  // Total size of the file system.
    std::uint64_t log_bytes = 0;
    // Disk space used by the key-value state, including any second copy that a state transfer is building.
    std::uint64_t kv_bytes = 0;
    // Disk space used by the largest copy of the key-value state. There are two copies during a state transfer, and the
    // state quota applies to each separately.
    std::uint64_t kv_largest_bytes = 0;
    std::vector<consensus::BlockRef> log_damaged = {};  // Committed blocks that cannot be read from the local log.
    kvstore::LogRepairs log_repairs = {};
    // True if a write has been failing for a while for lack of disk space. This can happen even when the file system
    // reports free bytes.
    bool finds_none = false;
    // True if the executor can keep executing blocks in memory while a full disk prevents it from flushing the state.
    // This matters because one of those blocks may be a compaction that frees space.
    bool executes_on = false;
    std::uint64_t kv_used_bytes = 0;  // The part of `kv_bytes` that a defragmentation would not return.
    std::uint64_t map_bytes = limits::lmdb_map_bytes;  // The size that each copy of the state cannot exceed.
};

struct DiskLimits {
    std::uint64_t log_quota_bytes = 0;
    std::uint64_t state_quota_bytes = 0;
};

// Returns the state quota for a memory map of this size. The rest of the map is for deletes and compaction, and for the
// writes that are still in the overlay when the quota is reached.
[[nodiscard]] constexpr std::uint64_t state_quota_of(std::uint64_t map_bytes) {
    return map_bytes - std::max<std::uint64_t>(map_bytes / 8, 4 * limits::overlay_bytes_max);
}
// Returns the disk reserve for a file system of this size. The reserve is a threshold: when less space is available,
// the replica refuses writes. Space that the replica has preallocated counts as available.
[[nodiscard]] std::uint64_t disk_reserve_of(std::uint64_t total_bytes);
// Returns true if disk space is so low that the replica should return the unused pages of its state database file to
// the file system.
[[nodiscard]] bool should_release_disk_space(const DiskUse& use);
// Returns how many bytes evicting the checkpoints must free to be worth their loss, or nullopt if neither the disk nor
// the state quota is nearly full, so nothing should be evicted.
[[nodiscard]] std::optional<std::uint64_t> worth_evicting(const DiskUse& use);
// Returns true if the disk could fill up within a second.
[[nodiscard]] bool may_fill_soon(const DiskUse& use);

class DiskWatch {
 public:
    struct Alarm {
        std::string_view name, text;
        bool raised = false;
    };

    explicit DiskWatch(DiskLimits limits) : limits_(limits) {}

    void look(const DiskUse& use);
    [[nodiscard]] bool refuses_writes() const;
    // Returns true if the state file should use as little space as possible, because the disk or the state quota is
    // full.
    [[nodiscard]] bool should_save_disk_space() const { return alarms_[0].raised || alarms_[2].raised; }
    // Returns true if space is so low that even deletes and compaction are refused.
    [[nodiscard]] bool refuses_deletes() const { return exhausted_; }
    [[nodiscard]] const std::array<Alarm, 3>& alarms() const { return alarms_; }

 private:
    DiskLimits limits_;
    bool exhausted_ = false;
    std::array<Alarm, 3> alarms_ = {{
        // The text of this alarm is filled in by look(), because it depends on why the disk counts as full.
        {"disk_full", {}},
        {"log_quota", "the consensus log exceeds log_quota_bytes, so writes are refused until it is truncated"},
        {"state_quota", "the state has reached its maximum size, so writes are refused until keys are deleted"},
    }};
};

}  // namespace loyal::replica
