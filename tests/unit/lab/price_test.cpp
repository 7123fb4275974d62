// The arithmetic of `lab price`.
#include "lab/verdict/price.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "tests/unit/health/responses.h"

namespace loyal::lab {
namespace {

using testing::HasSubstr;
using Json = nlohmann::ordered_json;

Price example() {
    Price price;
    price.clients = 32;
    price.value_bytes = 256;
    price.crash = {"crash", 3, 1, 8, 8'000, 0, 2.0, 9.0, {16'000, 4'000'000, 0, 800, 24'000}, 2, {120, 9'600, 0, 0, 4}};
    price.byzantine = {
        "byzantine",           4, 1, 8, 4'000, 2, 5.0, 18.0, {24'000, 6'000'000, 8'000, 32'000, 16'000}, 2,
        {480, 38'400, 0, 0, 0}};
    return price;
}

const PriceRow& row_of(const std::vector<PriceRow>& rows, const std::string& name, bool idle = false) {
    for (const PriceRow& row : rows) {
        if (row.name == name && row.idle == idle) {
            return row;
        }
    }
    throw std::out_of_range(name);
}

TEST(LabBftOverheadReport, the_bft_versus_crash_tolerance_benchmark_reports_messages_bytes_and_syncs_per_operation) {
    const std::vector<PriceRow> rows = price_rows(example());
    EXPECT_DOUBLE_EQ(row_of(rows, "messages").crash, 2.0);
    EXPECT_DOUBLE_EQ(row_of(rows, "messages").byzantine, 6.0);
    EXPECT_DOUBLE_EQ(row_of(rows, "messages").ratio.value(), 3.0);
    EXPECT_DOUBLE_EQ(row_of(rows, "bytes").ratio.value(), 3.0);
    EXPECT_DOUBLE_EQ(row_of(rows, "syncs").crash, 3.0);
    EXPECT_DOUBLE_EQ(row_of(rows, "syncs").byzantine, 4.0);
    EXPECT_DOUBLE_EQ(row_of(rows, "p50_ms").ratio.value(), 2.5);
    EXPECT_DOUBLE_EQ(row_of(rows, "ops_per_s").crash, 1'000.0);
    EXPECT_DOUBLE_EQ(row_of(rows, "ops_per_s").ratio.value(), 0.5);
}

TEST(LabBftOverheadReport, the_bft_overhead_report_omits_the_ratio_for_a_metric_that_is_zero_in_crash_tolerant_mode) {
    const std::vector<PriceRow> rows = price_rows(example());
    EXPECT_EQ(row_of(rows, "signatures").crash, 0.0);
    EXPECT_DOUBLE_EQ(row_of(rows, "signatures").byzantine, 2.0);
    EXPECT_FALSE(row_of(rows, "signatures").ratio.has_value());
    EXPECT_TRUE(price_document(example())["ratio"]["signatures"].is_null());
}

TEST(LabBftOverheadReport, the_bft_overhead_report_shows_the_messages_of_an_idle_cluster_per_second) {
    const std::vector<PriceRow> rows = price_rows(example());
    EXPECT_DOUBLE_EQ(row_of(rows, "messages", true).crash, 60.0);
    EXPECT_DOUBLE_EQ(row_of(rows, "messages", true).byzantine, 240.0);
    EXPECT_DOUBLE_EQ(row_of(rows, "messages", true).ratio.value(), 4.0);
}

TEST(LabBftOverheadReport, the_bft_overhead_report_shows_zeros_and_no_ratios_for_an_empty_measurement) {
    for (const PriceRow& row : price_rows(Price{})) {
        EXPECT_EQ(row.crash, 0.0);
        EXPECT_EQ(row.byzantine, 0.0);
        EXPECT_FALSE(row.ratio.has_value());
    }
    EXPECT_FALSE(price_sentence(Price{}).empty());
}

TEST(LabBftOverheadReport, the_summary_compares_the_costs_of_byzantine_and_crash_fault_tolerance) {
    EXPECT_EQ(
        price_sentence(example()),
        "Tolerating 1 Byzantine replica instead of 1 crashed replica takes 4 replicas instead of 3. Each operation "
        "costs 3.0 times the messages, 3.0 times the bytes, 1.3 times the syncs, 2.5 times the median latency and "
        "2.00 signatures and 8.00 verifications instead of 0 and 0.10. Throughput is 50 % of the crash-tolerant "
        "cluster's.");
}

TEST(LabBftOverheadReport, the_json_overhead_report_has_the_costs_of_bft_and_crash_tolerant_mode_and_their_ratios) {
    const Json document = price_document(example());
    EXPECT_EQ(document["crash"]["n"], 3);
    EXPECT_EQ(document["crash"]["ops"], 8'000);
    EXPECT_EQ(document["crash"]["ops_per_s"], 1'000.0);
    EXPECT_EQ(document["byzantine"]["errors"], 2);
    EXPECT_EQ(document["byzantine"]["per_operation"]["verifications"], 8.0);
    EXPECT_EQ(document["byzantine"]["idle_per_second"]["messages"], 240.0);
    EXPECT_EQ(document["ratio"]["messages"], 3.0);
    EXPECT_EQ(document["idle_ratio"]["messages"], 4.0);
    EXPECT_FALSE(document["crash"]["per_operation"].contains("p50_ms")) << "a latency is no sum";
}

// ---- What replicas say

TEST(LabBftOverheadCounters, message_signature_and_sync_counters_are_parsed_from_a_replica_status_response) {
    const Result<Costs> costs = costs_of_status(test::reported_status(
        0, R"({"id":0,"costs":{"messages":1,"bytes":2,"signatures":3,"verifications":4,"syncs":5,"operations":6}})"));
    ASSERT_TRUE(costs.has_value());
    EXPECT_EQ(costs->messages, 1U);
    EXPECT_EQ(costs->bytes, 2U);
    EXPECT_EQ(costs->signatures, 3U);
    EXPECT_EQ(costs->verifications, 4U);
    EXPECT_EQ(costs->syncs, 5U);
}

TEST(LabBftOverheadCounters, a_status_with_missing_or_malformed_cost_counters_is_rejected) {
    for (const char* text : {"", "[]", "{}", R"({"costs":7})", R"({"costs":{"messages":1}})",
                             R"({"costs":{"messages":-1,"bytes":2,"signatures":3,"verifications":4,"syncs":5}})",
                             R"({"costs":{"messages":"1","bytes":2,"signatures":3,"verifications":4,"syncs":5}})"}) {
        EXPECT_FALSE(costs_of_status(test::reported_status(0, text)).has_value()) << text;
    }
}

TEST(LabBftOverheadCounters, increases_of_the_cost_counters_during_a_benchmark_are_summed_over_all_replicas) {
    const Result<Costs> spent =
        costs_between({{10, 100, 1, 2, 3}, {20, 200, 4, 5, 6}}, {{15, 150, 1, 4, 4}, {21, 201, 5, 6, 7}});
    ASSERT_TRUE(spent.has_value());
    EXPECT_EQ(spent->messages, 6U);
    EXPECT_EQ(spent->bytes, 51U);
    EXPECT_EQ(spent->signatures, 1U);
    EXPECT_EQ(spent->verifications, 3U);
    EXPECT_EQ(spent->syncs, 2U);
}

TEST(LabBftOverheadCounters, a_replica_restart_during_the_bft_overhead_benchmark_invalidates_the_measurement) {
    const Result<Costs> spent =
        costs_between({{10, 0, 0, 0, 0}, {10, 0, 0, 0, 0}}, {{12, 0, 0, 0, 0}, {9, 0, 0, 0, 0}});
    ASSERT_FALSE(spent.has_value());
    EXPECT_THAT(spent.error().message, HasSubstr("replica 1 restarted"));
    EXPECT_FALSE(costs_between({{}}, {{}, {}}).has_value());
}

}  // namespace
}  // namespace loyal::lab
