#include "config/policy_settings.h"

#include <algorithm>
#include <array>
#include <set>

#include <fmt/format.h>

#include "base/duration.h"
#include "base/text/numbers.h"
#include "config/assemble.h"

namespace loyal::config {
namespace {

using consensus::Organization;
using consensus::Policy;

struct QuantityUnit {
    std::string_view name;
    std::uint64_t factor = 1;
};
constexpr std::array<QuantityUnit, 5> size_units{
    {{"B", 1}, {"KiB", 1ULL << 10U}, {"MiB", 1ULL << 20U}, {"GiB", 1ULL << 30U}, {"TiB", 1ULL << 40U}}};
constexpr std::array<QuantityUnit, 5> retention_units{
    {{"ms", 1}, {"s", 1'000}, {"m", 60'000}, {"h", 3'600'000}, {"d", 86'400'000}}};

std::string in_largest_unit(std::uint64_t quantity, const std::array<QuantityUnit, 5>& units) {
    QuantityUnit largest = units.front();
    for (const QuantityUnit& unit : units) {
        largest = quantity != 0 && quantity % unit.factor == 0 ? unit : largest;
    }
    return fmt::format("{}{}", quantity / largest.factor, largest.name);
}

std::vector<std::string> sorted_prefixes(std::string_view list) {
    std::vector<std::string> prefixes;
    for (std::size_t comma = 0; comma != std::string_view::npos; list.remove_prefix(comma + 1)) {
        comma = list.find(',');
        prefixes.emplace_back(list.substr(0, comma));
    }
    std::ranges::sort(prefixes);
    return prefixes;
}

Organization& find_or_add_organization(Policy& policy, const std::string& name) {
    std::vector<Organization>& all = policy.organizations;
    const auto at = std::ranges::find_if(all, [&](const Organization& each) { return each.name >= name; });
    if (at != all.end() && at->name == name) {
        return *at;
    }
    const auto smallest =
        std::ranges::min_element(all, [](const auto& a, const auto& b) { return a.quota_bytes < b.quota_bytes; });
    const std::uint64_t quota_bytes = all.empty() ? consensus::quota_bytes_default : smallest->quota_bytes;
    return *all.insert(at, Organization{name, "", {}, quota_bytes});
}

Result<void> apply_policy_setting(Policy& policy, const std::string& name, const std::string& value) {
    if (name == "retention") {
        policy.retention_ms = TRY(parse_duration_ms(value, consensus::retention_ms_max));
        return {};
    }
    if (name == "quota") {
        const std::uint64_t quota_bytes = TRY(read_quota(value));
        for (Organization& each : policy.organizations) {
            each.quota_bytes = quota_bytes;
        }
        return {};
    }
    const std::string organization = name.substr(name.find('.') + 1);
    if (name.starts_with("prefixes.")) {
        if (value.empty()) {
            std::erase_if(policy.organizations, [&](const Organization& each) { return each.name == organization; });
        } else {
            find_or_add_organization(policy, organization).prefixes = sorted_prefixes(value);
        }
        return {};
    }
    if (policy.named(organization) == nullptr) {
        return fail(
            Errc::invalid_argument,
            fmt::format("{0}: there is no organization {1}; add it with prefixes.{1}=PREFIX", name, organization));
    }
    if (name.starts_with("quota.")) {
        const std::uint64_t quota_bytes = TRY(read_quota(value));
        find_or_add_organization(policy, organization).quota_bytes = quota_bytes;
    } else {
        find_or_add_organization(policy, organization).admin = value;
    }
    return {};
}

}  // namespace

Result<std::uint64_t> read_quota(const std::string& text) {
    const auto [count, unit_name] = parse_leading_number<std::uint64_t>(text);
    for (const QuantityUnit& unit : size_units) {
        if (count && unit.name == unit_name && *count <= consensus::quota_bytes_max / unit.factor) {
            return *count * unit.factor;
        }
    }
    return fail(Errc::invalid_argument,
                fmt::format("\"{}\" is not a valid quota; use a whole number and B, KiB, MiB, GiB or TiB, up to {}",
                            text, quota_text(consensus::quota_bytes_max)));
}

std::string exact_duration_text(std::uint64_t ms) {
    return in_largest_unit(ms, retention_units);
}

std::string quota_text(std::uint64_t bytes) {
    return in_largest_unit(bytes, size_units);
}

bool is_policy_setting(const std::string& name) {
    return name == "retention" || name == "quota" || name.starts_with("quota.") || name.starts_with("prefixes.") ||
           name.starts_with("admin.");
}

void add_organization_of(Policy& policy, const std::string& approver) {
    const std::string suffix = admin_name_of(""), usual_start = "org-";
    if (!approver.ends_with(suffix) || policy.managed_by(approver) != nullptr) {
        return;
    }
    const std::string name = approver.substr(0, approver.size() - suffix.size());
    Organization& organization = find_or_add_organization(policy, name);
    organization.admin = approver;
    if (organization.prefixes.empty()) {
        organization.prefixes = {name.substr(name.starts_with(usual_start) ? usual_start.size() : 0) + "/"};
    }
}

Result<void> apply_policy_settings(Policy& policy, std::vector<std::string> words) {
    // Apply `prefixes.*` first, because it adds organizations. Then apply `quota=`, which covers all organizations, so
    // that the quota of a single organization overrides it.
    const auto rest =
        std::ranges::stable_partition(words, [](const std::string& word) { return word.starts_with("prefixes."); });
    std::ranges::stable_partition(rest, [](const std::string& word) { return word.starts_with("quota="); });
    std::set<std::string> names;
    for (const std::string& word : words) {
        const std::size_t equals = word.find('=');
        const std::string name = word.substr(0, equals);
        if (equals == std::string::npos || !is_policy_setting(name)) {
            return fail(Errc::invalid_argument, fmt::format("\"{}\": expected one of {}", word, policy_settings_help));
        }
        if (!names.insert(name).second) {
            return fail(Errc::invalid_argument, name + " is set twice");
        }
        TRY(apply_policy_setting(policy, name, word.substr(equals + 1)));
    }
    return {};
}

}  // namespace loyal::config
