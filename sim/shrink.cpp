#include "sim/shrink.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <numeric>

#include "sim/generator.h"
#include "sim/swarm.h"

namespace loyal::sim {

namespace {

// Returns the options that select the geography and the load, where they differ from the defaults.
std::string geography_options(const Mix& mix) {
    std::string text;
    const auto add = [&text](const char* option, const auto& value, const auto& usual) {
        text += value == usual ? "" : fmt::format(" --{} {}", option, value);
    };
    const LoadShape& load = mix.load;
    const LoadShape usual;
    add("geography", mix.geography.value_or(Mix::geography_some), Mix::geography_some);
    text += mix.mbit ? fmt::format(" --mbit {}", *mix.mbit) : "";
    text += mix.large_bytes ? fmt::format(" --large-bytes {}", *mix.large_bytes) : "";
    add("replicas", load.replicas, usual.replicas);
    add("seconds", load.seconds, usual.seconds);
    add("callers", load.callers, usual.callers);
    add("client-site", load.client_site, usual.client_site);
    add("value-bytes", load.value_bytes, usual.value_bytes);
    add("reads", load.reads_percent, usual.reads_percent);
    add("pause", load.pause_ms, usual.pause_ms);
    text += load.fault.empty() ? "" : fmt::format(" --fault '{}'", load.fault);
    add("faulty", load.faulty, usual.faulty);
    add("faulty-count", load.faulty_count, usual.faulty_count);
    add("fault-seconds", load.fault_seconds, usual.fault_seconds);
    return text;
}

}  // namespace

Scenario Reduction::apply(std::uint64_t seed) const {
    Scenario scenario = make_scenario(seed, mix);
    if (keep) {
        std::vector<PlannedFault> plan;
        for (const std::size_t index : *keep) {
            if (index < scenario.plan.size()) {
                plan.push_back(scenario.plan[index]);
            }
        }
        scenario.plan = std::move(plan);
    }
    scenario.workload.clients = clients.value_or(scenario.workload.clients);
    scenario.workload.operations = operations.value_or(scenario.workload.operations);
    scenario.workload.outstanding = outstanding.value_or(scenario.workload.outstanding);
    // The late client needs another client, with another key, to give it its permissions.
    scenario.workload.has_late_client &= scenario.workload.clients > (scenario.workload.shared_key ? 2U : 1U);
    if (calm_network) {
        scenario.quality = scenario.calm;
    }
    scenario.core.rules_off = rules_off;
    scenario.state_rules_off = rules_off;
    return scenario;
}

std::string Reduction::command(std::uint64_t seed) const {
    std::string text = fmt::format("loyal-sim run --seed {}", seed);
    text += mix.kind != MixKind::ordinary ? fmt::format(" --mix {}", name_of(mix.kind)) : "";
    text += mix.prefix.empty() ? "" : fmt::format(" --prefix {}", fmt::join(mix.prefix, ","));
    if (keep) {
        text += keep->empty() ? " --keep none" : fmt::format(" --keep {}", fmt::join(*keep, ","));
    }
    if (clients) {
        text += fmt::format(" --clients {}", *clients);
    }
    if (operations) {
        text += fmt::format(" --operations {}", *operations);
    }
    if (outstanding) {
        text += fmt::format(" --outstanding {}", *outstanding);
    }
    text += calm_network ? " --calm" : "";
    if (mix.timing) {
        text += fmt::format(" --timing {}", name_of(*mix.timing));
    }
    if (mix.failures) {
        text += fmt::format(" --failure-model {}", name_of(*mix.failures));
    }
    text += mix.uniform ? " --uniform" : "";
    text += mix.too_many_traitors ? " --too-many-traitors" : "";
    text += mix.basic ? " --basic" : "";
    text += mix.disk_faults ? " --disk-faults" : "";
    text += throttles ? " --throttle" : "";
    text += mix.members_every && (*mix.members_every != Mix::members_every_default || mix.kind == MixKind::mutate)
                ? fmt::format(" --members {}", *mix.members_every)
                : "";
    text += mix.state_format ? fmt::format(" --state-format {}", static_cast<unsigned>(*mix.state_format)) : "";
    text += mix.watches ? fmt::format(" --watches {}", *mix.watches) : "";
    text += geography_options(mix);
    for (const std::string& rule : rules_off) {
        text += " --without " + rule;
    }
    return text;
}

namespace {

class Shrinker {
 public:
    Shrinker(std::uint64_t seed, std::size_t runs_max,
             const std::function<void(const Reduction&, const std::string&)>& on_step, const Trial& trial)
        : seed_(seed), runs_max_(runs_max), on_step_(on_step), trial_(trial) {}

