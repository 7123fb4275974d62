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

// An added count raises the elapsed time that a block states by as many units (consensus/elapsed_time.h).
void add_traitor(Scenario& s, Random& random) {
    const auto traitor = static_cast<std::uint16_t>(random.below(s.n));
    s.traitors = {traitor};
    if (random.one_in(4)) {
        s.core.recovery_rotation_ms = random.between(1'000, 10'000);
    }
    s.traitors_withhold_time = random.one_in(2);
    s.traitors_clock_percent = s.traitors_withhold_time ? 100 : random.between(50, 300);
    const std::array<std::string, 4> rules{
        fmt::format("kind = 'propose'\nadd.block.header.hlc = {}", random.between(1, random.one_in(2) ? 200 : 60'000)),
        fmt::format("kind = 'heartbeat'\nadd.credit_ms = {0}\nadd.witnessed_ms = {0}", random.between(1, 600'000)),
        "kind = 'heartbeat'\nset.credit_ms = 0\nset.witnessed_ms = 0\nset.is_stalled = 1",
        "kind = 'heartbeat'\ndrop = true"};
    const std::string script = faults::pack_traitor_file({"time", "[[rule]]\n" + random.pick(rules)}).value();
    const std::array<std::string, 3> faults{"byzantine usurp", script, "byzantine usurp " + script};
    const std::string& fault = random.pick(faults);
    add_order(s, random.below(20 * second), "fault", fmt::format("{} {}", traitor, fault));
}

void add_interruptions(Scenario& s, Random& random) {
    for (TimeUs at = random.below(s.faults_end_us / 2); at < s.faults_end_us; at += random.between(30, 200) * second) {
        const std::uint64_t victim = random.below(s.n), lasts_ms = random.between(200, 12'000);
        if (random.one_in(3)) {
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
    s.core.feature_version = consensus::feature_version_lease_time;
    TimeUs at = random.between(2, 12) * second;
    for (std::uint16_t replica = 0; replica < s.n; ++replica, at += random.between(500, 4'000) * ms) {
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
    const bool has_writer = random.one_in(3);
    w.people = holders;
    w.clients = holders + (has_writer ? 1 : 0);
    w.operations = has_writer ? SIZE_MAX : 0;
    w.last_operations = 0;
    w.keys = 100;
    w.think_us = random.between(200, 8'000) * ms;
    w.mix.ranges = 0;
    add_leases(s, random);
    if (random.one_in(2)) {
        add_corrections(s, random);
    }
    if (is_byzantine && !random.one_in(3)) {
        add_traitor(s, random);
    }
    if (random.one_in(3)) {
        add_interruptions(s, random);
    } else if (s.failures != Failures::crash_stop && !s.steps_clocks && random.one_in(3)) {
        add_upgrade(s, random);
    }
    std::erase_if(s.plan, [&](const PlannedFault& each) { return each.at >= s.faults_end_us; });
    std::ranges::stable_sort(s.plan, {}, &PlannedFault::at);
    return s;
}

}  // namespace loyal::sim
