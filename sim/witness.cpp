#include "sim/witness.h"

#include <algorithm>
#include <cmath>

#include "replica/node/execution_summary.h"

namespace loyal::sim {

namespace {

template <class Number>
double as_double(Number number) {
    return static_cast<double>(number);
}

}  // namespace

void Witness::report_if_new(const Fact& fact) {
    Fact& last = last_reported_[{fact.who, fact.what}];
    if (last != fact) {
        last = fact;
        observer_->noted(scheduler_.now(), fact);
    }
}

void Witness::stepped(std::uint16_t who, SimReplica& replica, const consensus::CoreState& core_state) {
    if (observer_ == nullptr) {
        return;
    }
    observer_->stepped(scheduler_.now(), who, core_state);
    const bool recovers = core_state.amnesiac || !core_state.state_lost.empty();
    const Seen now{core_state.entered, core_state.promised,
                   core_state.halted ? "halted"
                   : recovers        ? "recovering"
                                     : "well",
                   replica.node().executed_height()};
    const Seen before = std::exchange(seen_[who], now);
    if (std::uint64_t& reported = reported_heights_[who]; now.height < before.height || now.height.value > reported) {
        reported = now.height.value;
        observer_->noted(scheduler_.now(), {"reached", who, {}, {{"height", as_double(reported)}}});
    }
    if (now.promised > before.promised && now.promised > now.entered) {
        report_if_new({"gave-up",
                       who,
                       {{"why", replica.node().status().last_time_out}},
                       {{"view", as_double(now.promised.value)}}});
    }
    if (now.entered != before.entered) {
        report_if_new({"entered",
                       who,
                       {},
                       {{"view", as_double(now.entered.value)}, {"leader", as_double(core_state.primary.value)}}});
    }
    if (now.state != before.state) {
        report_if_new({"state", who, {{"state", now.state}, {"why", std::string(core_state.state_lost)}}});
    }
}

void Witness::executed(std::uint16_t who, const kvstore::ExecutedBlock& result) {
    if (observer_ == nullptr) {
        return;
    }
    replica::ExecutionSummary summary = replica::summarize_execution(result);
    reported_heights_[who] = summary.height;
    observer_->noted(scheduler_.now(),
                     {"wrote", who, std::move(summary.texts), {{"height", as_double(summary.height)}}});
}

void Witness::sampled(SimReplica& replica) {
    const auto in_ms = [](std::int64_t us) { return std::round(as_double(us) / 1'000); };
    const std::uint16_t who = replica.id().value;
    const auto ahead_us = static_cast<std::int64_t>(replica.wall_us() - scheduler_.now()) - SimClock::epoch_ms * 1'000;
    Fact clock{"clock", who, {}, {{"ahead", in_ms(ahead_us)}}};
    const replica::ClockView view = replica.node().clock_view();
    if (view.verdict == replica::ClockVerdict::inside || view.verdict == replica::ClockVerdict::outside) {
        clock.numbers["error"] = in_ms(std::abs(view.offset_us) + view.uncertainty_us);
    }
    report_if_new(clock);
    report_if_new({"patience", who, {}, {{"ms", as_double(replica.node().status().progress_timeout_ms)}}});
}

void Witness::committed(const ReferenceModel& model, const std::vector<consensus::ClientId>& clients) {
    for (const std::string& name : locks_) {
        const auto lock = kvstore::decode_lock_report(model.query(kvstore::LockQuery{bytes_of(name)}).result);
        if (!lock || observer_ == nullptr) {
            continue;
        }
        Fact fact{"lock", 0, {{"key", name}}, {{"token", as_double(lock->token)}}};
        if (!lock->queue.empty()) {
            const kvstore::LockWaiter& holder = lock->queue.front();
            const auto lease = kvstore::decode_lease_report(model.query(kvstore::LeaseQuery{holder.lease}).result);
            fact.numbers["holder"] =
                as_double(first_client + (std::ranges::find(clients, holder.client) - clients.begin()));
            fact.numbers["left"] = lease && !lease->leases.empty() ? as_double(lease->leases.front().left_ms) : 0;
        }
        report_if_new(fact);
    }
}

}  // namespace loyal::sim
