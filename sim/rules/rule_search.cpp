#include "sim/rules/rule_search.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cstdio>

#include "sim/shrink.h"
#include "sim/swarm.h"

namespace loyal::sim {
namespace {

constexpr std::size_t violation_chars_max = 110;
// A liveness rule gets this many times the seeds, because only about one seed in 1,500 depends on N6-provable.
constexpr std::uint64_t liveness_seeds_factor = 5;

std::string search_options(const RuleSearch& search) {
    const char* faults = "";
    switch (search.faults) {
        case RuleSearch::Faults::of_mix: break;
        case RuleSearch::Faults::byzantine: faults = " --failure-model byzantine"; break;
        case RuleSearch::Faults::crashes: faults = " --failure-model crash-recovery"; break;
        case RuleSearch::Faults::disks: faults = " --disk-faults"; break;
        case RuleSearch::Faults::disks_and_crashes: faults = " --disk-faults --failure-model crash-recovery"; break;
        case RuleSearch::Faults::members: faults = " --members 1"; break;
    }
    return fmt::format("{}{}", search.mix, faults);
}

std::string table_cell(const std::string& violation) {
    std::string text = violation.substr(0, violation.find('\n'));
    std::ranges::replace(text, '|', '/');
    return text.size() > violation_chars_max ? text.substr(0, violation_chars_max) + "..." : text;
}

}  // namespace

// Geographies and membership changes are left out unless the search needs them, because their seeds are slow.
Result<Mix> search_mix(const RuleSearch& search) {
    using enum RuleSearch::Faults;
    const auto* named = std::ranges::find(mix_names, search.mix, &MixName::name);
    if (named == mix_names.end()) {
        return fail(Errc::invalid_argument,
                    fmt::format("there is no mix {}; correct sim/rules/rule_table.cpp", search.mix));
    }
    Mix mix;
    mix.kind = named->kind;
    mix.geography = Mix::geography_none;
    mix.members_every = search.faults == members ? 1 : 0;
    mix.disk_faults = search.faults == disks || search.faults == disks_and_crashes;
    if (search.faults == byzantine) {
        mix.failures = Failures::byzantine;
    } else if (search.faults == crashes || search.faults == disks_and_crashes) {
        mix.failures = Failures::crash_recovery;
    }
    TRY(check_mix(mix));
    return mix;
}

Result<std::optional<FoundRemoval>> find_removal(std::string_view rule, RuleClass kind, const RuleSearch& search,
                                                 std::uint64_t first, std::uint64_t seeds) {
    Reduction with_rule;
    with_rule.mix = TRY(search_mix(search));
    if (!search.masked_by.empty()) {
        with_rule.rules_off.emplace_back(search.masked_by);
    }
    Reduction without_rule = with_rule;
    without_rule.rules_off.emplace_back(rule);

    SwarmOptions options;
    options.mix = with_rule.mix;
    options.failures_max = 1;  // With one job, this is the lowest seed that fails.
    options.edit = [off = without_rule.rules_off](Scenario& scenario) {
        scenario.core.rules_off = scenario.state_rules_off = off;
    };
    options.only_unsafe = kind == RuleClass::safety;
    for (std::uint64_t ran = 0; ran < seeds;) {
        options.first = first + ran;
        options.seeds = seeds - ran;
        const SwarmReport report = run_swarm(options);
        if (report.failures.empty()) {
            break;
        }
        const SwarmFailure& failure = report.failures.front();
        ran = failure.seed - first + 1;
        with_rule.mix.prefix = without_rule.mix.prefix = failure.prefix;
        if (run_isolated(with_rule.apply(failure.seed)).passed) {
            return FoundRemoval{ran, failure.reason, without_rule.command(failure.seed)};
        }
    }
    return std::nullopt;
}

std::vector<std::string> rules_with_evidence() {
    std::vector<std::string> names;
    for (const RuleEntry& entry : rule_table()) {
        if (!std::holds_alternative<std::monostate>(entry.evidence)) {
            names.emplace_back(entry.name);
        }
    }
    return names;
}

bool print_removed_rules(const std::vector<std::string>& rules, std::uint64_t first, std::uint64_t seeds,
                         bool prints_replays) {
    const std::uint64_t liveness_seeds = liveness_seeds_factor * seeds;
    fmt::print("Up to {} seeds per safety rule and {} per liveness rule, from seed {}.\n\n", seeds, liveness_seeds,
               first);
    fmt::print("| Rule | Class | Removed with | Mix | Seeds needed | Violation |\n|---|---|---|---|---|---|\n");
    std::vector<std::string_view> gaps;
    for (const RuleEntry& entry : rule_table()) {
        if (!std::ranges::contains(rules, entry.name)) {
            continue;
        }
        std::string cells;
        if (const auto* test = std::get_if<DirectedTest>(&entry.evidence)) {
            cells = fmt::format("| | Directed test | `{}`", test->name);
        } else if (const auto* redundant = std::get_if<Redundant>(&entry.evidence)) {
            cells = fmt::format("| | Redundant | {}", redundant->proof);
        } else if (const auto* search = std::get_if<RuleSearch>(&entry.evidence)) {
            cells = search->masked_by.empty() ? "" : fmt::format("`{}` ", search->masked_by);
            cells += fmt::format("| `{}` | ", search_options(*search));
            const auto found = find_removal(entry.name, entry.kind, *search, first,
                                            entry.kind == RuleClass::safety ? seeds : liveness_seeds);
            if (found && *found) {
                const FoundRemoval& removal = **found;
                cells += fmt::format("{} | {}", removal.seeds, table_cell(removal.violation));
                cells += prints_replays ? fmt::format(" (`{}`)", removal.replay) : "";
            } else {
                cells += fmt::format("**Not found** | {}", found ? "" : found.error().message);
                gaps.push_back(entry.name);
            }
        }
        fmt::print("| `{}` | {} | {} |\n", entry.name, entry.kind == RuleClass::safety ? "safety" : "liveness", cells);
        std::fflush(stdout);
    }
    if (gaps.empty()) {
        fmt::print("\nPASS: every search found its removed rule\n");
    } else {
        fmt::print("\nFAIL: no seed noticed the removal of {}; add the missing fault or checker to the simulator\n",
                   fmt::join(gaps, ", "));
    }
    return gaps.empty();
}

}  // namespace loyal::sim
