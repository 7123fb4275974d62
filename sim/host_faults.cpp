#include "sim/host_faults.h"

#include <algorithm>

#include "wire/keepalive.h"

namespace loyal::sim {
namespace {

constexpr std::uint64_t silence_stream = 4601, shared_disks_stream = 4602, wrong_clocks_stream = 4603,
                        clock_errors_stream = 4604;
// Silence and clock errors are rare, because such a run lasts several times as long as others.
constexpr std::uint64_t silence_one_in = 20, shared_disks_one_in = 16, clock_errors_one_in = 32;

void insert_fault(Scenario& s, PlannedFault planned) {
    const auto later = std::ranges::upper_bound(s.plan, planned.at, {}, &PlannedFault::at);
    s.plan.insert(later, std::move(planned));
}

// Half of the faults hit all connections of their target, as when its proxy dies.
void add_silence(Scenario& s, Random& random) {
    const std::uint32_t all = (1U << s.n) - 1;
    TimeUs longest_us = 0;
    for (std::uint64_t left = random.between(1, 3); left > 0; --left) {
        SimFault fault;
        if (random.one_in(2)) {
            fault.kind = SimFault::Kind::silence_peers;
            fault.a = static_cast<std::uint16_t>(random.below(s.n));
        } else {
            fault.kind = SimFault::Kind::silence_client;
            fault.b = static_cast<std::uint16_t>(random.below(s.workload.clients));
            s.workload.watches = std::max<std::size_t>(s.workload.watches, random.below(2));
        }
        fault.mask = random.one_in(2) ? all : static_cast<std::uint32_t>(random.between(1, all));
        fault.arg =
            static_cast<std::int64_t>(random.pick(std::array{Silenced::both, Silenced::outgoing, Silenced::incoming}));
        const PlannedFault planned{random.between(20 * ms, s.faults_end_us - 1), fault};
        longest_us = std::max(longest_us, silence_max_us(s, planned));
        insert_fault(s, planned);
    }
    s.runs_keepalives = true;
    s.recovery_max_us += longest_us;
}

// All disks are slow for the whole fault phase, or are fast and then stall, as on shared storage.
void add_shared_disks(Scenario& s, Random& random) {
    const auto set_delay = [&s](TimeUs at, std::uint64_t delay_ms) {
        if (at < s.faults_end_us) {
            insert_fault(s, {at, faults::Order{{}, faults::Fault(faults::Disk{faults::Disk::Kind::slow, delay_ms})}});
        }
    };
    if (random.one_in(2)) {
        return set_delay(6 * ms, random.between(50, 400));  // After the first write, which only the primary makes.
    }
    for (TimeUs at = random.below(s.faults_end_us / 2); at < s.faults_end_us; at += random.between(200, 1'000) * ms) {
        const std::uint64_t stall_ms = random.between(200, 1'500);
        set_delay(at, stall_ms);
        at += stall_ms * ms;
        set_delay(at, 0);
    }
    s.checks_view_changes = false;  // The first stall of fast disks may cost a view change (T8).
}

// Returns the most checks that one replica skips because it is paused after `from` (wire::SilenceDetector).
std::uint64_t paused_checks(const Scenario& scenario, TimeUs from) {
    std::vector<std::uint64_t> checks(scenario.n);
    for (const PlannedFault& planned : scenario.plan) {
        const auto* order = std::get_if<faults::Order>(&planned.what);
        const auto* fault = order != nullptr ? std::get_if<faults::Fault>(&order->what) : nullptr;
        const auto* pause = std::get_if<faults::Pause>(fault);
        if (pause != nullptr && planned.at + pause->ms * ms > from) {
            for (std::uint16_t id = 0; id < scenario.n; ++id) {
                checks[id] += order->who.ids.empty() || std::ranges::contains(order->who.ids, id)
                                  ? 1 + pause->ms * ms / second
                                  : 0;
            }
        }
    }
    return std::ranges::max(checks);
}

}  // namespace

// The limits count whole checks, and the first check may still find a frame that came before the fault.
TimeUs silence_max_us(const Scenario& scenario, const PlannedFault& planned) {
    using Kind = SimFault::Kind;
    const auto* fault = std::get_if<SimFault>(&planned.what);
    if (fault == nullptr || (fault->kind != Kind::silence_peers && fault->kind != Kind::silence_client)) {
        return 0;
    }
    // Each earlier timeout has doubled the limit, and took at least half of it.
    std::uint64_t checks = wire::SilenceDetector::usual_limit;
    while (checks < 4 * wire::SilenceDetector::usual_limit && checks / 2 * second <= planned.at) {
        checks *= 2;
    }
    if (fault->kind == Kind::silence_client) {
        // While the client receives watch events, only the replica notices that the other direction is silent.
        if (static_cast<Silenced>(fault->arg) == Silenced::outgoing) {
            checks = std::max(checks, wire::ReplicaKeepalive::client_limit + paused_checks(scenario, planned.at));
        }
    } else {
        checks += paused_checks(scenario, planned.at);
    }
    return (checks + 1) * second;
}

// No error exceeds the two hours from which a step needs an operator. No two differ by 9 to 16 minutes, or a pending
// request would wait for minutes until its expiry time is near enough (C4).
void add_clock_errors(Scenario& s) {
    Random random(s.seed, clock_errors_stream);
    const std::uint64_t stretch = 1 + random.between(15, 45) * second / s.faults_end_us;
    for (PlannedFault& planned : s.plan) {
        planned.at *= stretch;
    }
    s.faults_end_us *= stretch;
    s.workload.think_us *= stretch;
    s.steps_clocks = true;
    const std::uint32_t all = (1U << s.n) - 1;
    SimFault fault{SimFault::Kind::set_wall_clocks};
    for (TimeUs at = random.between(20, 2'000) * ms; at < s.faults_end_us;) {
        fault.mask = random.one_in(2) ? all : static_cast<std::uint32_t>(random.between(1, all));
        if (!random.one_in(4)) {  // Otherwise the previous error spreads.
            const auto by_ms =
                static_cast<std::int64_t>(random.one_in(2) ? random.between(200, 15'000) : random.below(5) * 1'500'000);
            fault.arg = random.one_in(3) ? -by_ms : by_ms;
        }
        insert_fault(s, {at, fault});
        // An error that ends just as the replicas step divides them.
        const std::uint64_t lasts_ms = random.one_in(3) ? random.between(10'000, 11'000) : random.between(100, 16'000);
        if (const TimeUs then = at + random.below(lasts_ms) * ms;
            then < s.faults_end_us && s.failures != Failures::crash_stop && random.one_in(3)) {
            const auto victim = static_cast<std::uint16_t>(random.below(s.n));
            insert_fault(s, {then, SimFault{SimFault::Kind::forget_clock, victim}});
        }
        at += lasts_ms * ms;
    }
}

void add_host_faults(Scenario& s, const Mix& mix) {
    s.runs_keepalives = s.geography.has_value();
    if (mix.kind != MixKind::ordinary || mix.basic || mix.uniform || mix.too_many_traitors ||
        s.timing != Timing::partial || s.wall_off_ms > 0) {
        return;
    }
    if (s.wall_off_ms == 0 && !s.geography && s.core.feature_version >= rolling_upgrade_version &&
        Random(s.seed, wrong_clocks_stream).one_in(clock_errors_one_in)) {
        return add_clock_errors(s);
    }
    if (Random random(s.seed, silence_stream); random.one_in(silence_one_in)) {
        add_silence(s, random);
        s.workload.watches = mix.watches.value_or(s.workload.watches);
    }
    if (Random random(s.seed, shared_disks_stream); random.one_in(shared_disks_one_in)) {
        add_shared_disks(s, random);
    }
}

}  // namespace loyal::sim