    [[nodiscard]] Shrunk run(const Reduction& from) {
        best_.reduction = from;
        if (!fails(from)) {
            return best_;
        }
        without_geography();
        bool smaller = true;
        while (smaller && best_.runs < runs_max_) {
            smaller = fewer_faults();
            smaller |= lower(&Reduction::clients, best().workload.clients);
            smaller |= lower(&Reduction::operations, best().workload.operations);
            smaller |= lower(&Reduction::outstanding, best().workload.outstanding);
            smaller |= calmer();
            smaller |= without_large_writes();
        }
        return best_;
    }

 private:
    [[nodiscard]] Scenario best() const { return best_.reduction.apply(seed_); }
    bool fails(const Reduction& candidate) {
        if (best_.runs >= runs_max_) {
            return false;
        }
        ++best_.runs;
        const RunResult result = trial_ ? trial_(candidate) : run_isolated(candidate.apply(seed_), candidate.throttles);
        if (result.passed) {
            return false;
        }
        best_.reduction = candidate;
        best_.failure = result.failure;
        if (on_step_) {
            on_step_(candidate, result.failure);
        }
        return true;
    }
    // Tries to remove halves of the plan, then quarters, and so on down to single faults. Returns true if it removed
    // any.
    bool fewer_faults() {
        bool any = false;
        std::vector<std::size_t> kept = best_.reduction.keep.value_or(std::vector<std::size_t>());
        if (!best_.reduction.keep) {
            kept.resize(make_scenario(seed_, best_.reduction.mix).plan.size());
            std::ranges::iota(kept, std::size_t{0});
        }
        for (std::size_t chunk = std::max<std::size_t>(1, kept.size() / 2); !kept.empty(); chunk /= 2) {
            for (std::size_t at = 0; at < kept.size();) {
                Reduction candidate = best_.reduction;
                std::vector<std::size_t> rest(kept.begin(), kept.begin() + static_cast<std::ptrdiff_t>(at));
                rest.insert(rest.end(), kept.begin() + static_cast<std::ptrdiff_t>(std::min(at + chunk, kept.size())),
                            kept.end());
                candidate.keep = rest;
                if (fails(candidate)) {
                    kept = std::move(rest);
                    any = true;
                } else {
                    at += chunk;
                }
            }
            if (chunk == 1) {
                break;
            }
        }
        return any;
    }
    bool lower(std::optional<std::size_t> Reduction::* field, std::size_t now) {
        bool any = false;
        for (std::size_t to = 1; to < now && best_.runs < runs_max_; to = to * 2) {
            Reduction candidate = best_.reduction;
            candidate.*field = to;
            if (fails(candidate)) {
                any = true;
                break;
            }
        }
        return any;
    }
    // This step must come first, because a geography changes the plan to which the indices of the kept faults refer.
    void without_geography() {
        Reduction candidate = best_.reduction;
        candidate.mix.geography = Mix::geography_none;
        if (best().geography && !candidate.keep) {
            fails(candidate);
        }
    }
    bool without_large_writes() {
        Reduction candidate = best_.reduction;
        candidate.mix.large_bytes = 0;
        return !best().workload.large_writes.empty() && fails(candidate);
    }
    bool calmer() {
        if (best_.reduction.calm_network) {
            return false;
        }
        Reduction candidate = best_.reduction;
        candidate.calm_network = true;
        return fails(candidate);
    }

    std::uint64_t seed_;
    std::size_t runs_max_;
    const std::function<void(const Reduction&, const std::string&)>& on_step_;
    const Trial& trial_;
    Shrunk best_;
};

}  // namespace

Shrunk shrink(std::uint64_t seed, const Reduction& from, std::size_t runs_max,
              const std::function<void(const Reduction&, const std::string&)>& on_step, const Trial& trial) {
    return Shrinker(seed, runs_max, on_step, trial).run(from);
}

}  // namespace loyal::sim
