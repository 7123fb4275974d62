#include "sim/scenario_geography.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/limits.h"
#include "faults/fault_model.h"
#include "sim/devices/sim_signer.h"
#include "sim/rounds/rounds.h"

namespace loyal::sim {
namespace {

using faults::Geography;

constexpr std::uint64_t geography_stream = 33, large_writes_stream = 34;
// The extremes that the default configuration must support.
constexpr std::uint64_t supported_round_trip_ms = 300, supported_mbit = 10;

// Places the sites on a grid, so that a detour is rarely much shorter than the direct route.
Geography random_geography(Random& random, std::size_t sites) {
    const std::uint64_t half_span = random.pick(std::array<std::uint64_t, 4>{15, 60, 150, 220});
    Geography geography{"random", {sites, std::vector<std::uint64_t>(sites, 0)}, std::vector<std::uint64_t>(sites, 0)};
    const auto apart = [](std::uint64_t a, std::uint64_t b) { return std::max(a, b) - std::min(a, b); };
    std::vector<std::array<std::uint64_t, 2>> places;
    for (std::size_t a = 0; a < sites; ++a) {
        places.push_back({random.below(half_span), random.below(half_span)});
        for (std::size_t b = 0; b < a; ++b) {
            const std::uint64_t direct = apart(places[a][0], places[b][0]) + apart(places[a][1], places[b][1]);
            geography.round_trips_ms[a][b] = geography.round_trips_ms[b][a] =
                std::min(direct + random.between(1, 1 + direct / 4), supported_round_trip_ms);
        }
    }
    return geography;
}

Geography draw_geography(Random& random, std::size_t sites) {
    static constexpr std::array<const char*, 4> names{"world", "far", "80ms", "300ms"};
    static constexpr std::array<std::uint64_t, 6> mbits{supported_mbit, supported_mbit, 20, 50, 100, 1'000};
    Geography geography =
        random.one_in(2) ? random_geography(random, sites) : faults::make_geography(random.pick(names), sites).value();
    const bool is_uneven = random.one_in(3);
    const std::uint64_t common = random.pick(mbits);
    for (std::uint64_t& mbit : geography.mbits) {
        mbit = is_uneven ? random.pick(mbits) : common;
    }
    return geography;
}

Geography choose_geography(Random& random, const std::string& name, std::size_t sites, const Mix& mix) {
    const bool is_drawn = name == Mix::geography_some || name == Mix::geography_random;
    Geography geography = is_drawn ? draw_geography(random, sites) : faults::make_geography(name, sites).value();
    if (mix.mbit) {
        geography.mbits.assign(sites, *mix.mbit);
    }
    return geography;
}

// Adds up to three large writes, of together at most the largest value. The largest sizes are rare, because they cost
// several times the CPU time of a whole run. Returns their total size.
std::size_t add_large_writes(Scenario& s, const Mix& mix) {
    static constexpr std::array<std::size_t, 12> kibibytes{0, 0, 0, 16, 16, 32, 64, 64, 128, 256, 512, 1'536};
    Random random(s.seed, large_writes_stream);
    const bool takes_large = s.core.feature_version >= consensus::feature_version_etcd_limits;
    const std::size_t most = takes_large ? limits::value_bytes_max : limits::early_value_bytes_max;
    const std::size_t bytes = std::min(mix.large_bytes.value_or(random.pick(kibibytes) << 10U), most);
    if (bytes == 0 || s.core.pool_bytes_of_client < limits::envelope_bytes_max) {
        return 0;
    }
    const std::size_t count = std::min<std::size_t>(random.between(1, 3), most / bytes);
    for (std::size_t i = 0; i < count; ++i) {
        s.workload.large_writes.push_back({random.below(s.faults_end_us / 2), bytes, random.one_in(2)});
    }
    std::ranges::stable_sort(s.workload.large_writes, {}, &LargeWrite::at);
    return count * bytes;
}

// A write takes five one-way delays, and may first wait for the previous block: four round trips. In the worst case it
// also waits until the slowest uplink has sent `bytes` to every peer.
std::uint64_t longest_write_ms(const Scenario& s, std::size_t bytes) {
    return 4 * s.geography->longest_round_trip_ms() + s.geography->longest_transfer_ms(bytes * s.n);
}

Result<std::variant<faults::Fault, faults::Machine>> parse_load_fault(const std::string& text) {
    if (text == LoadShape::fault_off) {
        return faults::Machine{faults::Machine::Kind::kill};
    }
    faults::Fault fault = TRY(faults::parse_fault(text));
    if (!std::holds_alternative<faults::Lies>(fault)) {
        return fail(Errc::invalid_argument, "--fault takes Byzantine behaviours, or off for a replica that is down");
    }
    return fault;
}

void add_load_fault(Scenario& s, const LoadShape& load) {
    faults::Who who{faults::Who::Role::ids, {}};
    for (std::size_t i = 0; i < load.faulty_count; ++i) {
        who.ids.push_back(static_cast<std::uint16_t>(load.faulty + i));
    }
    const bool is_off = load.fault == LoadShape::fault_off;
    const TimeUs begin = 10 * ms;  // Every replica has started.
    if (!is_off) {
        s.traitors = who.ids;
    }
    s.plan.push_back({begin, faults::Order{who, parse_load_fault(load.fault).value()}});
    if (load.fault_seconds > 0) {
        faults::Order end{who, faults::Machine{faults::Machine::Kind::start}};
        if (!is_off) {
            end.what = faults::Fault(faults::Mend{});
        }
        s.plan.push_back({load.fault_seconds * second, std::move(end)});
    }
}

bool has_near_quorum(const Geography& geography, const Scenario& s) {
    constexpr std::uint64_t near_ms = 4;
    for (std::size_t site = 0; site < s.n; ++site) {
        std::size_t near = 0;
        for (std::size_t other = 0; other < s.n; ++other) {
            near += geography.round_trip_ms(site, other) < near_ms ? 1 : 0;
        }
        if (near >= s.quorum().q) {
            return true;
        }
    }
    return false;
}

// Creates the behaviors once, because only they can check their arguments against the cluster.
Result<void> check_load_fault(const Mix& mix) {
    const LoadShape& load = mix.load;
    const auto what = TRY(parse_load_fault(load.fault));
    if (load.faulty >= load.replicas) {
        return fail(Errc::invalid_argument, fmt::format("--faulty must be from 0 to {}", load.replicas - 1));
    }
    if (load.faulty_count == 0 || load.faulty + load.faulty_count > load.replicas) {
        return fail(Errc::invalid_argument, fmt::format("with --faulty {}, --faulty-count must be from 1 to {}",
                                                        load.faulty, load.replicas - load.faulty));
    }
    const auto* fault = std::get_if<faults::Fault>(&what);
    if (fault == nullptr) {
        return {};
    }
    const SimSigner key(0);
    consensus::Membership membership;
    membership.replicas.assign(load.replicas, key.public_key());
    for (consensus::ReplicaIndex each(load.faulty); each.value < load.faulty + load.faulty_count; each = each.next()) {
        faults::FaultContext context{membership, each, key, 0, {}};
        context.client_names.emplace("c0", consensus::ClientId());
        if (auto made = faults::make_fault(*fault, context).transform([](const auto&) {}); !made) {
            return made;
        }
    }
    return {};
}

}  // namespace

const char* conflicting_option(const Mix& mix) {
    if (mix.kind == MixKind::ordinary) {
        return nullptr;
    }
    if (mix.uniform || mix.too_many_traitors) {
        return mix.uniform ? "--uniform" : "--too-many-traitors";
    }
    if (mix.kind == MixKind::erasure && mix.state_format == consensus::StateFormat::linked_tables) {
        return "--state-format 2";
    }
    if (mix.kind == MixKind::hostile_client && mix.basic) {
        return "--basic";
    }
    if (mix.kind == MixKind::bad_primary && (mix.timing || mix.members_every.value_or(0) != 0)) {
        return mix.timing ? "--timing" : "--members";
    }
    if (mix.kind == MixKind::mutate || mix.kind == MixKind::bad_primary) {  // They choose their own faults.
        const bool has_no_liars = mix.failures.value_or(Failures::byzantine) != Failures::byzantine;
        return has_no_liars ? "a crash failure model" : mix.disk_faults ? "--disk-faults" : nullptr;
    }
    const std::string geography = mix.geography.value_or(Mix::geography_none);
    const bool names_geography = geography != Mix::geography_none && geography != Mix::geography_some;
    if (names_geography && (mix.kind == MixKind::steady || mix.kind == MixKind::slow_disks ||
                            mix.kind == MixKind::calm_tail || mix.kind == MixKind::leases)) {
        return "--geography";
    }
    if (mix.kind == MixKind::rounds && (names_geography || mix.failures == Failures::crash_stop)) {
        return names_geography ? "--geography" : "--failure-model crash-stop";
    }
    if (mix.kind == MixKind::load || mix.kind == MixKind::slow_disks || mix.kind == MixKind::rounds ||
        mix.kind == MixKind::leases) {
        const bool changes_members = mix.members_every.value_or(0) != 0;
        return mix.timing ? "--timing" : mix.disk_faults ? "--disk-faults" : changes_members ? "--members" : nullptr;
    }
    if (mix.kind == MixKind::calm_tail && (mix.members_every.value_or(0) != 0 || mix.timing == Timing::asynchronous)) {
        return mix.timing == Timing::asynchronous ? "--timing asynchronous" : "--members";
    }
    if (mix.kind == MixKind::steady && (mix.disk_faults || mix.timing == Timing::asynchronous)) {
        return mix.disk_faults ? "--disk-faults" : "--timing asynchronous";
    }
    return nullptr;
}

Result<void> check_mix(const Mix& mix) {
    const auto refuse = [](const std::string& why) { return fail(Errc::invalid_argument, why); };
    if (const char* option = conflicting_option(mix)) {
        return refuse(fmt::format("--mix {} cannot be combined with {}; omit one of them", name_of(mix.kind), option));
    }
    if (mix.prefix.size() > (mix.kind == MixKind::rounds ? schedule_prefix_max : 0)) {
        return refuse(fmt::format("--prefix needs --mix rounds, and takes at most {} numbers", schedule_prefix_max));
    }
    const std::string name = mix.geography.value_or(Mix::geography_some);
    if (name != Mix::geography_some && name != Mix::geography_none && name != Mix::geography_random) {
        if (const auto made = faults::make_geography(name, 1); !made) {
            return refuse(made.error().message + "; --geography also takes random, some and none");
        }
    }
    if (mix.kind != MixKind::load) {
        return mix.load == LoadShape() ? Result<void>() : refuse("the options of a measurement need --mix load");
    }
    if (mix.load.client_site >= mix.load.replicas) {
        return refuse(fmt::format("--client-site must be from 0 to {}", mix.load.replicas - 1));
    }
    return mix.load.fault.empty() ? Result<void>() : check_load_fault(mix);
}

void add_geography(Scenario& s, const Mix& mix) {
    Random random(s.seed, geography_stream);
    const bool is_chosen = random.one_in(Mix::geography_one_in);
    const std::string name = mix.geography.value_or(Mix::geography_none);
    const bool is_eligible = !mix.basic && !mix.uniform && !mix.too_many_traitors && mix.kind != MixKind::steady &&
                             mix.kind != MixKind::calm_tail;
    if (name == Mix::geography_none || (name == Mix::geography_some && !(is_chosen && is_eligible))) {
        return;
    }
    const Geography& geography = s.geography.emplace(choose_geography(random, name, s.n, mix));
    s.workload.first_site = random.below(s.n);
    // A third of these runs have a working network and no faults except Byzantine replicas, because the checks of the
    // traffic and of the view changes apply only then.
    if (random.one_in(3) && s.timing != Timing::asynchronous && !mix.disk_faults && s.wall_off_ms == 0) {
        s.quality = s.calm;
        s.disk.sync_spread_us = std::min<TimeUs>(s.disk.sync_spread_us, 1'500);
        std::erase_if(s.plan, [](const PlannedFault& planned) {
            const auto* order = std::get_if<faults::Order>(&planned.what);
            const auto* fault = order == nullptr ? nullptr : std::get_if<faults::Fault>(&order->what);
            return fault == nullptr || !std::holds_alternative<faults::Lies>(*fault);
        });
    }
    // The default timers must work at any supported distance.
    const consensus::Options defaults;
    s.core.adaptive = true;
    s.core.tick_ms = std::max(s.core.tick_ms, defaults.tick_ms);
    s.core.heartbeat_ms = defaults.heartbeat_ms;
    s.core.order_latency_ms = defaults.order_latency_ms;
    s.core.progress_min_ms = defaults.progress_min_ms;
    s.core.message_delay_ms = defaults.message_delay_ms;
    s.core.phi_threshold = defaults.phi_threshold;

    // The fault phase lasts longer, so that blocks still commit between the faults.
    const std::uint64_t round_trip_ms = geography.longest_round_trip_ms();
    const std::uint64_t stretch = 1 + round_trip_ms / 120;
    for (PlannedFault& planned : s.plan) {
        planned.at *= stretch;
    }
    s.faults_end_us *= stretch;
    s.workload.think_us *= stretch;
    s.core.tenure_ms *= stretch;

    const std::uint64_t write_ms = longest_write_ms(s, add_large_writes(s, mix));
    // A client next to a quorum assumes fast lines, and so sends its first large value to all replicas (W3).
    s.checks_traffic = s.workload.large_writes.empty() || !has_near_quorum(geography, s);
    // A run must recover within a fixed number of its longest timeouts, and each of those may be longer by two writes:
    // a view change, and the first block of the view.
    const std::uint64_t timeouts = s.recovery_max_us / ms / s.core.progress_max_ms;
    s.core.progress_max_ms += 2 * write_ms;
    s.recovery_max_us += timeouts * 2 * write_ms * ms;
    s.workload.timeout_ms += 2 * write_ms;
}

// Each Byzantine replica can end the view in which a request arrives, and the following ones until their length has
// doubled to that of a write (A4). Those take less than two writes together, and the last view takes one.
TimeUs request_wait_max(const Scenario& s) {
    return std::max<std::size_t>(s.traitors.size(), 1) *
           (2 * s.core.recovery_rotation_ms + 3 * longest_write_ms(s, s.workload.bytes_in_flight())) * ms;
}

Scenario make_load_scenario(std::uint64_t seed, const Mix& mix) {
    const LoadShape& load = mix.load;
    Scenario s;
    s.seed = seed;
    s.timing = Timing::synchronous;
    s.failures = mix.failures.value_or(Failures::byzantine);
    s.fault_model = s.failures == Failures::byzantine ? consensus::FaultModel::byzantine : consensus::FaultModel::crash;
    s.ending = Ending::stop;
    s.n = load.replicas;
    s.window = limits::window_default;
    s.checkpoint_interval = limits::checkpoint_interval_default;
    s.clocks.resize(s.n);
    s.codec_ppm = 10'000;
    s.checks_view_changes = s.checks_traffic = true;
    s.faults_end_us = load.seconds * second;
    Random random(seed, geography_stream);
    const std::string name = mix.geography.value_or(Mix::geography_some);
    const bool is_unnamed = name == Mix::geography_some || name == Mix::geography_none;
    s.geography = choose_geography(random, is_unnamed ? "lan" : name, s.n, mix);

    WorkloadShape& w = s.workload;
    w.clients = 1;
    w.first_site = load.client_site;
    w.outstanding = load.callers;
    w.operations = SIZE_MAX;
    w.think_us = 0;
    w.pause_us = load.pause_ms * ms;
    w.keys = 1'000;
    w.key_digits = 3;
    w.value_bytes = load.value_bytes;
    w.mix = {.puts = 100 - load.reads_percent, .cas = 0, .deletes = 0, .ranges = 0, .ordered_one_in = 0};
    w.watches = mix.watches.value_or(0);
    w.default_sessions = true;
    if (mix.large_bytes.value_or(0) > 0) {  // It comes from another client, at the next site.
        w.clients = 2;
        w.people = 1;
        w.large_writes.push_back({s.faults_end_us / 3, *mix.large_bytes, false});
    }
    if (!load.fault.empty()) {
        add_load_fault(s, load);
    }
    s.checks_waits = load.fault.empty() || (s.traitors.empty() ? s.quorum().f : s.quorum().fb) >= load.faulty_count;
    w.timeout_ms = std::max(w.timeout_ms, (request_wait_max(s) + second) / ms);  // A timeout would hide the wait.
    return s;
}

}  // namespace loyal::sim
