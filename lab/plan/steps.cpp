#include "lab/plan/steps.h"

#include <algorithm>
#include <numeric>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "crypto/identity.h"
#include "faults/fault_model.h"
#include "lab/plan/cues.h"

namespace loyal::lab {

namespace {

constexpr std::uint64_t pause_ms_max = 600'000;

Result<Step> parse_pause_holder(const std::string& value) {
    const auto duration = faults::parse_duration_ms(value);
    if (!duration || *duration == 0 || *duration > pause_ms_max) {
        return fail(Errc::invalid_argument,
                    fmt::format("invalid duration \"{}\"; use 1ms to 10m, for example \"3s\"", value));
    }
    Step step;
    step.kind = Step::Kind::pause_holder;
    step.pause_ms = *duration;
    step.text = fmt::format("the next lock holder: paused for {} ms before it writes", *duration);
    return step;
}

Result<Step> parse_replace(const std::string& value, const ClusterShape& cluster) {
    const faults::Who who = TRY(faults::parse_who(value, cluster.replicas));
    if (who.role != faults::Who::Role::ids || who.ids.size() != 1) {
        return fail(Errc::invalid_argument, "expected one replica ID; use one step for each replica to replace");
    }
    if (!cluster.twins.empty()) {
        return fail(Errc::invalid_argument, "a cluster with twins cannot replace a member; remove twins");
    }
    Step step;
    step.kind = Step::Kind::replace;
    step.replaced = who.ids.front();
    step.text = fmt::format("replica {}: the admin proposes its replacement", step.replaced);
    return step;
}

// Tracks which replicas are down as the steps are applied in order.
class Lives {
 public:
    explicit Lives(std::uint16_t replicas) : everybody_(replicas) { std::ranges::iota(everybody_, std::uint16_t{0}); }

    [[nodiscard]] Result<void> take(const Step& step) {
        TRY(check_not_replaced(step));
        if (step.kind == Step::Kind::replace) {
            replaced_.insert(step.replaced);
            dead_.erase(step.replaced);
        }
        const faults::Machine* machine = machine_of(step);
        if (machine == nullptr) {
            // A disk fault or a crash fault may also make a replica exit.
            somebody_unknown_ = somebody_unknown_ || fault_of<faults::Disk>(step) != nullptr ||
                                fault_of<faults::Crash>(step) != nullptr;
            return {};
        }
        const faults::Who& who = step.orders.front().who;
        const std::vector<std::uint16_t>& ids = who.everybody() ? everybody_ : who.ids;
        using Kind = faults::Machine::Kind;
        if (machine->kind == Kind::save_disk) {
            all_saved_ = all_saved_ || who.role != faults::Who::Role::ids;
            saved_.insert(ids.begin(), ids.end());
        }
        if (machine->kind == Kind::roll_back_disk && !all_saved_ && !std::ranges::includes(saved_, ids)) {
            return refuse(step, "cannot roll back a disk that was never saved; add a save-disk step first");
        }
        if (machine->kind != Kind::start && !ends_processes(machine->kind)) {
            return {};
        }
        if (who.role == faults::Who::Role::dead) {
            if (dead_.empty() && !somebody_unknown_) {
                return refuse(step, "\"dead\" matches no replica, because all replicas are running");
            }
            dead_.clear();
            somebody_unknown_ = false;
            return {};
        }
        somebody_unknown_ = somebody_unknown_ || who.role != faults::Who::Role::ids;
        return machine->kind == Kind::start ? start(step, ids) : end(step, machine->kind, ids);
    }

