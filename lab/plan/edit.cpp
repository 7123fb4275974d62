#include "lab/plan/edit.h"

#include <algorithm>
#include <cmath>
#include <sstream>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <boost/algorithm/string/split.hpp>

#include "base/text/numbers.h"
#include "faults/fault.h"
#include "faults/traitor_file.h"
#include "lab/plan/exercise_table.h"
#include "lab/plan/scenario.h"
#include "lab/plan/toml_fields.h"
#include "lab/plan/traitor_files.h"
#include "lab/plan/traitors.h"

namespace loyal::lab {

namespace {

constexpr std::size_t axis_values_max = 200;
// How long a run continues after an added step. It exceeds the time that a scripted client waits for a response.
constexpr double aftermath_s = 6;

struct Quantity {
    double number = 0;
    std::string unit;  // "", "ms", "ppm", ...; seconds become ms
};

std::optional<Quantity> quantity_of(std::string_view text) {
    const auto [number, unit] = parse_leading_number<double>(text);
    if (!number || unit.find_first_not_of("abcdefghijklmnopqrstuvwxyz") != std::string_view::npos) {
        return std::nullopt;
    }
    return unit == "s" ? Quantity{*number * 1'000, "ms"} : Quantity{*number, std::string(unit)};
}

std::string decimal_text(double number) {
    return fmt::format("{}", std::round(number * 1e6) / 1e6);
}

Result<std::vector<std::string>> values_of_range(std::string_view text) {
    const std::size_t dots = text.find(".."), slash = text.find('/', dots);
    const auto invalid = [text](const std::string& why) {
        return fail(Errc::invalid_argument, fmt::format("invalid range \"{}\": {}", text, why));
    };
    constexpr const char* syntax = "expected FIRST..LAST/STEP, such as 0..200ms/25ms";
    if (slash == std::string_view::npos) {
        return invalid(syntax);
    }
    const auto first = quantity_of(text.substr(0, dots)), last = quantity_of(text.substr(dots + 2, slash - dots - 2));
    const auto step = quantity_of(text.substr(slash + 1));
    if (!first || !last || !step) {
        return invalid(syntax);
    }
    if (step->number <= 0) {
        return invalid("the step must be greater than 0");
    }
    if (first->number > last->number) {
        return invalid("the first value must not be greater than the last");
    }
    if ((last->number - first->number) / step->number >= axis_values_max) {
        return invalid(fmt::format("it has more than {} values; use a larger step", axis_values_max));
    }
    std::vector<std::string> values;
    const auto count = static_cast<std::size_t>((last->number - first->number) / step->number + 1e-9) + 1;
    for (std::size_t i = 0; i < count; ++i) {
        values.push_back(decimal_text(first->number + static_cast<double>(i) * step->number) + last->unit);
    }
    return values;
}

// ---- Settings

void set_field(toml::table& table, const std::string& key, const std::string& value) {
    const auto quantity = quantity_of(value);
    if (value == "true" || value == "false") {
        table.insert_or_assign(key, value == "true");
    } else if (!quantity || (!quantity->unit.empty() && !(quantity->unit == "ms" && key.ends_with("_ms")))) {
        table.insert_or_assign(key, value);
    } else if (quantity->number == std::floor(quantity->number) && std::abs(quantity->number) < 1e15) {
        table.insert_or_assign(key, static_cast<std::int64_t>(quantity->number));
    } else {
        table.insert_or_assign(key, quantity->number);
    }
}

// Returns false if the step has no field or argument called `name`.
bool set_in_step(toml::table& step, const std::string& name, const std::string& value) {
    if (const toml::node* field = step.get(name); field != nullptr && field->is_number()) {
        set_field(step, name, value);
        return true;
    }
    if (step[name].is_string() && name != "pause") {  // For a pause, only the duration can be set.
        step.insert_or_assign(name, value);
        return true;
    }
    bool found = false;
    for (auto&& [key, node] : step) {
        auto* line = node.as_string();
        const faults::Words words = line == nullptr ? faults::Words() : faults::words_of_line(line->get());
        std::vector<std::string> changed(words.begin(), words.end());
        for (std::string& word : changed) {
            const bool is_duration = name == "pause" && key.str() == name && &word == &changed.back();
            if (is_duration || word == name || word.starts_with(name + "=")) {
                word = is_duration ? value : fmt::format("{}={}", name, value);
                found = true;
            }
        }
        if (line != nullptr) {
            *line = fmt::format("{}", fmt::join(changed, " "));
        }
    }
    return found;
}

toml::table& table_in(toml::table& root, std::string_view name) {
    return *root.emplace<toml::table>(name).first->second.as_table();
}

// A scenario that needs real processes stays as it is, so that the parser refuses the setting.
void keep_to_simulator(toml::table& root) {
    const auto is_sim = [](const toml::node& runner) { return runner.value<std::string>() == "sim"; };
    const toml::array* runners = root["runners"].as_array();
    if (!root.contains("runners") || (runners != nullptr && std::ranges::any_of(*runners, is_sim))) {
        root.insert_or_assign("runners", toml::array{"sim"});
    }
}

Result<void> put_in_force(const Setting& setting, toml::table& root) {
    std::vector<std::string> path;
    boost::split(path, setting.path, [](char c) { return c == '.'; });
    const std::string& top = path.front();
    if (setting.path == "cluster.fault_model" && setting.value != "crash") {
        table_in(root, top).erase("crash_mode");  // Every other name implies the mode, or has none.
    }
    if ((setting.path == "cluster.without" && setting.value != "none") || setting.path == "cluster.quorum") {
        keep_to_simulator(root);
    }
    if (setting.path == traitor_count_path || setting.path == traitor_behavior_path) {
        table_in(root, top).insert_or_assign(path.back(), setting.value);  // for add_traitors()
        return {};
    }
    if (path.size() == 2 && (top == "cluster" || top == "timers" || top == "workload" || top == "times")) {
        set_field(table_in(root, top), path.back(), setting.value);
        return {};
    }
    if (top != "step" || path.size() < 2 || path.size() > 3) {
        return fail(Errc::invalid_argument,
                    fmt::format("unknown setting \"{}\"; use cluster.FIELD, timers.FIELD, workload.FIELD, "
                                "times.FIELD, traitors.count, traitors.behavior, step.WORD, step.NUMBER.WORD, "
                                "rule.FIELD or rule.NUMBER.FIELD",
                                setting.path));
    }
    bool found = false;
    toml::array* steps = root["step"].as_array();
    for (std::size_t i = 0; steps != nullptr && i < steps->size(); ++i) {
        if (path.size() == 2 || path[1] == std::to_string(i + 1)) {
            found = set_in_step(*(*steps)[i].as_table(), path.back(), setting.value) || found;
        }
    }
    if (!found) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: no matching step has \"{}\"; add it to a step in the scenario file first",
                                setting.path, path.back()));
    }
    return {};
}

