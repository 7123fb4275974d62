#include "lab/plan/scenario.h"

#include <algorithm>
#include <cctype>
#include <set>

#include "consensus/quorum_switch.h"

namespace loyal::lab {

consensus::Quorum ClusterShape::quorum() const {
    return under_rules(consensus::Quorum::of(fault_model, replicas), consensus::RuleSet(change.switches()));
}

bool Scenario::allows_fast_commits(bool simulated) const {
    return cluster.fast_commits.value_or(!(lesson && simulated)) && !cluster.change.removes("N6-fast");
}

std::string Scenario::protocol_text(bool simulated) const {
    const std::string text = cluster.change.text();
    if (!cluster.has_fast_path() || allows_fast_commits(simulated)) {
        return text;
    }
    return text + (text.empty() ? "" : ", ") + "fast commits off";
}

std::string client_name_of(std::string_view person) {
    std::string name(person);
    std::ranges::transform(name, name.begin(), [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    return name;
}

bool is_injection(const Step& step) {
    if (step.kind != Step::Kind::orders) {
        return step.kind != Step::Kind::replace;
    }
    const faults::Machine* machine = machine_of(step);
    return machine != nullptr ? ends_processes(machine->kind) : fault_of<faults::Mend>(step) == nullptr;
}

const char* name_of(Property property) {
    switch (property) {
        case Property::agreement: return "agreement";
        case Property::linearizable: return "linearizable";
        case Property::durable: return "durable";
        case Property::once: return "once";
        case Property::live: break;
    }
    return "live";
}

std::vector<std::uint16_t> Scenario::traitors() const {
    std::set<std::uint16_t> ids(cluster.twins.begin(), cluster.twins.end());
    for (const Step& step : steps) {
        const auto* lies = fault_of<faults::Lies>(step);
        if (lies == nullptr) {
            continue;
        }
        ids.insert(step.orders.front().who.ids.begin(), step.orders.front().who.ids.end());
        for (const faults::Behaviour& behaviour : lies->behaviours) {
            const auto friends = faults::parse_ids(behaviour.argument, cluster.replicas, "", "");
            if (friends && has(faults::Lies{{behaviour}}, faults::Special::needs_keys)) {
                ids.insert(friends->begin(), friends->end());
            }
        }
    }
    return {ids.begin(), ids.end()};
}

std::vector<std::string> Scenario::peoples_keys() const {
    std::set<std::string> keys;
    for (const Step& step : steps) {
        if (const sim::ScriptedOperation* scripted = scripted_operation_of(step);
            scripted != nullptr && !scripted->key.empty()) {
            keys.insert(scripted->key);
        }
    }
    return {keys.begin(), keys.end()};
}

std::vector<Scenario> Scenario::runs() const {
    return variants.empty() ? std::vector<Scenario>{*this} : variants;
}

}  // namespace loyal::lab
