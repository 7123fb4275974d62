// DiskWatch: from how full the disk is to what is refused, and what the operator is told. A limit that was crossed is
// crossed until an eighth below it is free again. What a full disk keeps is for what frees room
// (kvstore::takes_no_room); its last eighth is for what is under way. A user's quota, or the metadata of the file
// system, can be full while there are free bytes: then what fails tells. Pure; single-threaded.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <vector>

#include "consensus/types.h"
#include "kvstore/log/consensus_log.h"

namespace loyal::replica {

struct DiskUse {
    std::uint64_t free_bytes = 0;
    std::uint64_t held_bytes = 0;   // by the replica itself, to be given up (disk_reserve.h)
    std::uint64_t total_bytes = 0;  // of the file system
    std::uint64_t log_bytes = 0;
    std::uint64_t kv_bytes = 0;          // of the state: allocated, all generations
    std::uint64_t kv_largest_bytes = 0;  // of the largest generation: each has a file, and a quota, of its own
    std::vector<consensus::BlockRef> log_damaged = {};  // committed blocks of the own log that cannot be read
    kvstore::LogRepairs log_repairs = {};
    bool finds_none = false;   // somebody has waited for room for long, whatever the file system says of its free bytes
    bool executes_on = false;  // it is the state alone that waits, and a compaction may be what it waits for
};

struct DiskLimits {
    std::uint64_t log_quota_bytes = 0;
    std::uint64_t state_quota_bytes = 0;
};

// Below so much room, free or held, writes are refused.
[[nodiscard]] std::uint64_t disk_reserve_of(std::uint64_t total_bytes);
// What is freed inside the state's file should go back to the file system.
[[nodiscard]] bool wants_room(const DiskUse& use);
// It could be full within a second.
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
    // The state's file is to take as little as it can.
    [[nodiscard]] bool spares_room() const { return alarms_[0].raised || alarms_[2].raised; }
    // Even what frees room.
    [[nodiscard]] bool refuses_deletes() const { return exhausted_; }
    [[nodiscard]] const std::array<Alarm, 3>& alarms() const { return alarms_; }

 private:
    DiskLimits limits_;
    bool exhausted_ = false;
    std::array<Alarm, 3> alarms_ = {{
        {"disk_full", {}},  // as it is full
        {"log_quota",
         "the consensus log is larger than log_quota_bytes: writes are refused until old records are dropped"},
        {"state_quota", "the state fills its file: writes are refused until keys are deleted"},
    }};
};

}  // namespace loyal::replica
