// QuotaForecaster predicts from the observed growth of a quota's usage when the quota will be full. It covers the
// storage quotas and guest limits of a governed cluster, and the replica's state quota.
//
// It measures the growth in each of the last three periods of ten minutes, and reports a forecast only if all three
// rates would fill the quota within six hours, so a burst of up to ten minutes causes none. The forecast subtracts the
// history whose charge ends meanwhile, so overwrites cause none unless the history of one retention does not fit.
//
// Single-threaded, without I/O. Times are readings of the replica's clock.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "kvstore/operation/quota_use.h"
#include "replica/report.h"

namespace loyal::replica {

class QuotaForecaster {
 public:
    // Returns true if it is time to call observe() again.
    [[nodiscard]] bool is_due(std::uint64_t now_ms) const;
    void observe(const Report& report, std::uint64_t now_ms);
    // Sets the forecast of each quota in the report.
    void add_to(Report& report, std::uint64_t now_ms) const;

 private:
    struct Sample {
        std::uint64_t at_ms = 0;
        std::uint64_t data_bytes = 0, history_bytes = 0;
        std::uint64_t added_history_bytes = 0;  // The sum of all increases of `history_bytes` up to this sample.
    };
    using Samples = std::deque<Sample>;  // Newest first.

    [[nodiscard]] std::optional<kvstore::QuotaForecast> forecast(const kvstore::QuotaUse& use,
                                                                 std::uint64_t now_ms) const;

    std::map<std::pair<std::string, std::string>, Samples> samples_;  // By organization and guest.
    std::uint64_t observed_ms_ = 0;
};

}  // namespace loyal::replica
