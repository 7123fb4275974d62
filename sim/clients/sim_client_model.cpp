// The part of SimClient's workload that goes beyond simple keys: transactions, leases, locks, historical reads and
// client management.
#include <fmt/format.h>

#include <iterator>

#include "sim/clients/operation_source.h"
#include "sim/clients/sim_client.h"
#include "sim/devices/clock.h"

namespace loyal::sim {

using kvstore::LeaseId;
using kvstore::Range;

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
    } else {  // it must not exist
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
        return ask(std::move(call), kvstore::to_query(operation));
    }
    write(std::move(call), std::move(operation));
}

void SimClient::ask(Call call, const kvstore::Query& query) {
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

}  // namespace loyal::sim
