#include "lab/plan/exercise_table.h"

#include <algorithm>
#include <array>
#include <iterator>

namespace loyal::lab {

namespace {

constexpr std::size_t solution_steps_max = 50;
constexpr std::array safety_properties{Property::agreement, Property::linearizable, Property::durable, Property::once};

// Returns the scenario's own steps followed by those of the solution.
toml::array solved_steps(const toml::table& root) {
    toml::array steps;
    for (const toml::array* part : {root["step"].as_array(), root["exercise"]["solution"].as_array()}) {
        if (part != nullptr) {
            steps.insert(steps.cend(), part->cbegin(), part->cend());
        }
    }
    return steps;
}

// Returns the [lesson] overrides that narrate one run of the solution.
toml::table narration(const toml::table& root, std::string_view narration_key, std::string_view end_key) {
    toml::table lesson{{"say", toml::array()}, {"end", root["exercise"][end_key].value_or("")}};
    if (const toml::array* sentences = root["exercise"][narration_key].as_array()) {
        lesson.insert_or_assign("say", *sentences);
    }
    return lesson;
}

}  // namespace

Exercise read_exercise(TomlFields& fields, const Scenario& scenario, std::optional<Error>& error) {
    TomlFields own(fields.table("exercise"), "[exercise]", error,
                   {"goal", "violates", "traitors_max", "writes_need_lock", "hints", "solution", "say", "end",
                    "say_with_rule", "end_with_rule"});
    Exercise exercise;
    exercise.goal = own.needed_text("goal");
    exercise.hints = own.texts("hints");
    if (own.has("violates")) {
        TomlFields::Names names;
        std::ranges::transform(safety_properties, std::back_inserter(names),
                               [](Property each) { return name_of(each); });
        exercise.violates = names.at(own.choice("violates", names, 0));
    }
    exercise.traitors_max = own.number("traitors_max", 0, scenario.cluster.replicas, scenario.cluster.replicas);
    exercise.writes_need_lock = own.flag("writes_need_lock", false);
    for (const char* key : {"say", "say_with_rule"}) {
        (void)own.texts(key);
    }
    for (const char* key : {"end", "end_with_rule"}) {
        (void)own.text(key, "");
    }
    if (own.tables("solution", solution_steps_max).empty()) {
        own.refuse("solution", "is required; list the steps that cause the violation, such as [{at = 2, kill = 0}]");
    }
    const std::vector<std::string> changes = scenario.cluster.change.words();
    if (changes.empty()) {
        fields.refuse("exercise", "an exercise needs a rule that is switched off; set without in [cluster]");
    } else if (changes.size() > 1 || !std::ranges::contains(sim::named_rules(), changes[0], &sim::NamedRule::name)) {
        fields.refuse("exercise",
                      "an exercise supports only one change; set without to one of the rules of the exercises that "
                      "`loyal lab rules` lists");
    } else if (!scenario.lesson) {
        fields.refuse("exercise", "an exercise needs a [lesson] table with its tab and scene; add one");
    } else if (fields.has("variant")) {
        fields.refuse("variant", "the variants of an exercise are generated from its solution; remove [[variant]]");
    }
    return exercise;
}

toml::array exercise_variants(const toml::table& root) {
    toml::array safety;
    for (const Property property : safety_properties) {
        safety.push_back(name_of(property));
    }
    return toml::array{
        toml::table{{"name", "exercise"}, {"lesson", toml::table{{"summary", toml::array()}}}},
        toml::table{{"name", "solution"},
                    {"step", solved_steps(root)},
                    {"expect", toml::table{{"violated", safety}}},
                    {"lesson", narration(root, "say", "end")}},
        toml::table{{"name", "solution with the rule on"},
                    {"cluster", toml::table{{"without", "none"}}},
                    {"step", solved_steps(root)},
                    {"expect", toml::table{{"live", "either"}}},
                    {"lesson", narration(root, "say_with_rule", "end_with_rule")}},
    };
}

}  // namespace loyal::lab
