#include "lab/run/sim_runner.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <unordered_map>
#include <utility>

#include "base/bytes.h"
#include "consensus/evidence.h"
#include "crypto/identity.h"
#include "lab/run/cost_meter.h"
#include "lab/run/sim_plan.h"
#include "lab/run/step_facts.h"
#include "lab/verdict/evidence_words.h"
#include "lab/verdict/moments.h"
#include "sim/export/message_log.h"
#include "sim/world.h"

namespace loyal::lab {
namespace {

using consensus::ReplicaIndex;
using sim::TimeUs;

constexpr TimeUs sample_us = 100 * sim::ms;
constexpr TimeUs progress_us = 200 * sim::ms;
// Messages are filtered only at the end of the run. Beyond this limit, as many again are recorded, but only just after
// steps.
constexpr std::size_t recorded_max = 150'000;
constexpr double after_step_s = 0.75;
constexpr std::size_t violations_max = 20;

double seconds(TimeUs time) {
    return static_cast<double>(time) / 1'000'000.0;
}

const char* name_of(sim::RegisterOp::Kind kind) {
    switch (kind) {
        case sim::RegisterOp::Kind::put: return "put";
        case sim::RegisterOp::Kind::get: return "get";
        case sim::RegisterOp::Kind::del: return "del";
        case sim::RegisterOp::Kind::cas: return "cas";
    }
    return "?";
}

// Builds the Record of a simulated run. The run's clock is virtual time, starting at 0.
class Recorder final : public sim::Observer {
 public:
    Recorder(const Scenario& scenario, const SimPlan& plan, const RunOptions& options)
        : scenario_(scenario), plan_(plan), options_(options) {
        record_.simulated = true;
        note(0, Event::Kind::phase, {}, "before");
        note(record_.during_from_s, Event::Kind::phase, {}, "during");
        note(record_.during_to_s, Event::Kind::phase, {}, "after");
    }

    [[nodiscard]] Record take() {
        log_.finish();
        if (log_.failure()) {
            record_.failures.push_back(*log_.failure());
        }
        for (const Step& step : scenario_.steps) {
            if (step.kind == Step::Kind::replace && !replaced_.contains(step.replaced) && !record_.unfinished) {
                record_.failures.push_back(pending_replacement_text(step.replaced));
            }
        }
        std::ranges::stable_sort(record_.events, {}, &Event::at_s);
        return std::move(record_);
    }

    [[nodiscard]] bool moment(TimeUs now) override {
        if (now >= next_progress_us_) {
            next_progress_us_ = now + progress_us;
            ops_per_s_ = static_cast<double>(answered_ok_ - answered_shown_) / seconds(progress_us);
            answered_shown_ = answered_ok_;
            show_progress(seconds(now), "");
        }
        if (options_.stop != nullptr && options_.stop->load()) {
            record_.unfinished = true;
            record_.failures = {"the run was interrupted"};
        }
        record_.unfinished = record_.unfinished || log_.failure();
        return !record_.unfinished;
    }

    void sampled(TimeUs now, const sim::ReplicaSample& seen) override {
        // A replica that is down reports no height, but the blocks that it has executed since the last sample count.
        const std::uint64_t height =
            std::max(seen.executed.value, record_.digests.empty() ? 0 : record_.digests.rbegin()->first);
        meter_.read(seconds(now), seen.replica.value, {height, seen.traffic, seen.cpu_us});
        const std::optional<std::uint16_t> id = id_of(seen.replica.value);
        if (!id) {
            return;
        }
        Sample sample;
        sample.at_s = seconds(now);
        sample.replica = *id;
        sample.up = seen.up;
        sample.fault = seen.fault;
        if (seen.up) {
            const consensus::Status& status = seen.status;
            sample.role = status.halted ? "halted" : status.primary.value == *id ? "primary" : "backup";
            sample.view = status.entered.value;
            sample.executed = seen.executed.value;
            sample.digest = to_hex(seen.digest.view());
            sample.time_out = status.last_time_out;
            for (std::size_t peer = 0; peer < status.suspicion.size(); ++peer) {
                if (peer != *id) {
                    sample.suspicion[static_cast<std::uint16_t>(peer)] = status.suspicion[peer].phi;
                }
            }
        }
        record_.samples.push_back(std::move(sample));
    }

