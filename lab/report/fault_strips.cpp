#include "lab/report/fault_strips.h"

#include <algorithm>
#include <cmath>
#include <optional>

#include "lab/report/text.h"

namespace loyal::lab {

namespace {

constexpr double step_slack_s = 1.0;  // A step is performed a little after its planned time.

// Returns true if the step targets `replica`. A role is resolved through the event that the runner recorded for the
// step.
bool is_about(const Record& record, const faults::Who& who, const Step& step, std::uint16_t replica) {
    if (who.role == faults::Who::Role::ids) {
        return std::ranges::contains(who.ids, replica);
    }
    return std::ranges::any_of(record.events, [&](const Event& event) {
        return event.kind == Event::Kind::inject && event.replica == replica &&
               std::fabs(event.at_s - step.at_s) < step_slack_s;
    });
}

const faults::Fault* surroundings_of(const Step& step) {
    const faults::Fault* fault = fault_of(step);
    return fault == nullptr || device_of(*fault) == "fault" ? nullptr : fault;
}

bool ends(const Step& later, const Step& step, const Record& record, std::uint16_t replica) {
    if (const faults::Machine* machine = machine_of(later)) {
        return machine->kind == faults::Machine::Kind::heal;
    }
    const faults::Fault* fault = surroundings_of(step);
    const faults::Fault* next = surroundings_of(later);
    if (next == nullptr || device_of(*next) != device_of(*fault)) {
        return false;
    }
    const auto* links = std::get_if<faults::Links>(fault);
    if (links == nullptr) {
        return is_about(record, later.orders.front().who, later, replica);
    }
    // A later network fault on the same connections replaces the earlier one.
    const auto* now = std::get_if<faults::Links>(next);
    return now == nullptr || (later.orders.size() == step.orders.size() && now->to == links->to &&
                              later.orders.front().who.ids == step.orders.front().who.ids);
}

std::optional<std::string> text_about(const Record& record, const Step& step, std::uint16_t replica) {
    const faults::Fault* injected = surroundings_of(step);
    if (injected == nullptr || std::holds_alternative<faults::Mend>(*injected)) {
        return {};
    }
    for (const faults::Order& order : step.orders) {
        if (!is_about(record, order.who, step, replica)) {
            continue;
        }
        const auto& fault = std::get<faults::Fault>(order.what);
        if (std::holds_alternative<faults::Pause>(fault)) {
            return "paused";
        }
        const auto* links = std::get_if<faults::Links>(&fault);
        if (links == nullptr) {
            return in_words(fault);
        }
        std::vector<std::string> to;
        for (const std::uint16_t id : links->to) {
            to.push_back(std::to_string(id));
        }
        return to_string(links->fault) + " to " + (links->clients ? "clients" : to.empty() ? "all" : listed(to));
    }
    return {};
}

// Adds the intervals of the faults in the replica's environment, from the scenario's steps.
void add_steps(const Record& record, const Scenario& scenario, std::uint16_t replica, double end_s,
               std::vector<FaultStrip>& strips) {
    for (std::size_t i = 0; i < scenario.steps.size(); ++i) {
        const Step& step = scenario.steps[i];
        const std::optional<std::string> text = text_about(record, step, replica);
        if (!text) {
            continue;
        }
        double to_s = end_s;
        if (const double pause_s = lasts_s(step); pause_s > 0) {
            to_s = step.at_s + pause_s;
        } else {
            for (std::size_t later = i + 1; later < scenario.steps.size(); ++later) {
                if (ends(scenario.steps[later], step, record, replica)) {
                    to_s = scenario.steps[later].at_s;
                    break;
                }
            }
        }
        strips.push_back({step.at_s, std::min(to_s, end_s), *text, false});
    }
}

// Adds the intervals of the faults that the replica itself reported in its status samples.
void add_samples(const Record& record, std::uint16_t replica, double end_s, std::vector<FaultStrip>& strips) {
    const std::vector<double> injections = times_of(record, Event::Kind::inject, replica);
    const std::vector<double> mends = times_of(record, Event::Kind::mend, replica);
    std::optional<FaultStrip> open;
    double before_s = 0;
    for (const Sample& sample : record.samples) {
        if (sample.replica != replica || !sample.up) {
            continue;
        }
        const std::string fault_text = sample.fault == "none" ? "" : sample.fault;
        if (open && open->text != fault_text) {
            open->to_s = changed_at(fault_text.empty() ? mends : injections, before_s, sample.at_s);
            strips.push_back(*open);
            open.reset();
        }
        if (!open && !fault_text.empty()) {
            const double from_s = changed_at(injections, before_s, sample.at_s);
            open = FaultStrip{from_s, end_s, fault_text, record.is_traitor(replica)};
        }
        before_s = sample.at_s;
    }
    if (open) {
        strips.push_back(*open);
    }
}

// Merges adjacent pairs of intervals until at most `strips_max` are left.
void join_neighbours(std::vector<FaultStrip>& strips) {
    while (strips.size() > strips_max) {
        std::vector<FaultStrip> joined;
        for (std::size_t i = 0; i < strips.size(); i += 2) {
            joined.push_back(strips[i]);
            if (i + 1 < strips.size()) {
                FaultStrip& into = joined.back();
                into.to_s = std::max(into.to_s, strips[i + 1].to_s);
                into.lie = into.lie || strips[i + 1].lie;
                if (into.text != strips[i + 1].text && !into.text.ends_with(" and others")) {
                    into.text += " and others";
                }
            }
        }
        strips = std::move(joined);
    }
}

}  // namespace

std::vector<FaultStrip> fault_strips(const Record& record, const Scenario& scenario, std::uint16_t replica,
                                     double end_s) {
    std::vector<FaultStrip> strips;
    add_samples(record, replica, end_s, strips);
    add_steps(record, scenario, replica, end_s, strips);
    std::ranges::stable_sort(strips, {}, &FaultStrip::from_s);
    join_neighbours(strips);
    return strips;
}

std::vector<double> times_of(const Record& record, Event::Kind kind, std::optional<std::uint16_t> replica) {
    std::vector<double> times;
    for (const Event& event : record.events) {
        if (event.kind == kind && (!event.replica || !replica || event.replica == replica)) {
            times.push_back(event.at_s);
        }
    }
    std::ranges::sort(times);
    return times;
}

double changed_at(const std::vector<double>& times, double before_s, double seen_s) {
    const auto next = std::ranges::upper_bound(times, before_s);
    return next != times.end() && *next <= seen_s ? *next : seen_s;
}

double last_step_s(const Record& record, const Scenario& scenario) {
    double at_s = record.during_from_s;
    for (const Step& step : scenario.steps) {
        at_s = std::max(at_s, step.at_s);
    }
    return at_s;
}

}  // namespace loyal::lab
