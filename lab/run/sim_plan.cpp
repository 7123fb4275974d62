#include "lab/run/sim_plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <limits>
#include <utility>

#include "lab/plan/steps.h"

namespace loyal::lab {
namespace {

using faults::Machine;
using sim::PlannedFault;
using sim::TimeUs;

TimeUs us_of(double seconds) {
    return static_cast<TimeUs>(std::llround(seconds * 1'000'000));
}

class Translation {
 public:
    explicit Translation(const Scenario& from, std::uint64_t seed) : from_(from) { plan_.scenario.seed = seed; }

    [[nodiscard]] Result<SimPlan> run() {
        if (from_.cluster.store != Store::loyal) {
            return needs_processes("the last-write-wins store");
        }
        shape_cluster();
        shape_workload();
        for (std::size_t i = 0; i < from_.steps.size(); ++i) {
            step_ = i;
            TRY(add_step(from_.steps[i]));
        }
        sort();
        change_protocol();
        return std::move(plan_);
    }

 private:
    using Sub = std::pair<std::size_t, PlannedFault>;  // A fault, with the index of the step that produced it.

    [[nodiscard]] std::unexpected<Error> needs_processes(const std::string& what) const {
        return fail(Errc::invalid_argument,
                    fmt::format("{}: this scenario needs real processes for {}", from_.name, what));
    }

    void shape_cluster() {
        sim::Scenario& s = plan_.scenario;
        const ClusterShape& cluster = from_.cluster;
        s.fault_model = cluster.fault_model;
        s.n = cluster.replicas;
        s.window = 8;
        s.checkpoint_interval = cluster.checkpoint_interval;
        s.failures = cluster.fault_model == consensus::FaultModel::byzantine ? sim::Failures::byzantine
                     : cluster.crash_mode == config::CrashMode::stop         ? sim::Failures::crash_stop
                                                                             : sim::Failures::crash_recovery;
        s.timing = cluster.timing == Timing::synchronous ? sim::Timing::synchronous
                   : cluster.timing == Timing::partial   ? sim::Timing::partial
                                                         : sim::Timing::asynchronous;
        s.scheming = cluster.timing == Timing::asynchronous ? sim::Scheming::starve : sim::Scheming::none;
        s.ending = sim::Ending::read_back;
        s.faults_end_us = us_of(from_.times.total());
        s.recovery_max_us = 30 * sim::second;
        s.clocks.assign(s.n, {});
        consensus::apply_timers(cluster.timers, s.core);
        if (!from_.allows_fast_commits(true)) {
            s.core.rules_off.emplace_back("N6-fast");
        }
        s.traitors = from_.traitors();
        s.twins = cluster.twins;
        s.geography = cluster.geography;
        s.cpu = cluster.cpu;
        s.workload.first_site = cluster.client_site;
        s.workload.share_site = true;
        if (cluster.delay_ms != 0) {
            s.quality.delay_min_us = cluster.delay_ms * sim::ms;
            s.quality.delay_spread_us = 0;
        }
    }

    void shape_workload() {
        sim::WorkloadShape& w = plan_.scenario.workload;
        const Workload& load = from_.workload;
        w.clients = load.clients + load.people.size();
        w.people = load.people.size();
        w.peoples_keys = from_.peoples_keys();
        w.two_keys = true;
        w.operations = std::numeric_limits<std::size_t>::max();
        w.last_operations = 0;
        w.outstanding = 1;
        w.keys = load.clients == 0 ? 1 : load.keys;
        w.key_prefix = "key-";
        w.key_digits = 3;
        w.mix = {};
        w.mix.ranges = 0;
        w.mix.ordered_one_in = 0;
        w.mix.cas_deletes = false;
        w.mix.cas = load.cas_percent;
        w.mix.deletes = load.delete_percent;
        w.mix.puts = 100U - load.read_percent - load.cas_percent - load.delete_percent;
        w.value_bytes = load.value_bytes;
        w.timeout_ms = load.timeout_ms;
        w.retry_ms = 2 * from_.cluster.timers.order_latency_ms;
        if (load.rate_per_s > 0) {
            w.interval_us = us_of(std::min(load.clients / load.rate_per_s, load.clients * from_.times.total()));
        } else {
            w.think_us = sim::ms;
            w.pause_us = load.pause_ms * sim::ms;
        }
        w.is_punctual = load.rate_per_s > 0 || load.has_pause;
        // The clients get the same names as in a run on real processes (runner.cpp).
        const std::vector<std::string> names = client_names_of(load);
        for (std::size_t i = 0; i < names.size(); ++i) {
            if (i >= 2 || i < load.clients) {
                plan_.scenario.client_names[names[i]] = i < 2 ? i : load.clients + i - 2;
                names_.push_back(names[i]);
            }
        }
    }

