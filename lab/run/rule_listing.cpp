#include "lab/run/rule_listing.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "sim/rules/protocol_change.h"
#include "sim/rules/rule_table.h"

namespace loyal::lab {

namespace {

struct RuleGroup {
    const char* name;
    const char* heading;
};
// In the order of sim::RuleClass.
constexpr std::array<RuleGroup, 3> switch_groups{{
    {"safety", "Safety rules, which keep results correct"},
    {"liveness", "Liveness rules, which prevent stalls and the unlimited use of memory or CPU time"},
    {"speed", "Speed rules, which make the cluster faster or fairer"},
}};
constexpr RuleGroup exercise_group{"exercise", "The rules of the exercises"}, size_group{"size", "The quorum size"};

struct ListedChange {
    std::string name;
    const RuleGroup* group = nullptr;
    std::string_view sentence;
    std::vector<std::string_view> switches;
};

// Returns the changes group by group.
std::vector<ListedChange> listed_changes() {
    std::vector<ListedChange> all;
    for (const sim::NamedRule& rule : sim::named_rules()) {
        all.push_back({std::string(rule.name), &exercise_group, rule.sentence, rule.switches});
    }
    all.push_back({fmt::format("{}N", sim::quorum_size_prefix), &size_group, sim::quorum_size_sentence, {}});
    std::vector<sim::RuleEntry> entries = sim::rule_table();
    std::ranges::sort(entries, {}, [](const sim::RuleEntry& entry) { return std::pair(entry.kind, entry.name); });
    for (const sim::RuleEntry& entry : entries) {
        all.push_back({std::string(entry.name),
                       &switch_groups.at(std::to_underlying(entry.kind)),
                       sim::rule_sentence(entry.name),
                       {entry.name}});
    }
    return all;
}

}  // namespace

std::string rule_listing_text() {
    std::string text;
    const RuleGroup* group = nullptr;
    for (const ListedChange& change : listed_changes()) {
        if (change.group != group) {
            group = change.group;
            text += fmt::format("{}{}:\n", text.empty() ? "" : "\n", group->heading);
        }
        text += fmt::format("  {:<16}  {}\n", change.name, change.sentence);
    }
    return text;
}

std::string rule_listing_json() {
    auto list = nlohmann::ordered_json::array();
    for (const ListedChange& change : listed_changes()) {
        list.push_back({{"name", change.name},
                        {"group", change.group->name},
                        {"sentence", change.sentence},
                        {"switches", change.switches}});
    }
    return list.dump(2) + "\n";
}

}  // namespace loyal::lab
