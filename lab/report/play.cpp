#include "lab/report/play.h"

#include <algorithm>
#include <cmath>
#include <iterator>
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <nlohmann/json.hpp>

#include "lab/plan/edit.h"
#include "lab/report/model.h"
#include "lab/report/text.h"
#include "lab/verdict/measures.h"
#include "lab/verdict/moments.h"

namespace loyal::lab {

using Json = nlohmann::ordered_json;

namespace {

constexpr std::size_t played_max = 9'000;  // The limit on messages, and separately on facts.
constexpr std::size_t word_bytes_max = 40, prose_bytes_max = 4'000;

// Converts seconds to milliseconds, rounded to the microsecond.
double played_ms(double seconds) {
    return std::round(seconds * 1e6) / 1e3;
}

// Returns the time at which playback ends. Anything later is the lab's cleanup.
double played_until_s(const Run& run) {
    return measured_until_s(run.scenario, run.record);
}

Json played_messages(const Run& run) {
    Json list = Json::array();
    for (const Message& message : run.record.messages) {
        if (message.sent_s >= played_until_s(run) || list.size() == played_max) {
            break;
        }
        if (is_background(message.kind)) {
            continue;  // Only records of release 0.1 contain such messages.
        }
        list.push_back(played_message(message));
    }
    return list;
}

// Derives facts from status samples. Real processes are only polled, whereas the simulator reports changes directly.
void add_sampled(const Run& run, std::vector<Fact>& facts) {
    const Record& record = run.record;
    const bool witnessed = std::ranges::any_of(record.facts, [](const Fact& fact) { return fact.what == "state"; });
    std::map<std::pair<std::uint16_t, std::string>, sim::Fact> last;
    const auto add_if_changed = [&](const Sample& sample, const sim::Fact& fact, const std::string& about) {
        if (sim::Fact& before = last[{fact.who, fact.what + about}]; before != fact) {
            before = fact;
            facts.push_back({fact, sample.at_s});
        }
    };
    for (const Sample& sample : record.samples) {
        if (!sample.up || sample.at_s < 0 || record.n == 0) {
            continue;
        }
        if (!witnessed) {
            const auto view = static_cast<double>(sample.view);
            const bool is_well = sample.role == "primary" || sample.role == "backup";
            add_if_changed(
                sample, {"entered", sample.replica, {}, {{"view", view}, {"leader", std::fmod(view, record.n)}}}, "");
            add_if_changed(sample, {"state", sample.replica, {{"state", is_well ? "well" : sample.role}}}, "");
        }
        for (const auto& [peer, phi] : sample.suspicion) {
            const bool misses = phi >= run.scenario.cluster.timers.phi_threshold;
            if (misses || last.contains({sample.replica, "misses" + std::to_string(peer)})) {
                add_if_changed(sample, {"misses", sample.replica, {}, {{"peer", peer}, {"silent", misses ? 1 : 0}}},
                               std::to_string(peer));
            }
        }
    }
}

// Returns the primary's heartbeats, which are too many to be played as messages.
Json played_heartbeats(const Run& run) {
    Json list = Json::array();
    for (const Fact& fact : run.record.facts) {
        if (fact.what == "heartbeat" && fact.at_s < played_until_s(run) && list.size() < played_max) {
            list.push_back(
                {{"t", played_ms(fact.at_s)},
                 {"r", fact.numbers.contains("received") ? Json(played_ms(number_in(fact, "received"))) : Json()},
                 {"from", fact.who},
                 {"to", number_in(fact, "to")}});
        }
    }
    return list;
}

// Returns one "patience" fact per replica: the configured time for which it tolerates a silent primary (rule T4).
std::vector<Fact> silence_timeouts(const Run& run) {
    constexpr std::uint64_t missed_heartbeats = 10;
    const auto ms = static_cast<double>(missed_heartbeats * run.scenario.cluster.timers.heartbeat_ms);
    std::vector<Fact> facts;
    facts.reserve(run.record.n);
    for (std::uint16_t id = 0; id < run.record.n; ++id) {
        facts.push_back({{"patience", id, {}, {{"ms", ms}}}, 0});
    }
    return facts;
}

Json played_facts(const Run& run) {
    std::vector<Fact> facts = silence_timeouts(run);
    // In the record, "patience" is the progress timeout, which the player does not draw.
    std::ranges::copy_if(run.record.facts, std::back_inserter(facts),
                         [](const Fact& fact) { return fact.what != "heartbeat" && fact.what != "patience"; });
    add_sampled(run, facts);
    for (const Event& event : run.record.events) {
        if (event.replica && (event.kind == Event::Kind::crash || event.kind == Event::Kind::restart)) {
            facts.push_back({{event.kind == Event::Kind::crash ? "crash" : "restart", *event.replica}, event.at_s});
        }
    }
    std::set<std::pair<std::uint16_t, std::uint16_t>> held;
    for (const EvidenceFound& found : run.record.evidence) {
        if (found.verified && held.emplace(found.by, found.culprit).second) {
            facts.push_back({{"proof", found.by, {{"kind", found.kind}}, {{"culprit", found.culprit}}}, found.at_s});
        }
    }
    std::ranges::stable_sort(facts, {}, &Fact::at_s);
    Json list = Json::array();
    for (const Fact& fact : facts) {
        if (fact.at_s >= played_until_s(run) || list.size() == played_max) {
            break;
        }
        Json one = {{"t", played_ms(fact.at_s)}, {"what", readable(fact.what, word_bytes_max)}, {"who", fact.who}};
        for (const auto& [name, text] : fact.texts) {
            one[name] = readable(text, 4 * word_bytes_max);
        }
        for (const auto& [name, number] : fact.numbers) {
            one[name] = number;
        }
        list.push_back(std::move(one));
    }
    return list;
}

Json played_breach(const Run& run) {
    const Violation* breach = first_breach(run.verdict);
    if (breach == nullptr) {
        return {};
    }
    const Record& record = run.record;
    const std::size_t clients = run.scenario.workload.clients + run.scenario.workload.people.size();
    const double at_s = std::min(breach->at_s.value_or(record.end_s), played_until_s(run));
    Json json = {
        {"t", played_ms(at_s)},         {"property", name_of(breach->property)}, {"text", readable(breach->text)},
        {"replicas", breach->replicas}, {"height", breach->height.value_or(0)},  {"deed", nullptr}};
    if (breach->at_s < record.end_s && !breach->operations.empty() && clients > 0 &&
        breach->operations.front() < record.operations.size()) {
        const Operation& deed = record.operations[breach->operations.front()];
        const auto unpadded = [](const std::optional<std::string>& value) {
            return value ? Json(readable(value->substr(0, value->find_last_not_of('.') + 1), word_bytes_max)) : Json();
        };
        json["deed"] = {{"who", sim::first_client + deed.client % clients},
                        {"op", readable(deed.op, word_bytes_max)},
                        {"applied", deed.applied.value_or(true)},
                        {"value", unpadded(deed.op == "get" ? deed.out : deed.value)},
                        {"expect", unpadded(deed.expect)}};
    }
    return json;
}

Json played_lesson(const Lesson& lesson) {
    Json slider;
    if (const auto axis = parse_axis(lesson.slider)) {
        slider = {{"path", axis->path}, {"values", axis->values}, {"label", lesson.slider_label}};
    }
    return {{"tab", lesson.tab},
            {"concept", lesson.concept_name},
            {"summary", lesson.summary},
            {"show", lesson.show},
            {"sideBySide", lesson.side_by_side},
            {"scene", lesson.scene},
            {"ask", lesson.ask},
            {"options", lesson.options},
            {"right", lesson.right},
            {"say", lesson.narration},
            {"end", lesson.end},
            {"result", lesson.result},
            {"notes", lesson.notes},
            {"stage", lesson.stage},
            {"book", lesson.book},
            {"eyes", lesson.eyes},
            {"hide", lesson.hide},
            {"from", played_ms(lesson.from_s)},
            {"until", played_ms(lesson.until_s)},
            {"slider", slider}};
}

// Returns the name of the removed rule, several changes joined by "+", or null.
Json played_change(const sim::ProtocolChange& change) {
    return change.empty() ? Json() : Json(fmt::format("{}", fmt::join(change.words(), "+")));
}

}  // namespace

Json played_message(const Message& message) {
    const Claim claim = claim_of(message);
    Json one = {{"t", played_ms(message.sent_s)},
                {"r", message.received_s ? Json(played_ms(*message.received_s)) : Json()},
                {"from", message.from},
                {"to", message.to},
                {"kind", readable(message.kind, word_bytes_max)},
                {"view", message.view},
                {"height", message.height},
                {"block", claim.block},
                {"says", readable(message.kind == "REFUSAL" ? message.detail : message.excerpt, word_bytes_max)}};
    if (!claim.commit_block.empty()) {
        one["sure"] = {{"height", claim.commit_height}, {"block", readable(claim.commit_block, word_bytes_max)}};
    }
    if (message.refused) {
        one["refused"] = true;
    }
    return one;
}

Json play_of(const Run& run) {
    const Record& record = run.record;
    const Scenario& scenario = run.scenario;
    const bool is_naive = scenario.cluster.store != Store::loyal;
    Json reasons = Json::array();
    for (const std::string& reason : run.verdict.reasons) {
        reasons.push_back(readable(reason));
    }
    return {{"model", readable(record.fault_model, word_bytes_max)},
            {"n", record.n},
            {"need", record.q},
            {"equal", is_naive ? 1 : scenario.cluster.quorum().w},
            {"bears", is_naive ? 0 : scenario.cluster.quorum().fb},
            {"without", played_change(scenario.cluster.change)},
            {"traitors", record.traitors},
            {"twins", scenario.cluster.twins},
            {"callers", scenario.workload.clients},
            {"people", scenario.workload.people},
            {"delay", scenario.cluster.delay_ms},
            {"simulated", record.simulated},
            {"seed", std::to_string(record.seed)},
            {"hash", readable(record.trace_hash, word_bytes_max)},
            {"end", played_ms(played_until_s(run))},
            {"unfinished", record.unfinished},
            {"leftOut", record.messages_left_out},
            {"outcome", name_of(run.verdict.outcome)},
            {"reasons", reasons},
            {"breach", played_breach(run)},
            {"messages", played_messages(run)},
            {"heartbeats", played_heartbeats(run)},
            {"facts", played_facts(run)}};
}

Json chapter_of(const Scenario& scenario) {
    Json variants = Json::array();
    for (const Scenario& variant : scenario.runs()) {
        variants.push_back({{"name", readable(variant.variant)},
                            {"lesson", variant.lesson ? played_lesson(*variant.lesson) : Json()}});
    }
    const std::optional<Exercise>& exercise = scenario.exercise;
    return {{"name", readable(scenario.name)},
            {"exercise", exercise ? Json{{"rule", played_change(scenario.cluster.change)},
                                         {"goal", exercise->goal},
                                         {"violates", exercise->violates},
                                         {"traitorsMax", exercise->traitors_max},
                                         {"writesNeedLock", exercise->writes_need_lock},
                                         {"hints", exercise->hints}}
                                  : Json()},
            {"title", readable(scenario.title, prose_bytes_max)},
            {"overview", scenario.lesson && scenario.lesson->side_by_side ? played_lesson(*scenario.lesson) : Json()},
            {"variants", variants}};
}

}  // namespace loyal::lab
