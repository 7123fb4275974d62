// Builds the data for the report's timeline chart: replica lanes, time series and event marks on one time axis.
#include <algorithm>
#include <cmath>
#include <iterator>
#include <map>
#include <tuple>

#include <nlohmann/json.hpp>

#include "lab/report/fault_strips.h"
#include "lab/report/model.h"
#include "lab/report/text.h"
#include "lab/verdict/evidence_words.h"
#include "lab/verdict/measures.h"

namespace loyal::lab {

using Json = nlohmann::ordered_json;

namespace {

Json seconds_json(double seconds) {
    return std::round(seconds * 1e4) / 1e4;
}

Json value_json(double value) {
    return std::round(value * 1e3) / 1e3;
}

// ---- Lanes: each replica's state over time

struct Segment {
    double from_s = 0, to_s = 0;
    std::string state;  // down, or the role
    std::uint64_t view = 0;
    std::uint64_t executed = 0;  // The executed height at the end of the segment.
};

bool same_state(const Segment& a, const Segment& b) {
    return a.state == b.state && (a.state == "down" || a.view == b.view);
}

// Ranks the states by severity. A time slot that covers several states shows the most severe one.
int weight_of(const std::string& state) {
    static const std::map<std::string, int> weights = {{"backup", 0}, {"primary", 1}, {"recovering", 3},
                                                       {"down", 4},   {"halted", 5},  {"diverged", 6}};
    const auto found = weights.find(state);
    return found == weights.end() ? 2 : found->second;
}

std::vector<Segment> merged(const std::vector<Segment>& segments) {
    std::vector<Segment> result;
    for (const Segment& segment : segments) {
        if (!result.empty() && same_state(result.back(), segment)) {
            result.back().to_s = segment.to_s;
            result.back().executed = segment.executed;
        } else {
            result.push_back(segment);
        }
    }
    return result;
}

// Reduces a lane to at most segments_max equal time slots, each with its most severe state.
std::vector<Segment> bounded(const std::vector<Segment>& segments, double end_s) {
    if (segments.size() <= segments_max) {
        return segments;
    }
    std::vector<Segment> slots;
    const double width_s = end_s / static_cast<double>(segments_max);
    std::size_t next = 0;
    for (std::size_t slot = 0; slot < segments_max; ++slot) {
        const double from_s = static_cast<double>(slot) * width_s;
        const double to_s = from_s + width_s;
        while (next + 1 < segments.size() && segments[next].to_s <= from_s) {
            ++next;
        }
        Segment chosen = segments[next];
        for (std::size_t i = next; i < segments.size() && segments[i].from_s < to_s; ++i) {
            if (weight_of(segments[i].state) > weight_of(chosen.state)) {
                chosen = segments[i];
            }
        }
        chosen.from_s = from_s;
        chosen.to_s = to_s;
        slots.push_back(chosen);
    }
    return merged(slots);
}

std::vector<Segment> segments_of(const Record& record, std::uint16_t replica, double end_s) {
    const std::vector<double> views = times_of(record, Event::Kind::view, std::nullopt);
    std::vector<Segment> points;  // Of the two times, only `from_s` is set.
    double before_s = 0;
    for (const Sample& sample : record.samples) {
        if (sample.replica == replica) {
            const bool moved = sample.up && !points.empty() && points.back().view < sample.view;
            const double at_s = moved ? changed_at(views, before_s, sample.at_s) : sample.at_s;
            points.push_back({at_s, 0, sample.up ? sample.role : "down", sample.view, sample.executed});
            before_s = sample.at_s;
        }
    }
    // Events give the times of crashes and restarts more exactly than samples do.
    for (const Event& event : record.events) {
        if (event.replica == replica && event.kind == Event::Kind::crash) {
            points.push_back({event.at_s, 0, "down", 0, 0});
        } else if (event.replica == replica && event.kind == Event::Kind::restart) {
            points.push_back({event.at_s, 0, "starting", 0, 0});
        }
    }
    std::erase_if(points, [end_s](const Segment& point) { return point.from_s > end_s; });
    std::ranges::stable_sort(points, {}, &Segment::from_s);
    for (std::size_t i = 0; i < points.size(); ++i) {
        points[i].from_s = i == 0 ? 0.0 : points[i].from_s;
        points[i].to_s = i + 1 < points.size() ? points[i + 1].from_s : end_s;
        if (points[i].state.empty()) {
            points[i].state = "unknown";
        }
    }
    return bounded(merged(points), end_s);
}

Json lane_json(const Record& record, const Scenario& scenario, std::uint16_t replica, double end_s) {
    Json segments = Json::array();
    for (const Segment& segment : segments_of(record, replica, end_s)) {
        segments.push_back({{"from", seconds_json(segment.from_s)},
                            {"to", seconds_json(segment.to_s)},
                            {"state", readable(segment.state)},
                            {"view", segment.view},
                            {"executed", segment.executed}});
    }
    Json strips = Json::array();
    for (const FaultStrip& strip : fault_strips(record, scenario, replica, end_s)) {
        strips.push_back({{"from", seconds_json(strip.from_s)},
                          {"to", seconds_json(strip.to_s)},
                          {"text", readable(strip.text, 120)},
                          {"lie", strip.lie}});
    }
    return {{"id", replica}, {"traitor", record.is_traitor(replica)}, {"segments", segments}, {"faults", strips}};
}

// ---- Series: buckets of equal width.

struct Bucket {
    std::uint64_t ok = 0, failed = 0, unknown = 0;
};

// Returns a width of 1, 2 or 5 times a power of ten that divides `end_s` into at most buckets_max buckets.
double bucket_width(double end_s) {
    return round_step(std::max(end_s, 1e-6) / static_cast<double>(buckets_max));
}

std::size_t index_of(double at_s, double width_s, std::size_t count) {
    return static_cast<std::size_t>(std::clamp(at_s / width_s, 0.0, static_cast<double>(count - 1)));
}

std::vector<Bucket> buckets_of(const Record& record, double end_s, double width_s, std::size_t count) {
    std::vector<Bucket> buckets(count);
    for (const Operation& operation : record.operations) {
        // As in the verdict, a success counts at the time of its response, and a failure when it was due.
        const bool ok = operation.status == Operation::Status::ok;
        const std::uint64_t when = ok ? operation.ret_ns : operation.due_ns.value_or(operation.call_ns);
        if (record.seconds_at(when) > end_s) {
            continue;
        }
        Bucket& bucket = buckets[index_of(record.seconds_at(when), width_s, count)];
        if (ok) {
            ++bucket.ok;
        } else {
            ++(operation.status == Operation::Status::fail ? bucket.failed : bucket.unknown);
        }
    }
    return buckets;
}

Json series_json(const Record& record, const Scenario& scenario, double end_s) {
    const std::vector<TimedRequest> requests = timed_requests(scenario, record);
    const double width_s = bucket_width(end_s);
    const auto count = static_cast<std::size_t>(std::max(1.0, std::ceil(end_s / width_s - 1e-9)));
    Json rate = Json::array(), failed = Json::array(), unknown = Json::array();
    Json p50 = Json::array(), p99 = Json::array(), max = Json::array(), unanswered = Json::array();
    std::size_t number = 0;
    for (const Bucket& bucket : buckets_of(record, end_s, width_s, count)) {
        const double from_s = static_cast<double>(number) * width_s, to_s = static_cast<double>(++number) * width_s;
        // The last bucket may be cut short by the end of the run.
        const double seconds = std::min(width_s, end_s - from_s);
        rate.push_back(value_json(static_cast<double>(bucket.ok) / std::max(seconds, width_s / 10)));
        failed.push_back(bucket.failed);
        unknown.push_back(bucket.unknown);
        const Latency latency = latency_between(requests, from_s, to_s);
        const auto figure = [&latency](double ms) { return latency.requests > 0 ? value_json(ms) : Json(); };
        p50.push_back(figure(latency.p50_ms));
        p99.push_back(figure(latency.p99_ms));
        max.push_back(figure(latency.max_ms));
        unanswered.push_back(latency.unanswered);
    }
    return {{"bucket", width_s}, {"rate", rate}, {"failed", failed}, {"unknown", unknown},
            {"p50", p50},        {"p99", p99},   {"max", max},       {"unanswered", unanswered}};
}

// Returns, for each replica and bucket, the highest suspicion (phi) that any other replica had of it. Returns null if
// no suspicion was high enough to show.
Json suspicion_json(const Record& record, double threshold, double end_s) {
    const double worth_showing = threshold / 2;
    const double width_s = std::max(bucket_width(end_s), end_s / 80);  // samples are rarer than operations
    const auto count = static_cast<std::size_t>(std::max(1.0, std::ceil(end_s / width_s - 1e-9)));
    std::map<std::uint16_t, std::vector<Json>> by_replica;
    double highest = 0;
    for (const Sample& sample : record.samples) {
        for (const auto& [peer, phi] : sample.suspicion) {
            if (!sample.up || sample.at_s > end_s || peer >= record.n || !std::isfinite(phi)) {
                continue;
            }
            std::vector<Json>& values = by_replica.try_emplace(peer, std::vector<Json>(count)).first->second;
            Json& value = values[index_of(sample.at_s, width_s, count)];
            value = value.is_null() ? value_json(phi) : std::max(value, value_json(phi));
            highest = std::max(highest, phi);
        }
    }
    if (highest < worth_showing) {
        return {};
    }
    Json peers = Json::array();
    for (const auto& [peer, values] : by_replica) {
        peers.push_back({{"id", peer}, {"phi", values}});
    }
    return {{"bucket", width_s}, {"threshold", threshold}, {"peers", peers}};
}

Json phase_json(const char* name, double from_s, double to_s, const PhaseNumbers& numbers) {
    return {{"name", name},
            {"from", seconds_json(from_s)},
            {"to", seconds_json(to_s)},
            {"rate", value_json(numbers.ops_per_s)},
            {"p50", value_json(numbers.p50_ms)},
            {"p50_is_lower_bound", numbers.is_lower_bound(numbers.p50_ms)},
            {"ok", numbers.ok}};
}

Json phases_json(const Record& record, const Verdict& verdict, double end_s) {
    const double from_s = std::clamp(record.during_from_s, 0.0, end_s);
    const double to_s = std::clamp(record.during_to_s, from_s, end_s);
    Json phases = Json::array();
    if (from_s > 0) {
        phases.push_back(phase_json("before", 0, from_s, verdict.before));
    }
    if (to_s > from_s) {
        phases.push_back(phase_json("during", from_s, to_s, verdict.during));
    }
    if (end_s > to_s) {
        phases.push_back(phase_json(to_s > 0 ? "after" : "run", to_s, end_s, verdict.after));
    }
    return phases;
}

Json marks_json(const Marks& marks) {
    Json list = Json::array();
    for (const Event& mark : marks.shown) {
        list.push_back({{"at", seconds_json(mark.at_s)},
                        {"kind", name_of(mark.kind)},
                        {"replica", mark.replica ? Json(*mark.replica) : Json()},
                        {"text", readable(mark.text)}});
    }
    return list;
}

// Ranks the kinds of event, to decide which marks are kept when there are too many.
int importance_of(Event::Kind kind) {
    switch (kind) {
        case Event::Kind::violation: return 0;
        case Event::Kind::stall: return 1;
        case Event::Kind::evidence: return 2;
        case Event::Kind::inject: return 3;
        case Event::Kind::mend: return 4;
        case Event::Kind::crash: return 5;
        case Event::Kind::restart: return 6;
        case Event::Kind::view: return 7;
        case Event::Kind::phase:
        case Event::Kind::note: break;
    }
    return 8;
}

}  // namespace

double end_of(const Record& record, const Scenario& scenario) {
    const double end_s = measured_until_s(scenario, record);
    return end_s > 0 && std::isfinite(end_s) ? end_s : 1.0;
}

Marks marks_of(const Record& record) {
    Marks marks{record.events};
    std::erase_if(marks.shown, [](const Event& event) { return event.kind == Event::Kind::phase; });
    if (!std::ranges::contains(record.events, Event::Kind::evidence, &Event::kind)) {
        std::ranges::transform(record.evidence, std::back_inserter(marks.shown), evidence_event);
    }
    if (marks.shown.size() > marks_max) {
        std::ranges::stable_sort(marks.shown, {},
                                 [](const Event& mark) { return std::tuple(importance_of(mark.kind), mark.at_s); });
        marks.left_out = marks.shown.size() - marks_max;
        marks.shown.resize(marks_max);
    }
    std::ranges::stable_sort(marks.shown, {}, &Event::at_s);
    return marks;
}

Json timeline_model(const Record& record, const Scenario& scenario, const Verdict& verdict) {
    const double end_s = end_of(record, scenario);
    Json lanes = Json::array();
    for (std::uint16_t id = 0; id < record.n; ++id) {
        lanes.push_back(lane_json(record, scenario, id, end_s));
    }
    Json gap, recovery;
    if (verdict.longest_gap_s > 0) {
        gap = {{"from", seconds_json(verdict.gap_from_s)},
               {"to", seconds_json(verdict.gap_from_s + verdict.longest_gap_s)},
               {"text", seconds_text(verdict.longest_gap_s)}};
    }
    if (verdict.recovery_s) {
        const double from_s = last_step_s(record, scenario);
        recovery = {{"from", seconds_json(from_s)},
                    {"to", seconds_json(from_s + *verdict.recovery_s)},
                    {"text", seconds_text(*verdict.recovery_s)}};
    }
    return {{"end", seconds_json(end_s)},
            {"virtual", record.simulated},
            {"phases", phases_json(record, verdict, end_s)},
            {"lanes", lanes},
            {"marks", marks_json(marks_of(record))},
            {"series", series_json(record, scenario, end_s)},
            {"suspicion", suspicion_json(record, scenario.cluster.timers.phi_threshold, end_s)},
            {"gap", gap},
            {"recovery", recovery}};
}

}  // namespace loyal::lab
