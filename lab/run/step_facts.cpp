#include "lab/run/step_facts.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/overloaded.h"
#include "faults/traitor_file.h"

namespace loyal::lab {

namespace {

std::string plain_words(const faults::Lies& lies) {
    std::vector<std::string_view> words;
    for (const faults::Behaviour& behaviour : lies.behaviours) {
        if (behaviour.name == faults::script_name) {
            words.emplace_back("follows a traitor file");
        }
        for (const faults::BehaviourInfo& info : faults::behaviours()) {
            if (info.name == behaviour.name) {
                words.push_back(info.plain.empty() ? info.what : info.plain);
            }
        }
    }
    return fmt::format("{}", fmt::join(words, ", and "));
}

void add_links(const faults::Links& links, std::uint16_t id, std::uint16_t replicas, std::vector<sim::Fact>& facts) {
    const auto add = [&](std::uint16_t from, std::uint16_t to) {
        const faults::LinkFault& fault = links.fault;
        facts.push_back({"link",
                         from,
                         {{"fault", to_string(fault)}},
                         {{"to", to},
                          {"cut", fault.cut ? 1 : 0},
                          {"drop", fault.drop},
                          {"delay", static_cast<double>(fault.delay_ms + fault.jitter_ms)}}});
    };
    if (links.clients) {
        return links.requests ? add(all_clients, id) : add(id, all_clients);
    }
    for (std::uint16_t to = 0; to < replicas; ++to) {
        if (to != id && (links.to.empty() || std::ranges::contains(links.to, to))) {
            add(id, to);
        }
    }
}

void add_fault(const faults::Fault& fault, std::uint16_t id, std::uint16_t replicas, std::vector<sim::Fact>& facts) {
    const std::map<std::string, std::string> words = {{"fault", to_string(fault)}};
    const auto add = [&facts](sim::Fact fact) { facts.push_back(std::move(fact)); };
    std::visit(
        Overloaded{
            [&](const faults::Mend& mend) {
                using Part = faults::Mend::Part;
                add({mend.part == Part::behaviour ? "lies" : mend.part == Part::clock ? "skew" : "disk", id});
            },
            [&](const faults::Lies& lies) {
                add({"lies", id, {{"fault", to_string(fault)}, {"plain", plain_words(lies)}}});
            },
            [](const faults::Crash&) {}, [&](const faults::Links& links) { add_links(links, id, replicas, facts); },
            [&](const faults::Clock& clock) {
                const bool is_off =
                    clock.kind == faults::Clock::Kind::offset || clock.kind == faults::Clock::Kind::jump;
                add({"skew", id, words, {{"ms", is_off ? static_cast<double>(clock.value) : 0}}});
            },
            [&](const faults::Disk&) { add({"disk", id, words}); },
            [&](const faults::Pause& paused) { add({"pause", id, {}, {{"ms", static_cast<double>(paused.ms)}}}); }},
        fault);
}

void add_order(const faults::Order& order, std::uint16_t chosen, std::uint16_t replicas,
               std::vector<sim::Fact>& facts) {
    using Kind = faults::Machine::Kind;
    const auto* machine = std::get_if<faults::Machine>(&order.what);
    if (machine != nullptr
            ? machine->kind == Kind::heal
            : std::get<faults::Fault>(order.what) == faults::Fault(faults::Mend{faults::Mend::Part::links})) {
        return facts.push_back({"healed", 0, {{"part", machine != nullptr ? "all" : "links"}}});
    }
    for (const std::uint16_t id : order.who.role == faults::Who::Role::ids ? order.who.ids : std::vector{chosen}) {
        if (machine == nullptr) {
            add_fault(std::get<faults::Fault>(order.what), id, replicas, facts);
        } else if (machine->kind == Kind::lose_disk || machine->kind == Kind::roll_back_disk) {
            facts.push_back({"disk", id, {{"fault", machine->kind == Kind::lose_disk ? "lost" : "rolled back"}}});
        }
    }
}

}  // namespace

std::vector<Fact> facts_of(const Step& step, std::uint16_t chosen, std::uint16_t replicas, double at_s) {
    std::vector<sim::Fact> timeless;
    if (step.cue && scripted_operation_of(step) == nullptr) {
        timeless.push_back({"split", 0, {{"fault", step.split_spec}}});
    }
    for (const faults::Order& order : step.orders) {
        add_order(order, chosen, replicas, timeless);
    }
    std::vector<Fact> facts;
    for (sim::Fact& fact : timeless) {
        facts.push_back({std::move(fact), at_s});
    }
    return facts;
}

Fact replacement_fact(std::uint16_t id, const consensus::Membership& membership, double at_s) {
    return {{"replaced", id, {}, {{"height", static_cast<double>(membership.first_block().height.value)}}}, at_s};
}

std::string replacement_text(std::uint16_t id, const consensus::Membership& membership) {
    return fmt::format("a new machine with a new key has replaced replica {}, and epoch {} begins", id,
                       membership.epoch().value);
}

std::string pending_replacement_text(std::uint16_t id) {
    return fmt::format(
        "replica {} had not been replaced when the run ended; a membership change needs a working quorum, "
        "and time for the new replica to copy the state",
        id);
}

Record record_for(const Scenario& scenario, std::uint64_t seed) {
    const consensus::Quorum quorum = scenario.cluster.quorum();
    Record record;
    record.scenario = scenario.name;
    record.seed = seed;
    record.fault_model = config::name_of(scenario.cluster.fault_model);
    record.n = static_cast<std::uint16_t>(quorum.n);
    record.f = static_cast<std::uint16_t>(quorum.f);
    record.q = static_cast<std::uint16_t>(quorum.q);
    record.traitors = scenario.traitors();
    record.during_from_s = scenario.times.before;
    record.during_to_s = scenario.times.before + scenario.times.during;
    return record;
}

}  // namespace loyal::lab
