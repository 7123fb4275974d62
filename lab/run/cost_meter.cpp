#include "lab/run/cost_meter.h"

#include <algorithm>

namespace loyal::lab {

namespace {

constexpr double round_slack_s = 1e-6;  // The bounds of a phase are sums of decimal fractions.

bool has_restarted(const ReplicaCounters& before, const ReplicaCounters& now) {
    const auto has_fallen = [&now](const auto& kind) {
        const auto found = now.traffic.find(kind.first);
        return found == now.traffic.end() || found->second.messages < kind.second.messages ||
               found->second.bytes < kind.second.bytes;
    };
    return now.cpu_us < before.cpu_us || std::ranges::any_of(before.traffic, has_fallen);
}

// Adds the increase from `before` to `now` to `sum`.
void add_growth(TrafficByKind& sum, TrafficByKind before, const TrafficByKind& now) {
    for (const auto& [kind, traffic] : now) {
        if (const Traffic& earlier = before[kind]; traffic.messages > earlier.messages) {
            sum[kind].add({traffic.messages - earlier.messages, traffic.bytes - earlier.bytes});
        }
    }
}

}  // namespace

void CostMeter::read(double at_s, std::uint16_t replica, const ReplicaCounters& counters) {
    if (rounds_.empty() || rounds_.back().at_s < at_s) {
        rounds_.push_back(rounds_.empty() ? Totals() : rounds_.back());
        rounds_.back().at_s = at_s;
    }
    ReplicaCounters& before = latest_[replica];
    if (has_restarted(before, counters)) {
        before = {};
    }
    Totals& totals = rounds_.back();
    totals.height = std::max(totals.height, counters.executed);
    add_growth(totals.traffic, std::move(before.traffic), counters.traffic);
    totals.cpu_us[replica] += counters.cpu_us - before.cpu_us;
    if (counters.actions) {
        actions_[replica] += *counters.actions - std::min(*counters.actions, before.actions.value_or(0));
    }
    before = counters;
}

PhaseCosts CostMeter::between(double from_s, double to_s) const {
    const auto begin = std::ranges::lower_bound(rounds_, from_s - round_slack_s, {}, &Totals::at_s);
    const auto end = std::ranges::upper_bound(rounds_, to_s + round_slack_s, {}, &Totals::at_s);
    if (end - begin < 2) {
        return {};
    }
    Totals first = *begin;
    const Totals& last = *(end - 1);
    PhaseCosts costs;
    costs.seconds = last.at_s - first.at_s;
    costs.commits = last.height - first.height;
    add_growth(costs.traffic, std::move(first.traffic), last.traffic);
    for (const auto& [replica, cpu_us] : last.cpu_us) {
        costs.cpu_us = std::max(costs.cpu_us, cpu_us - first.cpu_us[replica]);
    }
    return costs;
}

}  // namespace loyal::lab
