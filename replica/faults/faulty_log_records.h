// FaultyLogRecords wraps the storage of the consensus log to inject disk faults in experiments (see faulty_store.h).
#pragma once

#include <memory>
#include <utility>

#include "kvstore/log/log_records.h"
#include "replica/faults/faulty_store.h"

namespace loyal::replica {

class FaultyLogRecords final : public kvstore::LogRecords {
 public:
    FaultyLogRecords(std::unique_ptr<kvstore::LogRecords> records, std::shared_ptr<const DiskFaults> faults,
                     std::uint64_t reserve_bytes = limits::disk_reserve_bytes)
        : records_(std::move(records)), commits_(std::move(faults), reserve_bytes) {}

    [[nodiscard]] Result<std::unique_ptr<const View>> look() const override { return records_->look(); }
    [[nodiscard]] Result<void> write(const Compose& compose) override {
        TRY(commits_.before_commit(records_->used_bytes()));
        TRY(commits_.before_sync());
        return records_->write(compose);
    }
    [[nodiscard]] Result<void> prepare() override { return records_->prepare(); }
    [[nodiscard]] Result<bool> clear_deleted(bool is_first) override { return records_->clear_deleted(is_first); }
    [[nodiscard]] std::uint64_t used_bytes() const override { return records_->used_bytes(); }

 private:
    std::unique_ptr<kvstore::LogRecords> records_;
    FaultyCommits commits_;
};

}  // namespace loyal::replica
