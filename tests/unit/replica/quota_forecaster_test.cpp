// The forecast of a quota, for loads that run for days on a real ledger with the default policy.
#include "replica/quota_forecaster.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "kvstore/state/storage_ledger.h"

namespace loyal::replica {
namespace {

class QuotaForecasts : public testing::Test {
 protected:
    static constexpr std::uint64_t minute = 60, hour = 3'600, day = 24 * hour, step = 10;  // In seconds.
    static constexpr std::uint64_t gib = 1U << 30U;
    static constexpr std::uint64_t heavy = std::uint64_t{200} * 4'096;  // Bytes per second.
    struct Load {
        std::uint64_t overwritten = 0, added = 0;  // Bytes per second.
        std::string guest = {};
    };

    QuotaForecasts() {
        policy.organizations = {{"a", "admin-a", {"a/"}}, {"b", "admin-b", {"b/"}}};
        follow_policy();
    }
    void follow_policy() {
        ledger.follow(policy, now());
        ledger.enable_guest_limits(policy);
    }
    [[nodiscard]] consensus::Hlc now() const { return {now_s * 1'000, 0}; }

    // Runs a load, and returns the first forecast for the writer's quota in that time.
    std::optional<kvstore::QuotaForecast> run(const Load& load, std::uint64_t seconds) {
        std::optional<kvstore::QuotaForecast> first;
        for (std::uint64_t passed = 0; passed < seconds; passed += step) {
            now_s += step;
            ledger.release(now(), kvstore::Revision(0));
            ledger.resize(kvstore::StateTable::keys, view_of("a/k"), {}, {load.added * step, ""});
            ledger.retain(view_of("a/k"), {load.overwritten * step, load.guest}, kvstore::Revision(now_s), now());
            report.quotas = ledger.quota_use();
            if (forecaster.is_due(now_s * 1'000)) {
                forecaster.observe(report, now_s * 1'000);
            }
            forecaster.add_to(report, now_s * 1'000);
            first = first ? first : use(load.guest).forecast;
        }
        return first;
    }
    [[nodiscard]] const kvstore::QuotaUse& use(const std::string& guest = "") const {
        return *std::ranges::find(report.quotas, guest, &kvstore::QuotaUse::guest);
    }
    // Checks the present forecast by continuing the load until the quota is full.
    void expect_forecast_to_come_true(const Load& load) {
        ASSERT_TRUE(use(load.guest).forecast);
        run(load, use(load.guest).forecast->full_in_s - minute);
        EXPECT_LT(use(load.guest).used_bytes, use(load.guest).limit_bytes);
        run(load, 2 * minute);
        EXPECT_GE(use(load.guest).used_bytes, use(load.guest).limit_bytes);
    }

    std::uint64_t now_s = 1'700'000'000;
    consensus::Policy policy;
    kvstore::StorageLedger ledger;
    QuotaForecaster forecaster;
    Report report;
};

TEST_F(QuotaForecasts, heavy_overwrites_are_announced_more_than_two_hours_before_the_default_quota_is_full) {
    EXPECT_FALSE(run({}, hour));
    run({heavy}, 26 * minute);
    ASSERT_TRUE(use().forecast);
    EXPECT_GT(use().forecast->full_in_s, 2 * hour);
    EXPECT_EQ(use().forecast->bytes_per_hour, heavy * hour);
    EXPECT_EQ(nlohmann::json::parse(status_json(report))["quotas"][0]["full_in_s"], use().forecast->full_in_s);
    EXPECT_THAT(metrics_text(report), testing::HasSubstr(R"(loyal_quota_full_in_seconds{organization="a",guest=""} )" +
                                                         std::to_string(use().forecast->full_in_s) + "\n"));
    expect_forecast_to_come_true({heavy});
    EXPECT_FALSE(use().forecast) << "it is full";
}

TEST_F(QuotaForecasts, a_guest_has_a_forecast_for_its_default_limit_and_for_one_that_the_owner_set) {
    const Load load{heavy / 4, 0, "b"};
    run(load, 31 * minute);
    EXPECT_FALSE(use().forecast);
    expect_forecast_to_come_true(load);
    ASSERT_TRUE(ledger.set_guest_limit("a", "b", 3 * gib));
    run(load, step);
    expect_forecast_to_come_true(load);
}

TEST_F(QuotaForecasts, overwrites_that_level_off_below_the_quota_cause_none_while_rising_or_afterwards) {
    const Load load{7 * gib / day};
    EXPECT_FALSE(run(load, 3 * day));
    EXPECT_GT(use().used_bytes, 6 * gib);
    forecaster = {};  // The replica restarts.
    EXPECT_FALSE(run(load, 3 * hour));
}

TEST_F(QuotaForecasts, a_load_that_repeats_every_day_causes_none) {
    for (int days = 0; days < 3; ++days) {
        EXPECT_FALSE(run({4 * gib / (8 * hour)}, 8 * hour));
        EXPECT_FALSE(run({}, 16 * hour));
    }
}

TEST_F(QuotaForecasts, bursts_of_ten_minutes_cause_none) {
    for (int bursts = 0; bursts < 3; ++bursts) {
        EXPECT_FALSE(run({1'000, 1'000}, hour));
        EXPECT_FALSE(run({heavy, 3 * heavy}, 10 * minute));
    }
    EXPECT_FALSE(run({1'000, 1'000}, hour));
}

TEST_F(QuotaForecasts, with_a_short_retention_only_new_data_fills_the_quota) {
    policy.retention_ms = 20 * minute * 1'000;
    follow_policy();
    EXPECT_FALSE(run({heavy}, 3 * hour));
    run({heavy, heavy}, 31 * minute);
    ASSERT_TRUE(use().forecast);
    const std::uint64_t expected_s = (8 * gib - use().used_bytes) / heavy;
    EXPECT_NEAR(static_cast<double>(use().forecast->full_in_s), static_cast<double>(expected_s), 5.0 * minute);
}

TEST_F(QuotaForecasts, a_forecast_ends_when_the_load_stops_or_the_quota_is_raised) {
    ASSERT_TRUE(run({heavy}, 31 * minute));
    run({}, 10 * minute);
    EXPECT_FALSE(use().forecast);
    ASSERT_TRUE(run({heavy}, 31 * minute));
    policy.organizations[0].quota_bytes = 100 * gib;
    follow_policy();
    EXPECT_FALSE(run({heavy}, hour));
}

TEST_F(QuotaForecasts, a_replica_that_catches_up_or_whose_clock_is_set_back_measures_again) {
    report.peers.committed = consensus::Height(1'000);
    EXPECT_FALSE(run({heavy}, 40 * minute));
    report.peers.committed = consensus::Height(0);
    EXPECT_FALSE(run({heavy}, 29 * minute));
    EXPECT_TRUE(run({heavy}, 2 * minute));
    now_s -= hour;
    EXPECT_FALSE(run({heavy}, 29 * minute));
    EXPECT_TRUE(run({heavy}, 2 * minute));
}

TEST_F(QuotaForecasts, a_growing_state_file_has_a_forecast) {
    report.state_quota.limit_bytes = 1'000'000;
    for (std::uint64_t passed = 0; passed < hour; passed += step) {
        report.state_quota.used_bytes += 100 * step;
        run({}, step);
    }
    EXPECT_THAT(metrics_text(report), testing::HasSubstr(R"(_full_in_seconds{organization="",guest=""} 6400)"));
}

}  // namespace
}  // namespace loyal::replica
