#include "sim/generator.h"

#include <algorithm>
#include <array>

#include "kvstore/operation/rights.h"
#include "sim/devices/random.h"
#include "sim/host_faults.h"
#include "sim/planner.h"
#include "sim/rounds/rounds.h"
#include "sim/scenario_geography.h"
#include "sim/scenario_leases.h"

namespace loyal::sim {
namespace {

using consensus::FaultModel;

enum Stream : std::uint64_t {
    shape_stream = 1,
    plan_stream = 2,
    checkpoint_stream = 3,
    watch_shape_stream = 4,
    model_shape_stream = 5,
    state_format_stream = 2903,
    clocks_stream = 6,
    flush_stream = 4605,
    log_files_stream = 4651,
    disk_space_stream = 4652,
    endurance_stream = 7,
    late_client_stream = 8,
    hostile_stream = 9,
    operations_stream = 31,
    release_stream = 32,
    recent_release_stream = 3301,
    calm_tail_stream = 7401,
    approvals_stream = 7501,
    governed_stream = 3001
};

constexpr std::array<Timing, 8> timings{Timing::partial,     Timing::partial,     Timing::partial,
                                        Timing::partial,     Timing::partial,     Timing::synchronous,
                                        Timing::synchronous, Timing::asynchronous};
constexpr std::array<Failures, 10> failure_models{
    Failures::byzantine, Failures::byzantine, Failures::byzantine,  Failures::byzantine,      Failures::byzantine,
    Failures::byzantine, Failures::byzantine, Failures::crash_stop, Failures::crash_recovery, Failures::crash_recovery};

Theme pick_theme(Random& random) {
    static constexpr std::array<Theme, 10> themes{Theme::calm,       Theme::network,   Theme::network,  Theme::crashes,
                                                  Theme::crashes,    Theme::traitors,  Theme::traitors, Theme::clocks,
                                                  Theme::everything, Theme::everything};
    return random.pick(themes);
}

void shape_cluster(Scenario& s, Random& random, const Mix& mix) {
    s.fault_model = s.failures == Failures::byzantine ? FaultModel::byzantine : FaultModel::crash;
    if (s.fault_model == FaultModel::byzantine) {
        s.n = random.pick(std::array<std::size_t, 8>{4, 4, 4, 4, 4, 5, 6, 7});
    } else {
        s.n = random.pick(std::array<std::size_t, 5>{3, 3, 3, 4, 5});
    }
    s.window = random.pick(std::array<std::uint64_t, 4>{1, 2, 4, 8});
    s.core.tick_ms = random.pick(std::array<std::uint64_t, 3>{5, 10, 20});
    s.core.heartbeat_ms = random.between(40, 80);
    s.core.order_latency_ms = random.between(20, 60);
    s.core.progress_min_ms = random.between(200, 500);
    s.core.progress_max_ms = random.between(1'500, 3'000);
    s.core.precision_ms = random.between(100, 300);
    s.core.message_delay_ms = random.between(500, 1'200);
    s.core.adaptive = !random.one_in(4);
    s.core.phi_threshold = static_cast<double>(random.between(5, 12));
    if (random.one_in(4)) {  // Short turns make the primary rotate within the run (L1).
        s.core.tenure_ms = random.between(300, 2'000);
        s.core.tenure_blocks = random.between(5, 100);
    }
    if (mix.disk_faults) {
        s.window = random.pick(std::array<std::uint64_t, 4>{1, 1, 2, 3});
        s.checkpoint_interval = 4 * s.window * random.pick(std::array<std::uint64_t, 3>{1, 1, 2});
        s.n = s.fault_model == FaultModel::byzantine && random.one_in(4) ? 7 : s.n;
        // Checkpoints truncate the logs, so a replica that falls behind needs a state transfer.
    } else if (Random(s.seed, checkpoint_stream).one_in(2)) {
        s.checkpoint_interval = 4 * s.window;
    }
    if (mix.uniform) {
        s.n = s.fault_model == FaultModel::byzantine ? 4 : 3;
        s.window = 8;
        s.checkpoint_interval = 0;
        s.core = consensus::Options();
        s.core.progress_max_ms = 3'000;  // so that views that fail cost seconds, not minutes
    }
}

void shape_network(Scenario& s, Random& random) {
    s.calm.delay_min_us = random.between(20, 300);
    s.calm.delay_spread_us = random.between(10, 1'000);
    s.calm.ordered = !random.one_in(4);
    s.quality = s.calm;
    const bool rough = random.one_in(2);
    if (s.timing == Timing::partial && rough) {
        s.quality.delay_spread_us = random.between(1'000, 15'000);
        s.quality.slow_ppm = 20'000;
        s.quality.slow_us = random.between(20, 300) * ms;
        s.quality.ordered = random.one_in(3);
    }
    s.storm = s.quality;
    s.storm.loss_ppm = static_cast<std::uint32_t>(random.between(10'000, 300'000));
    s.storm.duplicate_ppm = static_cast<std::uint32_t>(random.below(100'000));
    s.storm.corrupt_ppm = static_cast<std::uint32_t>(random.below(30'000));
    s.storm.slow_ppm = 100'000;
    s.storm.slow_us = 200 * ms;
    s.storm.ordered = false;
}

// A frame takes at least 8 KiB, so the smallest segments hold two. Small files also make a restart cheaper to simulate.
void shape_log_files(Scenario& s) {
    Random random(s.seed, log_files_stream);
    if (random.one_in(16)) {
        return;
    }
    s.disk.segment_bytes = 1'024 * random.pick(std::array<std::uint64_t, 5>{16, 32, 64, 256, 4'096});
    s.disk.growth_bytes = std::min(s.disk.segment_bytes, 1'024 * random.pick(std::array<std::uint64_t, 3>{16, 32, 64}));
    s.disk.erases_log = random.one_in(4);
}

void shape_machines(Scenario& s, Random& random) {
    shape_log_files(s);
    // Offsets and drift together stay within half of PRECISION, so that any two clocks are within it.
    const auto bound = static_cast<std::int64_t>(s.core.precision_ms / 2 - 10);
    for (std::size_t i = 0; i < s.n; ++i) {
        ClockShape clock;
        clock.offset_ms = static_cast<std::int64_t>(random.below(static_cast<std::uint64_t>(2 * bound))) - bound;
        clock.drift_ppm = static_cast<std::int64_t>(random.below(401)) - 200;
        s.clocks.push_back(clock);
    }
    const bool slow_disk = random.one_in(3) && s.timing != Timing::synchronous;
    s.disk.sync_min_us = random.between(50, 500);
    s.disk.sync_spread_us = random.between(50, slow_disk ? 20'000 : 1'500);
    s.disk.write_back_us = random.between(5, 200) * ms;
    s.disk.write_back_synced = random.one_in(3);
    Random flushes(s.seed, flush_stream);
    s.disk.write_back_bytes = flushes.one_in(4) ? std::size_t{256} << flushes.below(6) : 0;
    s.disk.poll_us = flushes.one_in(2) ? s.disk.poll_us : 0;
    s.execute_us = random.between(1, random.one_in(8) ? 3'000 : 60);
    s.batch_us = random.between(0, 100);
}

void shape_workload(Scenario& s, Random& random, const Mix& mix) {
    WorkloadShape& w = s.workload;
    w.clients = random.between(1, 4);
    w.shared_key = random.one_in(3);
    w.operations = random.between(5, 30);
    w.outstanding = random.between(1, 4);
    w.keys = random.between(1, 4);
    w.retry_ms = random.between(60, 150);
    w.timeout_ms = random.one_in(3) ? random.between(500, 3'000) : 300'000;
    s.faults_end_us = random.between(800, 2'500) * ms;
    if (s.timing == Timing::asynchronous) {  // enough for several views to fail
        s.faults_end_us = random.between(2'000, 6'000) * ms;
    }
    // The workload must produce enough blocks for several checkpoints, to exercise all of their code paths.
    if (mix.disk_faults) {
        w.clients = random.between(2, 4);
        w.operations = random.between(15, 60);
        w.keys = random.between(2, 12);
        s.faults_end_us = random.between(1'500, 3'500) * ms;
        if (random.one_in(4)) {  // Some runs are long enough that the logs no longer reach the first checkpoints.
            w.operations = random.between(80, 120);
            w.mix.puts = 60;
            w.mix.ranges = 5;
            s.faults_end_us = random.between(3'500, 4'500) * ms;
        }
    }
    if (mix.uniform) {
        w = WorkloadShape();
        w.operations = 20;
        w.timeout_ms = 300'000;
        s.faults_end_us = (s.timing == Timing::asynchronous ? 10 : 2) * second;
    }
    w.think_us = std::min(s.faults_end_us, 2 * second) * w.outstanding / (w.operations + 1);
}

// Uses a separate random stream, so that the rest of the scenario does not depend on this choice.
void shape_watches(Scenario& s, const Mix& mix) {
    Random random(s.seed, watch_shape_stream);
    s.workload.watches = random.one_in(4) && !mix.uniform ? random.between(1, 2) : 0;
    s.workload.watches = mix.watches.value_or(s.workload.watches);
}

// Uses a separate random stream, like shape_watches().
void shape_model(Scenario& s, const Mix& mix) {
    Random random(s.seed, model_shape_stream);
    s.workload.mix.txns = random.one_in(3) && !mix.uniform ? 20 : 0;
    s.workload.mix.leases = random.one_in(3) && !mix.uniform ? 20 : 0;
}

// Uses a separate random stream too. The run grants permissions while replicas are at different heights (C6).
void shape_late_client(Scenario& s, const Mix& mix) {
    Random random(s.seed, late_client_stream);
    const std::size_t others = s.workload.shared_key ? 2 : 1;
    s.workload.has_late_client = random.one_in(6) && s.workload.clients > others && !mix.uniform &&
                                 !mix.too_many_traitors && !s.is_reconfigurable();
}

void shape_endurance(Scenario& s) {
    Random random(s.seed, endurance_stream);
    (void)random.next();  // the regression seeds of mutants_test.cpp depend on the position in this stream
    s.workload.clients = 2;
    s.workload.outstanding = 4;  // there is always a block under way
    s.workload.greedy = s.fault_model == FaultModel::byzantine && random.one_in(4);
    if (s.workload.greedy) {
        s.core.pool_bytes_of_client = 4'096;
        s.core.adaptive = false;  // Four fixed progress timeouts (T5) fit into the steady load.
        s.core.tenure_ms = consensus::Options().tenure_ms;
        s.core.tenure_blocks = consensus::Options().tenure_blocks;
        s.steady_us = 4 * second;
    } else {
        s.cut_off_us = s.timing == Timing::synchronous ? 0 : random.between(200, 900) * ms;
        s.steady_us = s.cut_off_us + 1'500 * ms;
    }
}

// The next three functions also use separate random streams, and run after the fault plan is written.
void add_hostile_client(Scenario& s, const Mix& mix) {
    Random random(s.seed, hostile_stream);
    const bool is_the_point = mix.kind == MixKind::hostile_client;
    if (!random.one_in(10) && !is_the_point) {
        return;
    }
    s.workload.guest_rights = random.one_in(2) ? kvstore::right_read : kvstore::right_read | kvstore::right_write;
    if (random.one_in(4)) {
        // All clients share the pool, and an envelope can evict others only if it is small compared with that.
        s.core.pool_bytes_of_client = (random.between(1, 16) + 4 * (s.workload.clients + 1)) * 1'024;
    }
    std::size_t episodes = is_the_point ? random.between(4, 16) : random.between(1, 4);
    std::uint64_t envelopes_max = is_the_point ? 100 : 24;
    // Some attacks last for several turns, because T7 compares a primary with earlier ones.
    if (is_the_point && s.plan.empty() && random.one_in(16)) {
        s.faults_end_us = 14 * second;
        s.core.tenure_ms = consensus::Options().tenure_ms;
        s.core.tenure_blocks = random.between(200, 600);
        episodes = 40;
        envelopes_max = 800;
    }
    Planner(s, random, Theme::calm).add_hostile_client(episodes, envelopes_max);
}

void add_all_operations(Scenario& s) {
    Random random(s.seed, operations_stream);
    if (!random.one_in(3)) {
        return;
    }
    s.workload.mix.any = 50;
    if (random.one_in(2)) {
        s.workload.mix.administration = 90;
        s.workload.mix.any = 70;
        s.workload.guest_rights = s.workload.guest_rights.value_or(kvstore::right_read);
    }
}

void begin_with_old_release(Scenario& s) {
    Random random(s.seed, release_stream);
    if (!random.one_in(8) || s.is_reconfigurable()) {
        return;
    }
    // Half of these runs begin with a release that has state format 3.
    const bool knows_tree = Random(s.seed, recent_release_stream).one_in(2);
    s.core.feature_version = static_cast<std::uint8_t>(
        knows_tree ? random.between(consensus::feature_version_tree, consensus::feature_version_newest - 1)
                   : random.below(consensus::feature_version_tree));
    if (s.failures != Failures::crash_stop) {
        Planner(s, random, Theme::calm).upgrade_replicas();
    }
}

// Releases before 0.3.0 know only format 2.
void choose_state_format(Scenario& s, const Mix& mix) {
    if (!mix.state_format && (mix.basic || mix.uniform || mix.kind == MixKind::load)) {
        return;
    }
    Random random(s.seed, state_format_stream);
    const bool is_tree = mix.state_format ? mix.state_format == consensus::StateFormat::tree
                                          : s.core.feature_version >= consensus::feature_version_tree &&
                                                !random.one_in(s.is_reconfigurable() ? 2 : 4);
    s.state_format = is_tree ? consensus::StateFormat::tree : consensus::StateFormat::linked_tables;
    s.converts_state = !is_tree && s.changes_of_members > 0 && (mix.state_format || !random.one_in(3));
}

// The first guest then manages the clients, in place of the first workload client.
void choose_governance(Scenario& s, const Mix& mix) {
    Random random(s.seed, governed_stream);
    if (s.changes_of_members == 0 || s.only_mutates || mix.basic || mix.uniform || !random.one_in(4)) {
        return;
    }
    s.governed = true;
    s.workload.mix.administration = 0;
    s.workload.guest_rights = kvstore::right_read;
    Planner(s, random, Theme::calm).add_hostile_client(4, 24);
}

void choose_approvals(Scenario& s) {
    const auto is_episode = [](const PlannedFault& planned) {
        const auto* fault = std::get_if<SimFault>(&planned.what);
        return fault != nullptr && fault->kind == SimFault::Kind::hostile_episode;
    };
    if (s.is_reconfigurable() && std::ranges::any_of(s.plan, is_episode)) {
        s.approvals = Random(s.seed, approvals_stream).one_in(3) ? 1 : 2;
    }
}

// With the shorter intervals, regular and extra checkpoints follow each other in every order.
void shape_erasure(Scenario& s) {
    Random random(s.seed, checkpoint_stream);
    s.checkpoint_interval = random.one_in(4) ? limits::checkpoint_interval_default : random.between(129, 300);
    s.state_format = consensus::StateFormat::tree;
    s.converts_state = false;
    s.core.feature_version = std::max(s.core.feature_version, consensus::feature_version_tree);
    s.log_bytes_min = random.one_in(3) ? 0 : random.between(2'048, 16'384);
    s.erases_often = s.log_bytes_min == 0 || random.one_in(2);
    s.workload.guest_rights = s.workload.guest_rights.value_or(kvstore::right_read);
    s.workload.mix.any = 70;
    s.workload.mix.administration = 90;
}

// Penalties last for rounds of turns, so a tail is affordable only if the turns are short. A distant primary stays
// penalized, and a membership change can alter the timers.
void choose_calm_tail(Scenario& s, const Mix& mix) {
    Random random(s.seed, calm_tail_stream);
    if (mix.kind == MixKind::calm_tail) {
        s.core.tenure_ms = random.between(1'500, 2'000);
        s.core.tenure_blocks = consensus::Options().tenure_blocks;
        s.core.recovery_rotation_ms = 1'000;
        s.has_calm_tail = true;
    } else if (mix.kind == MixKind::ordinary && !mix.basic && !mix.too_many_traitors) {
        s.has_calm_tail = s.ending == Ending::recover && s.core.tenure_ms <= 2'000 && s.core.tenure_blocks >= 20 &&
                          !s.geography && !s.is_reconfigurable() && random.one_in(8);
    }
}

void choose_adversary(Scenario& s, Random& random, const Mix& mix) {
    if (s.timing == Timing::asynchronous) {
        const bool starve = random.one_in(2);
        s.scheming = starve || mix.uniform ? Scheming::starve : Scheming::shuffle;
        s.ending = Ending::stop;
    }
}

void shape_membership_changes(Scenario& s, Random& random, const Mix& mix) {
    s.timing = s.timing == Timing::synchronous ? Timing::partial : s.timing;
    s.failures = s.failures == Failures::crash_stop ? Failures::crash_recovery : s.failures;
    s.scheming = s.timing == Timing::asynchronous ? Scheming::shuffle : Scheming::none;
    s.ending = Ending::recover;  // the adversary leaves, and the change must complete
    s.changes_of_members = random.between(1, 4);
    s.has_weak_disk = mix.disk_faults;
    s.checks_view_changes = false;
    s.core.recovery_rotation_ms = 500;
    s.workload.operations *= 2;
    s.faults_end_us = std::min(2 * s.faults_end_us, 5 * second);
}

bool is_of_clocks(const PlannedFault& planned) {
    const auto* order = std::get_if<faults::Order>(&planned.what);
    const auto* fault = order == nullptr ? nullptr : std::get_if<faults::Fault>(&order->what);
    return fault != nullptr && std::holds_alternative<faults::Clock>(*fault);
}

// Short timeouts, short tenures and few operations: many views and messages of every kind for little CPU time.
Scenario make_mutating_scenario(std::uint64_t seed, const Mix& mix) {
    Scenario s;
    s.seed = seed;
    Random random(seed, shape_stream);
    const bool asynchronous = random.one_in(8);
    s.timing = mix.timing.value_or(asynchronous ? Timing::asynchronous : Timing::partial);
    shape_cluster(s, random, mix);
    s.n = random.one_in(8) ? random.pick(std::array<std::size_t, 4>{5, 7, 7, 7}) : 4;
    s.window = random.pick(std::array<std::uint64_t, 4>{1, 1, 2, 4});
    s.checkpoint_interval = random.one_in(4) ? 0 : 4 * s.window;
    s.core.tick_ms = 20;
    s.core.order_latency_ms = 20;
    s.core.progress_min_ms = random.between(160, 260);
    s.core.recovery_rotation_ms = 500;
    if (random.one_in(2)) {
        s.core.tenure_ms = random.between(100, 400);
        s.core.tenure_blocks = random.between(2, 12);
    }
    shape_network(s, random);
    shape_machines(s, random);
    shape_workload(s, random, mix);
    shape_watches(s, mix);
    shape_model(s, mix);
    const bool transfers_state =
        s.window == 1 && s.checkpoint_interval != 0 && random.one_in(16) && s.timing != Timing::asynchronous;
    s.faults_end_us = random.between(400, 900) * ms;
    s.workload.clients = random.between(1, 2);
    s.workload.operations = random.between(2, 8);
    if (transfers_state) {
        s.faults_end_us *= 2;
        s.workload.operations = 80 / s.workload.clients;
        s.workload.outstanding = 1;
        s.workload.mix = {.puts = 90, .cas = 5, .deletes = 5, .ranges = 0};
    }
    s.workload.last_operations = 2;
    const TimeUs busy_us = transfers_state ? s.faults_end_us / 3 : s.faults_end_us;
    s.workload.think_us = busy_us * s.workload.outstanding / (s.workload.operations + 1);
    if (const std::uint64_t every = mix.members_every.value_or(Mix::mutate_members_every_default);
        every != 0 && seed % every == 0) {
        s.timing = Timing::partial;
        s.changes_of_members = random.between(1, 2);
        s.only_mutates = true;
        s.faults_end_us *= 2;
        Random plan(seed, plan_stream);
        Planner(s, plan, Theme::everything).write();
        return s;
    }
    if (s.timing == Timing::asynchronous) {
        s.scheming = Scheming::shuffle;
        s.ending = Ending::stop;
    }
    Random plan(seed, plan_stream);
    Planner(s, plan, s.n == 7 ? Theme::disks : Theme::everything).write_mutations(transfers_state);
    return s;
}

// In other runs, a Byzantine replica is rarely the primary when its lie matters, and the backup replicas are never slow
// to compute a root.
Scenario make_bad_primary_scenario(std::uint64_t seed, const Mix& mix) {
    Scenario s;
    s.seed = seed;
    Random random(seed, shape_stream);
    shape_cluster(s, random, mix);
    s.n = 4;
    s.window = random.between(1, 2);
    s.checkpoint_interval = 4 * s.window;
    shape_network(s, random);
    shape_machines(s, random);
    s.disk.root_lag_us = random.one_in(2) ? random.between(1, 60) * ms : 0;
    s.faults_end_us = 500 * ms;
    s.workload.operations = 15;
    s.workload.think_us = random.between(5, 30) * ms;
    s.workload.mix.puts = 60;
    faults::Behaviour lie;
    TimeUs begin = random.below(100) * ms;
    switch (random.below(6)) {
        case 0: lie = {"bad-checkpoint", "root"}; break;
        case 1: lie = {"wrong-execution", ""}; break;
        case 2: lie = {"clock-lie", "+" + std::to_string(random.between(100, 3'000)) + "ms"}; break;
        case 3: lie = {"wrong-execution", "twice"}; break;
        case 4: lie = {"mutate", ""}; break;
        default:  // The primary grants leases with old timestamps, and its successors expire them.
            lie = {"clock-lie", "-" + std::to_string(random.between(100, s.core.message_delay_ms)) + "ms"};
            s.traitors_withhold_time = true;
            begin = 0;
            s.core.tenure_ms = random.between(300, 1'000);
            s.core.tenure_blocks = consensus::Options().tenure_blocks;
            s.workload.mix.leases = 80;
            s.faults_end_us = 5 * second;
    }
    s.traitors = {0};
    s.plan.push_back({begin, faults::Order{{faults::Who::Role::ids, {0}}, faults::Fault(faults::Lies{{lie}})}});
    return s;
}

Scenario make_faulty_scenario(std::uint64_t seed, const Mix& mix) {
    Scenario scenario;
    scenario.seed = seed;
    scenario.checks_view_changes = !mix.basic;
    Random shape(seed, shape_stream);
    const Timing timing = shape.pick(timings);
    const Failures failures = shape.pick(failure_models);
    Theme theme = pick_theme(shape);
    scenario.timing = mix.timing.value_or(mix.too_many_traitors ? Timing::partial : timing);
    scenario.failures = mix.failures.value_or(failures);
    if (mix.disk_faults) {  // Replicas that lose their disks must restart, and the run must recover.
        scenario.timing = mix.timing.value_or(timing == Timing::asynchronous ? Timing::partial : timing);
        scenario.failures = scenario.failures == Failures::crash_stop ? Failures::crash_recovery : scenario.failures;
    }
    if (mix.kind == MixKind::hostile_client) {  // Mostly synchronous, so that every view change can be checked.
        scenario.timing = mix.timing.value_or(shape.one_in(5) ? Timing::partial : Timing::synchronous);
        theme = shape.one_in(2) ? Theme::calm : theme;
    }
    if ((mix.kind == MixKind::steady || mix.kind == MixKind::calm_tail) && scenario.timing == Timing::asynchronous) {
        scenario.timing = Timing::partial;
    }
    shape_cluster(scenario, shape, mix);
    shape_network(scenario, shape);
    shape_machines(scenario, shape);
    shape_workload(scenario, shape, mix);
    choose_adversary(scenario, shape, mix);
    shape_watches(scenario, mix);
    shape_model(scenario, mix);
    if (mix.members_every.value_or(0) != 0 && seed % *mix.members_every == 0) {
        shape_membership_changes(scenario, shape, mix);
        theme = theme == Theme::traitors ? Theme::everything : theme;
    }
    if (mix.kind == MixKind::steady) {
        shape_endurance(scenario);
    }
    shape_late_client(scenario, mix);
    Random random(seed, plan_stream);
    Planner planner(scenario, random, mix.disk_faults ? Theme::disks : mix.uniform ? Theme::everything : theme);
    if (mix.too_many_traitors) {
        planner.write_betrayal();
    } else {
        planner.write();
    }
    // A replica whose clock was ahead stays silent until the other clocks have caught up. Together with the Byzantine
    // replicas more than f may then be missing, so the bounds of a steady load do not hold.
    if (scenario.steady_us != 0) {
        std::erase_if(scenario.plan, is_of_clocks);
    }
    // Uses a separate random stream, like shape_watches().
    Random clocks(seed, clocks_stream);
    const bool may_start_again = scenario.timing == Timing::partial && scenario.failures != Failures::crash_stop &&
                                 !scenario.is_reconfigurable();
    if (may_start_again && !mix.uniform && !mix.disk_faults && !mix.too_many_traitors && clocks.one_in(6)) {
        Planner(scenario, clocks, theme).misset_clocks();
    }
    if (mix.kind != MixKind::steady && !mix.basic && !mix.uniform && !mix.too_many_traitors) {
        add_hostile_client(scenario, mix);
        add_all_operations(scenario);
        if (Random space(seed, disk_space_stream);
            scenario.timing == Timing::partial && scenario.wall_off_ms == 0 && space.one_in(8)) {
            Planner(scenario, space, theme).fill_disks();
        }
        if (mix.state_format != consensus::StateFormat::tree) {
            begin_with_old_release(scenario);
        }
        scenario.steps_clocks = scenario.wall_off_ms != 0;
    }
    return scenario;
}

// The disks are slow from the start, and never fast for as long as the replicas remember that (T8). The first stall of
// fast disks may cost a view change, because it can begin when only some replicas have a write pending.
Scenario make_slow_disks_scenario(std::uint64_t seed, Mix mix) {
    Random random(seed, shape_stream);
    const Failures failures = random.pick(failure_models);
    mix.failures = mix.failures.value_or(failures);
    const std::size_t faults = random.one_in(4) ? 2 : 1;
    mix.load.replicas = (mix.failures == Failures::byzantine ? 3 : 2) * faults + 1;
    mix.load.seconds = 40;
    mix.load.callers = random.one_in(3) ? 1 : random.between(2, 16);
    mix.load.pause_ms = random.between(20, 100) * mix.load.callers;
    Scenario s = make_load_scenario(seed, mix);
    s.core.tenure_ms = random.between(4'000, 15'000);
    const std::uint64_t longest_ms = random.between(100, 1'500);
    const auto set_delay = [&](TimeUs at, std::uint64_t delay_ms) {
        s.plan.push_back({at, faults::Order{{}, faults::Fault(faults::Disk{faults::Disk::Kind::slow, delay_ms})}});
    };
    const bool stalls = random.one_in(2);
    // Only the primary writes when a cluster first starts, and T8 does not cover a stall of that write.
    for (TimeUs at = 6 * ms; at < s.faults_end_us; at += random.between(500, 4'000) * ms) {
        set_delay(at, random.between(longest_ms / 2, longest_ms));
        at += 2 * second;  // Longer than a client's pause, so that a write meets the delay.
        if (stalls && at < s.faults_end_us) {
            set_delay(at, 0);
        }
    }
    return s;
}

}  // namespace

Scenario make_scenario(std::uint64_t seed, const Mix& mix) {
    if (mix.kind == MixKind::rounds) {
        return make_rounds_scenario(seed, mix);
    }
    if (mix.kind == MixKind::load || mix.kind == MixKind::slow_disks || mix.kind == MixKind::leases) {
        Scenario scenario = mix.kind == MixKind::load     ? make_load_scenario(seed, mix)
                            : mix.kind == MixKind::leases ? make_lease_scenario(seed, mix)
                                                          : make_slow_disks_scenario(seed, mix);
        add_host_faults(scenario, mix);
        choose_state_format(scenario, mix);
        return scenario;
    }
    Scenario scenario = mix.kind == MixKind::mutate        ? make_mutating_scenario(seed, mix)
                        : mix.kind == MixKind::bad_primary ? make_bad_primary_scenario(seed, mix)
                                                           : make_faulty_scenario(seed, mix);
    scenario.compares_settings = mix.kind == MixKind::mutate;
    add_geography(scenario, mix);
    add_host_faults(scenario, mix);
    choose_state_format(scenario, mix);
    choose_calm_tail(scenario, mix);
    if (mix.kind == MixKind::erasure) {
        shape_erasure(scenario);
    } else {
        choose_governance(scenario, mix);
    }
    choose_approvals(scenario);
    return scenario;
}

}  // namespace loyal::sim
