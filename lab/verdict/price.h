// Compares the cost of one workload on two healthy clusters: one that tolerates a crash (n = 3) and one that tolerates
// a Byzantine replica (n = 4). This file only computes the comparison; cli/experiment/price_command.cpp takes the
// measurements. The functions are pure and thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

#include "base/result.h"
#include "health/reported_status.h"
#include "lab/verdict/record.h"

namespace loyal::lab {

// Returns a replica's counters since its process started. Fails with Errc::invalid_argument if one is missing.
[[nodiscard]] Result<Costs> costs_of_status(const health::ReportedStatus& status);
// Returns the resources that the cluster used between two readings of its cost counters. `before` and `after` each have
// one entry per replica, in replica ID order. Fails with Errc::conflict if a counter decreased, which means that the
// replica restarted in between.
[[nodiscard]] Result<Costs> costs_between(const std::vector<Costs>& before, const std::vector<Costs>& after);

// The measurements from one of the two clusters being compared: the crash-tolerant or the Byzantine-tolerant one.
struct PriceSide {
    std::string fault_model;  // The fault model of this cluster: "crash" or "byzantine".
    std::uint16_t n = 0, f = 0;
    double seconds = 0;  // Duration of the workload.
    std::uint64_t operations = 0, errors = 0;
    double p50_ms = 0, p99_ms = 0;
    Costs busy;  // Resources that all replicas together used while the workload ran.
    double idle_seconds = 0;
    Costs idle;  // Resources that all replicas together used during a period without client requests.
};
struct Price {
    std::size_t clients = 0;
    std::size_t value_bytes = 0;
    PriceSide crash, byzantine;
};

struct PriceRow {
    std::string name;  // Name of this cost metric in the JSON output, such as "messages".
    std::string what;  // Label of this cost metric in the printed table, such as "messages between replicas".
    // True if this row measures cost per second in an idle cluster. False if it measures cost per operation.
    bool idle = false;
    double crash = 0, byzantine = 0;
    // The overhead of Byzantine fault tolerance: this cost in the Byzantine-tolerant cluster divided by the same cost
    // in the crash-tolerant cluster. Absent if the divisor is 0.
    std::optional<double> ratio;
};
[[nodiscard]] std::vector<PriceRow> price_rows(const Price& price);

[[nodiscard]] nlohmann::ordered_json price_document(const Price& price);
// Formats a number with about three significant digits.
[[nodiscard]] std::string figure_text(double value);
// Returns one sentence that summarizes the extra cost of Byzantine fault tolerance.
[[nodiscard]] std::string price_sentence(const Price& price);

}  // namespace loyal::lab
