#include "lab/attack/search.h"

#include <algorithm>
#include <chrono>
#include <tuple>

#include "base/daemon/usable_cores.h"
#include "lab/attack/harm.h"
#include "sim/generator.h"
#include "sim/rules/rule_search.h"
#include "sim/swarm.h"

namespace loyal::lab {
namespace {

using sim::RuleSearch;

constexpr std::uint64_t first_batch_seeds = 200, harm_seeds_max = 300;
constexpr std::size_t plan_trials_max = 150, schedule_trials_max = 600;
constexpr std::uint64_t shrink_stream = 8'901;

// The families of scenarios in which a change is likely to show.
struct SearchPlan {
    std::vector<RuleSearch> searches;
    std::vector<std::string> backstops;
    bool counts_stalls = false;

    void add(const RuleSearch& search) {
        const auto is_same = [&](const RuleSearch& other) {
            return other.mix == search.mix && other.faults == search.faults;
        };
        if (std::ranges::none_of(searches, is_same)) {
            searches.push_back(search);
        }
    }
};

SearchPlan plan_search(const Attack& target) {
    SearchPlan plan;
    for (const sim::RuleEntry& entry : sim::rule_table()) {
        if (!target.change.removes(entry.name)) {
            continue;
        }
        plan.counts_stalls = plan.counts_stalls || entry.kind == sim::RuleClass::liveness;
        if (const auto* search = std::get_if<RuleSearch>(&entry.evidence)) {
            plan.add(*search);
            if (!search->masked_by.empty() && !target.change.removes(search->masked_by)) {
                plan.backstops = {std::string(search->masked_by)};
            }
        }
    }
    const auto safe =
        consensus::Quorum::of(consensus::FaultModel::byzantine, target.replicas.value_or(attack_replicas_min));
    plan.counts_stalls = plan.counts_stalls || target.change.quorum > safe.n - safe.f;
    if (target.traitor) {  // Every seed of these mixes has a traitor with a behavior that the file can replace.
        plan.searches = {{"bad-primary"}, {"mutate"}};
    } else if (target.replicas) {
        plan.searches = {{"rounds", RuleSearch::Faults::byzantine}};
    } else if (plan.searches.empty()) {
        plan.searches = {{"rounds"}, {"ordinary"}, {"ordinary", RuleSearch::Faults::disks}};
    }
    if (!sim::check_protocol_change(target.change, consensus::FaultModel::crash, safe.n)) {
        for (RuleSearch& search : plan.searches) {
            const bool is_open = search.faults == RuleSearch::Faults::of_mix && search.mix == "rounds";
            search.faults = is_open ? RuleSearch::Faults::byzantine : search.faults;
        }
    }
    return plan;
}

bool shows_harm(const Attack& attack) {
    const sim::RunResult result = sim::run_isolated(attack.scenario());
    if (result.passed || is_aborted(result)) {
        return false;
    }
    const Harm::Kind kind = harm_of(transcribe(attack.scenario())).kind;
    return kind == Harm::Kind::stale_read || (kind == Harm::Kind::fork && result.numbers.disagreed != 0);
}

// Returns true if a failing run shows the harm that it awaits, and passes with the rules on.
bool counts(const Attack& attack) {
    return (!attack.awaits_harm || shows_harm(attack)) &&
           (attack.change.empty() || sim::run_isolated(attack.with_rules().scenario()).passed);
}

class Searcher {
 public:
    Searcher(Attack target, const AttackSearch& options) : options_(options), best_(std::move(target)) {
        best_.backstops = plan_.backstops;
        result_.counts_stalls = plan_.counts_stalls;
    }

    [[nodiscard]] Result<SearchResult> run() {
        begin_phase();
        // The searches take turns. Later batches are larger, because a batch of schedules learns as it runs.
        for (std::uint64_t first = options_.first_seed, seeds = first_batch_seeds; !is_late();
             first += seeds, seeds *= 2) {
            for (const RuleSearch& search : plan_.searches) {
                const sim::Mix mix = TRY(sim::search_mix(search));
                if (find(mix, first, first + seeds)) {
                    begin_phase();
                    is_shrinking_ = true;
                    if (mix.kind == sim::MixKind::rounds && !plan_.counts_stalls) {
                        seek_harm(mix);
                    }
                    shrink();
                    result_.attack = best_;
                    return result_;
                }
            }
        }
        return result_;
    }

 private:
    using Clock = std::chrono::steady_clock;

    void begin_phase() { deadline_ = Clock::now() + std::chrono::milliseconds(options_.time_ms); }
    [[nodiscard]] bool is_late() const { return Clock::now() >= deadline_; }
    void count_run() {
        const std::uint64_t runs = is_shrinking_ ? ++trials_ : ++result_.runs;
        if (options_.progress) {
            const std::chrono::duration<double, std::milli> left = deadline_ - Clock::now();
            options_.progress({is_shrinking_, runs, 1 - left.count() / static_cast<double>(options_.time_ms)});
        }
    }