    void happened(TimeUs now, Happening what, std::optional<ReplicaIndex> replica, const std::string& text) override {
        const double at_s = seconds(now);
        std::optional<std::uint16_t> who;
        if (replica) {
            who = what == Happening::view ? replica->value : id_of(replica->value);
            if (!who) {
                return;
            }
        }
        switch (what) {
            case Happening::crash: return note_about(at_s, Event::Kind::crash, who, text);
            case Happening::restart:
                if (!started_.insert(*who).second) {  // A replica's first start is not a restart.
                    note_about(at_s, Event::Kind::restart, who, text);
                }
                return;
            case Happening::view: return note(at_s, Event::Kind::view, who, text);
            case Happening::note: return note_about(at_s, Event::Kind::note, who, text);
            case Happening::not_linearizable: return;  // evaluate_run() finds this violation too, with its time.
            case Happening::violation:
                if (++violations_ <= violations_max) {
                    note(at_s, Event::Kind::violation, who, text);
                }
        }
    }

    void injected(TimeUs now, std::size_t index, std::optional<ReplicaIndex> replica) override {
        const std::size_t step_index = plan_.step_of.at(index);
        if (step_index == SimPlan::no_step) {
            return;
        }
        const Step& step = scenario_.steps.at(step_index);
        const bool bad = is_injection(step);
        // A step is recorded once, at its first event. Crashes and restarts have events of their own.
        if (!recorded_steps_.insert(step_index).second) {
            return;
        }
        last_step_s_ = seconds(now);
        if (replica) {
            replica = ReplicaIndex(id_of(replica->value).value_or(0));
        }
        std::ranges::move(facts_of(step, replica.value_or(ReplicaIndex()).value, record_.n, seconds(now)),
                          std::back_inserter(record_.facts));
        if (scripted_operation_of(step) != nullptr) {
            show_progress(seconds(now), step.text);
            return;
        }
        std::optional<std::uint16_t> who;
        const faults::Fault* fault = fault_of(step);
        const faults::Machine* machine = machine_of(step);
        const bool heals = machine != nullptr && machine->kind == faults::Machine::Kind::heal;
        const bool is_about_one =
            fault != nullptr ? device_of(*fault) != "net"
                             : machine != nullptr && !heals && machine->kind != faults::Machine::Kind::power_cut;
        if (replica && is_about_one) {
            who = replica->value;
        }
        const Event::Kind kind = bad ? Event::Kind::inject : Event::Kind::mend;
        if (who && step.orders.front().who.role != faults::Who::Role::ids) {  // The text names only the role.
            note_about(seconds(now), kind, who, step.text);
        } else {
            note(seconds(now), kind, who, step.text);
        }
        if (heals) {
            broken_.clear();
        } else if (bad) {
            broken_.push_back(step.text);
        }
    }

    void replaced(TimeUs now, std::uint16_t id, const consensus::Membership& membership) override {
        replaced_.insert(id);
        record_.facts.push_back(replacement_fact(id, membership, seconds(now)));
        note(seconds(now), Event::Kind::mend, id, replacement_text(id, membership));
    }

    [[nodiscard]] bool sent_aside(TimeUs now, const sim::MessageSeen& seen) override {
        return log_.sent_aside(now, seen);
    }
    [[nodiscard]] bool wants_messages(TimeUs now) override {
        records_message_ =
            options_.messages &&
            record_.messages.size() < (seconds(now) <= last_step_s_ + after_step_s ? 2 : 1) * recorded_max;
        record_.messages_left_out += records_message_ ? 0 : 1;
        return records_message_ || log_.is_open();
    }
    void sent(TimeUs now, const sim::MessageSeen& seen) override {
        log_.sent(now, seen);
        if (!records_message_) {
            return;
        }
        const replica::MessageSummary& summary = seen.summary;
        if (is_drawn_heartbeat(now, seen)) {
            heartbeats_[seen.id] = record_.facts.size();
            record_.facts.push_back({{"heartbeat", seen.from, {}, {{"to", seen.to}}}, seconds(now)});
            return;
        }
        const std::optional<std::uint16_t> from = id_of(seen.from), to = id_of(seen.to);
        if (is_background(summary.kind) || !from || !to) {
            ++record_.messages_left_out;
            return;
        }
        under_way_[seen.id] = record_.messages.size();
        record_.messages.push_back({seconds(now), std::nullopt, *from, *to, summary.kind, summary.view, summary.height,
                                    summary.detail, summary.excerpt});
    }
    void received(TimeUs now, std::uint64_t id) override {
        log_.received(now, id);
        if (const auto heartbeat = heartbeats_.extract(id)) {
            record_.facts[heartbeat.mapped()].numbers["received"] = seconds(now);
        }
        const auto found = under_way_.find(id);
        // Only the first arrival of a duplicated message counts.
        if (found != under_way_.end() && !record_.messages[found->second].received_s) {
            record_.messages[found->second].received_s = seconds(now);
        }
    }
    void refused(std::uint64_t id) override {
        if (const auto found = under_way_.find(id); found != under_way_.end()) {
            record_.messages[found->second].refused = true;
        }
    }
    void noted(TimeUs now, const sim::Fact& fact) override {
        const bool of_a_person = fact.who >= sim::first_client;
        const std::optional<std::uint16_t> who = id_of(fact.who);
        if (who && (of_a_person || (options_.messages && record_.facts.size() < recorded_max))) {
            record_.facts.push_back({fact, seconds(now)});
            record_.facts.back().who = *who;
        }
    }

