#include "lab/plan/traitors.h"

#include <algorithm>
#include <ranges>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text/numbers.h"
#include "faults/fault.h"
#include "faults/trigger.h"

namespace loyal::lab {

namespace {

// When a traitor that acts only at a restart is killed and restarted, as shares of the fault phase.
constexpr double traitor_kill_share = 0.05, traitor_restart_share = 0.1;
// When the last replica is killed and restarted, for traitors that need a replica that has fallen behind.
constexpr double straggler_kill_share = 0.02, straggler_restart_share = 0.1;

Result<std::size_t> traitor_count(std::string_view text, const ClusterShape& cluster) {
    const bool relative = text == "f" || text.starts_with("f+") || text.starts_with("f-");
    const std::string_view digits = text == "f" ? "0" : text.substr(relative ? 2 : 0);
    const auto number = parse_number<std::uint16_t>(digits);
    if (!number) {
        return fail(Errc::invalid_argument,
                    fmt::format("invalid number of traitors \"{}\"; use a number, f or f+1", text));
    }
    const int count =
        (relative ? static_cast<int>(cluster.quorum().f) : 0) + (text.starts_with("f-") ? -1 : 1) * *number;
    if (count < 0 || count >= cluster.replicas) {
        return fail(Errc::invalid_argument, fmt::format("a cluster of {} cannot have {} traitors; use 0 to {}",
                                                        cluster.replicas, count, cluster.replicas - 1));
    }
    return static_cast<std::size_t>(count);
}

// Returns the behavior as each of `count` traitors is given it, with an argument if it requires one.
std::string with_fitting_argument(const faults::BehaviourInfo& info, std::size_t count, const ClusterShape& cluster) {
    std::string argument;
    if (info.special == faults::Special::needs_keys) {
        argument = fmt::format("{}", fmt::join(std::views::iota(0UZ, count), ","));
    } else if (info.argument == "IDS") {
        argument = std::to_string(cluster.replicas - 1);
    } else if (info.argument.starts_with("client:")) {
        argument = "client:default";
    } else if (!info.argument.starts_with('[')) {
        argument = info.example;
    }
    return std::string(info.name) + (argument.empty() ? "" : "=" + argument);
}

}  // namespace

std::vector<std::string> built_in_behaviors() {
    return faults::behaviours() | std::views::transform(&faults::BehaviourInfo::name) |
           std::ranges::to<std::vector<std::string>>();
}

Result<std::vector<std::size_t>> traitor_counts(std::string_view text, const ClusterShape& cluster) {
    const std::size_t dots = text.find("..");
    const std::size_t first = TRY(traitor_count(text.substr(0, dots), cluster));
    const std::size_t last = TRY(traitor_count(dots == std::string_view::npos ? text : text.substr(dots + 2), cluster));
    if (first > last) {
        return fail(Errc::invalid_argument,
                    fmt::format("the range of traitors \"{}\" is empty in a cluster of {}; start it at {} or below",
                                text, cluster.replicas, last));
    }
    return std::views::iota(first, last + 1) | std::ranges::to<std::vector>();
}

Result<std::vector<AddedStep>> traitor_steps(const Scenario& scenario, std::string_view count,
                                             std::string_view behavior) {
    if (!scenario.traitors().empty()) {
        return fail(Errc::invalid_argument,
                    "the scenario already has Byzantine replicas; use one without, such as steady-load, or change its "
                    "step with --set 'step.1.fault=0 silent'");
    }
    const std::size_t traitors = TRY(traitor_count(count, scenario.cluster));
    if (traitors > 0 && behavior.empty()) {
        return fail(Errc::invalid_argument,
                    fmt::format("the traitors need a behavior, such as {}=equivocate", traitor_behavior_path));
    }
    const Times& times = scenario.times;
    const std::vector<faults::BehaviourInfo>& known = faults::behaviours();
    const bool may_restart = scenario.cluster.crash_mode != config::CrashMode::stop;
    std::vector<AddedStep> steps;
    for (std::size_t id = 0; id < traitors; ++id) {
        const std::string who = std::to_string(id);
        std::string line = who;
        bool restarts = false;
        for (const std::string_view word : faults::words_of_line(behavior)) {
            const auto info = std::ranges::find(known, word, &faults::BehaviourInfo::name);
            line += " ";
            line += info == known.end() ? std::string(word) : with_fitting_argument(*info, traitors, scenario.cluster);
            restarts = restarts || (info != known.end() && info->special == faults::Special::acts_at_restart);
        }
        steps.push_back({times.before, "fault", line});
        if (restarts && may_restart) {
            steps.push_back({times.before + traitor_kill_share * times.during, "kill", who});
            steps.push_back({times.before + traitor_restart_share * times.during, "restart", who});
        }
    }
    const auto needs_straggler = [](std::string_view word) {
        return faults::trigger_of(word.substr(0, word.find('='))).needs_straggler;
    };
    if (traitors > 0 && may_restart && std::ranges::any_of(faults::words_of_line(behavior), needs_straggler)) {
        const std::string last = std::to_string(scenario.cluster.replicas - 1);
        steps.push_back({times.before + straggler_kill_share * times.during, "kill", last});
        steps.push_back({times.before + straggler_restart_share * times.during, "restart", last});
    }
    return steps;
}

}  // namespace loyal::lab