void append_step(const AddedStep& added, toml::table& root) {
    toml::table step{{"at", added.at_s}, {added.key, added.value}};
    if (added.key == "heal") {
        step.insert_or_assign("heal", true);
    }
    root.emplace<toml::array>("step").first->second.as_array()->push_back(std::move(step));
}

void add_steps(const Edit& edit, toml::table& root) {
    double needed_s = edit.total_s.value_or(0);
    for (const AddedStep& added : edit.steps) {
        append_step(added, root);
        needed_s = std::max(needed_s, std::ceil(added.at_s + aftermath_s));
    }
    const Times usual;
    const double until_after_s =
        root["times"]["before"].value_or(usual.before) + root["times"]["during"].value_or(usual.during);
    if (until_after_s + root["times"]["after"].value_or(usual.after) < needed_s) {
        table_in(root, "times").insert_or_assign("after", needed_s - until_after_s);
    }
}

// ---- TOML output. Unlike the library's writer, this keeps the documented field order and prints short decimals.

std::string toml_text(const toml::node& node) {
    std::vector<std::string> parts;
    if (const auto* table = node.as_table()) {
        for (const auto& [key, value] : *table) {
            parts.push_back(fmt::format("{} = {}", key.str(), toml_text(value)));
        }
        return fmt::format("{{{}}}", fmt::join(parts, ", "));
    }
    if (const auto* list = node.as_array()) {
        std::ranges::transform(*list, std::back_inserter(parts), toml_text);
        return fmt::format("[{}]", fmt::join(parts, ", "));
    }
    if (const auto* real = node.as_floating_point()) {
        return decimal_text(real->get());
    }
    std::ostringstream out;
    out << toml::toml_formatter(node, toml::format_flags::allow_unicode_strings);
    return out.str();
}

