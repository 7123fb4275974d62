#include "lab/run/observer.h"

#include <algorithm>
#include <chrono>
#include <limits>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/bytes.h"
#include "consensus/evidence.h"
#include "crypto/identity.h"
#include "health/verdict.h"
#include "lab/run/answers.h"
#include "lab/verdict/evidence_words.h"
#include "lab/verdict/price.h"

namespace loyal::lab {

namespace {

constexpr double sample_every_s = 0.1;
constexpr std::uint64_t status_timeout_ms = 250;
constexpr double evidence_every_s = 0.5, verdict_every_s = 0.5;
constexpr double lately_s = 1.0;
constexpr std::size_t differences_max = 10'000, recent_max = 4'096, samples_max = 200'000, events_max = 5'000;
// How long after a traced interval the arrivals of its messages are still fetched.
constexpr double arrives_within_s = 0.3;
constexpr std::size_t trace_entries_max = 100'000, watched_evidence_max = 200;

// The blocks of an untraced interval are unknown, but a replica's last sample in that interval gives their number.
void add_heights_reached(Record& record, double from_s, double to_s) {
    std::map<std::uint16_t, const Sample*> last;
    for (const Sample& sample : record.samples) {
        if (from_s < sample.at_s && sample.at_s < to_s) {
            last[sample.replica] = &sample;
        }
    }
    for (const auto& [id, sample] : last) {
        if (sample->up) {
            record.facts.push_back({{"reached", id, {}, {{"height", static_cast<double>(sample->executed)}}}, to_s});
        }
    }
}

}  // namespace

std::uint64_t RunClock::now_ns() {
    return static_cast<std::uint64_t>(
        std::chrono::duration_cast<std::chrono::nanoseconds>(std::chrono::steady_clock::now().time_since_epoch())
            .count());
}

double RunClock::now_s() const {
    return seconds_of(now_ns());
}

double RunClock::seconds_of(std::uint64_t ns) const {
    return (static_cast<double>(ns) - static_cast<double>(start_ns)) * 1e-9;
}

struct Observer::Shared {
    explicit Shared(consensus::Membership m) : membership(std::move(m)) {}

    consensus::Membership membership;
    mutable std::mutex mutex;
    bool is_polling = false;
    double next_sample_s = 0, next_evidence_s = 0, next_verdict_s = 0;
    health::Condition condition = health::Condition::healthy;
    std::vector<Sample> samples;
    std::map<std::uint16_t, Sample> latest;
    std::map<std::uint16_t, Costs> costs;                                   // since the replica's start
    std::map<std::uint64_t, std::map<std::uint16_t, std::string>> digests;  // by height and replica
    // The digests of all replicas at the newest heights.
    std::map<std::uint64_t, std::map<std::uint16_t, std::string>> recent;
    CostMeter meter;
    std::uint64_t highest_view = 0;
    std::vector<Event> events;
    std::map<std::pair<std::uint16_t, std::string>, EvidenceFound> evidence;  // by holder and id
    std::vector<TraceEntry> trace;
    std::vector<Fact> facts;
    std::vector<std::pair<double, double>> followed;
    std::map<std::string, std::uint16_t> parties;
    struct Cursor {
        double seen_until_s = 0;
        bool is_polling = false;
    };
    std::map<std::uint16_t, Cursor> cursors;

