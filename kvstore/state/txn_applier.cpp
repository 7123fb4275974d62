// Executes transactions: evaluates the comparisons, then applies one branch atomically at a single revision
// (operation.h). As in etcd, the operations run in order, and a read sees the writes before it.
#include <algorithm>
#include <map>
#include <utility>

#include "base/limits.h"
#include "kvstore/operation/long_keys.h"
#include "kvstore/state/operation_applier.h"
#include "kvstore/state/protection.h"

namespace loyal::kvstore {

namespace {

template <class T>
bool related(Relation relation, const T& a, const T& b) {
    switch (relation) {
        case Relation::equal: return a == b;
        case Relation::not_equal: return a != b;
        case Relation::less: return a < b;
        case Relation::greater: return b < a;
    }
    return false;
}

std::uint64_t number_of(CompareTarget target, const std::optional<KeyView>& view) {
    if (!view) {
        return 0;
    }
    switch (target) {
        case CompareTarget::version: return view->version;
        case CompareTarget::created: return view->created.value;
        case CompareTarget::modified: return view->id.revision.value;
        case CompareTarget::lease: return view->lease.value;
        case CompareTarget::value: break;
    }
    return 0;
}

bool is_true_of(const Compare& compare, const std::optional<KeyView>& found) {
    if (compare.target != CompareTarget::value) {
        return related(compare.relation, number_of(compare.target, found), compare.number);
    }
    return found && related(compare.relation, text_of(found->value), text_of(compare.value));
}

// Returns true if the step could delete an entry or a copy, even one that does not exist yet.
bool deletes_journal_keys(const TxnOperation* step) {
    const auto* erase = std::get_if<Delete>(step);
    return erase != nullptr && (is_journal_key(erase->key) || covers(erase->key, erase->end, view_of(journal_prefix)) ||
                                covers(erase->key, erase->end, view_of(kept_prefix)));
}

}  // namespace

Result<std::optional<bool>> OperationApplier::holds(const Compare& compare) {
    if (!compare.end) {
        const auto found = TRY(writer_.reader().find(compare.key));
        return std::optional(is_true_of(compare, found));
    }
    if (writer_.reader().is_past_scan_max()) {
        return std::optional<bool>();
    }
    bool held = is_true_of(compare, std::nullopt);
    std::uint64_t keys = 0;
    const auto visit = [&](ByteView, const KeyView& view) {
        held = is_true_of(compare, view);
        return held && ++keys <= range_count_max;
    };
    TRY(writer_.reader().walk(compare.key, *compare.end, false, visit));
    return keys > range_count_max ? std::nullopt : std::optional(held);
}

Result<std::optional<bool>> OperationApplier::succeeds(const Txn& txn) {
    for (const Compare& compare : txn.compares) {
        const auto held = TRY(holds(compare));
        if (!held.value_or(false)) {
            return held;
        }
    }
    return std::optional(true);
}

// Checks everything that could reject one of the operations before any of them is applied.
Result<Status> OperationApplier::check_branch(const Caller& caller, TxnPlan& plan, std::uint64_t& keys) {
    std::size_t& replaced = plan.replaced_bytes;
    std::map<LeaseId, std::size_t> attached;
    std::vector<const Put*> grants;
    for (const TxnOperation* step : plan.steps) {
        const TxnOperation& operation = *step;
        Result<Status> status = Status::ok;
        if (const auto* put = std::get_if<Put>(&operation)) {
            status = check_fence(writer_, put->fence);
            if (status && *status == Status::ok && put->lease.value != 0) {
                status = check_lease(caller, put->lease, true, ++attached[put->lease]);
            }
            ++keys;
            plan.journal_units += writer_.journal().work_units(put->key);
            if (put->ttl_ms != 0) {
                grants.push_back(put);
            }
            TRY(status);
            const auto before = TRY(writer_.reader().find(put->key));
            if (*status == Status::ok && !before && (put->keep_value || put->keep_lease)) {
                status = Status::not_found;
            }
            replaced += before ? replaced_size(put->key, before->value) : 0;
            plan.violation = TRY(violation_by(writer_, *put));
        } else if (const auto* erase = std::get_if<Delete>(&operation)) {
            status = check_fence(writer_, erase->fence);
            if (status && *status == Status::ok) {
                auto erased = TRY(keys_of(*erase));
                status = erased ? Status::ok : Status::too_large;
                if (erased) {
                    replaced += erased->bytes;
                    keys += erased->keys.size();
                    plan.journal_units += erased->journal_units;
                    plan.violation = TRY(violation_by_deleting(writer_, erased->keys));
                    // Without a work budget, results depend on how many records the block has scanned.
                    if (step == plan.steps.front() && writer_.meter().is_limited()) {
                        plan.first_keys = std::move(erased->keys);
                    }
                }
            }
        } else {
            status = writer_.reader().check(std::get<Range>(operation));
        }
        if (!status || *status != Status::ok) {
            return status;
        }
        if (plan.violation) {
            return Status::denied;
        }
    }
    if (!writer_.may_replace(replaced)) {
        return Status::too_large;
    }
    return grants.empty() ? Status::ok : may_grant_for(caller, grants);
}

// Returns the result for a branch that reads at a compacted revision: the oldest revision that can still be read.
Bytes OperationApplier::oldest_for(const Steps& steps) {
    const auto refused = std::ranges::find_if(steps, [this](const TxnOperation* step) {
        const auto* range = std::get_if<Range>(step);
        return range != nullptr && writer_.reader().check(*range) == Status::compacted;
    });
    return encode_count(writer_.reader().oldest_for(std::get<Range>(**refused)).value);
}

Result<RangeResult> OperationApplier::read_part(const Range& range, std::size_t& bytes_left) {
    auto answer = TRY(writer_.reader().range(range, bytes_left, false));
    bytes_left -= std::min(bytes_left, encode_range_result(answer.range).size());
    return std::move(answer.range);
}

Result<TxnPart> OperationApplier::apply_part(const Caller& caller, const TxnOperation& operation,
                                             std::optional<std::vector<Bytes>> deleted_keys, std::size_t& bytes_left) {
    if (const auto* put = std::get_if<Put>(&operation)) {
        PutDone done;
        if (put->want_previous) {
            done.previous = TRY(read_part(range_of(operation), bytes_left));
        }
        TRY(write(caller, *put));
        return TxnPart(std::move(done));
    }
    if (const auto* erase = std::get_if<Delete>(&operation)) {
        if (!deleted_keys) {
            deleted_keys = TRY(keys_of(*erase)).value_or(Erased{}).keys;
        }
        DeleteDone done;
        if (erase->want_previous) {
            done.previous = TRY(read_part(range_of(operation), bytes_left));
        }
        done.keys = TRY(delete_keys(*deleted_keys));
        return TxnPart(std::move(done));
    }
    writer_.flush_history();
    RangeResult read = TRY(read_part(std::get<Range>(operation), bytes_left));
    // An interrupted read is answered like one that did not fit into the reply: the client repeats it at the
    // transaction's revision (client/recipes/whole_txn.h).
    return TxnPart(writer_.meter().was_interrupted() ? RangeResult{{}, true} : std::move(read));
}

Result<bool> OperationApplier::decide(const Txn& txn, std::vector<bool>& decisions) {
    const auto succeeded = TRY(succeeds(txn));
    if (!succeeded) {
        return false;
    }
    decisions.push_back(*succeeded);
    for (const TxnOperation& operation : *succeeded ? txn.then : txn.otherwise) {
        if (const auto* inner = std::get_if<Txn>(&operation)) {
            const bool decided = TRY(decide(*inner, decisions));
            if (!decided) {
                return false;
            }
        }
    }
    return true;
}

Result<void> OperationApplier::make_plan(const Caller& caller, const Txn& txn, TxnPlan& plan) {
    std::vector<bool> decisions;
    const bool decided = TRY(decide(txn, decisions));
    if (!decided) {
        plan.status = Status::too_large;
        return {};
    }
    plan.succeeded = decisions.front();
    plan.path.inner.assign(decisions.begin() + 1, decisions.end());
    plan.steps = *steps_of(txn, plan.succeeded, plan.path.inner);
    const std::uint64_t before = writer_.meter().used();
    std::uint64_t keys = 0;
    plan.status = TRY(check_branch(caller, plan, keys));
    // The check has not seen the entries and copies that the transaction's own steps will add.
    if (plan.status == Status::ok && plan.journal_units != 0 && std::ranges::any_of(plan.steps, deletes_journal_keys)) {
        plan.status = Status::denied;
        plan.violation = RuleViolation{seal_system};
    }
    // The writes read again what the check has read, and once more for previous values.
    plan.write_units = 2 * (writer_.meter().used() - before) + keys * price::key_change + plan.journal_units;
    if (plan.status == Status::ok && (writer_.ledger().is_active() || writer_.limits_journals())) {
        std::vector<Growth> writes;
        for (const TxnOperation* step : plan.steps) {
            if (const auto* put = std::get_if<Put>(step)) {
                const Growth growth = TRY(growth_of(*put));
                writes.push_back(growth);
            }
        }
        plan.refusal_for_space = refusal_for_space(writes);
    }
    return {};
}

Result<Applied> OperationApplier::run_plan(Caller& caller, const Txn& txn, TxnPlan plan) {
    WorkMeter& meter = writer_.meter();
    const Revision before = writer_.meta().revision;
    TxnResult result;
    result.succeeded = plan.succeeded;
    result.parts.emplace();
    std::size_t bytes_left = std::min(caller.result_bytes_left, result_bytes_left_);
    const std::size_t bytes_before = bytes_left;
    for (const TxnOperation* step : plan.steps) {
        const auto run = [&] {
            return apply_part(caller, *step, std::exchange(plan.first_keys, std::nullopt), bytes_left);
        };
        auto part = TRY(std::holds_alternative<Range>(*step) ? run() : meter.run_prepaid(run));
        if (meter.was_interrupted() && !meter.has_full_allowance() && writer_.meta().revision == before) {
            return out_of_work();  // nothing has changed yet, and another block can give the whole answer
        }
        result.parts->push_back(std::move(part));
    }
    if (txn.want_path || !plan.path.inner.empty()) {
        plan.path.changed = writer_.meta().revision != before;
        result.path = std::move(plan.path);
    }
    meter.add((bytes_before - bytes_left) / price::result_bytes_per_unit);
    caller.result_bytes_left -= bytes_before - bytes_left;
    result_bytes_left_ -= bytes_before - bytes_left;
    return Applied{Status::ok, encode_txn_result(result), false};
}

// The writes are paid for before the first of them, so that the work budget never leaves a transaction half done.
Result<Applied> OperationApplier::txn(Caller& caller, const Txn& txn) {
    WorkMeter& meter = writer_.meter();
    // The overlap check visits each operation once for every transaction that encloses it.
    if (const TxnShape shape = shape_of(txn); shape.depth > 1) {
        const std::uint64_t units = shape.nodes * shape.depth / price::entries_per_unit;
        if (!meter.can_afford(units)) {
            return out_of_work();
        }
        meter.add(units);
    }
    if (!is_consistent(txn)) {
        return Applied{Status::invalid, {}, false};
    }
    TxnPlan plan;
    const bool planned = TRY(meter.try_read([&] { return make_plan(caller, txn, plan); }));
    if (!planned) {
        return out_of_work();
    }
    if (plan.status == Status::denied) {
        return violates(*plan.violation);
    }
    if (plan.status != Status::ok) {
        return Applied{plan.status, plan.status == Status::compacted ? oldest_for(plan.steps) : Bytes{}, false};
    }
    if (plan.refusal_for_space) {
        return std::move(*plan.refusal_for_space);
    }
    // The second term leaves enough work for single-key reads after the writes.
    if (!meter.can_afford(plan.write_units + plan.steps.size() * 2 * price::seek)) {
        return out_of_work();
    }
    if (!fits_block(plan.replaced_bytes)) {
        return Applied{Status::no_session, {}, false};
    }
    meter.add(plan.write_units);
    return run_plan(caller, txn, std::move(plan));
}

}  // namespace loyal::kvstore