    void executed(ReplicaIndex replica, consensus::Height height, const crypto::Digest& digest) override {
        // A replica that executed a height before its crash and again after it must have come to the same state.
        if (const std::optional<std::uint16_t> id = id_of(replica.value)) {
            record_.digests[height.value].try_emplace(*id, to_hex(digest.view()));
        }
    }

    void answered(const sim::OperationSeen& seen) override {
        Operation operation;
        operation.op = name_of(seen.op.kind);
        operation.key = seen.key;
        operation.value = seen.op.value;
        operation.expect = seen.op.expect;
        operation.out = seen.op.out;
        operation.call_ns = seen.call_us * 1'000;
        operation.due_ns = seen.due_us.transform([](TimeUs due_us) { return due_us * 1'000; });
        operation.status = seen.status == sim::OperationSeen::Status::ok     ? Operation::Status::ok
                           : seen.status == sim::OperationSeen::Status::fail ? Operation::Status::fail
                                                                             : Operation::Status::unknown;
        // An operation with an unknown outcome stays pending forever, so its caller continues under a new client
        // number.
        std::uint64_t& renamed = renamed_[seen.client];
        operation.client = seen.client + renamed * plan_.scenario.workload.clients;
        if (operation.status == Operation::Status::unknown) {
            ++renamed;
        } else {
            operation.ret_ns = seen.ret_us * 1'000;
        }
        const bool conditional =
            seen.op.kind == sim::RegisterOp::Kind::cas || seen.op.kind == sim::RegisterOp::Kind::del;
        if (operation.status == Operation::Status::ok) {
            ++answered_ok_;
            if (conditional) {
                operation.applied = seen.op.applied;
            }
        }
        record_.operations.push_back(std::move(operation));
    }

    void read_back(const std::string& key, const std::optional<std::string>& value, std::uint64_t version) override {
        record_.read_back[key] = value;
        if (value) {
            record_.versions[key] = version;
        }
    }

    void convicted(TimeUs now, ReplicaIndex by, const consensus::Evidence& evidence, bool verified) override {
        const std::optional<std::uint16_t> holder = id_of(by.value);
        if (!holder) {
            return;
        }
        EvidenceFound found = describe_evidence(evidence, *holder, seconds(now));
        found.id = consensus::evidence_id(evidence).hex();
        found.verified = verified;
        if (held_.insert({found.by, found.id}).second) {
            record_.events.push_back(evidence_event(found));
            show_progress(found.at_s, record_.events.back().text);
            record_.evidence.push_back(std::move(found));
        }
    }

    void ended(TimeUs now, const sim::CostsSeen& costs) override {
        record_.end_s = seconds(now);
        record_.costs = {costs.messages, costs.bytes, costs.signatures, costs.verifications, costs.syncs};
        record_.fault_phase = meter_.between(record_.during_from_s, record_.during_to_s);
        record_.actions = costs.actions;
        if (violations_ > violations_max) {
            note(record_.end_s, Event::Kind::note, {},
                 fmt::format("{} more violations found by the simulator's checkers", violations_ - violations_max));
        }
    }

 private:
    // Returns the record's number for a party of the simulator. A replica ID stands for the host that is the member at
    // this moment, so the record omits learners and removed members, and also the admin who replaces them.
    [[nodiscard]] std::optional<std::uint16_t> id_of(std::uint16_t party) const {
        if (!plan_.scenario.members_may_change) {
            return party;
        }
        if (party >= sim::first_client) {
            return party < sim::first_client + plan_.scenario.workload.clients ? std::optional(party) : std::nullopt;
        }
        const auto id = static_cast<std::uint16_t>(party % record_.n);
        return replaced_.contains(id) == (party >= record_.n) ? std::optional(id) : std::nullopt;
    }
    // Returns true for a heartbeat of the primary, if the scenario's lesson draws timeouts.
    [[nodiscard]] bool is_drawn_heartbeat(TimeUs now, const sim::MessageSeen& seen) const {
        const std::optional<Lesson>& lesson = scenario_.lesson;
        return lesson && std::string_view(seen.summary.kind) == "HEARTBEAT" &&
               seen.summary.view % record_.n == seen.from && seconds(now) >= lesson->from_s &&
               std::ranges::contains(lesson->show, "timeouts");
    }
    void note(double at_s, Event::Kind kind, std::optional<std::uint16_t> replica, const std::string& text) {
        record_.events.push_back({at_s, kind, replica, text});
        if (kind != Event::Kind::phase) {
            show_progress(at_s, text);
        }
    }
    // Like note(), for a text that does not say which replica it is about. The progress display adds the replica.
    void note_about(double at_s, Event::Kind kind, std::optional<std::uint16_t> replica, const std::string& text) {
        record_.events.push_back({at_s, kind, replica, text});
        show_progress(at_s, replica ? fmt::format("replica {}: {}", *replica, text) : text);
    }
    void show_progress(double at_s, const std::string& news) const {
        if (!options_.progress) {
            return;
        }
        Progress progress;
        progress.at_s = at_s;
        progress.total_s = scenario_.times.total();
        progress.phase = at_s < progress.total_s ? phase_at(scenario_.times, at_s) : "reading back";
        progress.ops_per_s = ops_per_s_;
        progress.broken = broken_;
        progress.news = news;
        options_.progress(progress);
    }

    const Scenario& scenario_;
    const SimPlan& plan_;
    const RunOptions& options_;
    Record record_ = record_for(scenario_, plan_.scenario.seed);
    sim::MessageLog log_{options_.messages_file, options_.shiviz_file};
    bool records_message_ = false;  // True if the message that is being sent goes into the record.
    CostMeter meter_;
    double last_step_s_ = 0;
    TimeUs next_progress_us_ = 0;
    double ops_per_s_ = 0;
    std::vector<std::string> broken_;
    std::set<std::size_t> recorded_steps_;                       // The indices of the recorded steps.
    std::set<std::uint16_t> started_;                            // Replicas that have started before.
    std::unordered_map<std::uint64_t, std::size_t> under_way_;   // message -> its index in the record
    std::unordered_map<std::uint64_t, std::size_t> heartbeats_;  // message -> the index of its fact
    std::map<std::size_t, std::uint64_t> renamed_;               // caller -> its count of unknown outcomes
    std::set<std::pair<std::uint16_t, std::string>> held_;
    std::set<std::uint16_t> replaced_;
    std::size_t violations_ = 0;
    std::uint64_t answered_ok_ = 0, answered_shown_ = 0;
};

Record record_plan(const Scenario& scenario, const SimPlan& plan, const RunOptions& options, bool go_on) {
    Recorder recorder(scenario, plan, options);
    sim::RunOptions how;
    how.observer = &recorder;
    how.sample_us = sample_us;
    how.go_on = go_on;
    const sim::RunResult result = sim::run_scenario(plan.scenario, how);
    Record record = recorder.take();
    record.trace_hash = fmt::format("{:016x}", result.numbers.trace_hash);
    return record;
}

}  // namespace

Result<Record> run_in_simulator(const Scenario& scenario, const RunOptions& options) {
    crypto::initialize();
    const auto plan = TRY(plan_for_simulator(scenario, options.seed));
    return record_plan(scenario, plan, options, true);  // evaluate_run() judges the whole run afterwards.
}

Record record_generated_run(const Scenario& scenario, const SimPlan& plan) {
    return record_plan(scenario, plan, {}, false);
}

}  // namespace loyal::lab