    void take_trace(std::uint16_t replica, Trace fetched, const RunClock& clock, double requested_s) {
        const auto is_followed = [this](double at_s, double spare_s) {
            return std::ranges::any_of(
                followed, [&](const auto& time) { return time.first <= at_s && at_s <= time.second + spare_s; });
        };
        for (TraceEntry& entry : fetched.entries) {
            if (trace.size() < trace_entries_max &&
                is_followed(clock.seconds_of(entry.at_us * 1'000), entry.sent ? 0 : arrives_within_s)) {
                trace.push_back(std::move(entry));
            }
        }
        for (auto& [us, fact] : fetched.executed) {
            if (const double at_s = clock.seconds_of(us * 1'000);
                facts.size() < trace_entries_max && is_followed(at_s, 0)) {
                facts.push_back({std::move(fact), at_s});
            }
        }
        const double last_s = clock.seconds_of((fetched.last_us + 1) * 1'000);
        cursors[replica].seen_until_s = fetched.more ? last_s : std::max(last_s, requested_s);
    }

    void add_event(Event event) {
        if (events.size() < events_max) {
            events.push_back(std::move(event));
        }
    }

    // Records the digest at the sampled height. Digests at the heights in between are kept only where replicas differ.
    void take_digests(Sample& sample) {
        if (!sample.digest.empty()) {
            digests[sample.executed][sample.replica] = sample.digest;
        }
        for (auto& [height, digest] : std::exchange(sample.recent_digests, {})) {
            const auto& by_replica = recent[height];
            const bool differs =
                std::ranges::any_of(by_replica, [&text = digest](const auto& of) { return of.second != text; });
            recent[height][sample.replica] = std::move(digest);
            if (differs && digests.size() < differences_max) {
                digests[height].insert(recent[height].begin(), recent[height].end());
            }
        }
        while (recent.size() > recent_max) {
            recent.erase(recent.begin());
        }
    }

    void take_status(const health::ReportedStatus& status, double at_s, std::uint16_t replicas) {
        const std::uint16_t id = status.id;
        Sample sample = sample_of_status(status, at_s);
        if (sample.up) {
            latest[id] = sample;
            if (const Result<Costs> replica_costs = costs_of_status(status)) {
                costs[id] = *replica_costs;
            }
            if (const auto counters = counters_of_status(status)) {
                meter.read(at_s, id, *counters);
            }
            take_digests(sample);
            if (sample.view > highest_view && sample.view < std::numeric_limits<std::uint32_t>::max()) {
                highest_view = sample.view;
                add_event({at_s, Event::Kind::view, id,
                           fmt::format("view {}: its primary is replica {}", sample.view, sample.view % replicas)});
            }
        }
        if (samples.size() < samples_max) {
            samples.push_back(std::move(sample));
        }
    }

    // Adds the verdict of `loyal status` to the timeline whenever the cluster's condition changes.
    void take_verdict(const health::ReportedStatuses& all, double at_s) {
        if (at_s < next_verdict_s) {
            return;
        }
        next_verdict_s = at_s + verdict_every_s;
        const health::ClusterHealth found = health::cluster_health(membership, crypto::Ed25519Verifier(), all);
        if (std::exchange(condition, found.condition) != found.condition) {
            add_event({at_s, Event::Kind::note, std::nullopt, "status: " + health::verdict(found)});
        }
    }

    void take_evidence(std::uint16_t by, double at_s, const std::string& json) {
        for (const HeldProof& proof : proofs_of_answer(json)) {
            if (evidence.size() >= watched_evidence_max || evidence.contains({by, proof.id})) {
                continue;
            }
            EvidenceFound found = examine(proof, by, at_s, membership);
            add_event(evidence_event(found));
            evidence.emplace(std::pair(by, proof.id), std::move(found));
        }
    }
};

Observer::Observer(client::Client& admin, const consensus::Membership& membership, RunClock clock)
    : admin_(admin),
      replicas_(static_cast<std::uint16_t>(membership.replicas.size())),
      clock_(clock),
      shared_(std::make_shared<Shared>(membership)) {}

void Observer::look() {
    const double now = clock_.now_s();
    {
        const std::lock_guard lock(shared_->mutex);
        if (shared_->is_polling || now < shared_->next_sample_s) {
            return;
        }
        shared_->is_polling = true;
        shared_->next_sample_s = now + sample_every_s;
    }
    admin_.status(
        [shared = shared_, clock = clock_, replicas = replicas_, &admin = admin_](const auto& responses) {
            const health::ReportedStatuses all = health::parse_statuses(responses);
            consensus::Membership membership = admin.cluster().membership();  // A step may have replaced a member.
            const std::lock_guard lock(shared->mutex);
            shared->membership = std::move(membership);
            const double at_s = clock.now_s();
            for (const health::ReportedStatus& status : all) {
                shared->take_status(status, at_s, replicas);
            }
            shared->take_verdict(all, at_s);
            shared->is_polling = false;
        },
        status_timeout_ms);
    poll_traces();
    bool due = false;
    {
        const std::lock_guard lock(shared_->mutex);
        due = now >= shared_->next_evidence_s;
        shared_->next_evidence_s = due ? now + evidence_every_s : shared_->next_evidence_s;
    }
    if (due) {
        poll_evidence();
    }
}

void Observer::poll_evidence() {
    for (std::uint16_t id = 0; id < replicas_; ++id) {
        admin_.control(consensus::ReplicaId(id), "evidence",
                       [shared = shared_, clock = clock_, id](const Result<std::string>& answer) {
                           if (answer) {
                               const std::lock_guard lock(shared->mutex);
                               shared->take_evidence(id, clock.now_s(), *answer);
                           }
                       });
    }
}

void Observer::follow(double from_s, double to_s, const std::map<std::string, std::uint16_t>& parties) {
    const std::lock_guard lock(shared_->mutex);
    shared_->parties = parties;
    if (!shared_->followed.empty() && from_s <= shared_->followed.back().second) {
        shared_->followed.back().second = std::max(to_s, shared_->followed.back().second);
    } else {
        shared_->followed.emplace_back(from_s, to_s);
    }
}

// Fetches each replica's trace from where its last response ended, so that a paused replica loses no entries.
void Observer::poll_traces() {
    for (std::uint16_t id = 0; id < replicas_; ++id) {
        const double now = clock_.now_s();
        std::unique_lock lock(shared_->mutex);
        Shared::Cursor& cursor = shared_->cursors[id];
        const auto next = std::ranges::find_if(
            shared_->followed, [&](const auto& time) { return time.second + arrives_within_s > cursor.seen_until_s; });
        if (cursor.is_polling || next == shared_->followed.end() || next->first > now) {
            continue;
        }
        cursor.is_polling = true;
        const double since_s = std::max({0.0, cursor.seen_until_s, next->first});
        const auto since_us = (clock_.start_ns + static_cast<std::uint64_t>(since_s * 1e9) + 500) / 1'000;
        auto take = [shared = shared_, parties = shared_->parties, clock = clock_, id, now](const auto& answer) {
            Trace fetched = answer ? trace_of_answer(id, *answer, parties) : Trace();
            const std::lock_guard guard(shared->mutex);
            shared->cursors[id].is_polling = false;
            if (answer) {
                shared->take_trace(id, std::move(fetched), clock, now);
            }
        };
        lock.unlock();
        admin_.control(consensus::ReplicaId(id), fmt::format("trace since={}", since_us), std::move(take));
    }
}

void Observer::add_facts(const std::vector<Fact>& facts) {
    const std::lock_guard lock(shared_->mutex);
    shared_->facts.insert(shared_->facts.end(), facts.begin(), facts.end());
}

void Observer::add_event(Event event) {
    const std::lock_guard lock(shared_->mutex);
    shared_->add_event(std::move(event));
}

std::map<std::uint16_t, Sample> Observer::latest() const {
    const std::lock_guard lock(shared_->mutex);
    std::map<std::uint16_t, Sample> fresh;
    const double now = clock_.now_s();
    for (const auto& [id, sample] : shared_->latest) {
        if (now - sample.at_s < lately_s) {
            fresh.emplace(id, sample);
        }
    }
    return fresh;
}

std::uint16_t Observer::primary() const {
    std::uint64_t view = 0;
    std::uint16_t who = 0;
    bool has_primary = false;
    for (const auto& [id, sample] : latest()) {
        if (sample.role == "primary" && (!has_primary || sample.view > view)) {
            has_primary = true;
            view = sample.view;
            who = id;
        }
    }
    if (has_primary) {
        return who;
    }
    const std::lock_guard lock(shared_->mutex);
    return static_cast<std::uint16_t>(shared_->highest_view % replicas_);
}

bool Observer::level(const std::vector<std::uint16_t>& ids) const {
    const auto now = latest();
    return !ids.empty() && std::ranges::all_of(ids, [&](std::uint16_t id) {
        return now.contains(id) && now.contains(ids.front()) && now.at(id).executed == now.at(ids.front()).executed;
    });
}

void Observer::add_to(Record& record) const {
    const std::lock_guard lock(shared_->mutex);
    record.samples = shared_->samples;
    record.digests = shared_->digests;
    record.facts.insert(record.facts.end(), shared_->facts.begin(), shared_->facts.end());
    double untraced_from_s = 0;
    for (const auto& [from_s, to_s] : shared_->followed) {
        add_heights_reached(record, std::exchange(untraced_from_s, to_s), from_s);
        if (to_s < record.end_s) {
            record.facts.push_back({{"skip"}, to_s});
        }
    }
    for (const auto& [id, costs] : shared_->costs) {
        if (!record.is_traitor(id)) {
            record.costs.messages += costs.messages;
            record.costs.bytes += costs.bytes;
            record.costs.signatures += costs.signatures;
            record.costs.verifications += costs.verifications;
            record.costs.syncs += costs.syncs;
        }
    }
    record.fault_phase = shared_->meter.between(record.during_from_s, record.during_to_s);
    record.actions = shared_->meter.actions();
    for (const auto& [key, found] : shared_->evidence) {
        record.evidence.push_back(found);
    }
    std::ranges::stable_sort(record.evidence, {}, &EvidenceFound::at_s);
    record.messages = messages_of(shared_->trace, clock_.start_ns);
    record.events.insert(record.events.end(), shared_->events.begin(), shared_->events.end());
    std::ranges::stable_sort(record.events, {}, &Event::at_s);
}

}  // namespace loyal::lab
