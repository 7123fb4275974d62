#include "replica/quota_forecaster.h"

#include <algorithm>
#include <cmath>

#include "kvstore/operation/quota_level.h"

namespace loyal::replica {
namespace {

constexpr std::uint64_t quota_sample_ms = 10'000, growth_period_ms = 600'000, growth_periods = 3;
constexpr std::size_t quota_samples_max = growth_periods * growth_period_ms / quota_sample_ms + 1;

// Returns the milliseconds until the quota is full, or infinity. The rates are in bytes per millisecond.
double time_until_full(const kvstore::QuotaUse& use, double data_rate, double history_rate, std::uint64_t now_ms) {
    const double rate = data_rate + history_rate;
    auto free_bytes = static_cast<double>(use.limit_bytes - use.used_bytes);
    for (const kvstore::QuotaUse::History& each : use.history) {
        if (rate * static_cast<double>(each.until_ms - std::min(each.until_ms, now_ms)) >= free_bytes) {
            return free_bytes / rate;
        }
        free_bytes += static_cast<double>(each.bytes);
    }
    const auto lifetime_ms = static_cast<double>(use.history_lifetime_ms);
    if (rate * lifetime_ms >= free_bytes) {
        return free_bytes / rate;
    }
    // From then on, history is released as fast as it is added.
    return data_rate > 0 ? (free_bytes - history_rate * lifetime_ms) / data_rate : HUGE_VAL;
}

}  // namespace

bool QuotaForecaster::is_due(std::uint64_t now_ms) const {
    return now_ms < observed_ms_ || now_ms - observed_ms_ >= quota_sample_ms;
}

void QuotaForecaster::observe(const Report& report, std::uint64_t now_ms) {
    auto earlier = std::exchange(samples_, {});
    // A replica that catches up grows faster than the clients write.
    if (std::exchange(observed_ms_, now_ms) > now_ms || is_far_behind(report) || !report.core.state_lost.empty()) {
        return;
    }
    const auto record = [&](const kvstore::QuotaUse& use) {
        const std::pair holder(use.organization, use.guest);
        Samples& samples = samples_[holder] = std::move(earlier[holder]);
        std::uint64_t history = 0;
        for (const kvstore::QuotaUse::History& each : use.history) {
            history += each.bytes;
        }
        const Sample last = samples.empty() ? Sample() : samples.front();
        samples.push_front({now_ms, use.used_bytes - history, history,
                            last.added_history_bytes + history - std::min(history, last.history_bytes)});
        samples.resize(std::min(samples.size(), quota_samples_max));
    };
    std::ranges::for_each(report.quotas, record);
    record(report.state_quota);
}

// Returns the forecast for the rate of the newest period, if the earlier periods confirm it.
std::optional<kvstore::QuotaForecast> QuotaForecaster::forecast(const kvstore::QuotaUse& use,
                                                                std::uint64_t now_ms) const {
    const auto found = samples_.find({use.organization, use.guest});
    if (found == samples_.end() || use.used_bytes >= use.limit_bytes ||
        kvstore::level_of(use) == kvstore::QuotaLevel::full) {
        return std::nullopt;
    }
    const Samples& samples = found->second;
    std::optional<kvstore::QuotaForecast> newest;
    auto end = samples.begin();
    for (std::uint64_t period = 0; period < growth_periods; ++period) {
        const auto is_within = [end](const Sample& each) { return end->at_ms - each.at_ms < growth_period_ms; };
        const auto begin = std::partition_point(end, samples.end(), is_within);
        if (begin == samples.end()) {
            return std::nullopt;
        }
        const auto rate_of = [&](std::uint64_t Sample::* bytes) {
            return (static_cast<double>((*end).*bytes) - static_cast<double>((*begin).*bytes)) /
                   static_cast<double>(end->at_ms - begin->at_ms);
        };
        const double data_rate = rate_of(&Sample::data_bytes), history_rate = rate_of(&Sample::added_history_bytes);
        const double full_in_s = std::ceil(time_until_full(use, data_rate, history_rate, now_ms) / 1'000);
        if (full_in_s > static_cast<double>(kvstore::forecast_horizon_s)) {
            return std::nullopt;
        }
        if (!newest) {
            newest = {static_cast<std::uint64_t>(full_in_s),
                      static_cast<std::uint64_t>(std::llround((data_rate + history_rate) * 3'600'000))};
        }
        end = begin;
    }
    return newest;
}

void QuotaForecaster::add_to(Report& report, std::uint64_t now_ms) const {
    for (kvstore::QuotaUse& use : report.quotas) {
        use.forecast = forecast(use, now_ms);
    }
    report.state_quota.forecast = forecast(report.state_quota, now_ms);
}

}  // namespace loyal::replica
