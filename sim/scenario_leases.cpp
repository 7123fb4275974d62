#include "sim/scenario_leases.h"

#include <fmt/format.h>

#include <algorithm>

#include "faults/mutation/script_rules.h"
#include "sim/devices/random.h"

namespace loyal::sim {
namespace {

constexpr std::uint64_t leases_stream = 8801;
constexpr std::size_t holders = 4;

void add_order(Scenario& s, TimeUs at, std::string_view word, const std::string& value) {
    s.plan.push_back({at, faults::parse_orders(word, value, s.n).value().front()});
}

// The first lease is the longest, so the cluster defers its blocks once the others have expired.
void add_leases(Scenario& s, Random& random) {
    const bool is_long = random.one_in(2);
    const std::uint64_t longest_ms = is_long ? random.between(150'000, 400'000) : random.between(20'000, 70'000);
    s.faults_end_us = (longest_ms * 3 / 2 + 30'000) * ms;
    for (std::size_t holder = 0; holder < holders; ++holder) {
        const std::uint64_t ttl_ms = holder == 0 ? longest_ms : random.between(1'000, 15'000);
        const TimeUs at =
            holder == 0 ? random.between(1, 10) * second : random.between(second, s.faults_end_us * 2 / 3);
        s.plan.push_back({at, SimFault{.kind = SimFault::Kind::cue, .arg = static_cast<std::int64_t>(s.cues.size())}});
        s.cues.emplace_back(ScriptedOperation{ScriptedOperation::Kind::lock, s.workload.clients - holders + holder,
                                              fmt::format("job{}", holder), "", ttl_ms});
    }
}

// Small errors are slewed and large ones stepped. No error needs an operator (H6).
void add_corrections(Scenario& s, Random& random) {
    s.steps_clocks = true;
    for (TimeUs at = random.below(s.faults_end_us / 3); at < s.faults_end_us; at += random.between(12, 150) * second) {
        const auto by_ms =
            static_cast<std::int64_t>(random.one_in(2) ? random.between(200, 5'000) : random.between(5'000, 3'500'000));
        const std::uint32_t all = (1U << s.n) - 1;
        const auto mask = random.one_in(5) ? static_cast<std::uint32_t>(random.between(1, all)) : all;
        const std::int64_t error_ms = random.one_in(2) ? -by_ms : by_ms;
        s.plan.push_back({at, SimFault{SimFault::Kind::set_wall_clocks, 0, 0, mask, error_ms}});
    }
}

// Returns the rules of a traitor file that falsify the reports in heartbeats (H7). Each field has its own lie, its own
// recipients and its own frequency, because one lie can mask another: a primary defers no block while too many peers
// claim to be stalled.
std::string false_reports(const Scenario& s, Random& random) {
    std::string rules;
    const auto add_rule = [&](const std::string& action) {
        rules += fmt::format("[[rule]]\nkind = 'heartbeat'\n{}\n", action);
        if (random.one_in(3)) {
            const std::uint64_t one = random.below(s.n), other = (one + random.between(1, s.n - 1)) % s.n;
            rules += random.one_in(2) ? fmt::format("to = {}\n", one) : fmt::format("to = [{}, {}]\n", one, other);
        }
        rules += random.one_in(4) ? "probability = 0.5\n" : "";
    };
    for (const char* field : {"credit_ms", "witnessed_ms"}) {
        const std::uint64_t by_ms = random.between(1, random.one_in(2) ? 5'000 : 600'000);
        const std::array<std::string, 5> lies{fmt::format("set.{} = 0", field), fmt::format("set.{} = 1", field),
                                              fmt::format("set.{} = {}", field, by_ms),
                                              fmt::format("add.{} = {}", field, by_ms),
                                              fmt::format("add.{} = -{}", field, by_ms)};
        if (!random.one_in(4)) {
            add_rule(random.pick(lies));
        }
    }
    if (random.one_in(2)) {
        add_rule(fmt::format("set.is_stalled = {}", random.below(2)));
    }
    if (random.one_in(6)) {
        add_rule(random.one_in(2) ? "add.committed = 1" : "add.committed = -1");
    }
    if (random.one_in(6)) {
        add_rule("drop = true");
    }
    return rules;
}

// Gives the traitor the `rules` of a traitor file. It also gets the behavior `usurp` if `usurps` or there are no rules.
void add_byzantine_fault(Scenario& s, Random& random, bool usurps, const std::string& rules) {
    const std::string script = rules.empty() ? "" : " " + faults::pack_traitor_file({"time", rules}).value();
    add_order(s, random.below(20 * second), "fault",
              fmt::format("{} byzantine{}{}", s.traitors.front(), usurps || rules.empty() ? " usurp" : "", script));
}

// An added count raises the elapsed time that a block states by as many units (consensus/elapsed_time.h).
void add_traitor(Scenario& s, Random& random) {
    s.traitors = {static_cast<std::uint16_t>(random.below(s.n))};
    if (random.one_in(4)) {
        s.core.recovery_rotation_ms = random.between(1'000, 10'000);
    }
    s.traitors_withhold_time = random.one_in(2);
    s.traitors_clock_percent = s.traitors_withhold_time ? 100 : random.between(50, 300);
    std::string rules = random.one_in(3) ? "" : false_reports(s, random);
    if (random.one_in(6)) {
        rules += fmt::format("[[rule]]\nkind = 'propose'\nadd.block.header.hlc = {}\n",
                             random.between(1, random.one_in(2) ? 200 : 60'000));
    }
    add_byzantine_fault(s, random, !random.one_in(3), rules);
}

// The traitor gets one correct replica to leave the view alone, without any other fault, so the bound on leases still
// applies. Two correct replicas receive its RECOVER and ask for the next view, but only the victim also receives its
// complaint, which completes a quorum (A4). The victim must remain a backup replica, because a primary that leaves its
// view is ranked as failed (L3), so the complaints stop at its first turn. Every commit then needs the traitor's vote,
// so the traitor keeps running, and its clocks and its blocks are correct.
void add_isolating_traitor(Scenario& s, Random& random) {
    const std::uint64_t victim = random.between(1, s.n - 1), shift = random.below(3);
    const auto other = [&](std::uint64_t nth) { return (victim + 1 + (shift + nth) % 3) % s.n; };
    s.traitors = {static_cast<std::uint16_t>(other(0))};
    if (random.one_in(2)) {
        s.core.tenure_ms = 0;
    }
    const std::string rules = fmt::format(
        "[[rule]]\nkind = 'recover'\nto = {0}\ndrop = true\n"
        "[[rule]]\nkind = 'pre-vote'\nto = [{0}, {1}]\ndrop = true\n"
        "[[rule]]\nkind = 'pre-vote'\nview = '{2}..'\ndrop = true\n",
        other(1), other(2), victim + 1);
    add_byzantine_fault(s, random, true, rules + false_reports(s, random));
}

void add_interruptions(Scenario& s, Random& random, bool spares_traitor) {
    for (TimeUs at = random.below(s.faults_end_us / 2); at < s.faults_end_us; at += random.between(30, 200) * second) {
        const std::uint64_t victim = random.below(s.n), lasts_ms = random.between(200, 12'000);
        if (random.one_in(3) || (spares_traitor && victim == s.traitors.front())) {
            const auto side = static_cast<std::uint32_t>(random.between(1, (1U << s.n) - 2));
            s.plan.push_back({at, SimFault{SimFault::Kind::partition, 0, 0, side}});
            add_order(s, at + lasts_ms * ms, "net", "heal");
        } else if (random.one_in(2) || s.failures == Failures::crash_stop) {
            add_order(s, at, "pause", fmt::format("{} {}ms", victim, lasts_ms));
        } else {
            add_order(s, at, "kill", std::to_string(victim));
            add_order(s, at + lasts_ms * ms, "restart", std::to_string(victim));
        }
    }
}

void add_upgrade(Scenario& s, Random& random) {
    const bool is_rolling = random.one_in(2);
    s.core.feature_version = is_rolling ? rolling_upgrade_version : consensus::feature_version_lease_time;
    TimeUs at = random.between(2, 12) * second;
    for (std::uint16_t replica = 0; replica < s.n; ++replica) {
        at += is_rolling ? random.between(500, 4'000) * ms : 0;
        s.plan.push_back({at, SimFault{SimFault::Kind::upgrade, replica}});
    }
}

}  // namespace

Scenario make_lease_scenario(std::uint64_t seed, const Mix& mix) {
    Random random(seed, leases_stream);
    Scenario s;
    s.seed = seed;
    s.failures = mix.failures.value_or(random.one_in(5) ? Failures::crash_recovery : Failures::byzantine);
    const bool is_byzantine = s.failures == Failures::byzantine;
    s.fault_model = is_byzantine ? consensus::FaultModel::byzantine : consensus::FaultModel::crash;
    s.n = is_byzantine ? 4 : 3;
    s.ending = Ending::stop;
    s.checks_view_changes = true;
    s.codec_ppm = 10'000;
    for (std::size_t replica = 0; replica < s.n; ++replica) {
        s.clocks.push_back({0, static_cast<std::int64_t>(random.below(201)) - 100});
    }
    WorkloadShape& w = s.workload;
    const bool isolates = is_byzantine && random.one_in(4);
    const bool has_writer = isolates ? !random.one_in(3) : random.one_in(3);
    w.people = holders;
    w.clients = holders + (has_writer ? 1 : 0);
    w.operations = has_writer ? SIZE_MAX : 0;
    w.last_operations = 0;
    w.keys = 100;
    w.think_us = random.between(200, 8'000) * ms;
    w.mix.ranges = 0;
    add_leases(s, random);
    if (!isolates && random.one_in(2)) {
        add_corrections(s, random);
    }
    if (isolates) {
        add_isolating_traitor(s, random);
    } else if (is_byzantine && !random.one_in(4)) {
        add_traitor(s, random);
    }
    if (random.one_in(3)) {
        add_interruptions(s, random, isolates);
    } else if (s.failures != Failures::crash_stop && !s.steps_clocks && random.one_in(3)) {
        add_upgrade(s, random);
    }
    std::erase_if(s.plan, [&](const PlannedFault& each) { return each.at >= s.faults_end_us; });
    std::ranges::stable_sort(s.plan, {}, &PlannedFault::at);
    return s;
}

}  // namespace loyal::sim
