#include "lab/attack/attack.h"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "faults/traitor_file.h"
#include "lab/plan/steps.h"
#include "lab/report/text.h"
#include "sim/generator.h"
#include "sim/rounds/rounds.h"

namespace loyal::lab {
namespace {

using Json = nlohmann::ordered_json;

constexpr int attack_format = 1;
constexpr std::size_t schedule_seeds_max = std::tuple_size_v<decltype(sim::RunNumbers::states)>;

void resize_cluster(sim::Scenario& scenario, std::size_t replicas) {
    const std::size_t first = scenario.traitors.empty() ? 0 : scenario.traitors.front();
    scenario.n = replicas;
    scenario.clocks.resize(replicas);
    scenario.traitors.clear();
    for (std::size_t i = 0; i < (scenario.twins.empty() ? scenario.quorum().fb : 1); ++i) {
        scenario.traitors.push_back(static_cast<std::uint16_t>((first + 2 * i) % replicas));
    }
    scenario.twins = scenario.twins.empty() ? scenario.twins : scenario.traitors;
}

void replace_behaviors(sim::Scenario& scenario, const faults::Fault& traitor) {
    scenario.traitors_withhold_time = false;
    for (sim::PlannedFault& planned : scenario.plan) {
        auto* order = std::get_if<faults::Order>(&planned.what);
        if (order != nullptr && std::get_if<faults::Lies>(std::get_if<faults::Fault>(&order->what)) != nullptr) {
            order->what = traitor;
        }
    }
}

Result<void> check_traitor(const faults::Fault& traitor) {
    const auto* lies = std::get_if<faults::Lies>(&traitor);
    if (lies == nullptr || lies->behaviours.size() != 1 || lies->behaviours.front().name != faults::script_name) {
        return fail(Errc::invalid_argument, "the traitor must be one traitor file, such as my.toml");
    }
    Step step;
    step.orders = {{{faults::Who::Role::ids, {0}}, traitor}};
    return check_lies(step, Scenario(), {});
}

std::unexpected<Error> invalid_field(std::string_view name) {
    return fail(Errc::invalid_argument, fmt::format("the field \"{}\" is invalid", name));
}

template <class Value>
Json or_null(const std::optional<Value>& value) {
    return value ? Json(*value) : Json();
}

template <class Value>
std::optional<Value> optional_field(const Json& json, const char* name) {
    return json.at(name).is_null() ? std::nullopt : std::optional(json.at(name).get<Value>());
}

Result<sim::Mix> mix_from_json(const Json& json) {
    sim::Mix mix;
    const auto* named = std::ranges::find(sim::mix_names, json.at("mix").get<std::string>(), &sim::MixName::name);
    if (named == sim::mix_names.end() || named->kind == sim::MixKind::load) {
        return invalid_field("mix");
    }
    mix.kind = named->kind;
    if (const auto name = optional_field<std::string>(json, "failure_model")) {
        for (const sim::Failures each : {sim::Failures::crash_recovery, sim::Failures::byzantine}) {
            mix.failures = *name == sim::name_of(each) ? each : mix.failures;
        }
        if (!mix.failures) {
            return invalid_field("failure_model");
        }
    }
    mix.geography = sim::Mix::geography_none;
    mix.disk_faults = json.at("disk_faults").get<bool>();
    mix.members_every = json.at("membership_changes").get<bool>() ? 1 : 0;
    TRY(sim::check_mix(mix));
    return mix;
}

// A reduction may only lower what the seed has chosen.
Result<void> read_workload(const Json& json, Attack& attack) {
    const sim::WorkloadShape most = sim::make_scenario(attack.seed, attack.reduction.mix).workload;
    for (const auto& [name, field, limit] : {std::tuple("clients", &sim::Reduction::clients, most.clients),
                                             {"operations", &sim::Reduction::operations, most.operations},
                                             {"outstanding", &sim::Reduction::outstanding, most.outstanding}}) {
        const auto value = optional_field<std::size_t>(json, name);
        if (value && (*value == 0 || *value > limit)) {
            return invalid_field(name);
        }
        attack.reduction.*field = value;
    }
    return {};
}

Result<SavedAttack> read_attack(const Json& json) {
    if (json.at("format") != attack_format) {
        return invalid_field("format");
    }
    Attack attack;
    attack.change = TRY(sim::parse_protocol_change(json.at("change").get<std::vector<std::string>>()));
    attack.backstops = TRY(sim::parse_protocol_change(json.at("backstops").get<std::vector<std::string>>())).without;
    if (const auto traitor = optional_field<std::string>(json, "traitor")) {
        attack.traitor = TRY(faults::parse_fault(*traitor));
    }
    attack.replicas = optional_field<std::size_t>(json, "replicas");
    attack.seed = json.at("seed").get<std::uint64_t>();
    attack.reduction.mix = TRY(mix_from_json(json));
    attack.reduction.keep = optional_field<std::vector<std::size_t>>(json, "keep");
    attack.reduction.calm_network = json.at("calm_network").get<bool>();
    TRY(read_workload(json, attack));
    attack.schedule = json.at("schedule").get<std::vector<std::uint32_t>>();
    if (attack.schedule.size() > (attack.reduction.mix.kind == sim::MixKind::rounds ? schedule_seeds_max : 0)) {
        return invalid_field("schedule");
    }
    attack.awaits_harm = json.at("awaits_harm").get<bool>();
    TRY(check_attack(attack));
    return SavedAttack{attack, json.at("trace_hash").get<std::string>()};
}

}  // namespace

void Attack::edit(sim::Scenario& scenario) const {
    if (replicas && !scenario.schedule.empty()) {
        resize_cluster(scenario, *replicas);
    }
    if (traitor) {
        replace_behaviors(scenario, *traitor);
    }
    sim::apply_protocol_change({backstops, {}}, scenario);
    sim::apply_protocol_change(change, scenario);
}

sim::Scenario Attack::scenario() const {
    sim::Scenario made = reduction.apply(seed);
    if (!schedule.empty()) {
        sim::Mix mix = reduction.mix;
        mix.prefix = schedule;
        made = sim::make_rounds_scenario(seed, mix);
        made.schedule = schedule;
    }
    made.awaits_harm = awaits_harm;
    edit(made);
    return made;
}

Attack Attack::with_rules() const {
    Attack same = *this;
    same.change = {};
    return same;
}

Result<void> check_attack(const Attack& attack) {
    const std::size_t replicas = attack.replicas.value_or(attack_replicas_min);
    if (replicas < attack_replicas_min || replicas > attack_replicas_max) {
        return fail(Errc::invalid_argument,
                    fmt::format("the search supports {} to {} replicas", attack_replicas_min, attack_replicas_max));
    }
    if (attack.change.removes("fencing")) {
        return fail(Errc::invalid_argument,
                    "fencing is a rule for applications, which the search does not simulate; "
                    "use `loyal lab live exercise-5-fencing`");
    }
    TRY(sim::check_protocol_change(attack.change, consensus::FaultModel::byzantine, replicas));
    return attack.traitor ? check_traitor(*attack.traitor) : Result<void>();
}

std::string attack_to_json(const SavedAttack& saved) {
    const Attack& attack = saved.attack;
    const sim::Reduction& reduction = attack.reduction;
    const Json json = {{"format", attack_format},
                       {"change", attack.change.words()},
                       {"backstops", attack.backstops},
                       {"traitor", attack.traitor ? Json(faults::with_file_content(*attack.traitor)) : Json()},
                       {"replicas", or_null(attack.replicas)},
                       {"seed", attack.seed},
                       {"mix", sim::name_of(reduction.mix.kind)},
                       {"failure_model", reduction.mix.failures ? Json(sim::name_of(*reduction.mix.failures)) : Json()},
                       {"disk_faults", reduction.mix.disk_faults},
                       {"membership_changes", reduction.mix.members_every.value_or(0) != 0},
                       {"keep", or_null(reduction.keep)},
                       {"clients", or_null(reduction.clients)},
                       {"operations", or_null(reduction.operations)},
                       {"outstanding", or_null(reduction.outstanding)},
                       {"calm_network", reduction.calm_network},
                       {"schedule", attack.schedule},
                       {"awaits_harm", attack.awaits_harm},
                       {"trace_hash", saved.trace_hash}};
    return json.dump(2, ' ', false, Json::error_handler_t::replace) + "\n";
}

Result<SavedAttack> attack_from_json(std::string_view text) {
    const auto is_flat = [](int depth, Json::parse_event_t, const Json&) { return depth <= 2; };
    try {
        return read_attack(Json::parse(text, is_flat));
    } catch (const Json::exception& error) {
        return fail(Errc::invalid_argument, readable(error.what()));
    }
}

}  // namespace loyal::lab