    void change_protocol() {
        sim::apply_protocol_change(from_.cluster.change, plan_.scenario);
        const std::size_t inserted = plan_.scenario.plan.size() - plan_.step_of.size();
        plan_.step_of.insert(plan_.step_of.begin(), inserted, SimPlan::no_step);
    }

    // ---- Steps

    void add(TimeUs at, std::variant<faults::Order, sim::SimFault> what) {
        events_.emplace_back(step_, PlannedFault{at, std::move(what)});
    }
    // In a crash-stop cluster, the simulator keeps a killed replica from restarting.
    void kill(TimeUs at, const faults::Who& who) {
        const bool for_good = from_.cluster.fault_model == consensus::FaultModel::crash &&
                              from_.cluster.crash_mode == config::CrashMode::stop;
        if (!for_good || who.role != faults::Who::Role::ids) {
            return add(at, faults::Order{who, Machine{Machine::Kind::kill}});
        }
        for (const std::uint16_t id : who.ids) {
            add(at, sim::SimFault{sim::SimFault::Kind::crash_for_good, id});
        }
    }

    [[nodiscard]] Result<void> add_step(const Step& step) {
        if (step.kind == Step::Kind::expect_restart_refused) {
            return needs_processes("its expect-restart-refused step");
        }
        if (step.kind == Step::Kind::pause_holder) {
            return needs_processes("its pause-holder step");
        }
        if (const auto sound = check_lies(step, from_, names_); !sound) {
            return fail(Errc::invalid_argument,
                        fmt::format("{}: {}: {}", from_.name, step.text, sound.error().message));
        }
        const TimeUs at = us_of(step.at_s);
        if (step.kind == Step::Kind::replace) {
            plan_.scenario.members_may_change = true;
            add(at, sim::SimFault{sim::SimFault::Kind::replace, step.replaced});
        }
        if (step.cue) {
            sim::SimFault cue{sim::SimFault::Kind::cue};
            cue.arg = static_cast<std::int64_t>(plan_.scenario.cues.size());
            plan_.scenario.cues.push_back(*step.cue);
            add(at, cue);
        }
        for (const faults::Order& order : step.orders) {
            const auto* machine = std::get_if<Machine>(&order.what);
            if (const auto* crash = fault_of<faults::Crash>(step)) {
                add_crashes(*crash, order.who, step.at_s);
            } else if (machine != nullptr && machine->kind == Machine::Kind::kill) {
                kill(at, order.who);
            } else {
                add(at, order);
            }
            if (machine != nullptr && machine->kind == Machine::Kind::heal) {
                add(at, faults::Order{{}, faults::Mend{faults::Mend::Part::behaviour}});
            }
        }
        return {};
    }

    void add_crashes(const faults::Crash& crash, const faults::Who& who, double at_s) {
        const TimeUs at = us_of(at_s);
        if (crash.kind == faults::Crash::Kind::stop) {
            return kill(at + crash.after_ms * sim::ms, who);
        }
        const TimeUs up = crash.every_ms * sim::ms, down = crash.down_ms * sim::ms;
        for (const std::uint16_t id : who.ids) {
            const TimeUs until = behaves_until(id, at_s);
            for (TimeUs next = at + up; next < until; next += up + down) {
                const faults::Who one{faults::Who::Role::ids, {id}};
                add(next, faults::Order{one, Machine{Machine::Kind::kill}});
                add(std::min(next + down, until), faults::Order{one, Machine{Machine::Kind::start}});
            }
        }
    }
    // Returns when the behavior given to replica `id` at `at_s` stops: at the next step that replaces it or heals all
    // faults.
    [[nodiscard]] TimeUs behaves_until(std::uint16_t id, double at_s) const {
        for (const Step& later : from_.steps) {
            const Machine* machine = machine_of(later);
            const faults::Fault* fault = fault_of(later);
            const bool heals = machine != nullptr && machine->kind == Machine::Kind::heal;
            const bool sets_behavior = fault != nullptr && device_of(*fault) == "fault" &&
                                       std::ranges::contains(later.orders.front().who.ids, id);
            if (later.at_s > at_s && (heals || sets_behavior)) {
                return std::min(plan_.scenario.faults_end_us, us_of(later.at_s));
            }
        }
        return plan_.scenario.faults_end_us;
    }

    void sort() {
        std::ranges::stable_sort(events_, [](const Sub& a, const Sub& b) { return a.second.at < b.second.at; });
        for (Sub& sub : events_) {
            plan_.step_of.push_back(sub.first);
            plan_.scenario.plan.push_back(std::move(sub.second));
        }
    }

    const Scenario& from_;
    SimPlan plan_;
    std::size_t step_ = SimPlan::no_step;
    std::vector<Sub> events_;
    std::vector<std::string> names_;  // The names of the clients that exist in this run.
};

}  // namespace

Result<SimPlan> plan_for_simulator(const Scenario& scenario, std::uint64_t seed) {
    return Translation(scenario, seed).run();
}

}  // namespace loyal::lab
