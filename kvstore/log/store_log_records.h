// StoreLogRecords reads the LMDB log of release 0.1.0 through the consensus log's storage interface (LogRecords), to
// convert it (log_takeover.h), to inspect it, or to restore from it.
//
// One table holds the records. Two more tables each hold a checksummed copy of the log's metadata and voting state
// (LogState). Separate tables put the copies on different pages, so that one corrupt page cannot destroy both.
#pragma once

#include <memory>
#include <utility>

#include "kvstore/log/log_records.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

inline constexpr TableIndex records_table = 0;
inline constexpr TableIndex vote_a_table = 1;
inline constexpr TableIndex vote_b_table = 2;

class StoreLogRecords : public LogRecords {
 public:
    // `store` must have the tables listed by tables() and must outlive this object.
    explicit StoreLogRecords(Store& store) : store_(store) {}
    explicit StoreLogRecords(std::unique_ptr<Store> store) : owned_(std::move(store)), store_(*owned_) {}
    [[nodiscard]] static std::vector<std::string> tables();

    [[nodiscard]] Result<std::unique_ptr<const View>> look() const override;
    // Fails with Errc::permission.
    [[nodiscard]] Result<void> write(const Compose& compose) override;
    [[nodiscard]] std::uint64_t used_bytes() const override { return store_.used_bytes(); }

 private:
    std::unique_ptr<Store> owned_;
    Store& store_;
};

}  // namespace loyal::kvstore