std::string section_text(std::string_view heading, const toml::table& table) {
    std::string first, others;
    for (const auto& [key, value] : table) {
        (key.str() == "at" ? first : others) += fmt::format("{} = {}\n", key.str(), toml_text(value));
    }
    return fmt::format("\n{}\n{}{}", heading, first, others);
}

std::string file_text(const toml::table& root) {
    std::string text;
    for (const char* key : {"title", "paragraph", "runners", "waits_for", "seed"}) {
        text += root.contains(key) ? fmt::format("{} = {}\n", key, toml_text(*root.get(key))) : "";
    }
    for (const char* key : {"cluster", "timers", "workload", "times", "step", "expect", "lesson"}) {
        if (const toml::table* table = root[key].as_table()) {
            text += section_text(fmt::format("[{}]", key), *table);
        } else if (const toml::array* steps = root[key].as_array()) {
            for (const toml::node& step : *steps) {
                text += section_text("[[step]]", *step.as_table());
            }
        }
    }
    return text;
}

// Applies a setting to the word `script=NAME:base64:CONTENT`. Returns false if no matching rule has the field.
Result<bool> set_in_traitor_file(std::string& word, const Setting& setting) {
    std::vector<std::string> path;
    boost::split(path, setting.path, [](char c) { return c == '.'; });
    const bool has_number = path.size() > 2 && quantity_of(path[1]).has_value();
    faults::TraitorFile file = TRY(faults::unpack_traitor_file(word.substr(word.find('=') + 1)));
    const std::string text = TRY(faults::stripped_text(file));
    toml::table root;
    try {
        root = toml::parse(text);
    } catch (const toml::parse_error& error) {
        return faults::fail_at_line(file.name, error.source().begin.line, error.description());
    }
    toml::array* rules = root["rule"].as_array();
    if (rules == nullptr || !rules->is_array_of_tables() || root.size() > 1) {
        return fail(Errc::invalid_argument, fmt::format("{}: expected only [[rule]] tables", file.name));
    }
    bool found = false;
    file.text.clear();
    for (std::size_t i = 0; i < rules->size(); ++i) {
        toml::table* table = (*rules)[i].as_table();
        for (std::size_t part = has_number ? 2 : 1; part + 1 < path.size() && table != nullptr; ++part) {
            table = (*table)[path[part]].as_table();
        }
        if (table != nullptr && table->contains(path.back()) && (!has_number || path[1] == std::to_string(i + 1))) {
            set_field(*table, path.back(), setting.value);
            found = true;
        }
        file.text += section_text("[[rule]]", *(*rules)[i].as_table());
    }
    word = TRY(faults::pack_traitor_file(file));
    return found;
}

Result<void> set_in_traitor_files(const Setting& setting, toml::table& root) {
    bool found = false;
    toml::array* steps = root["step"].as_array();
    for (std::size_t i = 0; steps != nullptr && i < steps->size(); ++i) {
        if (auto* line = (*steps)[i].at_path("fault").as_string()) {
            const faults::Words words = faults::words_of_line(line->get());
            std::vector<std::string> changed(words.begin(), words.end());
            for (std::string& word : changed) {
                if (word.starts_with(fmt::format("{}=", faults::script_name))) {
                    found = TRY(set_in_traitor_file(word, setting)) || found;
                }
            }
            *line = fmt::format("{}", fmt::join(changed, " "));
        }
    }
    if (!found) {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: no matching rule of a traitor file has this field; add it to a rule, and name the "
                                "file in a step or as the traitors' behavior",
                                setting.path));
    }
    return {};
}

// Turns the settings of the traitors into steps. They depend on the cluster and the times, so this edit comes last.
Result<void> add_traitors(toml::table& root) {
    const Scenario scenario = TRY(parse_scenario(file_text(root), "the edited scenario"));
    const std::vector<AddedStep> steps = TRY(traitor_steps(scenario, root.at_path(traitor_count_path).value_or("1"),
                                                           root.at_path(traitor_behavior_path).value_or("")));
    for (const AddedStep& step : steps) {
        append_step(step, root);
    }
    return {};
}

// The rest of the lesson stays, because it determines how the run is simulated and recorded.
void remove_narration(toml::table& root) {
    if (toml::table* lesson = root["lesson"].as_table()) {
        for (const char* key : {"scene", "ask", "options", "right", "say", "end", "result", "notes", "summary", "eyes",
                                "hide", "until", "slider", "slider_label", "side_by_side"}) {
            lesson->erase(key);
        }
    }
}