    // Stores the lowest failing seed in `best_`.
    bool find(const sim::Mix& mix, std::uint64_t first, std::uint64_t end) {
        sim::SwarmOptions swarm;
        swarm.mix = mix;
        swarm.jobs = options_.jobs != 0 ? options_.jobs : usable_cores();
        swarm.failures_max = 1;
        swarm.finds_lowest = true;
        swarm.only_unsafe = !plan_.counts_stalls;
        swarm.edit = [this](sim::Scenario& scenario) { best_.edit(scenario); };
        swarm.stops = [this] { return is_late(); };
        swarm.on_run = [this](std::uint64_t, const sim::RunResult&) { count_run(); };
        for (swarm.first = first; swarm.first < end && !is_late(); swarm.first = best_.seed + 1) {
            swarm.seeds = end - swarm.first;
            const sim::SwarmReport found = sim::run_swarm(swarm);
            if (found.failures.empty()) {
                break;
            }
            sim::Mix guided = mix;
            guided.prefix = found.failures.front().prefix;
            best_.seed = found.failures.front().seed;
            best_.reduction.mix = mix;
            best_.schedule = sim::make_scenario(best_.seed, guided).schedule;
            if (counts(best_)) {
                return true;
            }
        }
        return false;
    }

    // Returns the result of a candidate, if it fails in the same class as the run that the search found.
    [[nodiscard]] std::optional<sim::RunResult> try_candidate(const Attack& candidate) {
        if (is_late()) {
            result_.is_shrunk = false;
            return std::nullopt;
        }
        count_run();
        sim::RunResult result = sim::run_isolated(candidate.scenario());
        const bool is_alike = !result.passed && !is_aborted(result) && result.numbers.unsafe == found_.unsafe &&
                              result.numbers.wasteful == found_.wasteful;
        return is_alike ? std::optional(std::move(result)) : std::nullopt;
    }

    void shrink() {
        const sim::RunResult result = sim::run_isolated(best_.scenario());
        found_ = result.numbers;
        if (!is_aborted(result)) {
            best_.schedule.empty() ? shrink_plan() : shrink_schedule();
        }
    }

    void shrink_plan() {
        const auto trial = [this](const sim::Reduction& reduction) {
            Attack candidate = best_;
            candidate.reduction = reduction;
            const auto result = try_candidate(candidate);
            return result && counts(candidate) ? *result : sim::RunResult{true, {}, {}};
        };
        best_.reduction = sim::shrink(best_.seed, best_.reduction, plan_trials_max, {}, trial).reduction;
    }

    // A warning of a checker is less convincing than the fork or stale read that it warns of.
    void seek_harm(const sim::Mix& mix) {
        const Attack warned = best_;
        best_.awaits_harm = true;
        if (!shows_harm(best_) && !find(mix, warned.seed + 1, warned.seed + 1 + harm_seeds_max)) {
            best_ = warned;
        }
    }

    // Orders runs by how hard they are to follow. A fork needs the least explanation.
    [[nodiscard]] static auto cost_of(const Attack& attack, const sim::RunNumbers& numbers) {
        const sim::Scenario scenario = attack.scenario();
        return std::tuple(numbers.disagreed == 0, std::max(scenario.n, attack_replicas_min), scenario.twins.size(),
                          numbers.blocks + numbers.view + numbers.crashes, attack.schedule.size(), numbers.events);
    }

    // A seed stands for all the choices of a view, so it cannot be made smaller. A local search removes and replaces
    // seeds instead. The first seed chooses the cluster.
    void shrink_schedule() {
        sim::Random random(best_.seed, shrink_stream);
        auto lowest = cost_of(best_, found_);
        for (std::size_t trial = 0; trial < schedule_trials_max; ++trial) {
            Attack candidate = best_;
            std::vector<std::uint32_t>& seeds = candidate.schedule;
            for (std::size_t edits = random.between(1, 2); edits > 0; --edits) {
                const std::size_t at = random.below(seeds.size());
                if (at > 0 && seeds.size() > 2 && random.one_in(2)) {
                    seeds.erase(seeds.begin() + static_cast<std::ptrdiff_t>(at));
                } else {
                    seeds[at] = static_cast<std::uint32_t>(random.next());
                }
            }
            const auto result = try_candidate(candidate);
            if (result && cost_of(candidate, result->numbers) < lowest && counts(candidate)) {
                lowest = cost_of(candidate, result->numbers);
                best_ = std::move(candidate);
            }
        }
    }

    const AttackSearch& options_;
    Attack best_;
    SearchPlan plan_ = plan_search(best_);
    Clock::time_point deadline_;
    sim::RunNumbers found_;
    bool is_shrinking_ = false;
    std::uint64_t trials_ = 0;
    SearchResult result_;
};

}  // namespace

Result<SearchResult> search_attack(const Attack& target, const AttackSearch& options) {
    return Searcher(target, options).run();
}

}  // namespace loyal::lab
