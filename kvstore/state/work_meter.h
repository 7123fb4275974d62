// WorkMeter counts the work of one operation or one unordered read, and interrupts its reads when its allowance is
// spent. Outcomes depend on the count, so only logical work is counted: the count is the same whether a record is in
// the overlay or in the store. The prices are part of the execution rules (block_budget.h). One thread.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "base/result.h"

namespace loyal::kvstore {

// One unit is about the CPU time of visiting one small record in a scan.
namespace price {

inline constexpr std::uint64_t seek = 2;               // looking up a key, or starting a scan
inline constexpr std::uint64_t row = 1;                // each record that a scan visits
inline constexpr std::uint64_t change = 6;             // writing a key and its history
inline constexpr std::uint64_t signature = 200;        // verifying one
inline constexpr std::uint64_t key_change = 12;        // the most for changing one key, without the bytes of its value
inline constexpr std::uint64_t bytes_per_unit = 4096;  // of records that are read
inline constexpr std::uint64_t result_bytes_per_unit = 1024;  // of the answer to a query
inline constexpr std::uint64_t entries_per_unit = 8;          // of history records, lock queues and the client list

}  // namespace price

struct Allowance {
    std::uint64_t units = 0;
    bool is_full = false;  // no operation gets more, so a retry of one that exceeds it cannot succeed
};

class WorkMeter {
 public:
    // Starts a new count. A meter that was never started has no limit, as in blocks of older execution rules.
    void start(Allowance allowance) {
        allowance_ = allowance;
        used_ = 0;
        interrupted_ = false;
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

    // Called before each step of a read. Fails only inside try_read(), which handles the error.
    [[nodiscard]] Result<void> check() {
        if (!interruptible_ || !is_spent()) {
            return {};
        }
        interrupted_ = unwinding_ = true;
        return fail(Errc::internal, "the work allowance is spent");
    }
    // Runs `read`, which returns Result<void> and must not change the state. Returns false if it was interrupted.
    template <class Read>
    [[nodiscard]] Result<bool> try_read(const Read& read) {
        const bool outer = std::exchange(interruptible_, !prepaid_);
        const Result<void> done = read();
        interruptible_ = outer;
        return std::exchange(unwinding_, false) ? Result<bool>(false) : done.map([] { return true; });
    }
    // Runs `work`, whose price the caller has already added. It is neither counted nor interrupted.
    template <class Work>
    [[nodiscard]] auto run_prepaid(const Work& work) {
        prepaid_ = true;
        auto result = work();
        prepaid_ = false;
        return result;
    }

 private:
    std::optional<Allowance> allowance_;
    std::uint64_t used_ = 0;
    bool interruptible_ = false;
    bool prepaid_ = false;
    bool interrupted_ = false;
    bool unwinding_ = false;  // the error of check() is on its way to try_read()
};

}  // namespace loyal::kvstore
