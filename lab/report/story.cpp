#include "lab/report/story.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "base/limits.h"
#include "lab/report/fault_strips.h"
#include "lab/report/model.h"
#include "lab/report/text.h"
#include "lab/verdict/measures.h"

namespace loyal::lab {

namespace {

constexpr std::size_t injections_listed_max = 4;

void append_sentence(std::string& paragraph, const std::string& sentence) {
    if (!sentence.empty()) {
        paragraph += (paragraph.empty() ? "" : " ") + sentence;
    }
}

// Turns a sentence into a clause for use inside another sentence.
std::string clause(std::string sentence) {
    while (sentence.ends_with('.')) {
        sentence.pop_back();
    }
    if (sentence.size() > 1 && sentence[0] >= 'A' && sentence[0] <= 'Z' && sentence[1] >= 'a') {
        sentence.front() = static_cast<char>(sentence.front() - 'A' + 'a');
    }
    return sentence;
}

// Formats a count for the start of a sentence, such as "Four replicas".
std::string counted_first(std::uint64_t count, std::string_view singular) {
    constexpr std::array words = {"No", "One", "Two", "Three", "Four", "Five", "Six", "Seven", "Eight", "Nine", "Ten"};
    const std::string text = counted(count, singular);
    return count < words.size() ? words[count] + text.substr(text.find(' ')) : text;
}

// ---- What was seen

std::string who(const Record& record, const Scenario& scenario, const Verdict& verdict) {
    if (scenario.cluster.store == Store::last_write_wins) {
        return fmt::format("{} that order writes by their own wall clocks served {} and completed {} in {}.",
                           counted_first(record.n, "replica"),
                           counted(scenario.workload.clients + scenario.workload.people.size(), "client"),
                           counted(verdict.ops, "operation"), seconds_text(end_of(record, scenario)));
    }
    const std::string protocol = scenario.protocol_text(record.simulated);
    return fmt::format(
        "{} in the {} fault model (tolerating {}, with a quorum of {}) served {} and completed {} in {}{}.{}",
        counted_first(record.n, "replica"), fault_model_text(record, scenario),
        record.fault_model == "crash" ? counted(record.f, "crash", "crashes") : counted(record.f, "Byzantine replica"),
        record.q, counted(scenario.workload.clients + scenario.workload.people.size(), "client"),
        counted(verdict.ops, "operation"), seconds_text(end_of(record, scenario)),
        record.simulated ? " of the simulator's virtual time" : "",
        protocol.empty() ? "" : fmt::format(" The protocol was changed: {}.", protocol));
}

std::string traitors(const Record& record) {
    if (record.traitors.empty()) {
        return "";
    }
    const bool one = record.traitors.size() == 1;
    const std::size_t tolerated = record.fault_model == "crash" ? 0 : record.f;
    std::string more;
    if (record.traitors.size() > tolerated) {
        more = tolerated == 0 ? ", although this fault model tolerates no Byzantine replicas"
                              : fmt::format(", {} more than the model tolerates", record.traitors.size() - tolerated);
    }
    return fmt::format("{} {} made Byzantine{}.", capitalized(replicas_text(record.traitors)), one ? "was" : "were",
                       more);
}

std::string injections(const Record& record) {
    std::vector<const Event*> events;
    for (const Event& event : record.events) {
        if (event.kind == Event::Kind::inject) {
            events.push_back(&event);
        }
    }
    if (events.empty()) {
        return "No faults were injected.";
    }
    std::vector<std::string> descriptions;
    for (std::size_t i = 0; i < std::min(events.size(), injections_listed_max); ++i) {
        descriptions.push_back(
            fmt::format("at {} \"{}\"", seconds_text(events[i]->at_s), readable(events[i]->text, 120)));
    }
    if (events.size() > injections_listed_max) {
        return fmt::format("{} were injected between {} and {}. The first ones were: {}.",
                           counted_first(events.size(), "fault"), seconds_text(events.front()->at_s),
                           seconds_text(events.back()->at_s), listed(descriptions));
    }
    return fmt::format("Injected faults: {}.", listed(descriptions));
}

std::string crashes(const Record& record) {
    std::map<std::uint16_t, std::uint64_t> ends, starts;
    for (const Event& event : record.events) {
        if (event.replica && event.kind == Event::Kind::crash) {
            ++ends[*event.replica];
        } else if (event.replica && event.kind == Event::Kind::restart) {
            ++starts[*event.replica];
        }
    }
    std::vector<std::string> descriptions;
    for (const auto& [id, count] : ends) {
        const std::uint64_t back = starts[id];
        descriptions.push_back(fmt::format("replica {} went down {} and {}", id,
                                           count == 1 ? "once" : fmt::format("{} times", count),
                                           back == 0       ? "was not restarted"
                                           : back >= count ? (count == 1 ? "was restarted" : "was restarted each time")
                                                           : "was restarted " + counted(back, "time")));
    }
    return sentence(listed(descriptions));
}

std::string gap(const Record& record, const Scenario& scenario, const Verdict& verdict) {
    if (verdict.ops == 0) {
        return "No operation completed.";
    }
    const double to_s = verdict.gap_from_s + verdict.longest_gap_s;
    const bool in_force = verdict.gap_from_s < record.during_to_s && to_s > record.during_from_s;
    return fmt::format("The {} was {}, from {} to {}, {}.", gap_name(scenario), seconds_text(verdict.longest_gap_s),
                       seconds_text(verdict.gap_from_s), seconds_text(to_s),
                       in_force                                   ? "during the faults"
                       : verdict.gap_from_s >= record.during_to_s ? "after the faults were cleared"
                                                                  : "before the faults");
}

std::string cause_text(const Deposition& deposition) {
    const std::string quiet = deposition.quiet_s >= 0.05
                                  ? fmt::format("; no operation had completed for {}", seconds_text(deposition.quiet_s))
                                  : "";
    switch (deposition.cause) {
        case Deposition::Cause::death:
            return fmt::format("the old primary was down and its heartbeats had stopped{}", quiet);
        case Deposition::Cause::time_out:
            return fmt::format(
                "a replica reported the timeout \"{}\"{}{}", readable(deposition.time_out, 80),
                deposition.phi && *deposition.phi >= 1
                    ? fmt::format("; suspicion of the old primary had reached phi {:.1f}", *deposition.phi)
                    : "",
                quiet);
        case Deposition::Cause::silence:
            return fmt::format("the heartbeat failure detector suspected the old primary, at phi {:.1f}{}",
                               deposition.phi.value_or(0), quiet);
        case Deposition::Cause::proof: return "there was evidence that the old primary was Byzantine" + quiet;
        case Deposition::Cause::progress:
            return fmt::format(
                "the old primary was still sending heartbeats, so the progress timeout must have fired{}", quiet);
        case Deposition::Cause::planned: break;
    }
    return "clients saw no interruption, which suggests a planned rotation or the replacement of a slow primary";
}

std::string replacements(const Record& record) {
    std::string text;
    for (const Fact& fact : record.facts) {
        if (fact.what == "replaced") {
            append_sentence(text, fmt::format("At {} a new machine with a new key replaced replica {}.",
                                              seconds_text(fact.at_s), fact.who));
        }
    }
    return text;
}

std::string views(const Record& record, const Scenario& scenario) {
    const std::optional<Deposition> first =
        first_deposition(record, record.during_from_s, scenario.cluster.timers.phi_threshold);
    if (!first) {
        return record.samples.empty() || !replacements(record).empty() ? "" : "The primary did not change.";
    }
    std::set<std::uint64_t> entered;
    for (const Sample& sample : record.samples) {
        if (sample.up && !record.is_traitor(sample.replica) && sample.at_s >= record.during_from_s &&
            sample.view > first->from_view && sample.view % limits::views_per_epoch != 0) {
            entered.insert(sample.view);
        }
    }
    const std::uint64_t last = entered.empty() ? first->to_view : *entered.rbegin();
    std::string text =
        fmt::format("At {} the cluster moved from view {} (primary: replica {}) to view {} (primary: replica {}): {}.",
                    seconds_text(first->at_s), first->from_view, first->old_primary, first->to_view, first->new_primary,
                    cause_text(*first));
    if (last > first->to_view) {
        text += fmt::format(" There were further view changes, up to view {}.", last);
    }
    return text;
}

std::string numbers(const Verdict& verdict) {
    if (verdict.before.ok == 0 || (verdict.during.ok == 0 && verdict.after.ok == 0)) {
        return verdict.ops == 0
                   ? ""
                   : fmt::format("Operations per second: {} before, {} during and {} after the faults.",
                                 number_text(verdict.before.ops_per_s), number_text(verdict.during.ops_per_s),
                                 number_text(verdict.after.ops_per_s));
    }
    const auto latency = [](const PhaseNumbers& phase) {
        const char* bound = phase.is_lower_bound(phase.p50_ms) ? "over " : "";
        return phase.requests == 0 ? std::string("none") : bound + ms_text(phase.p50_ms);
    };
    return fmt::format(
        "Operations per second: {} before, {} during ({:.0f} % of the earlier rate) and {} after the faults; the "
        "median latency "
        "was {}, {} and {}.",
        number_text(verdict.before.ops_per_s), number_text(verdict.during.ops_per_s),
        100.0 * verdict.during.ops_per_s / std::max(verdict.before.ops_per_s, 1e-9),
        number_text(verdict.after.ops_per_s), latency(verdict.before), latency(verdict.during), latency(verdict.after));
}

std::string unanswered(const Verdict& verdict) {
    const std::uint64_t unknown = verdict.before.unknown + verdict.during.unknown + verdict.after.unknown;
    const std::uint64_t failed = verdict.before.failed + verdict.during.failed + verdict.after.failed;
    std::vector<std::string> parts;
    if (unknown > 0) {
        parts.push_back(counted(unknown, "operation") + " timed out and may or may not have been applied");
    }
    if (failed > 0) {
        parts.push_back(counted(failed, "operation") + (failed == 1 ? " was" : " were") +
                        " rejected and definitely not applied");
    }
    return sentence(listed(parts));
}

// ---- Why

// All proofs against one replica.
struct Conviction {
    std::set<std::uint16_t> holders;
    std::set<std::string> kinds;
    double first_s = 0;
    std::string explanation;  // Explains the first kind of evidence.
    bool verified = true;
};

std::map<std::uint16_t, Conviction> convictions(const std::vector<EvidenceFound>& evidence) {
    std::map<std::uint16_t, Conviction> all;
    for (const EvidenceFound& found : evidence) {
        const auto [place, is_new] = all.try_emplace(found.culprit);
        Conviction& conviction = place->second;
        conviction.first_s = is_new ? found.at_s : std::min(conviction.first_s, found.at_s);
        if (conviction.kinds.empty() || found.kind < *conviction.kinds.begin()) {
            conviction.explanation = found.explanation;
        }
        conviction.kinds.insert(found.kind);
        conviction.holders.insert(found.by);
        conviction.verified = conviction.verified && found.verified;
    }
    return all;
}

std::string evidence(const Record& record, const Verdict& verdict) {
    const auto first = convictions(verdict.evidence.empty() ? record.evidence : verdict.evidence);
    std::string text;
    for (const auto& [culprit, conviction] : first) {
        std::vector<std::string> kinds;
        for (const std::string& kind : conviction.kinds) {
            kinds.push_back(readable(kind, 16));
        }
        append_sentence(
            text,
            fmt::format(
                "Replica {} was accused of misbehavior{}: {} {} evidence {} against it, first seen at {}{}, and {}.",
                culprit, record.is_traitor(culprit) ? "" : ", ALTHOUGH IT WAS A CORRECT REPLICA",
                replicas_text({conviction.holders.begin(), conviction.holders.end()}),
                conviction.holders.size() == 1 ? "holds" : "hold", listed(kinds), seconds_text(conviction.first_s),
                conviction.explanation.empty() ? "" : " (" + clause(readable(conviction.explanation)) + ")",
                conviction.verified ? "the evidence verifies offline with only the cluster's public keys"
                                    : "not all of the evidence could be verified"));
    }
    std::vector<std::uint16_t> unproven;
    std::ranges::copy_if(record.traitors, std::back_inserter(unproven),
                         [&](std::uint16_t id) { return !first.contains(id); });
    if (!unproven.empty()) {
        append_sentence(
            text, fmt::format(
                      "No replica holds evidence against {}: {}.", replicas_text(unproven),
                      record.fault_model == "crash"
                          ? "in the crash fault model replicas do not sign their votes, so misbehavior cannot be proven"
                          : "no correct replica received signed messages that contradict each other"));
    }
    return text;
}

std::uint64_t compared_heights(const Record& record) {
    return static_cast<std::uint64_t>(std::ranges::count_if(record.digests, [&](const auto& entry) {
        return std::ranges::count_if(entry.second, [&](const auto& replica_digest) {
                   return !record.is_traitor(replica_digest.first);
               }) >= 2;
    }));
}

std::string safety(const Record& record, const Verdict& verdict) {
    std::vector<std::string> held;
    if (verdict.agreement == true) {
        const std::uint64_t heights = compared_heights(record);
        held.push_back(
            heights == 0
                ? std::string("the correct replicas did not contradict each other")
                : fmt::format(
                      "the correct replicas had the same state at {} at which two or more of them were observed",
                      heights == 1 ? "the one height" : fmt::format("each of the {} heights", count_text(heights))));
    }
    if (verdict.linearizable == true) {
        held.push_back(fmt::format("the history of {} fits one order in which every read sees the latest write",
                                   counted(record.operations.size(), "operation")));
    }
    if (verdict.durable == true) {
        held.emplace_back("every acknowledged write could be read back");
    }
    if (verdict.once == true) {
        held.emplace_back("no request was executed twice");
    }
    std::string text = sentence(listed(held));
    std::map<Property, std::uint64_t> counts;
    for (const Violation& violation : verdict.violations) {
        ++counts[violation.property];
    }
    for (const Violation& violation : verdict.violations) {
        const std::uint64_t count = std::exchange(counts[violation.property], 0);
        if (count > 0) {  // Only the first violation of each property is described.
            append_sentence(text, fmt::format("VIOLATION: {}{}{}", readable(violation.text),
                                              violation.text.ends_with('.') ? "" : ".",
                                              count > 1 ? fmt::format(" The checks found {} of this kind.",
                                                                      counted(count - 1, "more violation"))
                                                        : ""));
        }
    }
    return text;
}

std::string arithmetic(const Record& record, const Scenario& scenario, const Verdict& verdict) {
    if (record.traitors.empty() || scenario.cluster.store != Store::loyal) {
        return "";
    }
    const std::size_t traitor_count = record.traitors.size();
    const std::size_t overlap = 2 * static_cast<std::size_t>(record.q) > record.n ? 2U * record.q - record.n : 0;
    const bool broken = verdict.agreement == false || verdict.linearizable == false || verdict.durable == false;
    if (overlap > traitor_count) {
        return broken ? ""
                      : fmt::format(
                            "Any two quorums of {} out of {} share at least {}, and at least one of those is correct, "
                            "so two conflicting decisions cannot both get a quorum.",
                            record.q, record.n, counted(overlap, "replica"));
    }
    if (verdict.agreement != false) {
        const std::size_t believed = scenario.cluster.quorum().w;
        return broken && traitor_count >= believed
                   ? fmt::format(
                         "In this fault model a client accepts {}, so the Byzantine replicas ({}) can make it accept "
                         "any result.",
                         believed == 1 ? "a single response" : fmt::format("{} matching responses", believed),
                         traitor_count)
                   : "";
    }
    return fmt::format(
        "Two quorums of {} out of {} may share as few as {}. The Byzantine replicas ({}) can make up that whole "
        "overlap, so two conflicting decisions can each get a quorum.",
        record.q, record.n, counted(overlap, "replica"), traitor_count);
}

std::string recovery(const Record& record, const Scenario& scenario, const Verdict& verdict) {
    if (scenario.steps.empty()) {
        return "";
    }
    if (verdict.recovery_s) {
        return fmt::format("The last step was at {}, and the first new request succeeded {} later.",
                           seconds_text(last_step_s(record, scenario)), seconds_text(*verdict.recovery_s));
    }
    return verdict.live == false && scenario.workload.clients > 0 ? "The cluster did not recover after the last step."
                                                                  : "";
}

std::string conclusion(const Verdict& verdict) {
    std::string text = verdict.expected.empty() ? "" : sentence("Expected: " + readable(verdict.expected));
    switch (verdict.outcome) {
        case Outcome::as_expected: append_sentence(text, "The run met this expectation."); break;
        case Outcome::violated: append_sentence(text, "The run did NOT meet this expectation."); break;
        case Outcome::inconclusive:
            append_sentence(text, text.empty() ? "The run was inconclusive."
                                               : "It could not be decided whether the run met this expectation.");
            break;
    }
    for (const std::string& reason : verdict.reasons) {
        append_sentence(text, sentence(readable(reason)));
    }
    if (!verdict.waits_for.empty()) {
        append_sentence(text, fmt::format("The scenario depends on a feature that is not implemented yet: {}.",
                                          readable(verdict.waits_for)));
    }
    return text;
}

std::string failures(const Record& record) {
    std::string text;
    for (const std::string& failure : record.failures) {
        append_sentence(text, fmt::format("The run itself had a failure: {}.", readable(failure)));
    }
    return text;
}

}  // namespace

std::string fault_model_text(const Record& record, const Scenario& scenario) {
    if (record.fault_model != "crash") {
        return readable(record.fault_model);
    }
    return scenario.cluster.crash_mode == config::CrashMode::stop ? "crash-stop" : "crash-recovery";
}

Story story_of(const Record& record, const Scenario& scenario, const Verdict& verdict) {
    Story story;
    append_sentence(story.seen, who(record, scenario, verdict));
    append_sentence(story.seen, traitors(record));
    append_sentence(story.seen, injections(record));
    append_sentence(story.seen, crashes(record));
    append_sentence(story.seen, gap(record, scenario, verdict));
    if (scenario.cluster.store == Store::loyal) {
        append_sentence(story.seen, views(record, scenario));
    }
    append_sentence(story.seen, replacements(record));
    append_sentence(story.seen, record.unfinished ? "" : numbers(verdict));
    append_sentence(story.seen, unanswered(verdict));
    append_sentence(story.because, safety(record, verdict));
    append_sentence(story.because, arithmetic(record, scenario, verdict));
    append_sentence(story.because, evidence(record, verdict));
    append_sentence(story.because, recovery(record, scenario, verdict));
    append_sentence(story.because, conclusion(verdict));
    append_sentence(story.because, failures(record));
    return story;
}

}  // namespace loyal::lab
