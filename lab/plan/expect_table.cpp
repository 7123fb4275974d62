#include "lab/plan/expect_table.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace loyal::lab {

namespace {

void read_bounds(TomlFields& fields, Expectation& expect, std::optional<Error>& error) {
    for (const std::string_view name : measure_names) {
        if (!fields.has(name)) {
            continue;
        }
        TomlFields ends(fields.table(name), fmt::format("[expect] {}", name), error, {"min", "max"});
        const auto end = [&ends](std::string_view key) {
            return ends.has(key) ? std::optional(ends.real(key, 0, 1e9, 0)) : std::nullopt;
        };
        const Bound bound{std::string(name), end("min"), end("max")};
        if (!bound.min && !bound.max) {
            fields.refuse(name, "needs min, max or both, such as {min = 1, max = 20}");
        } else if (bound.min && bound.max && *bound.min > *bound.max) {
            fields.refuse(name, fmt::format("min ({}) must not be greater than max ({})", *bound.min, *bound.max));
        }
        expect.bounds.push_back(bound);
    }
}

}  // namespace

void read_expectation(const toml::table& table, Scenario& scenario, std::optional<Error>& error) {
    Expectation& expect = scenario.expect;
    TomlFields::Names names = {"violated",     "live",         "stalls", "recovery_max_s", "evidence", "against",
                               "beyond_model", "traitors_act", "text"};
    names.insert(names.end(), measure_names.begin(), measure_names.end());
    TomlFields fields(table, "[expect]", error, names);
    read_bounds(fields, expect, error);
    for (const std::string& word : fields.texts("violated")) {
        constexpr std::array known{Property::agreement, Property::linearizable, Property::durable, Property::once,
                                   Property::live};
        const auto found = std::ranges::find_if(known, [&word](Property each) { return word == name_of(each); });
        if (found != known.end()) {
            expect.violated.push_back(*found);
        } else {
            fields.refuse(
                "violated",
                fmt::format("unknown property \"{}\"; expected one of: agreement, linearizable, durable, once, live",
                            word));
        }
    }
    expect.live_is_open = fields.has("live") && !fields.is_flag("live");
    if (!expect.live_is_open) {
        expect.live = fields.flag("live", expect.live);
    } else if (fields.ids("live") != "either") {
        fields.refuse("live", "expected true, false or \"either\"");
    }
    expect.stalls = fields.flag("stalls", expect.stalls);
    expect.recovery_max_s = fields.real("recovery_max_s", 0.1, phase_s_max, expect.recovery_max_s);
    expect.evidence = fields.texts("evidence");
    for (const std::string& kind : expect.evidence) {
        if (kind.size() != 2 || kind[0] != 'E' || kind[1] < '1' || kind[1] > '7') {
            fields.refuse("evidence", fmt::format("unknown evidence type \"{}\"; expected E1 to E7", kind));
        }
    }
    if (fields.has("against")) {
        const auto against = faults::parse_who(fields.ids("against"), scenario.cluster.replicas);
        if (!against || against->role != faults::Who::Role::ids) {
            fields.refuse("against", against ? "expected replica IDs, not a role" : against.error().message);
        } else {
            expect.against = against->ids;
        }
    }
    expect.beyond_model = fields.flag("beyond_model", false);
    expect.traitors_act = fields.flag("traitors_act", expect.traitors_act);
    expect.text = fields.text("text", "");
    const std::vector<std::uint16_t> traitors = scenario.traitors();
    for (const std::uint16_t id : expect.against) {
        if (!std::ranges::contains(traitors, id)) {
            fields.refuse("against",
                          fmt::format("replica {} is never Byzantine, so there can be no evidence against it", id));
        }
    }
    if (!expect.evidence.empty() && traitors.empty()) {
        fields.refuse("evidence", "the scenario has no Byzantine replica, so there can be no evidence");
    }
}

std::string expectation_in_words(const Scenario& scenario) {
    const Expectation& expect = scenario.expect;
    std::vector<std::string> parts;
    if (expect.violated.empty()) {
        parts.emplace_back("agreement, linearizability and durability hold");
    } else {
        const auto names = expect.violated | std::views::transform([](Property each) { return name_of(each); });
        parts.push_back(fmt::format("a property is violated ({})", fmt::join(names, " or ")));
    }
    if (expect.stalls) {
        parts.emplace_back("operations stall during the fault phase");
    }
    for (const Bound& bound : expect.bounds) {
        parts.push_back(bound.min && bound.max ? fmt::format("{} from {} to {}", bound.measure, *bound.min, *bound.max)
                        : bound.min            ? fmt::format("{} at least {}", bound.measure, *bound.min)
                                               : fmt::format("{} at most {}", bound.measure, *bound.max));
    }
    if (expect.violated.empty() && !expect.live_is_open && scenario.workload.clients == 0) {
        parts.emplace_back(expect.live ? "every request gets a response" : "a request gets no response");
    } else if (expect.violated.empty() && !expect.live_is_open) {
        parts.push_back(expect.live ? fmt::format("operations resume within {} s", expect.recovery_max_s)
                                    : std::string("operations do not resume"));
    }
    if (!expect.evidence.empty()) {
        parts.push_back(
            fmt::format("evidence ({}) identifies the Byzantine replica", fmt::join(expect.evidence, " or ")));
    }
    return fmt::format("{}", fmt::join(parts, "; "));
}

}  // namespace loyal::lab
