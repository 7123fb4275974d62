#include "sim/clients/sim_client.h"

#include <algorithm>
#include <iterator>

#include <fmt/format.h>

#include "sim/clients/operation_source.h"
#include "sim/devices/clock.h"

namespace loyal::sim {

using client::Certainty;
using client::ReadResult;
using client::WriteResult;
using kvstore::LeaseId;
using kvstore::Operation;
using kvstore::Range;
using kvstore::Status;

namespace {

constexpr std::uint64_t watch_stream = 10'000;
constexpr const char* large_key = "big";  // It sorts before the keys that ranges and watches cover.

// A transaction that took its other branch was executed, but changed nothing.
bool was_applied(const kvstore::Operation& operation, const kvstore::Outcome& outcome) {
    if (outcome.status != kvstore::Status::ok || !std::holds_alternative<kvstore::Txn>(operation)) {
        return outcome.status == kvstore::Status::ok;
    }
    const auto result = kvstore::decode_txn_result(outcome.result);
    return result && result->succeeded;
}

}  // namespace

SimClient::SimClient(std::size_t index, const ClientContext& context, const crypto::PublicKey& key,
                     const SimSigner* signer, Random random)
    : index_(index),
      context_(context),
      id_(consensus::client_id_of(key)),
      random_(random),
      session_id_(random_.next()) {
    client::SessionOptions options;
    options.key = key;
    options.session = session_id_;
    options.retry_ms = context.scenario.workload.retry_ms;
    options.timeout_ms = context.scenario.workload.timeout_ms;
    options.replicas_probe_every = 8;
    options.reads_to_all = context.scenario.seed % 3;  // clients live for few reads here
    // Values are short here, so some runs count all but empty results as large (R5). In half of those runs, the window
    // is so small that each read must first show that it needs an allowance.
    if (const std::uint64_t draw = context.scenario.seed % 7; draw == 0 || draw == 4) {
        options.read_small_bytes = 32;
        options.read_bytes_max = draw == 0 ? 256 : options.read_bytes_max;
    }
    options.reads_after_reconnecting = false;  // The extra reads would change the runs of the seeds that tests name.
    if (context.scenario.workload.default_sessions) {
        options = {.key = key, .session = session_id_};
        options.timeout_ms = context.scenario.workload.timeout_ms;
    }
    options.rules_off = context.scenario.state_rules_off;
    session_ = std::make_unique<client::Session>(context.membership, signer, options);
    next_issue_ = random_.below(2 * context.scenario.workload.think_us + 1);
    if (const WorkloadShape& w = context.scenario.workload; w.interval_us && w.clients > w.people) {
        next_issue_ = *w.interval_us * index / (w.clients - w.people);
    }
    if (index + context.scenario.workload.people >= context.scenario.workload.clients) {
        issued_ = context.scenario.workload.operations;
    }
    if (const WorkloadShape& w = context.scenario.workload; index + (w.has_late_client ? 2 : 1) == w.clients) {
        large_writes_.assign(w.large_writes.begin(), w.large_writes.end());
    }
    may_submit_ = !is_late_client();
    late_client_waits_ = context.scenario.workload.has_late_client && index == 0;
    if (may_submit_) {
        add_watches();
    }
}

bool SimClient::is_late_client() const {
    return context_.scenario.workload.has_late_client && index_ + 1 == context_.scenario.workload.clients;
}

// Grants permissions to the client that starts without any, and retries until the grant is known to have succeeded.
void SimClient::admit_late_client() {
    late_client_waits_ = false;
    const kvstore::RightGrant grant{late_client_name, {}, kvstore::right_read | kvstore::right_write};
    session_->write(grant, context_.scheduler.now_ms(), [this](const WriteResult& result) {
        const bool done = result.certainty == Certainty::done && result.outcome.status == Status::ok;
        late_client_waits_ = !done;
        if (done && !abandoned_) {
            context_.world.late_client_admitted();
        }
    });
}

void SimClient::submit(Operation operation, client::OnWrite done) {
    session_->write(std::move(operation), context_.scheduler.now_ms(), std::move(done), {.timeout_ms = UINT64_MAX});
    pump();
}

void SimClient::start_put() {
    ++outstanding_;
    Call call = begin(false);
    call.op.kind = Kind::put;
    call.op.value = new_value();
    kvstore::Put put{bytes_of(call.key), bytes_of(*call.op.value)};
    write(std::move(call), std::move(put));
    pump();
}

void SimClient::start_get() {
    ++outstanding_;
    Call call = begin(false);
    Range range{bytes_of(call.key)};
    read(std::move(call), std::move(range));
    pump();
}

void SimClient::admitted() {
    may_submit_ = true;
    issue();
    pump();
}

// Watches use their own random streams, so adding them does not change the rest of the client's workload.
void SimClient::add_watches() {
    const SimWatch::Outside outside{*session_, context_.world.changes(), [this] { return context_.scheduler.now_ms(); },
                                    [this] { return context_.world.chain().begin().completed; },
                                    [this](const std::string& what) { context_.world.violation(what); }};
    for (std::size_t i = 0; i < context_.scenario.workload.watches; ++i) {
        Random random(context_.scenario.seed, watch_stream + 64 * index_ + i);
        watches_.push_back(std::make_unique<SimWatch>(fmt::format("client {}, watch {}", index_, i), outside,
                                                      context_.scenario.workload, random));
    }
}

void SimClient::faults_ended() {
    last_phase_ = true;
    for (const auto& watch : watches_) {
        watch->settle();
    }
}

std::uint64_t SimClient::changes_delivered() const {
    std::uint64_t delivered = 0;
    for (const auto& watch : watches_) {
        delivered += watch->delivered();
    }
    return delivered;
}

void SimClient::connected(consensus::ReplicaIndex replica) {
    session_->connected(replica, context_.scheduler.now_ms());
    pump();
}

void SimClient::disconnected(consensus::ReplicaIndex replica) {
    session_->disconnected(replica, context_.scheduler.now_ms());
    pump();
}

void SimClient::receive(consensus::ReplicaIndex from, const wire::ReplicaMessage& message) {
    session_->receive(from, message, context_.scheduler.now_ms());
    issue();
    pump();
}

void SimClient::tick() {
    for (const auto& watch : watches_) {
        watch->tick();
    }
    if (const std::uint64_t now_ms = context_.scheduler.now_ms();
        !session_->busy() || !session_->may_skip_ticks(now_ms)) {
        session_->tick(now_ms);
    }
    issue();
    pump();
}

void SimClient::pump() {
    session_->launch();
    for (client::Outgoing& out : session_->take_outgoing()) {
        context_.world.client_request(index_, out.to, out.message);
    }
}

std::size_t SimClient::last_operations() const {
    return context_.scenario.workload.last_operations + further_;
}

bool SimClient::finished() const {
    const bool all_issued = reading_back_ ? to_read_back_.empty() : last_phase_ && last_done_ >= last_operations();
    const bool all_caught_up =
        reading_back_ || std::ranges::all_of(watches_, [](const auto& watch) { return watch->caught_up(); });
    return all_issued && all_caught_up && outstanding_ == 0;
}

bool SimClient::completed() const {
    const WorkloadShape& w = context_.scenario.workload;
    const bool all_issued = last_phase_ ? last_done_ >= last_operations() : issued_ == w.operations;
    return all_issued && outstanding_ == 0 && counters_.unknown == 0;
}

void SimClient::read_back(std::vector<std::string> keys) {
    reading_back_ = true;
    to_read_back_ = std::move(keys);
    read_back_next();
    pump();
}

void SimClient::abandon() {
    abandoned_ = true;
    for (const auto& [number, call] : open_writes_) {
        ++counters_.unknown;
        record(call, false, true);
        report(call, OperationSeen::Status::unknown, true);
    }
    open_writes_.clear();
}

std::string SimClient::waiting_for() const {
    std::string text =
        fmt::format("client {}: {} of {} final operations done, pending:", index_, last_done_, last_operations());
    for (const auto& [number, call] : open_) {
        text += fmt::format(" {} since {} ms", call.what, call.since / ms);
    }
    for (const auto& watch : watches_) {
        text += watch->caught_up() ? "" : "; " + watch->waiting_for();
    }
    return text;
}

// ---- The workload

std::string SimClient::new_value() {
    std::string value = fmt::format("c{}.{}", index_, ++values_);
    value.resize(std::max(value.size(), context_.scenario.workload.value_bytes), '.');
    return value;
}

SimClient::Call SimClient::begin(bool last) {
    Call call;
    call.last = last;
    call.key = context_.scenario.workload.key(random_.below(context_.scenario.workload.keys));
    call.begun = context_.scheduler.now();
    call.mark = context_.world.chain().begin();
    call.op.call = context_.world.moment();
    call.op.who = fmt::format("c{}#{}", index_, ++calls_);
    return call;
}

void SimClient::issue() {
    const WorkloadShape& w = context_.scenario.workload;
    const TimeUs now = context_.scheduler.now();
    if (!may_submit_) {
        return;
    }
    if (late_client_waits_ && (now >= next_issue_ || last_phase_)) {
        admit_late_client();
    }
    if (!last_phase_ && !reading_back_) {
        issue_large();
    }
    while (outstanding_ < w.outstanding && issued_ < w.operations && !last_phase_ && !reading_back_ &&
           now >= next_issue_) {
        ++issued_;
        set_next_issue(w.interval_us ? next_issue_ + *w.interval_us
                                     : now + (w.pause_us ? 0 : random_.below(2 * w.think_us + 1)));
        issue_one(false);
    }
    while (last_phase_ && outstanding_ < w.outstanding && last_done_ + last_outstanding_ < last_operations()) {
        ++last_outstanding_;
        issue_one(true);
    }
    read_back_next();
}

void SimClient::set_next_issue(TimeUs time) {
    next_issue_ = time;
    if (context_.scenario.workload.is_punctual && time > context_.scheduler.now()) {
        context_.scheduler.at(time, [this] {
            issue();
            pump();
        });
    }
}

void SimClient::issue_large() {
    const bool reads = large_to_read_.has_value();
    if (!reads && (large_writes_.empty() || large_writes_.front().at > context_.scheduler.now())) {
        return;
    }
    ++outstanding_;
    Call call = begin(false);
    call.key = large_key;
    call.model_only = true;
    if (reads) {
        call.large = std::exchange(large_to_read_, std::nullopt);
        call.large->is_read_back = false;
        return read(std::move(call), Range{bytes_of(large_key)});
    }
    call.large = large_writes_.front();
    large_writes_.pop_front();
    call.op.kind = Kind::put;
    Bytes value(call.large->bytes, static_cast<std::uint8_t>(calls_));
    write(std::move(call), kvstore::Put{bytes_of(large_key), std::move(value)});
}

void SimClient::read_back_next() {
    while (reading_back_ && !to_read_back_.empty() && outstanding_ < context_.scenario.workload.outstanding) {
        ++outstanding_;
        Call call = begin(false);
        call.reads_back = true;
        call.key = std::move(to_read_back_.back());
        to_read_back_.pop_back();
        Range range;
        range.begin = bytes_of(call.key);
        read(std::move(call), std::move(range));
    }
}

void SimClient::issue_one(bool last) {
    ++outstanding_;
    Call call = begin(last);
    if (const auto interval_us = context_.scenario.workload.interval_us; interval_us && !last) {
        call.due = next_issue_ - *interval_us;  // issue() has already scheduled the next call.
    }
    const Bytes key = bytes_of(call.key);
    const OperationMix& mix = context_.scenario.workload.mix;
    if (mix.any > 0 && random_.below(100) < mix.any) {
        return issue_any(std::move(call));
    }
    if (mix.txns + mix.leases > 0) {
        const std::uint64_t kind = random_.below(100);
        if (kind < mix.txns) {
            return issue_txn(std::move(call));
        }
        if (kind < mix.txns + mix.leases) {
            return issue_lease(std::move(call));
        }
    }
    std::uint64_t draw = random_.below(100);
    if (draw < mix.puts) {
        call.op.kind = Kind::put;
        call.op.value = new_value();
        const Bytes value = bytes_of(*call.op.value);
        return write(std::move(call), kvstore::Put{key, value});
    }
    draw -= mix.puts;
    if (draw < mix.cas) {
        call.op.kind = Kind::cas;
        const auto seen = last_seen_.find(call.key);
        call.op.expect = seen == last_seen_.end() || random_.one_in(4) ? std::nullopt : seen->second;
        kvstore::CompareAndSet cas;
        cas.key = key;
        if (call.op.expect) {
            cas.expect = bytes_of(*call.op.expect);
        }
        const bool deletes = mix.cas_deletes && call.op.expect && random_.one_in(6);
        if (!deletes) {
            call.op.value = new_value();
            cas.value = bytes_of(*call.op.value);
        }
        return write(std::move(call), std::move(cas));
    }
    draw -= mix.cas;
    if (draw < mix.deletes) {
        call.op.kind = Kind::del;
        return write(std::move(call), kvstore::Delete{key});
    }
    issue_read(std::move(call), draw - mix.deletes);
}

// The first `ranges` of the draws are for ranges, the rest for single keys.
void SimClient::issue_read(Call call, std::uint64_t draw) {
    const OperationMix& mix = context_.scenario.workload.mix;
    Range range;
    range.begin = bytes_of(call.key);
    call.is_range = draw < mix.ranges;
    if (call.is_range) {
        range.begin = bytes_of(random_.one_in(2) ? "k" : call.key);
        range.end = random_.one_in(2) ? Bytes() : bytes_of("k9");
        range.limit = static_cast<std::uint32_t>(random_.below(4));
        range.reverse = random_.one_in(3);
        range.keys_only = random_.one_in(4);
        range.count_only = random_.one_in(6);
    }
    if (random_.one_in(mix.ordered_one_in)) {
        return write(std::move(call), std::move(range));  // The read is ordered through consensus.
    }
    read(std::move(call), std::move(range));
}

void SimClient::write(Call call, Operation operation) {
    open_[calls_] = {call.begun, call.op.who};
    context_.trace.event("call", index_, calls_, static_cast<std::uint64_t>(call.op.kind));
    if (!std::holds_alternative<Range>(operation)) {
        open_writes_.emplace(calls_, call);
    }
    session_->write(operation, context_.scheduler.now_ms(),
                    [this, number = calls_, call, operation](const WriteResult& result) {
                        if (abandoned_) {
                            return;
                        }
                        open_.erase(number);
                        open_writes_.erase(number);
                        if (const auto* range = std::get_if<Range>(&operation)) {
                            ordered_read_ended(call, *range, result);
                        } else {
                            write_ended(call, operation, result);
                        }
                    });
}

void SimClient::read(Call call, Range range) {
    open_[calls_] = {call.begun, call.op.who + " (read)"};
    context_.trace.event("call", index_, calls_, 9);
    session_->read(range, context_.scheduler.now_ms(), [this, number = calls_, call, range](const ReadResult& result) {
        if (abandoned_) {
            return;
        }
        open_.erase(number);
        read_ended(call, range, result);
    });
}

// ---- Responses

void SimClient::ended(const Call& call, bool success, const char* what) {
    --outstanding_;
    if (const auto& pause = context_.scenario.workload.pause_us) {
        set_next_issue(context_.scheduler.now() + *pause);
    }
    if (call.last) {
        --last_outstanding_;
        last_done_ += success ? 1 : 0;
    }
    if (call.large && call.large->is_read_back) {
        large_to_read_ = call.large;
    } else if (!call.large && success && context_.scenario.geography) {
        counters_.completions.push_back({context_.scheduler.now(), context_.scheduler.now() - call.begun});
    }
    counters_.slowest_us = std::max(counters_.slowest_us, context_.scheduler.now() - call.begun);
    context_.trace.text([&] { return fmt::format("  {} {} {}", call.op.who, call.key, what); });
}

void SimClient::report(const Call& call, OperationSeen::Status status, bool applied) {
    Observer* observer = context_.world.observer();
    if (observer == nullptr || call.is_range || call.reads_back || call.model_only) {
        return;
    }
    OperationSeen seen;
    seen.client = index_;
    seen.key = call.key;
    seen.op = call.op;
    seen.op.applied = applied;
    seen.status = status;
    seen.call_us = call.begun;
    seen.due_us = call.due;
    seen.ret_us = context_.scheduler.now();
    observer->answered(seen);
}

void SimClient::record(const Call& call, bool known, bool applied) {
    if (call.model_only) {
        return;
    }
    RegisterOp op = call.op;
    op.applied = applied;
    if (known) {
        op.ret = context_.world.moment();
    }
    if (call.also_puts && applied) {
        RegisterOp put = op;
        put.kind = Kind::put;
        put.value = call.also_puts->second;
        history_[call.also_puts->first].push_back(std::move(put));
    }
    history_[call.key].push_back(std::move(op));
}

void SimClient::write_ended(const Call& call, const Operation& operation, const WriteResult& result) {
    context_.trace.event("return", index_, static_cast<std::uint64_t>(result.certainty), result.outcome.revision.value);
    if (result.denied && !kvstore::decode_violation(result.outcome.result)) {  // The model judges prefix rules.
        context_.world.violation(
            fmt::format("client {} was denied a write that it is permitted to make\n  {}", index_, result.why));
    }
    if (result.certainty == Certainty::maybe_applied) {
        ++counters_.unknown;
        record(call, false, true);
        report(call, OperationSeen::Status::unknown, true);
        return ended(call, false, "unknown");
    }
    const Status status = result.outcome.status;
    if (result.certainty == Certainty::not_applied || !ChainChecker::took_part(status)) {
        ++counters_.not_applied;
        report(call, OperationSeen::Status::fail, false);
        return ended(call, false, "not applied");
    }
    ++counters_.done;
    context_.world.write_accepted(index_, result);
    if (auto finding = context_.world.chain().acknowledged(id_, result.session, call.mark, operation, result.outcome)) {
        context_.world.violation(fmt::format("client {}, {}: {}", index_, call.op.who, *finding));
    }
    const bool applied = was_applied(operation, result.outcome);
    if (applied) {
        last_seen_[call.key] = call.op.value;  // absent after a delete
        if (call.also_puts) {
            last_seen_[call.also_puts->first] = call.also_puts->second;
        }
        learn_lease(operation, result.outcome);
    }
    record(call, true, applied);
    report(call, OperationSeen::Status::ok, applied);
    ended(call, true, applied ? "done" : "done, not applied");
}

void SimClient::saw(const Call& call, const kvstore::RangeResult& range) {
    ++counters_.done;
    if (call.is_range || call.large) {
        return ended(call, true, call.large ? "read a large value" : "read a range");
    }
    Call seen = call;
    if (!range.items.empty()) {
        seen.op.out = string_of(range.items.front().value);
    }
    last_seen_[call.key] = seen.op.out;
    record(seen, true, true);
    report(seen, OperationSeen::Status::ok, true);
    if (call.reads_back && context_.world.observer() != nullptr) {
        context_.world.observer()->read_back(call.key, seen.op.out,
                                             range.items.empty() ? 0 : range.items.front().version);
    }
    ended(call, true, seen.op.out ? seen.op.out->c_str() : "(absent)");
}

void SimClient::read_ended(const Call& call, const Range& range, const ReadResult& result) {
    context_.trace.event("return", index_, result.ok ? 1 : 0, result.revision.value);
    if (!result.ok) {
        ++counters_.reads_failed;
        if (result.denied) {
            context_.world.violation(fmt::format("client {} was denied a read: {}", index_, result.why));
        }
        report(call, OperationSeen::Status::fail, false);
        return ended(call, false, "read failed");
    }
    ++(result.path == client::ReadPath::fast ? counters_.reads_fast : counters_.reads_ordered);
    if (auto finding = context_.world.chain().read_returned(call.mark, range, result.range)) {
        context_.world.violation(fmt::format("client {}, {}: {}", index_, call.op.who, *finding));
    }
    context_.world.read_accepted(index_, range, call.begun, result);
    saw(call, result.range);
}

void SimClient::ordered_read_ended(const Call& call, const Range& range, const WriteResult& result) {
    context_.trace.event("return", index_, static_cast<std::uint64_t>(result.certainty), result.outcome.revision.value);
    if (result.certainty != Certainty::done || result.outcome.status != Status::ok) {
        ++counters_.reads_failed;
        report(call, OperationSeen::Status::fail, false);
        return ended(call, false, "ordered read failed");
    }
    const auto read = kvstore::decode_range_result(result.outcome.result);
    if (!read) {
        context_.world.violation(fmt::format("client {}: a range result cannot be decoded", index_));
        return ended(call, false, "not a result");
    }
    if (auto finding = context_.world.chain().read_returned(call.mark, range, *read)) {
        context_.world.violation(fmt::format("client {}, {}: {}", index_, call.op.who, *finding));
    }
    saw(call, *read);
}

// ==== Workload beyond simple keys
//
// Generates transactions, leases, locks, historical reads and client management.

namespace {

constexpr std::uint64_t leased_keys = 3;
constexpr const char* lock_name = "lock";

Bytes leased_key(std::uint64_t number) {
    return bytes_of("t" + std::to_string(number));
}

}  // namespace

// In the linearizability history, the transaction counts as a compare-and-set on its key and a put on its second key.
void SimClient::issue_txn(Call call) {
    const auto seen = last_seen_.find(call.key);
    call.op.kind = Kind::cas;
    call.op.expect = seen == last_seen_.end() || random_.one_in(4) ? std::nullopt : seen->second;
    call.op.value = new_value();
    const std::string other = context_.scenario.workload.key(random_.below(context_.scenario.workload.keys));
    if (other != call.key) {
        call.also_puts = {other, new_value()};
    }

    kvstore::Compare compare;
    compare.key = bytes_of(call.key);
    if (call.op.expect) {
        compare.value = bytes_of(*call.op.expect);
    } else {  // The key must not exist.
        compare.target = random_.one_in(2) ? kvstore::CompareTarget::created : kvstore::CompareTarget::version;
    }
    Range look;
    look.begin = bytes_of("k");
    look.end = Bytes();
    kvstore::Txn txn;
    txn.compares.push_back(std::move(compare));
    txn.then.emplace_back(kvstore::Put{bytes_of(call.key), bytes_of(*call.op.value)});
    if (call.also_puts) {
        txn.then.emplace_back(kvstore::Put{bytes_of(call.also_puts->first), bytes_of(call.also_puts->second)});
    }
    (random_.one_in(2) ? txn.then : txn.otherwise).emplace_back(std::move(look));
    write(std::move(call), std::move(txn));
}

LeaseId SimClient::some_lease() {
    return leases_.empty() || random_.one_in(6) ? LeaseId(1 + random_.below(4))
                                                : leases_[random_.below(leases_.size())];
}

void SimClient::issue_lease(Call call) {
    call.model_only = true;
    call.op.kind = Kind::put;
    const std::uint64_t ttl_ms = random_.between(1'000, 3'000);
    kvstore::Put put{leased_key(random_.below(leased_keys)), bytes_of(new_value())};
    switch (random_.below(9)) {
        case 0: return write(std::move(call), kvstore::LeaseGrant{ttl_ms});
        case 1: return write(std::move(call), kvstore::LeaseKeepAlive{some_lease()});
        case 2: return write(std::move(call), kvstore::LeaseRevoke{some_lease()});
        case 3: return write(std::move(call), kvstore::LockAcquire{bytes_of(lock_name), some_lease()});
        case 4: return write(std::move(call), kvstore::LockRelease{bytes_of(lock_name), some_lease()});
        case 5: put.lease = some_lease(); break;
        case 6: put.fence = kvstore::Fence{bytes_of(lock_name), random_.between(1, 3)}; break;
        case 7: {
            call.is_range = true;
            Range range;
            range.begin = bytes_of("t");
            range.end = Bytes();
            return read(std::move(call), std::move(range));
        }
        default: put.ttl_ms = ttl_ms; break;
    }
    write(std::move(call), std::move(put));
}

void SimClient::issue_any(Call call) {
    call.model_only = true;
    call.op.kind = Kind::put;
    call.key = "m";
    const OperationSource::Present present{context_.world.chain().model().revision(),
                                           SimClock::epoch_ms + context_.scheduler.now_ms()};
    // A few long keys can exceed a pool that the scenario has made small, which would reject their envelope forever.
    const bool takes_any_envelope = context_.scenario.core.pool_bytes_of_client >= limits::envelope_bytes_max;
    OperationSource source(random_, call.key, present, false, context_.scenario.has_long_keys() && takes_any_envelope);
    const bool administers = index_ == 0 && random_.below(100) < context_.scenario.workload.mix.administration;
    kvstore::Operation operation = administers         ? source.administration(context_.scenario.seed)
                                   : random_.one_in(3) ? kvstore::to_operation(source.query())
                                                       : source.write();
    // The model does not know when a conversion takes effect. An erasure takes too many blocks for a wide-area run.
    const Scenario& scenario = context_.scenario;
    const bool can_erase = scenario.state_format == consensus::StateFormat::tree &&
                           scenario.checkpoint_interval < limits::checkpoint_interval_default;
    if (can_erase && administers && random_.one_in(6)) {
        operation = kvstore::Compact{kvstore::Revision(1 + random_.below(present.revision.value + 1)), false, true};
    }
    if (scenario.erases_often && administers && random_.one_in(2)) {
        operation = random_.one_in(2) ? kvstore::Operation(kvstore::SnapshotTake{true})
                                      : kvstore::Compact{kvstore::Revision(1), false, true};
    }
    if (scenario.governed && std::holds_alternative<kvstore::Compact>(operation)) {  // It would be denied.
        operation = kvstore::UsageQuery{};
    }
    if (kvstore::is_query(operation)) {
        return issue_query(std::move(call), kvstore::to_query(operation));
    }
    write(std::move(call), std::move(operation));
}

void SimClient::issue_query(Call call, const kvstore::Query& query) {
    open_[calls_] = {call.begun, call.op.who + " (query)"};
    context_.trace.event("query", index_, calls_, query.index());
    const auto done = [this, number = calls_, call, query](const client::ReadResult& result) {
        if (abandoned_) {
            return;
        }
        open_.erase(number);
        context_.trace.event("return", index_, static_cast<std::uint64_t>(result.status), result.revision.value);
        if (result.denied) {
            context_.world.violation(fmt::format("client {} was denied a query: {}", index_, result.why));
        }
        if (!result.ok && (result.status == kvstore::Status::ok || !ChainChecker::took_part(result.status))) {
            ++counters_.reads_failed;
            return ended(call, false, "query failed");
        }
        ++counters_.done;
        if (auto finding =
                context_.world.chain().query_returned(call.mark, query, {result.status, result.result}, id_)) {
            context_.world.violation(fmt::format("client {}, {}: {}", index_, call.op.who, *finding));
        }
        context_.world.read_accepted(index_, query, call.begun, result);
        ended(call, true, "query answered");
    };
    if (random_.one_in(4)) {
        return session_->read_in_order(query, context_.scheduler.now_ms(), done);
    }
    session_->read(query, context_.scheduler.now_ms(), done);
}

void SimClient::learn_lease(const kvstore::Operation& operation, const kvstore::Outcome& outcome) {
    const auto* put = std::get_if<kvstore::Put>(&operation);
    if (std::holds_alternative<kvstore::LeaseGrant>(operation) || (put != nullptr && put->ttl_ms != 0)) {
        if (const auto id = kvstore::decode_count(outcome.result)) {
            leases_.emplace_back(*id);
        }
    }
}

// ==== Scripted operations
//
// Runs the operations of a lab scenario, one at a time and in order.

namespace {

constexpr TimeUs lock_poll_us = 250 * ms;

bool succeeded(const client::WriteResult& result) {
    return result.verdict() == client::Verdict::success;
}

}  // namespace

void SimClient::run_scripted(const ScriptedOperation& scripted) {
    script_.push_back(scripted);
    if (script_.size() == 1) {
        begin_scripted();
    }
}

void SimClient::report_fact(const Fact& fact) {
    if (Observer* observer = context_.world.observer()) {
        observer->noted(context_.scheduler.now(), fact);
    }
}

void SimClient::begin_scripted() {
    const ScriptedOperation scripted = script_.front();
    const std::uint64_t now_ms = context_.scheduler.now_ms();
    report_fact(scripted.begun(held_.token));
    switch (scripted.kind) {
        case ScriptedOperation::Kind::put:
        case ScriptedOperation::Kind::fenced_put: scripted_put(scripted); break;
        case ScriptedOperation::Kind::get: scripted_get(scripted); break;
        case ScriptedOperation::Kind::lock:
            session_->write(kvstore::LeaseGrant{scripted.duration_ms}, now_ms, [this, scripted](const auto& result) {
                held_ = {scripted.key, kvstore::LeaseId(kvstore::decode_count(result.outcome.result).value_or(0))};
                return succeeded(result) ? acquire() : end_scripted(result, "");
            });
            break;
        case ScriptedOperation::Kind::unlock:
            session_->write(kvstore::LeaseRevoke{std::exchange(held_, {}).lease}, now_ms,
                            [this](const auto& result) { end_scripted(result, "unlocked"); });
            break;
        case ScriptedOperation::Kind::sleep:
            context_.scheduler.after(scripted.duration_ms * ms, [this] { end_scripted("awake"); });
            break;
    }
    pump();
}

void SimClient::acquire() {
    const kvstore::LockAcquire request{bytes_of(held_.key), held_.lease};
    session_->write(request, context_.scheduler.now_ms(), [this](const client::WriteResult& result) {
        held_.token = kvstore::decode_lock_place(result.outcome.result).value_or(kvstore::LockPlace{}).token;
        if (!succeeded(result) || held_.token != 0) {
            return end_scripted(result, "locked");
        }
        context_.scheduler.after(lock_poll_us, [this] {
            acquire();
            pump();
        });
    });
}

// A client that reads and then writes under a lock assumes that no other write came in between, so such a write is
// checked as a compare-and-set.
void SimClient::scripted_put(const ScriptedOperation& scripted) {
    Call call = begin(false);
    call.key = scripted.key;
    call.op.kind = Kind::put;
    call.op.value = scripted.value;
    if (held_.has_read && held_.key == scripted.key) {
        call.op.kind = Kind::cas;
        call.op.expect = last_seen_[scripted.key];
        held_.has_read = false;
    }
    kvstore::Put put{bytes_of(scripted.key), bytes_of(scripted.value)};
    if (scripted.kind == ScriptedOperation::Kind::fenced_put) {
        put.fence = kvstore::Fence{bytes_of(held_.key), held_.token};
    }
    open_writes_.emplace(calls_, call);
    ++outstanding_;
    session_->write(put, context_.scheduler.now_ms(), [this, number = calls_, call, put](const auto& result) {
        open_writes_.erase(number);
        if (result.verdict() == client::Verdict::refused) {
            report(call, OperationSeen::Status::fail, false);
            ended(call, false, "refused");
        } else {
            write_ended(call, put, result);
        }
        end_scripted(result, "saved");
    });
}

void SimClient::scripted_get(const ScriptedOperation& scripted) {
    Call call = begin(false);
    call.key = scripted.key;
    const kvstore::Range range{bytes_of(scripted.key)};
    ++outstanding_;
    session_->read(range, context_.scheduler.now_ms(), [this, call, range](const client::ReadResult& result) {
        read_ended(call, range, result);
        held_.has_read = held_.has_read || (result.ok && held_.token != 0 && held_.key == call.key);
        end_scripted(result.ok ? "read" : "failed", result.ok ? last_seen_[call.key].value_or("") : result.why);
    });
}

void SimClient::end_scripted(const client::WriteResult& result, const char* success) {
    switch (result.verdict()) {
        case client::Verdict::success: return end_scripted(success);
        case client::Verdict::refused: return end_scripted("refused", std::string(to_string(result.outcome.status)));
        case client::Verdict::not_applied: return end_scripted("failed", result.why);
        case client::Verdict::maybe_applied: return end_scripted("unknown", result.why);
    }
}

void SimClient::end_scripted(const char* outcome, const std::string& result_value) {
    report_fact(script_.front().ended(outcome, result_value, held_.token));
    context_.scheduler.after(ms, [this] {  // Deferred, to avoid reentering the session.
        script_.pop_front();
        if (!script_.empty() && !reading_back_) {
            begin_scripted();
        }
    });
}

}  // namespace loyal::sim
