// DiskWatchdog reports writes and syncs that take too long, without waiting for them to return. It has its
// own thread, so it also logs a call that blocks the event loop, the startup or the shutdown.
#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/disk_call.h"
#include "base/sync/condition_variable.h"

namespace loyal::replica {

// Returns a text such as "a write or sync of the consensus log has been pending for 7.2 s".
[[nodiscard]] std::string long_call_text(const LongDiskCall& call);

// The watchdog's logic, without a thread or a clock.
class LongDiskCalls {
 public:
    // Takes a sample of the pending calls. Call it several times per second.
    void look(const std::vector<DiskCall::Pending>& calls, DiskCall::Clock::time_point now);
    // Returns the most important long call that is pending, or else the last one that was in the last 10 s.
    [[nodiscard]] std::optional<LongDiskCall> worst() const { return worst_; }

 private:
    DiskCall::Clock::time_point looked_at_, awake_since_, found_at_;
    std::optional<LongDiskCall> worst_;
};

class DiskWatchdog {
 public:
    DiskWatchdog();
    ~DiskWatchdog();
    DiskWatchdog(const DiskWatchdog&) = delete;
    DiskWatchdog& operator=(const DiskWatchdog&) = delete;

    // See LongDiskCalls::worst(). May be called from any thread.
    [[nodiscard]] std::optional<LongDiskCall> worst() const;

 private:
    void run();

    mutable std::mutex mutex_;
    ConditionVariable stopped_;
    bool is_stopping_ = false;
    LongDiskCalls calls_;
    std::thread thread_;
};

}  // namespace loyal::replica
