#include "cli/cluster/share_status.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "base/untrusted_json.h"
#include "cli/data/transfer_progress.h"
#include "consensus/principal.h"
#include "crypto/identity.h"
#include "health/reports.h"
#include "kvstore/operation/answers.h"
#include "kvstore/operation/quota_level.h"

namespace loyal::cli {
namespace {

using health::list_in;

constexpr std::size_t throttle_claims_max = 16;  // A correct replica lists no more.
constexpr std::size_t throttle_claims_shown_max = 3, quota_lines_max = 8;
constexpr std::array throttled_kinds{"replica", "organization", "client", "unauthenticated"};

// Returns a field that holds a valid name, an empty string if it is null or missing, and otherwise nullopt.
std::optional<std::string> claimed_name(const Json& entry, const char* field) {
    if (!entry.contains(field) || entry[field].is_null()) {
        return "";
    }
    const std::string name = entry[field].is_string() ? entry[field].get<std::string>() : "";
    const bool is_valid = crypto::is_valid_key_name(name) || name == kvstore::guest_without_organization;
    return is_valid ? std::optional(name) : std::nullopt;
}

// Returns nullopt if the entry is malformed or has no limit.
std::optional<kvstore::QuotaUse> claimed_quota(const Json& entry) {
    const auto organization = claimed_name(entry, "organization"), guest = claimed_name(entry, "guest");
    const auto used = json_unsigned(entry, "used_bytes"), limit = json_unsigned(entry, "limit_bytes");
    if (!organization || organization->empty() || !guest || !used || !limit || *limit == 0) {
        return std::nullopt;
    }
    return kvstore::QuotaUse{*organization, *guest, *used, *limit};
}

struct ThrottleClaim {
    std::string kind, name, resource;
    bool is_sustained = false;
};

std::vector<ThrottleClaim> throttle_claims(const Json& row) {
    std::vector<ThrottleClaim> claims;
    const Json& entries = list_in(row, "throttled");
    for (std::size_t i = 0; i < std::min(entries.size(), throttle_claims_max); ++i) {
        const Json& entry = entries[i];
        const std::string kind = claimed_name(entry, "kind").value_or("");
        const std::string resource = claimed_name(entry, "resource").value_or("");
        const auto name = claimed_name(entry, "name");
        if (name && std::find(throttled_kinds.begin(), throttled_kinds.end(), kind) != throttled_kinds.end() &&
            std::find(consensus::resource_names.begin(), consensus::resource_names.end(), resource) !=
                consensus::resource_names.end()) {
            claims.push_back({kind, *name, resource, entry.contains("sustained") && entry["sustained"] == true});
        }
    }
    return claims;
}

Json name_or_null(const std::string& name) {
    return name.empty() ? Json() : Json(name);
}

std::string claimed_party_text(const std::string& kind, const std::string& name) {
    return kind == "unauthenticated" ? "unauthenticated callers"
           : name.empty()            ? "an unknown " + kind
                                     : kind + " " + name;
}

}  // namespace

Json agreed_quotas(const Json& rows, std::size_t needed) {
    using Holder = std::pair<std::string, std::string>;
    std::map<Holder, std::map<std::uint64_t, std::vector<std::uint64_t>>> usages;  // By holder and limit.
    for (const Json& row : rows) {
        const Json& entries = list_in(row, "quotas");
        std::set<Holder> counted;  // A replica gains nothing by repeating an entry.
        for (std::size_t i = 0; i < std::min(entries.size(), kvstore::quotas_listed_max); ++i) {
            if (const auto use = claimed_quota(entries[i]);
                use && counted.emplace(use->organization, use->guest).second) {
                usages[{use->organization, use->guest}][use->limit_bytes].push_back(use->used_bytes);
            }
        }
    }
    std::vector<kvstore::QuotaUse> agreed;
    for (auto& [holder, by_limit] : usages) {
        // A replica that lags may still report an earlier limit.
        auto& [limit, used] = *std::max_element(by_limit.begin(), by_limit.end(), [](const auto& a, const auto& b) {
            return a.second.size() < b.second.size();
        });
        if (used.size() >= needed) {
            std::sort(used.begin(), used.end(), std::greater<>());
            agreed.push_back({holder.first, holder.second, used[needed - 1], limit});
        }
    }
    std::stable_sort(agreed.begin(), agreed.end(), kvstore::is_fuller);
    Json quotas = Json::array();
    for (const kvstore::QuotaUse& use : agreed) {
        quotas.push_back({{"organization", use.organization},
                          {"guest", name_or_null(use.guest)},
                          {"used_bytes", use.used_bytes},
                          {"limit_bytes", use.limit_bytes},
                          {"level", kvstore::name_of(kvstore::level_of(use))}});
    }
    return quotas;
}

Json agreed_throttled(const Json& rows, std::size_t needed) {
    std::map<std::pair<std::string, std::string>, std::set<std::uint16_t>> reporters;  // By kind and name.
    for (const Json& row : rows) {
        for (const ThrottleClaim& claim : throttle_claims(row)) {
            if (claim.is_sustained) {
                reporters[{claim.kind, claim.name}].insert(row["id"].get<std::uint16_t>());
            }
        }
    }
    Json parties = Json::array();
    for (const auto& [party, replicas] : reporters) {
        if (replicas.size() >= needed) {
            parties.push_back({{"kind", party.first}, {"name", name_or_null(party.second)}, {"replicas", replicas}});
        }
    }
    return parties;
}

std::vector<QuotaWarning> quota_warnings(const Json& document) {
    std::vector<QuotaWarning> warnings;
    for (const Json& entry : list_in(document, "quotas")) {
        if (const auto use = claimed_quota(entry); use && kvstore::level_of(*use) != kvstore::QuotaLevel::ok) {
            warnings.push_back({kvstore::level_of(*use) == kvstore::QuotaLevel::full, kvstore::warning_of(*use),
                                fmt::format("{} of {} used", bytes_text(static_cast<double>(use->used_bytes)),
                                            bytes_text(static_cast<double>(use->limit_bytes)))});
        }
    }
    return warnings;
}

std::string throttled_party_text(const Json& party) {
    return claimed_party_text(party["kind"].get<std::string>(), claimed_name(party, "name").value_or(""));
}

std::string throttling_text(const Json& row) {
    std::vector<std::string> parts;
    const std::vector<ThrottleClaim> claims = throttle_claims(row);
    for (const ThrottleClaim& claim : claims) {
        if (parts.size() == throttle_claims_shown_max) {
            parts.push_back(fmt::format("and {} more", claims.size() - throttle_claims_shown_max));
            break;
        }
        parts.push_back(fmt::format("{} ({})", claimed_party_text(claim.kind, claim.name), claim.resource));
    }
    return fmt::format("{}", fmt::join(parts, ", "));
}

bool is_quota_reason(const Json& reason) {
    return reason.contains("name") && (reason["name"] == "quota_low" || reason["name"] == "quota_full");
}

std::string share_lines(const Json& document) {
    std::string lines;
    for (const Json& party : list_in(document, "throttled")) {
        lines += fmt::format("sustained throttling of {}, reported by replica{} {}\n", throttled_party_text(party),
                             party["replicas"].size() == 1 ? "" : "s",
                             fmt::join(party["replicas"].get<std::vector<std::uint16_t>>(), ", "));
    }
    const std::vector<QuotaWarning> warnings = quota_warnings(document);
    for (std::size_t i = 0; i < std::min(warnings.size(), quota_lines_max); ++i) {
        lines += fmt::format("{} ({}){}; see `loyal usage`\n", warnings[i].text, warnings[i].usage,
                             warnings[i].is_full ? ", so writes may fail" : "");
    }
    if (warnings.size() > quota_lines_max) {
        lines += fmt::format("{} more not shown; see `loyal usage`\n", warnings.size() - quota_lines_max);
    }
    return lines;
}

}  // namespace loyal::cli
