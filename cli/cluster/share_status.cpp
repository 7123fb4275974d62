#include "cli/cluster/share_status.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cli/data/transfer_progress.h"
#include "kvstore/operation/quota_level.h"

namespace loyal::cli {
namespace {

constexpr std::size_t throttle_claims_shown_max = 3, quota_lines_max = 8;

std::string claimed_party_text(const std::string& kind, const std::string& name) {
    return kind == "unauthenticated" ? "unauthenticated callers"
           : name.empty()            ? "an unknown " + kind
                                     : kind + " " + name;
}

std::optional<kvstore::QuotaForecast> agreed_forecast(std::vector<kvstore::QuotaForecast> forecasts,
                                                      std::size_t needed) {
    if (forecasts.size() < needed) {
        return std::nullopt;
    }
    std::ranges::sort(forecasts, {}, &kvstore::QuotaForecast::full_in_s);
    const std::uint64_t full_in_s = forecasts[needed - 1].full_in_s;
    std::ranges::sort(forecasts, std::greater<>(), &kvstore::QuotaForecast::bytes_per_hour);
    return kvstore::QuotaForecast{full_in_s, forecasts[needed - 1].bytes_per_hour};
}

}  // namespace

std::vector<kvstore::QuotaUse> agreed_quotas(const health::ReportedStatuses& replicas, std::size_t needed) {
    using Holder = std::pair<std::string, std::string>;
    std::map<Holder, std::map<std::uint64_t, std::vector<std::uint64_t>>> usages;  // By holder and limit.
    std::map<Holder, std::vector<kvstore::QuotaForecast>> forecasts;
    for (const health::ReportedStatus& replica : replicas) {
        std::set<Holder> counted;  // A replica gains nothing by repeating an entry.
        for (const kvstore::QuotaUse& use : replica.quotas) {
            if (counted.emplace(use.organization, use.guest).second) {
                usages[{use.organization, use.guest}][use.limit_bytes].push_back(use.used_bytes);
                if (use.forecast) {
                    forecasts[{use.organization, use.guest}].push_back(*use.forecast);
                }
            }
        }
    }
    std::vector<kvstore::QuotaUse> agreed;
    for (auto& [holder, by_limit] : usages) {
        // A replica that lags may still report an earlier limit.
        auto& [limit, used] = *std::ranges::max_element(
            by_limit, [](const auto& a, const auto& b) { return a.second.size() < b.second.size(); });
        if (used.size() >= needed) {
            std::ranges::sort(used, std::greater<>());
            agreed.push_back({holder.first, holder.second, used[needed - 1], limit,
                              agreed_forecast(std::move(forecasts[holder]), needed)});
        }
    }
    std::ranges::stable_sort(agreed, kvstore::is_fuller);
    return agreed;
}

std::string ThrottledParty::text() const {
    return claimed_party_text(kind, name);
}

std::vector<ThrottledParty> agreed_throttled(const health::ReportedStatuses& replicas, std::size_t needed) {
    std::map<std::pair<std::string, std::string>, health::ReplicaIds> reporters;  // By kind and name.
    for (const health::ReportedStatus& replica : replicas) {
        for (const auto& claim : replica.throttled) {
            if (claim.is_sustained) {
                reporters[{claim.kind, claim.name}].insert(replica.id);
            }
        }
    }
    std::vector<ThrottledParty> parties;
    for (const auto& [party, ids] : reporters) {
        if (ids.size() >= needed) {
            parties.push_back({party.first, party.second, ids});
        }
    }
    return parties;
}

std::vector<QuotaWarning> quota_warnings(const std::vector<kvstore::QuotaUse>& quotas) {
    std::vector<QuotaWarning> warnings;
    for (const kvstore::QuotaUse& use : quotas) {
        const kvstore::QuotaLevel level = kvstore::level_of(use);
        const std::string usage = fmt::format("{} of {} used", bytes_text(static_cast<double>(use.used_bytes)),
                                              bytes_text(static_cast<double>(use.limit_bytes)));
        if (use.forecast && level != kvstore::QuotaLevel::full) {
            warnings.push_back({false, kvstore::quota_name(use) + kvstore::forecast_text(*use.forecast),
                                fmt::format("{}, {} more per hour", usage,
                                            bytes_text(static_cast<double>(use.forecast->bytes_per_hour))),
                                kvstore::forecast_remedy(use)});
        } else if (level != kvstore::QuotaLevel::ok) {
            warnings.push_back({level == kvstore::QuotaLevel::full, kvstore::warning_of(use), usage});
        }
    }
    return warnings;
}

std::string throttling_text(const health::ReportedStatus& replica) {
    std::vector<std::string> parts;
    for (const auto& claim : replica.throttled) {
        if (parts.size() == throttle_claims_shown_max) {
            parts.push_back(fmt::format("and {} more", replica.throttled.size() - throttle_claims_shown_max));
            break;
        }
        parts.push_back(fmt::format("{} ({})", claimed_party_text(claim.kind, claim.name), claim.resource));
    }
    return fmt::format("{}", fmt::join(parts, ", "));
}

bool is_quota_reason(const health::ReportedStatus::Reason& reason) {
    return reason.name == "quota_low" || reason.name == "quota_full" || reason.name == "quota_filling";
}

std::string share_lines(const std::vector<ThrottledParty>& throttled, const std::vector<kvstore::QuotaUse>& quotas) {
    std::string lines;
    for (const ThrottledParty& party : throttled) {
        lines += fmt::format("sustained throttling of {}, reported by replica{} {}\n", party.text(),
                             party.reporters.size() == 1 ? "" : "s", fmt::join(party.reporters, ", "));
    }
    const std::vector<QuotaWarning> warnings = quota_warnings(quotas);
    for (std::size_t i = 0; i < std::min(warnings.size(), quota_lines_max); ++i) {
        lines += fmt::format("{} ({}){}; {}\n", warnings[i].text, warnings[i].usage,
                             warnings[i].is_full ? ", so writes may fail" : "", warnings[i].remedy);
    }
    if (warnings.size() > quota_lines_max) {
        lines += fmt::format("{} more not shown; see `loyal usage`\n", warnings.size() - quota_lines_max);
    }
    return lines;
}

}  // namespace loyal::cli
