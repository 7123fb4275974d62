#include "lab/verdict/evaluate.h"

#include <algorithm>
#include <cmath>
#include <map>
#include <ranges>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/limits.h"
#include "lab/verdict/checks.h"
#include "lab/verdict/measures.h"

namespace loyal::lab {

namespace {

constexpr double silence_min_s = 0.5;

// The latest moment at which the lab did something to the cluster, pauses included.
double last_step_s(const Scenario& scenario) {
    double last = 0;
    for (const Step& step : scenario.steps) {
        last = scripted_operation_of(step) != nullptr ? last : std::max(last, step.at_s + lasts_s(step));
    }
    return last;
}

PhaseNumbers numbers_of(const Record& record, const std::vector<TimedRequest>& requests, double from_s, double to_s) {
    PhaseNumbers numbers{latency_between(requests, from_s, to_s)};
    for (const Operation& operation : record.operations) {
        const bool is_ok = operation.status == Operation::Status::ok;
        const double at_s = record.seconds_at(is_ok ? operation.ret_ns : operation.due_ns.value_or(operation.call_ns));
        if (from_s <= at_s && at_s < to_s) {
            ++(is_ok ? numbers.ok : operation.status == Operation::Status::fail ? numbers.failed : numbers.unknown);
        }
    }
    const double length_s = (record.unfinished ? std::min(to_s, record.end_s) : to_s) - from_s;
    numbers.ops_per_s = length_s > 0 ? static_cast<double>(numbers.ok) / length_s : 0;
    return numbers;
}

// The longest time in [from, to] in which no operation was answered.
struct Gap {
    double from_s = 0, length_s = 0;
};
Gap longest_gap(const Record& record, double from_s, double to_s) {
    std::vector<double> ends = {from_s, to_s};
    for (const Operation& operation : record.operations) {
        if (operation.status == Operation::Status::ok) {
            const double at_s = record.seconds_at(operation.ret_ns);
            if (at_s > from_s && at_s < to_s) {
                ends.push_back(at_s);
            }
        }
    }
    std::ranges::sort(ends);
    Gap gap{from_s, 0};
    for (std::size_t i = 1; i < ends.size(); ++i) {
        if (ends[i] - ends[i - 1] > gap.length_s) {
            gap = {ends[i - 1], ends[i] - ends[i - 1]};
        }
    }
    return gap;
}

// Returns true if the operation succeeded before the end of the run. Later responses show nothing about liveness,
// because the lab has then cleared all faults.
bool succeeded_by(const Record& record, const Operation& operation, double total) {
    return operation.status == Operation::Status::ok && record.seconds_at(operation.ret_ns) <= total;
}

double silence_at_end(const Record& record, double total) {
    double last = 0;
    for (const Operation& operation : record.operations) {
        if (succeeded_by(record, operation, total)) {
            last = std::max(last, record.seconds_at(operation.ret_ns));
        }
    }
    return total - last;
}

// Returns when the last write succeeded, if a write that was sent later, and after the last step, timed out within the
// planned run. Reads bypass consensus, so they can keep completing in a cluster that commits nothing.
std::optional<double> writes_stopped_at(const Scenario& scenario, const Record& record, double total) {
    const double timeout_s = static_cast<double>(scenario.workload.timeout_ms) / 1000;
    double succeeded_s = 0, in_vain_s = -1;
    for (const Operation& operation : record.operations) {
        const double call_s = record.seconds_at(operation.call_ns), ret_s = record.seconds_at(operation.ret_ns);
        if (operation.op == "get") {
            continue;
        }
        if (succeeded_by(record, operation, total)) {
            succeeded_s = std::max(succeeded_s, ret_s);
        } else if (operation.status == Operation::Status::unknown && call_s + timeout_s <= scenario.times.total()) {
            in_vain_s = std::max(in_vain_s, call_s);
        }
    }
    return in_vain_s >= std::max(succeeded_s, last_step_s(scenario)) ? std::optional(succeeded_s) : std::nullopt;
}

std::optional<double> recovery_of(const Record& record, double last_s, double total) {
    std::optional<double> first;
    for (const Operation& operation : record.operations) {
        if (succeeded_by(record, operation, total) && record.seconds_at(operation.call_ns) >= last_s) {
            const double took = record.seconds_at(operation.ret_ns) - last_s;
            first = first ? std::min(*first, took) : took;
        }
    }
    return first;
}

void evaluate_liveness(const Scenario& scenario, const Record& record, Verdict& verdict) {
    const double total = measured_until_s(scenario, record);
    const Gap gap = longest_gap(record, 0, total);
    verdict.longest_gap_s = gap.length_s;
    verdict.gap_from_s = gap.from_s;
    const double last = last_step_s(scenario);
    const std::optional<double> resumed_s = recovery_of(record, last, total);
    const double limit = scenario.expect.recovery_max_s;
    // A long gap after the last step always violates liveness. An earlier gap does so only if no stall is expected.
    const Gap late = longest_gap(record, std::min(last, total), total);
    // Responses that were in flight at the last step do not prove liveness, so operations must also succeed near the
    // end of the run.
    const double silence = silence_at_end(record, total);
    const double silence_max_s = std::max(silence_min_s, (total - last) / 2);
    const double without_writes_s = total - writes_stopped_at(scenario, record, total).value_or(total);
    const bool recovered = resumed_s && std::max(silence, without_writes_s) <= silence_max_s;
    const bool has_faults =
        std::ranges::any_of(scenario.steps, [](const Step& step) { return scripted_operation_of(step) == nullptr; });
    verdict.recovery_s = recovered && has_faults ? resumed_s : std::nullopt;
    verdict.live =
        recovered && *resumed_s <= limit && late.length_s <= limit && (scenario.expect.stalls || gap.length_s <= limit);
    if (*verdict.live || !scenario.expect.live) {
        return;
    }
    const auto report = [&verdict](double at_s, std::string text) {
        verdict.violations.push_back({Property::live, std::move(text), {}, {}, {}, {}, at_s});
    };
    if (resumed_s && gap.length_s > limit) {
        report(gap.from_s,
               fmt::format("no operation completed for {:.2f} s, starting at {:.2f} s; the limit is {:.2f} s",
                           gap.length_s, gap.from_s, limit));
    } else if (silence > silence_max_s) {
        report(total - silence, fmt::format("no operation completed in the last {:.2f} s of the run", silence));
    } else if (without_writes_s > silence_max_s) {
        report(total - without_writes_s,
               fmt::format("no write completed in the last {:.2f} s of the run", without_writes_s));
    } else if (!resumed_s) {
        report(last, fmt::format("no operation that started after the last step (at {:.2f} s) completed", last));
    }
}

// Checks liveness in a scenario with only scripted clients: each of their operations must have got a response.
void evaluate_scripted(const Scenario& scenario, const Record& record, Verdict& verdict) {
    std::map<std::uint16_t, const Fact*> pending;
    std::optional<double> in_vain_s;
    const auto count_wait = [&](const Fact& request, double until_s) {
        const double wait_s = std::min(until_s, measured_until_s(scenario, record)) - request.at_s;
        if (wait_s > verdict.longest_gap_s && text_in(request, "verb") != "sleep") {
            verdict.longest_gap_s = wait_s;
            verdict.gap_from_s = request.at_s;
        }
    };
    for (const Fact& fact : record.facts) {
        if (fact.what == "asks") {
            pending[fact.who] = &fact;
        } else if (fact.what == "told" && pending.contains(fact.who)) {
            const std::string outcome = text_in(fact, "outcome");
            const bool answered = outcome != "unknown" && outcome != "failed" && fact.at_s <= scenario.times.total();
            in_vain_s = answered || in_vain_s ? in_vain_s : pending[fact.who]->at_s;
            count_wait(*pending[fact.who], fact.at_s);
            pending.erase(fact.who);
        }
    }
    for (const auto& [who, request] : pending) {
        in_vain_s = in_vain_s.value_or(request->at_s);
        count_wait(*request, HUGE_VAL);
    }
    verdict.live = !in_vain_s;
    if (in_vain_s && scenario.expect.live) {
        verdict.violations.push_back({Property::live,
                                      fmt::format("the request sent at {:.2f} s got no response", *in_vain_s),
                                      {},
                                      {},
                                      {},
                                      {},
                                      in_vain_s});
    }
}

// Fails liveness if fewer than a quorum of replicas still run. Any responses then came from Byzantine replicas.
void evaluate_halts(const Record& record, Verdict& verdict) {
    std::map<std::uint16_t, double> halted_s;
    for (const Sample& sample : record.samples) {
        if (sample.role == "halted") {
            halted_s.try_emplace(sample.replica, sample.at_s);
        } else if (sample.up) {
            halted_s.erase(sample.replica);
        }
    }
    if (halted_s.size() + record.q <= record.n) {
        return;
    }
    verdict.recovery_s.reset();
    if (verdict.live == false) {
        return;
    }
    Violation violation;
    violation.property = Property::live;
    for (const auto& [replica, at_s] : halted_s) {
        violation.replicas.push_back(replica);
        violation.at_s = std::max(violation.at_s.value_or(0), at_s);
    }
    violation.text = fmt::format("{} of {} replicas have halted, so no quorum is left", halted_s.size(), record.n);
    verdict.live = false;
    verdict.violations.push_back(std::move(violation));
}

void count_costs(const Record& record, Verdict& verdict) {
    std::map<std::uint64_t, std::uint64_t> views_by_epoch;
    for (const Sample& sample : record.samples) {
        if (sample.up && !record.is_traitor(sample.replica)) {
            std::uint64_t& highest = views_by_epoch[sample.view / limits::views_per_epoch];
            highest = std::max(highest, sample.view % limits::views_per_epoch);
        }
    }
    for (const auto& [epoch, views] : views_by_epoch) {
        verdict.view_changes += views;
    }
    verdict.fault_phase = record.fault_phase;
}

// Returns the share of the fault phase for which the average client had a request pending.
double waiting_share(const Workload& load, const Record& record) {
    const double from_s = record.during_from_s, to_s = record.during_to_s;
    double waited_s = 0;
    for (const Operation& operation : record.operations) {
        const double call_s = record.seconds_at(operation.call_ns);
        const double ret_s = operation.status == Operation::Status::unknown
                                 ? call_s + static_cast<double>(load.timeout_ms) / 1000
                                 : record.seconds_at(operation.ret_ns);
        waited_s += std::max(0.0, std::min(ret_s, to_s) - std::max(call_s, from_s));
    }
    return std::min(1.0, waited_s / (load.clients * (to_s - from_s)));
}

std::string rate_limit_of(const Workload& load, const Record& record, const PhaseNumbers& during) {
    constexpr double delivered_share = 0.9, busy_share = 0.9;
    const double due = load.rate_per_s * (record.during_to_s - record.during_from_s);
    const double missing = due - static_cast<double>(during.ok);
    // One request per client may be in flight when the phase ends.
    if (load.clients == 0 || record.unfinished || during.ops_per_s >= delivered_share * load.rate_per_s ||
        missing <= load.clients) {
        return "";
    }
    const PhaseCosts& costs = record.fault_phase;
    const double cpu_share = costs.seconds > 0 ? static_cast<double>(costs.cpu_us) * 1e-6 / costs.seconds : 0;
    const double waiting = waiting_share(load, record);
    std::string cause;
    if (const std::uint64_t failed = during.failed + during.unknown; failed > 0) {
        cause = fmt::format("{} failed or timed out; ", failed);
    }
    cause += fmt::format("the clients, with one request in flight each, waited for responses {:.0f} % of the time",
                         100 * waiting);
    if (cpu_share >= busy_share) {
        cause += fmt::format(", and the busiest replica used {:.0f} % of a core", 100 * cpu_share);
    } else if (waiting >= busy_share) {
        cause += "; unless a fault stalled the cluster, raise workload.clients";
    } else if (!record.simulated) {
        cause += ", and otherwise for the lab's load generator; raise workload.clients";
    }
    return fmt::format("{:.0f} of the requested {:g} operations per second completed: {}", during.ops_per_s,
                       load.rate_per_s, cause);
}

// ---- What was expected

void expect_bounds(const Scenario& scenario, Verdict& verdict) {
    for (const Bound& bound : scenario.expect.bounds) {
        const std::optional<double> value = measure(verdict, bound.measure);
        if (!value && bound.measure == "recovery_s" && !bound.min && verdict.live == true) {
            continue;  // A run without faults exceeds no limit on its recovery.
        }
        if (const std::uint64_t count = verdict.during.unanswered;
            count > 0 && bound.max && is_latency(bound.measure)) {
            verdict.reasons.push_back(fmt::format("{} was expected to be at most {}, but {} of {} requests never ended",
                                                  bound.measure, *bound.max, count, verdict.during.requests));
        } else if (!value) {
            verdict.reasons.push_back(fmt::format("{} could not be measured: {}", bound.measure,
                                                  bound.measure == "recovery_s"
                                                      ? "the run had no recovery from a fault"
                                                      : "no operation completed in the relevant period"));
        } else if (const bool low = bound.min && *value < *bound.min; low || (bound.max && *value > *bound.max)) {
            verdict.reasons.push_back(fmt::format("{} was {:.4g}, but was expected to be at {} {}", bound.measure,
                                                  *value, low ? "least" : "most", low ? *bound.min : *bound.max));
        }
    }
}

void expect_safety(const Scenario& scenario, Verdict& verdict) {
    struct Named {
        Property property;
        const Held& held;
    };
    const Named all[] = {{Property::agreement, verdict.agreement},
                         {Property::linearizable, verdict.linearizable},
                         {Property::durable, verdict.durable},
                         {Property::once, verdict.once},
                         {Property::live, verdict.live}};
    const auto& violated = scenario.expect.violated;
    bool found = false;
    for (const Named& each : all) {
        const bool may = std::ranges::contains(violated, each.property);
        const bool broken = each.held.has_value() && !*each.held;
        found = found || (may && broken);
        if (broken && !may && each.property != Property::live) {  // expect_liveness() checks liveness.
            verdict.reasons.push_back(
                fmt::format("the property \"{}\" was expected to hold, but was violated", name_of(each.property)));
        }
    }
    if (!violated.empty() && !found) {
        const auto names = violated | std::views::transform([](Property each) { return name_of(each); });
        verdict.reasons.push_back(
            fmt::format("a violation of {} was expected, but none was found", fmt::join(names, " or ")));
    }
}

void expect_liveness(const Scenario& scenario, const Record& record, Verdict& verdict) {
    const Expectation& expect = scenario.expect;
    if (!expect.violated.empty() || expect.live_is_open) {
        return;  // Liveness is meaningless once agreement is violated.
    }
    if (expect.live && !verdict.live.value_or(false) && scenario.workload.clients == 0) {
        verdict.reasons.emplace_back("a scripted client got no response");
    } else if (expect.live && !verdict.live.value_or(false)) {
        verdict.reasons.push_back(verdict.recovery_s
                                      ? fmt::format("operations did not resume as expected: recovery took {:.2f} s and "
                                                    "the longest gap was {:.2f} s; the limit is {} s",
                                                    *verdict.recovery_s, verdict.longest_gap_s, expect.recovery_max_s)
                                      : std::string("operations were expected to keep completing, but they did not"));
    }
    if (!expect.live && verdict.live.value_or(false)) {
        verdict.reasons.emplace_back("operations were expected to stop, but they continued");
    }
    const double during = record.during_to_s - record.during_from_s;
    if (expect.stalls && longest_gap(record, record.during_from_s, record.during_to_s).length_s < during / 2) {
        verdict.reasons.emplace_back("operations were expected to stall during the fault phase, but they did not");
    }
}

void expect_evidence(const Scenario& scenario, const Record& record, Verdict& verdict) {
    for (const EvidenceFound& found : record.evidence) {
        // A Byzantine replica may hold forged evidence, so its evidence counts only if it verifies.
        if (!record.is_traitor(found.culprit) && (found.verified || !record.is_traitor(found.by))) {
            verdict.reasons.push_back(fmt::format("replica {} is correct, but replica {} holds evidence {} against it",
                                                  found.culprit, found.by, found.kind));
        }
    }
    const std::vector<std::string>& kinds = scenario.expect.evidence;
    const std::vector<std::uint16_t>& against = scenario.expect.against;
    const bool convicted = std::ranges::any_of(record.evidence, [&](const EvidenceFound& each) {
        return each.verified && std::ranges::contains(kinds, each.kind) &&
               (against.empty() || std::ranges::contains(against, each.culprit));
    });
    if (!kinds.empty() && !convicted) {
        verdict.reasons.push_back(
            fmt::format("evidence {} was expected, but no replica holds it", fmt::join(kinds, " or ")));
    }
}

// A run in which a traitor follows the protocol says nothing about that traitor's behavior.
void expect_actions(const Scenario& scenario, const Record& record, Verdict& verdict) {
    for (const auto& [replica, count] : record.actions) {
        if (count == 0 && scenario.expect.traitors_act) {
            verdict.reasons.push_back(fmt::format(
                "the Byzantine replica {} never acted; give it something to act on, or set traitors_act = false in "
                "[expect]",
                replica));
        }
    }
}

bool is_undecided(const Scenario& scenario, const Verdict& verdict) {
    // A run is undecided if a property is expected to hold but could not be checked. This applies only if progress is
    // expected, because otherwise there may be nothing to read.
    const bool expects_all = scenario.expect.violated.empty() && scenario.expect.live &&
                             !scenario.expect.live_is_open && scenario.workload.clients > 0;
    return expects_all && (!verdict.agreement || !verdict.linearizable || !verdict.durable);
}

std::string undecided_text(const Verdict& verdict) {
    std::vector<std::string> open;
    if (!verdict.agreement) {
        open.emplace_back("agreement (no two correct replicas were observed at the same height)");
    }
    if (!verdict.linearizable) {
        open.emplace_back("linearizability (there were no operations, or the search hit its limit)");
    }
    if (!verdict.durable) {
        open.emplace_back("durability (not every key could be read at the end)");
    }
    return fmt::format("undecided: {}", fmt::join(open, ", "));
}

}  // namespace

Verdict evaluate_run(const Scenario& scenario, const Record& record) {
    Verdict verdict;
    verdict.scenario = record.scenario;
    verdict.variant = scenario.variant;
    verdict.fault_model = record.fault_model;
    verdict.n = record.n;
    verdict.seed = record.seed;
    verdict.simulated = record.simulated;
    verdict.expected = scenario.expect.text;
    verdict.waits_for = scenario.waits_for;
    verdict.evidence = record.evidence;

    const auto take = [&verdict](const Finding& finding, Held& held) {
        held = finding.held;
        verdict.violations.append_range(finding.violations);
    };
    take(check_agreement(record), verdict.agreement);
    take(check_linearizability(record), verdict.linearizable);
    if (!record.unfinished) {
        take(check_durability(record), verdict.durable);
        take(check_once(record), verdict.once);
        (scenario.workload.clients == 0 ? evaluate_scripted : evaluate_liveness)(scenario, record, verdict);
        evaluate_halts(record, verdict);
    }
    const std::vector<TimedRequest> requests = timed_requests(scenario, record);
    verdict.before = numbers_of(record, requests, 0, record.during_from_s);
    verdict.during = numbers_of(record, requests, record.during_from_s, record.during_to_s);
    verdict.after = numbers_of(record, requests, record.during_to_s, scenario.times.total());
    verdict.ops =
        static_cast<std::uint64_t>(std::ranges::count(record.operations, Operation::Status::ok, &Operation::status));
    verdict.trace_hash = record.trace_hash;
    count_costs(record, verdict);
    verdict.rate_limit = rate_limit_of(scenario.workload, record, verdict.during);
    if (record.unfinished) {
        verdict.reasons = record.failures;
        return verdict;
    }

    expect_safety(scenario, verdict);
    expect_bounds(scenario, verdict);
    expect_liveness(scenario, record, verdict);
    expect_evidence(scenario, record, verdict);
    expect_actions(scenario, record, verdict);
    verdict.outcome = verdict.reasons.empty() ? Outcome::as_expected : Outcome::violated;
    // A scenario with no expectation about liveness needs no baseline: a step may come before anything was measured.
    const bool measured =
        verdict.before.ok >= baseline_operations_min || scenario.workload.clients == 0 || scenario.expect.live_is_open;
    if (!record.failures.empty() || !measured || (verdict.reasons.empty() && is_undecided(scenario, verdict))) {
        verdict.outcome = Outcome::inconclusive;
        for (const std::string& failure : record.failures) {
            verdict.reasons.push_back("the run failed: " + failure);
        }
        if (!measured) {
            verdict.reasons.push_back(fmt::format(
                "only {} operations completed before the faults, too few to evaluate the run", verdict.before.ok));
        } else if (is_undecided(scenario, verdict)) {
            verdict.reasons.push_back(undecided_text(verdict));
        }
    }
    return verdict;
}

std::vector<Event> violation_events(const Verdict& verdict, double end_s) {
    std::vector<Event> events;
    for (const Violation& violation : verdict.violations) {
        const auto kind = violation.property == Property::live ? Event::Kind::stall : Event::Kind::violation;
        events.push_back({violation.at_s.value_or(end_s), kind, std::nullopt, violation.text});
    }
    return events;
}

}  // namespace loyal::lab
