// DiskCall marks a write or sync as pending for the lifetime of the object, so that another thread can report a disk
// that hangs. It takes no lock and leaves errno unchanged.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <vector>

namespace loyal {

class DiskCall {
 public:
    using Clock = std::chrono::steady_clock;
    enum class Target : std::uint8_t { audit_log, data, consensus_log };  // In increasing order of importance.
    struct Pending {
        Target target;
        Clock::time_point since;
    };

    // Of nested calls on one thread, only the outermost is recorded.
    explicit DiskCall(Target target = Target::data) noexcept {
        if (depth++ > 0) {
            return;
        }
        const Clock::rep value = (Clock::now().time_since_epoch().count() + 1) * targets + static_cast<int>(target);
        for (std::atomic<Clock::rep>& slot : slots) {
            if (Clock::rep unused = 0; slot.compare_exchange_strong(unused, value, std::memory_order_relaxed)) {
                slot_ = &slot;
                return;
            }
        }
    }
    ~DiskCall() {
        --depth;
        if (slot_ != nullptr) {
            slot_->store(0, std::memory_order_relaxed);
        }
    }
    DiskCall(const DiskCall&) = delete;
    DiskCall& operator=(const DiskCall&) = delete;

    // Returns the pending calls of all threads of this process.
    [[nodiscard]] static std::vector<Pending> pending() {
        std::vector<Pending> calls;
        for (const std::atomic<Clock::rep>& slot : slots) {
            if (const Clock::rep value = slot.load(std::memory_order_relaxed); value != 0) {
                calls.push_back(
                    {static_cast<Target>(value % targets), Clock::time_point(Clock::duration(value / targets))});
            }
        }
        return calls;
    }

 private:
    static constexpr Clock::rep targets = 3;
    // Each slot holds a call's start time and target, or 0. A replica has fewer threads than slots.
    static inline std::array<std::atomic<Clock::rep>, 16> slots{};
    static inline thread_local unsigned depth = 0;
    std::atomic<Clock::rep>* slot_ = nullptr;
};

// A call that has taken too long.
struct LongDiskCall {
    DiskCall::Target target = DiskCall::Target::data;
    std::uint64_t ms = 0;
    bool is_pending = true;
};

}  // namespace loyal
