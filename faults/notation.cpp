#include "faults/notation.h"

#include <algorithm>
#include <array>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text/numbers.h"
#include "faults/fault.h"

namespace loyal::faults {
namespace {

constexpr std::uint64_t rate_max = std::uint64_t{100} << 30U;

}  // namespace

Result<std::vector<std::string>> partition_groups(std::string_view text) {
    std::vector<std::string> groups(1);
    for (std::size_t begin = 0; begin <= text.size();) {
        const std::size_t end = std::min(text.find_first_of(",/|", begin), text.size());
        std::string_view member = text.substr(begin, end - begin);
        member.remove_prefix(std::min(member.find_first_not_of(" \t\n"), member.size()));
        groups.back() += member.substr(0, member.find_last_not_of(" \t\n") + 1);
        if (text.substr(end).starts_with(',')) {
            groups.back() += ',';
        } else if (end < text.size()) {
            groups.emplace_back();
        }
        begin = end + 1;
    }
    if (groups.size() < 2) {
        return fail(Errc::invalid_argument,
                    quoted(text) + ": expected at least two groups, separated by | or /, such as 0,1 / 2,3");
    }
    return groups;
}

Result<double> parse_link_share(std::string_view text) {
    const auto [number, rest] = parse_leading_number<double>(text);
    const double share = number.value_or(-1) / (rest == "%" ? 100.0 : 1.0);
    if (!number || !(rest.empty() || rest == "%") || !(share >= 0.0 && share <= 1.0)) {
        return fail(Errc::invalid_argument,
                    quoted(text) + " is not a valid probability; give 0% to 100% or 0 to 1, such as 30% or 0.3");
    }
    return share;
}

Result<std::uint64_t> parse_link_rate(std::string_view text) {
    if (text == "unlimited") {
        return std::uint64_t{0};
    }
    static constexpr std::array<std::pair<const char*, double>, 6> units{
        {{"", 1.0}, {"B", 1.0}, {"kB", 1e3}, {"KiB", 1024.0}, {"MB", 1e6}, {"MiB", 1048576.0}}};
    const auto [number, rest] = parse_leading_number<double>(text);
    const std::string_view unit = rest.ends_with("/s") ? rest.substr(0, rest.size() - 2) : rest;
    const auto* found = std::ranges::find_if(units, [&](const auto& each) { return unit == each.first; });
    const double rate = number && found != units.end() ? *number * found->second : -1;
    if (!(rate >= 0.0 && rate <= static_cast<double>(rate_max)) || (rate > 0.0 && rate < 100.0)) {
        return fail(
            Errc::invalid_argument,
            quoted(text) + " is not a valid rate; give 100B/s to 102400MiB/s, such as 64kB/s or 1MB/s, or unlimited");
    }
    return static_cast<std::uint64_t>(rate);
}

std::string with_accomplices(std::string_view line, const std::vector<std::uint16_t>& group) {
    std::vector<std::string> words;
    for (const std::string_view word : words_of_line(line)) {
        const auto info = std::ranges::find(behaviours(), word, &BehaviourInfo::name);
        const bool colludes = info != behaviours().end() && info->special == Special::needs_keys && !group.empty();
        words.push_back(colludes ? fmt::format("{}={}", word, fmt::join(group, ",")) : std::string(word));
    }
    return fmt::format("{}", fmt::join(words, " "));
}

}  // namespace loyal::faults