toml::array list_of_texts(const std::vector<std::string>& texts) {
    toml::array list;
    list.insert(list.end(), texts.begin(), texts.end());
    return list;
}

}  // namespace

Result<Axis> parse_axis(std::string_view text) {
    const std::size_t equals = text.find('=');
    if (equals == std::string_view::npos || equals == 0 || equals + 1 == text.size()) {
        return fail(Errc::invalid_argument,
                    fmt::format("\"{}\": expected SETTING=VALUES, such as step.delay=0..200ms/25ms or "
                                "cluster.replicas=4,7",
                                text));
    }
    Axis axis{std::string(text.substr(0, equals)), {}};
    const std::string_view values = text.substr(equals + 1);
    const auto has = [values](std::string_view part) { return values.contains(part); };
    // A range of traitors depends on the cluster, and dots after "=" belong to an argument, such as a path.
    if (has("..") && !has("=") && axis.path != traitor_count_path && axis.path != traitor_behavior_path) {
        axis.values = TRY(values_of_range(values));
    } else {
        const char separator = has(";") ? ';' : ',';
        boost::split(axis.values, values.substr(0, values.size() - (values.ends_with(';') ? 1 : 0)),
                     [separator](char c) { return c == separator; });
    }
    return axis;
}

Result<std::string> edited(std::string_view text, const Edit& edit) {
    toml::table root = toml::parse(text);
    if (root.contains("exercise")) {
        root.insert_or_assign("variant", exercise_variants(root));
    }
    const toml::array* variants = root["variant"].as_array();
    if (edit.variant >= (variants == nullptr || variants->empty() ? 1 : variants->size())) {
        return fail(Errc::invalid_argument, fmt::format("there is no variant {}", edit.variant + 1));
    }
    if (variants != nullptr && !variants->empty()) {
        root = with_variant(root, *(*variants)[edit.variant].as_table());
    }
    for (const Setting& setting : edit.settings) {
        TRY(is_rule_setting(setting.path) ? set_in_traitor_files(setting, root) : put_in_force(setting, root));
    }
    add_steps(edit, root);
    if (edit.seed) {
        root.insert_or_assign("seed", static_cast<std::int64_t>(*edit.seed));
    }
    if (!edit.runners.empty()) {
        root.insert_or_assign("runners", list_of_texts(edit.runners));
    }
    if (!edit.people.empty() && !root["workload"]["people"]) {
        table_in(root, "workload").insert("people", list_of_texts(edit.people));
    }
    if (edit.open_ended) {
        remove_narration(root);
        root.insert_or_assign("expect",
                              toml::table{{"live", "either"}, {"beyond_model", true}, {"traitors_act", false}});
    }
    if (root.contains("traitors")) {
        TRY(add_traitors(root));
    }
    return file_text(root);
}

std::string with_seed(std::string text, std::uint64_t seed) {
    const std::string line = seed <= INT64_MAX ? fmt::format("seed = {}\n", seed)
                                               : fmt::format("# --seed {} is too large for TOML.\n", seed);
    const toml::table root = toml::parse(text);
    const toml::node* old = root.get("seed");
    std::size_t begin = text.starts_with("\xEF\xBB\xBF") ? 3 : 0;  // A byte order mark must stay first.
    if (old == nullptr) {
        return text.insert(begin, line);
    }
    for (auto number = old->source().begin.line; number > 1; --number) {
        begin = text.find('\n', begin) + 1;
    }
    return text.replace(begin, std::min(text.find('\n', begin), text.size()) + 1 - begin, line);
}

// The settings of rules come last, because the others can add a traitor file.
Result<std::string> edited_with_files(std::string_view text, Edit edit) {
    Edit of_rules;
    const auto is_of_rule = [](const Setting& setting) { return is_rule_setting(setting.path); };
    std::ranges::copy_if(edit.settings, std::back_inserter(of_rules.settings), is_of_rule);
    std::erase_if(edit.settings, is_of_rule);
    const std::string changed = TRY(edited(text, edit));
    return with_traitor_files(changed).and_then([&of_rules](const std::string& embedded) {
        return of_rules.settings.empty() ? embedded : edited(embedded, of_rules);
    });
}

}  // namespace loyal::lab
