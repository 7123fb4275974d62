#include "lab/run/placement.h"

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "config/fault_model_names.h"
#include "lab/plan/steps.h"

namespace loyal::lab {

namespace {

using MachineKind = faults::Machine::Kind;

bool has_machine_kind(const Step& step, std::initializer_list<MachineKind> kinds) {
    const faults::Machine* machine = machine_of(step);
    return machine != nullptr && std::ranges::contains(kinds, machine->kind);
}

// Returns true if the step can leave a replica down until something outside it starts it again.
bool needs_process_control(const Step& step) {
    const auto* crash = fault_of<faults::Crash>(step);
    const auto* disk = fault_of<faults::Disk>(step);
    return has_machine_kind(step, {MachineKind::kill, MachineKind::power_cut, MachineKind::start}) ||
           (crash != nullptr && crash->kind == faults::Crash::Kind::stop) ||
           (disk != nullptr && disk->kind != faults::Disk::Kind::slow);
}

// The next three functions return why a step or scenario cannot run, or an empty string. They list what is known to
// work, so that a new kind of step is refused until it is added here.
std::string obstacle_on_hosts(const Step& step) {
    if (const faults::Fault* fault = fault_of(step); fault != nullptr && has(*fault, faults::Special::needs_keys)) {
        return "it needs the keys of other replicas, and each host has only its own";
    }
    const bool is_order = step.kind == Step::Kind::orders || step.kind == Step::Kind::expect_restart_refused;
    const bool is_known_order =
        is_order &&
        (fault_of(step) != nullptr ||
         has_machine_kind(step, {MachineKind::kill, MachineKind::power_cut, MachineKind::start, MachineKind::save_disk,
                                 MachineKind::lose_disk, MachineKind::roll_back_disk, MachineKind::heal}));
    return is_known_order || step.kind == Step::Kind::pause_holder || scripted_operation_of(step) != nullptr
               ? ""
               : "the lab performs it only in a cluster of its own on this machine";
}

std::string obstacle_when_attached(const Step& step, const Scenario& scenario, const Placement& placement) {
    const faults::Fault* fault = fault_of(step);
    const auto* disk = fault_of<faults::Disk>(step);
    if (has_machine_kind(step, {MachineKind::save_disk, MachineKind::lose_disk, MachineKind::roll_back_disk}) ||
        (disk != nullptr && disk->kind == faults::Disk::Kind::rot) ||
        (fault != nullptr && has(*fault, faults::Special::acts_at_restart))) {
        return "it acts on stored data that does not belong to the lab";
    }
    if (!check_lies(step, scenario, {})) {
        return "it names a client, but all of the lab's clients use your key";
    }
    if (needs_process_control(step) && scenario.cluster.crash_mode == config::CrashMode::stop) {
        return "in the crash-stop fault model, the replica could never return";
    }
    if (needs_process_control(step) && !placement.ssh) {
        return "the lab can kill and restart only replicas that `loyal cluster up --ssh` has started";
    }
    return "";
}

// Timestamps never go back, so more than f such clocks would affect all users long after the run.
std::size_t clocks_that_may_be_ahead(const Scenario& scenario) {
    const std::vector<std::uint16_t> traitors = scenario.traitors();
    std::set<std::uint16_t> ids(traitors.begin(), traitors.end());
    for (const Step& step : scenario.steps) {
        if (const auto* clock = fault_of<faults::Clock>(step); clock != nullptr && clock->value > 0) {
            const std::vector<std::uint16_t>& named = step.orders.front().who.ids;
            if (named.empty()) {
                return scenario.cluster.replicas;  // A role can stand for any replica.
            }
            ids.insert(named.begin(), named.end());
        }
    }
    return ids.size();
}

std::string obstacle_in_cluster(const Scenario& scenario, const config::Cluster& cluster) {
    const ClusterShape& shape = scenario.cluster;
    config::Timers lab_timers;
    lab_timers.tenure_ms = 0;
    if (cluster.replicas.back().id + std::size_t{1} != cluster.replicas.size()) {
        return "the cluster's replica IDs have a gap";
    }
    if (shape.replicas != cluster.replicas.size()) {
        return fmt::format("it needs {} replicas, and the cluster has {}", shape.replicas, cluster.replicas.size());
    }
    if (shape.fault_model != cluster.fault_model || shape.crash_mode != cluster.crash_mode) {
        return fmt::format("it needs another fault model than the cluster's, {}", config::fault_model_name(cluster));
    }
    if ((shape.timers != lab_timers && shape.timers != cluster.timers) || !scenario.allows_fast_commits(false) ||
        (shape.checkpoint_interval != 0 && shape.checkpoint_interval != cluster.checkpoint_interval)) {
        return "its [timers], fast_commits or checkpoint_interval would need a restart with other settings";
    }
    const std::size_t tolerated = shape.fault_model == consensus::FaultModel::byzantine ? shape.quorum().f : 0U;
    if (scenario.traitors().size() > tolerated) {
        return "it has more traitors than the cluster tolerates, so they could corrupt keys that are not the lab's";
    }
    if (clocks_that_may_be_ahead(scenario) > tolerated) {
        return "too many clocks would be ahead, and the cluster's timestamps would stay ahead after the run";
    }
    return scenario.workload.people.empty() ? "" : "its `people` need client keys of their own";
}

Result<void> check_placement(const Scenario& scenario, const Placement& placement) {
    const auto refuse = [&](const std::string& why) {
        return fail(Errc::invalid_argument, fmt::format("scenario {} cannot run with {}: {}", scenario.name,
                                                        placement.attached ? "--attach" : "--ssh", why));
    };
    if (!scenario.runs_real || scenario.cluster.store != Store::loyal) {
        return refuse(scenario.runs_real ? "its store has no replica processes" : "it runs only in the simulator");
    }
    if (placement.attached) {
        if (const std::string why = obstacle_in_cluster(scenario, placement.attached->cluster); !why.empty()) {
            return refuse(why);
        }
    } else if (scenario.cluster.replicas > placement.ssh->hosts.size()) {
        return refuse(fmt::format("it needs {} hosts, and --hosts has {}; a host may be listed more than once",
                                  scenario.cluster.replicas, placement.ssh->hosts.size()));
    }
    for (const Step& step : scenario.steps) {
        std::string why = obstacle_on_hosts(step);
        why = why.empty() && placement.attached ? obstacle_when_attached(step, scenario, placement) : why;
        if (!why.empty()) {
            return refuse(
                fmt::format("the step at {} s ({}) cannot be performed, because {}", step.at_s, step.text, why));
        }
    }
    return {};
}

}  // namespace

Result<void> prepare_placement(Placement& placement, std::span<const Scenario> scenarios,
                               const std::atomic<bool>* stop) {
    std::uint16_t hosts = 0;
    for (const Scenario& scenario : scenarios) {
        TRY(check_placement(scenario, placement));
        if (!placement.attached || std::ranges::any_of(scenario.steps, needs_process_control)) {
            hosts = std::max(hosts, scenario.cluster.replicas);
        }
    }
    for (std::uint16_t id = 0; id < hosts; ++id) {
        placement.hosts.emplace_back(*placement.ssh, id);
    }
    TRY(config::on_each_host(placement.hosts, [stop](config::RemoteReplica& host) { return host.connect(stop); }));
    if (placement.attached) {
        return config::on_each_host(placement.hosts, [](const config::RemoteReplica& host) -> Result<void> {
            if (!TRY(host.process()).pid) {
                return fail(Errc::unavailable,
                            fmt::format("host {}: replica {} is not running; start it with `loyal cluster up`",
                                        host.host(), host.id()));
            }
            return {};
        });
    }
    placement.addresses = TRY(config::addresses_of_hosts(*placement.ssh));
    const config::ProgramFiles program = TRY(config::read_program_files());
    return config::on_each_host(placement.hosts,
                                [&](const config::RemoteReplica& host) { return host.copy_program(program, stop); });
}

}  // namespace loyal::lab
