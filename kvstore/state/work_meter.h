// WorkMeter counts the work of one operation, or of one read served outside consensus, and interrupts its reads when
// its allowance is used up. Outcomes depend on the count, so it must be the same on every replica: a record costs the
// same whether it is buffered in memory or on disk. For the same reason, changing a cost requires a new cluster feature
// version (block_budget.h). The class is not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>

#include "base/result.h"

namespace loyal::kvstore {

// The costs of the steps of an operation, in work units. One unit is about the CPU time of visiting one small record in
// a scan.
namespace price {

inline constexpr std::uint64_t seek = 2;         // Work units for looking up a key or starting a scan.
inline constexpr std::uint64_t row = 1;          // Work units for each record that a scan visits.
inline constexpr std::uint64_t change = 6;       // Work units for writing a key and its history entry.
inline constexpr std::uint64_t signature = 200;  // Work units for verifying one signature.
// A worst-case estimate of the work units needed to change one key, excluding the per-byte cost of its value. It is
// used to check in advance that an operation on many keys fits in its work allowance.
inline constexpr std::uint64_t key_change = 12;
inline constexpr std::uint64_t bytes_per_unit = 4096;  // Reading this many bytes of records costs one work unit.
// Returning this many bytes in a query result costs one work unit.
inline constexpr std::uint64_t result_bytes_per_unit = 1024;
// Processing this many entries of a history record, a lock queue or the client list costs one work unit.
inline constexpr std::uint64_t entries_per_unit = 8;

}  // namespace price

struct Allowance {
    std::uint64_t units = 0;
    // True if this is the largest work allowance that the operation can get. An operation that exceeds it cannot
    // succeed on a retry either.
    bool is_full = false;
};

// Returns true if a read outside consensus must be given up. Blocks never use it, because it depends on timing.
using ReadCancel = std::function<bool()>;

class WorkMeter {
 public:
    // Starts a new count with the given allowance. A meter that was never started has no limit, which is the case in
    // blocks before cluster feature version 6.
    void start(Allowance allowance) {
        allowance_ = allowance;
        used_ = 0;
        interrupted_ = false;
    }
    // Makes check() call `cancel` at intervals, and fail with Errc::unavailable if it returns true. `cancel` may be
    // empty, and must outlive this object.
    void poll(const ReadCancel& cancel) {
        cancel_ = &cancel;
        next_poll_ = cancel ? poll_interval : UINT64_MAX;
    }
    void add(std::uint64_t units) { used_ += prepaid_ ? 0 : units; }

    [[nodiscard]] std::uint64_t used() const { return used_; }
    [[nodiscard]] bool is_limited() const { return allowance_.has_value(); }
    [[nodiscard]] std::uint64_t limit() const { return allowance_ ? allowance_->units : UINT64_MAX; }
    [[nodiscard]] bool has_full_allowance() const { return !allowance_ || allowance_->is_full; }
    [[nodiscard]] bool can_afford(std::uint64_t units) const { return used_ + units <= limit(); }
    [[nodiscard]] bool is_spent() const { return !can_afford(1); }
    // Returns true if a read was interrupted since start().
    [[nodiscard]] bool was_interrupted() const { return interrupted_; }

    // Checks the work allowance; call it before each step of a read. Within try_read(), it returns an error once the
    // allowance is used up, which aborts the read. Outside try_read(), it always succeeds.
    [[nodiscard]] Result<void> check() {
        if (used_ >= next_poll_) {
            next_poll_ = used_ + poll_interval;
            if ((*cancel_)()) {
                return fail(Errc::unavailable,
                            "the primary gave up this long read in order to serve writes; try another replica");
            }
        }
        if (!interruptible_ || !is_spent()) {
            return {};
        }
        interrupted_ = unwinding_ = true;
        return fail(Errc::internal, "the operation's work allowance is used up");
    }
    // Runs the function `read`, and aborts it if the work allowance runs out. Returns false if it was aborted. The
    // function must return Result<void> and must not change the state.
    template <class Read>
    [[nodiscard]] Result<bool> try_read(const Read& read) {
        const bool outer = std::exchange(interruptible_, !prepaid_);
        const Result<void> done = read();
        interruptible_ = outer;
        return std::exchange(unwinding_, false) ? Result<bool>(false) : done.transform([] { return true; });
    }
    // Runs the function `work` without metering or interrupting it. The caller must already have charged its cost.
    template <class Work>
    [[nodiscard]] auto run_prepaid(const Work& work) {
        prepaid_ = true;
        auto result = work();
        prepaid_ = false;
        return result;
    }

 private:
    static constexpr std::uint64_t poll_interval = 256;

    const ReadCancel* cancel_ = nullptr;
    std::uint64_t next_poll_ = UINT64_MAX;
    std::optional<Allowance> allowance_;
    std::uint64_t used_ = 0;
    bool interruptible_ = false;
    bool prepaid_ = false;
    bool interrupted_ = false;
    // True while a read is being aborted because its work allowance ran out, until try_read() handles the error.
    bool unwinding_ = false;
};

}  // namespace loyal::kvstore
