// Injects disk faults in experiments (the `disk` faults of faults/fault.h). FaultyStore wraps a kvstore::Store, and
// FaultyLogRecords (faulty_log_records.h) wraps a kvstore::LogRecords. The faults are:
// - slow: every sync takes longer by the given time.
// - fail-sync: the next sync fails like fsync(2) with EIO, and the process exits with the code `io`.
// - full: only the disk reserve (limits::disk_reserve_bytes) is left. The replica immediately refuses client writes,
//   and a commit that exceeds the reserve fails with ENOSPC.
//
// Reads are not affected. All stores of a replica share one DiskFaults, whose setters may be called from any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>

#include "base/limits.h"
#include "faults/fault.h"
#include "kvstore/store/store.h"

namespace loyal::replica {

class DiskFaults {
 public:
    // Activates an injected disk fault. The bit-flipping fault (`rot`) is ignored here, because bit_rot.h implements
    // it.
    void set(const faults::Disk& fault);
    void mend();
    // Returns the active faults as text, for example "disk slow=20ms full", or an empty string if there are none.
    [[nodiscard]] std::string in_force() const;

    [[nodiscard]] std::uint64_t slow_ms() const { return slow_ms_.load(std::memory_order_relaxed); }
    [[nodiscard]] bool sync_fails() const { return sync_fails_.load(std::memory_order_relaxed); }
    [[nodiscard]] bool full() const { return full_.load(std::memory_order_relaxed) != 0; }
    // Returns the sequence number of the current injection of the full-disk fault, or 0 if that fault is not active.
    // Despite the name, it is not a time. A store detects that the fault was injected again by seeing this number
    // change.
    [[nodiscard]] std::uint64_t full_since() const { return full_.load(std::memory_order_relaxed); }

 private:
    std::atomic<std::uint64_t> slow_ms_{0};
    std::atomic<bool> sync_fails_{false};
    std::atomic<std::uint64_t> full_{0};
    std::atomic<std::uint64_t> times_full_{0};
};

// Applies the injected faults to one writer. Each method is called before the real operation, and may delay it or
// return an error in its place.
class FaultyCommits {
 public:
    FaultyCommits(std::shared_ptr<const DiskFaults> faults, std::uint64_t reserve_bytes)
        : faults_(std::move(faults)), reserve_bytes_(reserve_bytes) {}

    [[nodiscard]] Result<void> before_sync() const;
    // Simulates a full disk. After that fault is injected, the store may still grow by `reserve_bytes_`. Beyond that,
    // this call fails with Errc::disk_full. `used_bytes` is the store's current size.
    [[nodiscard]] Result<void> before_commit(std::uint64_t used_bytes);

 private:
    std::shared_ptr<const DiskFaults> faults_;
    std::uint64_t reserve_bytes_;
    // Sequence number of the last injection of the full-disk fault that this writer has seen. It is used to detect when
    // the fault is injected again.
    std::uint64_t full_seen_ = 0;
    std::uint64_t used_then_ = 0;  // Size of the store in bytes at the time when the full-disk fault was injected.
};

class FaultyStore final : public kvstore::Store {
 public:
    FaultyStore(std::unique_ptr<kvstore::Store> store, std::shared_ptr<const DiskFaults> faults,
                std::uint64_t reserve_bytes = limits::disk_reserve_bytes)
        : store_(std::move(store)), commits_(std::move(faults), reserve_bytes) {}

    [[nodiscard]] Result<std::unique_ptr<kvstore::ReadTxn>> begin_read() override { return store_->begin_read(); }
    [[nodiscard]] Result<std::unique_ptr<kvstore::WriteTxn>> begin_write() override;
    [[nodiscard]] Result<void> sync() override;
    [[nodiscard]] std::uint64_t used_bytes() const override { return store_->used_bytes(); }
    [[nodiscard]] std::uint64_t written_bytes() const override { return store_->written_bytes(); }
    [[nodiscard]] Result<std::uint64_t> give_back_room() override { return store_->give_back_room(); }
    [[nodiscard]] Result<bool> clear_unused_space(bool is_first) override {
        return store_->clear_unused_space(is_first);
    }

 private:
    friend class FaultyWrite;
    [[nodiscard]] Result<void> before_commit(kvstore::Durability durability);

    std::unique_ptr<kvstore::Store> store_;
    // Applies the injected disk faults to this store's commits. Only the writing thread uses it.
    FaultyCommits commits_;
};

}  // namespace loyal::replica
