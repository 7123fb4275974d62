#include "replica/operations/disk_watchdog.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <utility>

#include "base/thread_name.h"

namespace loyal::replica {

std::string long_call_text(const LongDiskCall& call) {
    const char* target = call.target == DiskCall::Target::consensus_log ? "of the consensus log"
                         : call.target == DiskCall::Target::audit_log   ? "of the audit log"
                                                                        : "in the data directory";
    return fmt::format("a write or sync {} {} {:.1f} s", target, call.is_pending ? "has been pending for" : "took over",
                       static_cast<double>(call.ms) / 1'000);
}

void LongDiskCalls::look(const std::vector<DiskCall::Pending>& calls, DiskCall::Clock::time_point now) {
    constexpr std::chrono::seconds long_call{1}, remembered_for{10};
    constexpr std::chrono::seconds long_bulk_call{5};  // A healthy disk can need seconds to sync a large file.
    if (now - std::exchange(looked_at_, now) >= long_call) {
        awake_since_ = now;  // The whole process was paused, which is not the disk's fault.
    }
    std::optional<LongDiskCall> found;
    for (const DiskCall::Pending& call : calls) {
        const auto age = std::chrono::floor<std::chrono::milliseconds>(now - std::max(call.since, awake_since_));
        const auto ms = static_cast<std::uint64_t>(age.count());
        const auto limit = call.target == DiskCall::Target::consensus_log ? long_call : long_bulk_call;
        if (age >= limit && (!found || std::pair(call.target, ms) > std::pair(found->target, found->ms))) {
            found = LongDiskCall{call.target, ms, true};
        }
    }
    if (found) {
        worst_ = found;
        found_at_ = now;
    } else if (now - found_at_ >= remembered_for) {
        worst_.reset();
    } else if (worst_) {
        worst_->is_pending = false;
    }
}

DiskWatchdog::DiskWatchdog() : thread_([this] { run(); }) {}

DiskWatchdog::~DiskWatchdog() {
    {
        const std::lock_guard lock(mutex_);
        is_stopping_ = true;
    }
    stopped_.notify_one();
    thread_.join();
}

std::optional<LongDiskCall> DiskWatchdog::worst() const {
    const std::lock_guard lock(mutex_);
    return calls_.worst();
}

void DiskWatchdog::run() {
    constexpr std::chrono::milliseconds sample_interval{250};
    constexpr std::chrono::seconds log_interval{10};
    name_this_thread("disk watchdog");
    DiskCall::Clock::time_point next_line;
    std::unique_lock lock(mutex_);
    while (!stopped_.wait_for(lock, sample_interval, [this] { return is_stopping_; })) {
        const auto now = DiskCall::Clock::now();
        calls_.look(DiskCall::pending(), now);
        if (const auto call = calls_.worst(); call && call->is_pending && now >= next_line) {
            next_line = now + log_interval;
            spdlog::warn("event=slow_disk text=\"{}: check the disk or volume\"", long_call_text(*call));
        }
    }
}

}  // namespace loyal::replica
