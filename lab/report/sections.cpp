#include "lab/report/sections.h"

#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <set>

#include <fmt/format.h>

#include "lab/report/story.h"
#include "lab/report/text.h"
#include "lab/verdict/measures.h"
#include "lab/verdict/moments.h"

namespace loyal::lab {

namespace {

std::string phase_rate_text(const Run& run, std::size_t phase, const char* unit = "") {
    const std::optional<double> rate = phase_rates(run).at(phase);
    return rate ? number_text(*rate) + unit : "–";
}

struct StatusMark {
    const char* mark;
    const char* css;
    const char* word;
};
StatusMark named(Outcome outcome) {
    switch (outcome) {
        case Outcome::as_expected: return {"✓", "good", "as expected"};
        case Outcome::violated: return {"✗", "bad", "not as expected"};
        case Outcome::inconclusive: break;
    }
    return {"?", "open", "inconclusive"};
}
StatusMark named(const Held& held) {
    if (!held) {
        return {"?", "open", "undecided"};
    }
    return *held ? StatusMark{"✓", "good", "holds"} : StatusMark{"✗", "bad", "violated"};
}

std::string mark_html(const StatusMark& name) {
    return fmt::format("<span class=\"mark {}\" aria-hidden=\"true\">{}</span>", name.css, name.mark);
}

std::string figure(const std::string& value, const std::string& what) {
    return fmt::format("<div class=\"figure\"><b>{}</b><span>{}</span></div>\n", html(value), html(what));
}

std::string row(const std::string& name, const std::string& value) {
    return fmt::format("<tr><th scope=\"row\">{}</th><td>{}</td></tr>\n", html(name), html(value));
}

// The shape that the chart draws for a kind of event, as a character.
const char* sign_of(Event::Kind kind) {
    switch (kind) {
        case Event::Kind::inject: return "▼";
        case Event::Kind::mend: return "△";
        case Event::Kind::crash: return "✕";
        case Event::Kind::restart: return "▶";
        case Event::Kind::view: return "◆";
        case Event::Kind::evidence: return "⚑";
        case Event::Kind::stall: return "▬";
        case Event::Kind::violation: return "■";
        case Event::Kind::phase:
        case Event::Kind::note: break;
    }
    return "●";
}

// ---- Evidence

std::string message_text(const Message& message) {
    return fmt::format("to replica {}: {} in view {}, height {}, {}", message.to, message.kind, message.view,
                       message.height, message.detail);
}

// Returns the culprit's statements from the evidence or, if that has fewer than two, from the recorded messages.
std::vector<std::string> statements_of(const EvidenceFound& found, const Record& record) {
    if (found.statements.size() >= 2) {
        return found.statements;
    }
    for (const Contradiction& contradiction : contradictions_of(record.messages)) {
        if (record.messages[contradiction.first].from == found.culprit) {
            return {message_text(record.messages[contradiction.first]),
                    message_text(record.messages[contradiction.second])};
        }
    }
    return found.statements;
}

std::string proof_html(const EvidenceFound& found, const std::set<std::uint16_t>& holders, const Record& record) {
    std::string text = fmt::format(
        "<article class=\"proof\">\n<h4>{} against replica {} <span class=\"{}\">{}</span></h4>\n"
        "<p>{} Held by {}, first seen at {}.</p>\n",
        html(found.kind), found.culprit, found.verified ? "good" : "bad",
        found.verified ? "✓ verified offline, using only the public keys" : "✗ not verified",
        html(sentence(found.explanation)), html(replicas_text({holders.begin(), holders.end()})),
        html(seconds_text(found.at_s)));
    const std::vector<std::string> statements = statements_of(found, record);
    if (!statements.empty()) {
        text += "<div class=\"statements\">\n";
        for (std::size_t i = 0; i < std::min<std::size_t>(statements.size(), 2); ++i) {
            const std::string letter = statements.size() == 1 ? "" : fmt::format(" {}", static_cast<char>('A' + i));
            text += fmt::format("<blockquote><b>Statement{}</b><code>{}</code></blockquote>\n", letter,
                                html(statements[i]));
        }
        text += "</div>\n";
    }
    return text + fmt::format("<p class=\"id\">id <code>{}</code></p>\n</article>\n", html(found.id));
}

// ---- Findings

// Renders the replicas' state digests around the height at which they diverge.
std::string digests_html(const Record& record, std::uint64_t height) {
    std::vector<std::uint64_t> heights;
    auto at = record.digests.lower_bound(height);
    for (int back = 0; back < 2 && at != record.digests.begin(); ++back) {
        --at;
    }
    for (; at != record.digests.end() && heights.size() < 4; ++at) {
        heights.push_back(at->first);
    }
    if (heights.empty()) {
        return "";
    }
    std::string text = "<div class=\"wide\"><table class=\"digests\"><thead><tr><th scope=\"col\">Height</th>";
    for (std::uint16_t id = 0; id < record.n; ++id) {
        text += fmt::format("<th scope=\"col\">Replica {}{}</th>", id, record.is_traitor(id) ? " (Byzantine)" : "");
    }
    text += "</tr></thead><tbody>\n";
    for (const std::uint64_t shown : heights) {
        text += fmt::format("<tr{}><th scope=\"row\">{}{}</th>", shown == height ? " class=\"here\"" : "",
                            count_text(shown), shown == height ? " ◀ here" : "");
        std::map<std::string, char> letters;  // equal states have equal letters
        for (std::uint16_t id = 0; id < record.n; ++id) {
            const auto& by_replica = record.digests.at(shown);
            const auto found = by_replica.find(id);
            if (found == by_replica.end()) {
                text += "<td>–</td>";
                continue;
            }
            const char letter =
                letters.emplace(found->second, static_cast<char>('A' + letters.size() % 26)).first->second;
            text += fmt::format("<td class=\"state-{}\"><b>{}</b> <code>{}</code></td>", letter == 'A' ? "a" : "b",
                                letter, html(found->second, 12));
        }
        text += "</tr>\n";
    }
    return text + "</tbody></table></div>\n";
}

std::string violation_html(const Violation& violation, const Record& record, std::size_t run, std::size_t number) {
    std::string where;
    const auto add = [&where](const std::string& part) { where += (where.empty() ? "" : ", ") + part; };
    if (violation.height) {
        add("height " + count_text(*violation.height));
    }
    if (violation.key) {
        add("key <code>" + html(*violation.key, 80) + "</code>");
    }
    if (!violation.replicas.empty()) {
        add(html(replicas_text(violation.replicas)));
    }
    if (violation.at_s) {
        add("at " + html(seconds_text(*violation.at_s)));
    }
    std::string text = fmt::format("<div class=\"violation\"><p><b>{}</b></p>\n", html(violation.text));
    if (!where.empty()) {
        text += fmt::format("<p class=\"where\">Where: {}</p>\n", where);
    }
    if (violation.height && violation.property == Property::agreement) {
        text += digests_html(record, *violation.height);
    }
    if (!violation.operations.empty()) {
        text += fmt::format("<div class=\"chart history\" data-run=\"{}\" data-violation=\"{}\"></div>\n", run, number);
    }
    return text + "</div>\n";
}

std::string convicted_text(const Record& record) {
    std::set<std::uint16_t> convicted;
    for (const EvidenceFound& found : record.evidence) {
        convicted.insert(found.culprit);
    }
    return convicted.empty() ? "none" : replicas_text({convicted.begin(), convicted.end()});
}

struct FindingRow {
    Held Verdict::* held;
    const char *name, *if_held, *if_violated;
};
constexpr std::array<FindingRow, 5> findings{{
    {&Verdict::agreement, "Agreement", "correct replicas had equal states at equal heights",
     "correct replicas had different states at the same height"},
    {&Verdict::linearizable, "Linearizability", "one order of all operations explains every result",
     "no order of the operations explains every result"},
    {&Verdict::durable, "Durability", "every acknowledged write could be read at the end",
     "an acknowledged write was missing at the end"},
    {&Verdict::once, "Exactly once", "each acknowledged write was executed once",
     "writes were executed more often, or less often, than they were acknowledged"},
    {&Verdict::live, "Liveness", "operations kept completing, or resumed in time",
     "operations stopped completing, or resumed too late"},
}};

// ---- Environment

std::string costs_text(const Costs& costs, std::uint64_t operations) {
    if (costs.messages == 0) {
        return "not measured";
    }
    const auto each = [operations](std::uint64_t count) {
        return operations == 0 ? count_text(count)
                               : fmt::format("{} ({} per operation)", count_text(count),
                                             number_text(static_cast<double>(count) / static_cast<double>(operations)));
    };
    return fmt::format("{} messages, {} bytes, {} signatures created, {} verified, {} log syncs", each(costs.messages),
                       each(costs.bytes), each(costs.signatures), each(costs.verifications), each(costs.syncs));
}

}  // namespace

std::string badge_html(Outcome outcome) {
    const StatusMark name = named(outcome);
    return fmt::format("<span class=\"badge {}\">{} {}</span>", name.css, name.mark, name.word);
}

std::string figures_html(const Run& run) {
    const Verdict& verdict = run.verdict;
    std::string text = "<div class=\"figures\">\n";
    text += figure(seconds_text(verdict.longest_gap_s), gap_name(run.scenario));
    text += figure(verdict.recovery_s ? seconds_text(*verdict.recovery_s) : "–", "to recover after the last step");
    text += figure(phase_rate_text(run, 0, " / s"), "operations before the faults");
    text += figure(phase_rate_text(run, 1, " / s"), "during the faults");
    text += figure(phase_rate_text(run, 2, " / s"), "after the faults");
    text += figure(convicted_text(run.record), "proven Byzantine");
    return text + "</div>\n";
}

std::string events_html(const Marks& marks) {
    if (marks.shown.empty()) {
        return "<p>No events were recorded.</p>\n";
    }
    std::string text =
        "<table class=\"events\"><thead><tr><th scope=\"col\">No.</th><th scope=\"col\">Time</th>"
        "<th scope=\"col\">What</th><th scope=\"col\"></th></tr></thead><tbody>\n";
    std::size_t number = 0;
    for (const Event& mark : marks.shown) {
        const std::string who = mark.replica ? fmt::format("replica {}", *mark.replica) : "";
        const bool named_in_text = who.empty() || mark.text.contains(who);
        text += fmt::format(
            "<tr class=\"{}\"><td>{}</td><td>{}</td><td><span aria-hidden=\"true\">{}</span> "
            "{}</td><td>{}{}</td></tr>\n",
            name_of(mark.kind), ++number, html(fmt::format("{:.2f} s", mark.at_s)), sign_of(mark.kind),
            name_of(mark.kind), named_in_text ? "" : html(who + ": "), html(mark.text));
    }
    text += "</tbody></table>\n";
    if (marks.left_out > 0) {
        text += fmt::format("<p class=\"note\">{} of lower importance omitted.</p>\n",
                            html(counted(marks.left_out, "more event")));
    }
    return text;
}

std::string evidence_html(const Record& record, const Verdict& verdict) {
    const std::vector<EvidenceFound>& found = record.evidence.empty() ? verdict.evidence : record.evidence;
    if (found.empty()) {
        return record.traitors.empty()
                   ? "<p>None, which is correct: no replica was Byzantine.</p>\n"
                   : "<p>None. Evidence consists of two signed messages that contradict each other, or of one that a "
                     "correct replica would never sign. Silence, slowness and wrong clocks prove nothing, because they "
                     "cannot be distinguished from a bad network.</p>\n";
    }
    // Shows only the first evidence of each kind against each culprit, together with all replicas that hold such
    // evidence.
    std::vector<const EvidenceFound*> chosen;
    std::map<std::pair<std::uint16_t, std::string>, std::set<std::uint16_t>> holders;
    for (const EvidenceFound& candidate : found) {
        holders[{candidate.culprit, candidate.kind}].insert(candidate.by);
        const auto same = std::ranges::find_if(chosen, [&](const EvidenceFound* other) {
            return other->culprit == candidate.culprit && other->kind == candidate.kind;
        });
        if (same == chosen.end()) {
            chosen.push_back(&candidate);
        } else if (candidate.at_s < (*same)->at_s) {
            *same = &candidate;
        }
    }
    std::string text;
    for (std::size_t i = 0; i < std::min(chosen.size(), evidence_max); ++i) {
        text += proof_html(*chosen[i], holders[{chosen[i]->culprit, chosen[i]->kind}], record);
    }
    const std::size_t left_out = found.size() - std::min(chosen.size(), evidence_max);
    if (left_out > 0) {
        text += fmt::format("<p class=\"note\">{} omitted (same types and culprits, or held by other replicas).</p>\n",
                            html(counted(left_out, "more piece of evidence", "more pieces of evidence")));
    }
    return text;
}

std::string findings_html(const Run& run, std::size_t number) {
    const Verdict& verdict = run.verdict;
    std::string text = "<ul class=\"findings\">\n";
    for (const FindingRow& finding : findings) {
        const Held& held = verdict.*finding.held;
        text += fmt::format("<li>{}<span><b>{}</b> {}: {}{}</span></li>\n", mark_html(named(held)), finding.name,
                            named(held).word, held ? "" : "the run does not show whether ",
                            held == false ? finding.if_violated : finding.if_held);
    }
    text += "</ul>\n";
    for (const auto& [label, note] :
         {std::pair("Traitors", actions_text(run.record)), std::pair("Rate", verdict.rate_limit)}) {
        text += note.empty() ? "" : fmt::format("<p><b>{}:</b> {}.</p>\n", label, html(note, 2'000));
    }
    const std::vector<const Violation*> shown = violations_shown(verdict);
    const Violation* first = first_breach(verdict);
    std::string others;
    for (std::size_t i = 0; i < shown.size(); ++i) {
        (shown[i] == first || first == nullptr ? text : others) += violation_html(*shown[i], run.record, number, i);
    }
    if (!others.empty()) {
        text += fmt::format("<details><summary>Other violations</summary>\n{}</details>\n", others);
    }
    if (verdict.violations.size() > shown.size()) {
        text += fmt::format("<p class=\"note\">{} of the same kinds omitted.</p>\n",
                            html(counted(verdict.violations.size() - shown.size(), "more violation")));
    }
    return text;
}

std::string workload_text(const Scenario& scenario) {
    const Workload& load = scenario.workload;
    if (load.clients == 0) {
        return listed(load.people) + " (scripted operations only)";
    }
    return fmt::format(
        "{} on {}, {} % reads, {} % compare-and-set, {} % deletes, values of {} bytes, {}, timeout {} ms",
        counted(load.clients, "client"), counted(load.keys, "key"), load.read_percent, load.cas_percent,
        load.delete_percent, load.value_bytes,
        load.rate_per_s > 0 ? fmt::format("offered load of {} operations per second", number_text(load.rate_per_s))
                            : fmt::format("{}{} ms between a response and the next request",
                                          load.has_pause ? "" : "at least ", load.pause_ms),
        load.timeout_ms);
}

std::string environment_html(const Run& run) {
    const Record& record = run.record;
    std::string text = "<table class=\"environment\"><tbody>\n";
    text += row("Scenario", run.scenario.name + (run.scenario.variant.empty() ? "" : ", " + run.scenario.variant));
    text += row("Fault model", fault_model_text(record, run.scenario));
    text += row("Replicas", fmt::format("n = {}, tolerates f = {}, quorum q = {}", record.n, record.f, record.q));
    const std::string protocol = run.scenario.protocol_text(record.simulated);
    text += row("Protocol", protocol.empty() ? "unchanged" : protocol);
    text += row("Byzantine replicas", record.traitors.empty() ? "none" : replicas_text(record.traitors));
    text += row("Run", record.simulated ? "in the simulator, in virtual time" : "real processes on this machine");
    text += row("Seed", std::to_string(record.seed));
    text += record.trace_hash.empty() ? "" : row("Trace hash", record.trace_hash);
    text += row("Workload", workload_text(run.scenario));
    text += row("Total cost of correct replicas", costs_text(record.costs, run.verdict.ops));
    const std::string unanswered_requests = unanswered_text(run.verdict);
    text += unanswered_requests.empty() ? "" : row("Requests that never ended", unanswered_requests);
    const std::string per_commit = per_commit_text(run.verdict);
    text += per_commit.empty() ? "" : row("Cost per commit in the fault phase", per_commit);
    text += record.simulated ? row("CPU time", cpu_text(run.scenario.cluster.cpu)) : "";
    return text + "</tbody></table>\n";
}

std::string comparison_html(const std::vector<Run>& runs) {
    std::string text = "<div class=\"wide\"><table class=\"comparison\"><thead><tr><th scope=\"col\"></th>";
    for (std::size_t i = 0; i < runs.size(); ++i) {
        const Scenario& scenario = runs[i].scenario;
        text += fmt::format("<th scope=\"col\"><a href=\"#run-{}\">{}</a></th>", i,
                            html(scenario.variant.empty() ? scenario.name : scenario.variant));
    }
    text += "</tr></thead><tbody>\n";
    const auto add = [&](const char* name, const std::function<std::string(const Run&)>& cell) {
        text += fmt::format("<tr><th scope=\"row\">{}</th>", name);
        for (const Run& run : runs) {
            text += "<td>" + cell(run) + "</td>";
        }
        text += "</tr>\n";
    };
    add("Verdict", [](const Run& run) { return badge_html(run.verdict.outcome); });
    add("Replicas", [](const Run& run) {
        return fmt::format("{}, {}", run.record.n, html(fault_model_text(run.record, run.scenario)));
    });
    for (const FindingRow& finding : findings) {
        add(finding.name, [&finding](const Run& run) {
            const StatusMark found = named(run.verdict.*finding.held);
            return mark_html(found) + " " + found.word;
        });
    }
    add("View changes", [](const Run& run) { return count_text(run.verdict.view_changes); });
    add("Longest gap", [](const Run& run) { return html(seconds_text(run.verdict.longest_gap_s)); });
    add("Operations per second before the faults", [](const Run& run) { return html(phase_rate_text(run, 0)); });
    add("during the faults", [](const Run& run) { return html(phase_rate_text(run, 1)); });
    add("after the faults", [](const Run& run) { return html(phase_rate_text(run, 2)); });
    add("Proven Byzantine", [](const Run& run) { return html(convicted_text(run.record)); });
    return text + "</tbody></table></div>\n";
}

}  // namespace loyal::lab