 private:
    static std::unexpected<Error> refuse(const Step& step, const std::string& why) {
        return fail(Errc::invalid_argument, fmt::format("at {} s: {}", step.at_s, why));
    }
    // A replacement takes an unknown time, so the ID could mean either machine.
    [[nodiscard]] Result<void> check_not_replaced(const Step& step) const {
        const faults::Fault* fault = fault_of(step);
        const bool names_machines = !step.orders.empty() && (fault == nullptr || device_of(*fault) != "net");
        for (const std::uint16_t id : replaced_) {
            if (names_machines ? std::ranges::contains(step.orders.front().who.ids, id)
                               : step.kind == Step::Kind::replace && step.replaced == id) {
                return refuse(step,
                              fmt::format("an earlier step replaces replica {0}, so {0} could mean the old or the "
                                          "new machine; name other replicas, or move this step before that one",
                                          id));
            }
        }
        return {};
    }
    [[nodiscard]] Result<void> start(const Step& step, const std::vector<std::uint16_t>& ids) {
        for (const std::uint16_t id : ids) {
            if (!somebody_unknown_ && !dead_.contains(id)) {
                return refuse(step, fmt::format("cannot restart replica {}, because no earlier step stopped it", id));
            }
            if (step.kind != Step::Kind::expect_restart_refused) {
                dead_.erase(id);
            }
        }
        return {};
    }
    [[nodiscard]] Result<void> end(const Step& step, faults::Machine::Kind kind,
                                   const std::vector<std::uint16_t>& ids) {
        for (const std::uint16_t id : ids) {
            if (!dead_.insert(id).second && kind == faults::Machine::Kind::kill) {
                return refuse(step, fmt::format("cannot kill replica {}, because it is already down", id));
            }
        }
        return {};
    }

    std::vector<std::uint16_t> everybody_;
    std::set<std::uint16_t> dead_, saved_, replaced_;
    bool all_saved_ = false;         // True if a step saved a disk by role, so that any disk may have been saved.
    bool somebody_unknown_ = false;  // True if an unknown replica may be down: it was killed by role, or by a fault.
};

}  // namespace

Result<Step> parse_step(std::string_view key, const std::string& value, const Scenario& scenario) {
    const std::uint16_t replicas = scenario.cluster.replicas;
    if (key == "ask" || (key == "pause" && begins_with_person(value, scenario.workload))) {
        return parse_scripted(key, value, scenario.workload);
    }
    if (key == "split") {
        return parse_split(value, scenario.cluster, scenario.workload);
    }
    if (key == "pause-holder") {
        return parse_pause_holder(value);
    }
    if (key == "replace") {
        return parse_replace(value, scenario.cluster);
    }
    const bool must_be_refused = key == "expect-restart-refused";
    Step step;
    step.orders = TRY(faults::parse_orders(must_be_refused ? "restart" : key, value, replicas));
    step.text = in_words(step.orders);
    if (must_be_refused) {
        step.kind = Step::Kind::expect_restart_refused;
        step.text += ", which must be refused";
    }
    return step;
}

std::vector<std::string> client_names_of(const Workload& workload) {
    std::vector<std::string> names = {"default", "lab"};
    std::ranges::transform(workload.people, std::back_inserter(names), client_name_of);
    return names;
}

Result<void> check_lies(const Step& step, const Scenario& scenario, const std::vector<std::string>& clients) {
    if (fault_of<faults::Lies>(step) == nullptr) {
        return {};
    }
    crypto::initialize();
    const auto key = std::make_shared<const crypto::Identity>(crypto::Identity::from_seed({}));
    consensus::Membership membership;
    membership.fault_model = scenario.cluster.fault_model;
    membership.replicas.assign(scenario.cluster.replicas, key->public_key());
    for (const std::uint16_t id : step.orders.front().who.ids) {
        faults::FaultContext context{membership, consensus::ReplicaIndex(id), *key, 0, {}};
        for (std::uint16_t other = 0; other < scenario.cluster.replicas; ++other) {
            context.accomplices.emplace(consensus::ReplicaIndex(other), key);
        }
        for (const std::string& name : clients) {
            context.client_names[name] = {};
        }
        if (const auto made = faults::make_fault(*fault_of(step), context); !made) {
            const bool about_clients = made.error().code == Errc::not_found;
            return fail(
                Errc::invalid_argument,
                made.error().message +
                    (about_clients ? fmt::format("; this scenario's clients are: {}", fmt::join(clients, ", ")) : ""));
        }
    }
    return {};
}

Result<void> check_life(const std::vector<Step>& steps, const ClusterShape& cluster) {
    Lives lives(cluster.replicas);
    for (const Step& step : steps) {
        TRY(lives.take(step));
    }
    const bool starts = std::ranges::any_of(steps, [](const Step& step) {
        const faults::Machine* machine = machine_of(step);
        return step.kind == Step::Kind::orders && machine != nullptr && machine->kind == faults::Machine::Kind::start;
    });
    if (cluster.crash_mode == config::CrashMode::stop && starts) {
        return fail(Errc::invalid_argument,
                    "with crash_mode = \"stop\", a crashed replica cannot restart; use expect-restart-refused instead "
                    "of restart");
    }
    return {};
}

}  // namespace loyal::lab
