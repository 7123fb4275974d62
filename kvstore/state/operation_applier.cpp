#include "kvstore/state/operation_applier.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/limits.h"
#include "kvstore/operation/long_keys.h"
#include "kvstore/state/block_budget.h"
#include "kvstore/state/proposal_executor.h"
#include "kvstore/state/protection.h"
#include "kvstore/state/queries.h"
#include "kvstore/state/tree_records.h"

namespace loyal::kvstore {

namespace {

constexpr std::size_t block_result_bytes_max = 4 * (limits::range_bytes_max + 64);

bool equal_bytes(ByteView a, ByteView b) {
    return std::ranges::equal(a, b);
}

Applied refused(Status status) {
    return {status, {}, false};
}

// Returns true if the lease is in the lock's queue for a client that was removed or may no longer write the lock.
Result<bool> is_abandoned(StateWriter& writer, const LockRelease& release) {
    const auto lock = TRY(find_lock(writer.view(), release.name));
    return lock && std::ranges::any_of(lock->queue, [&](const LockWaiter& waiter) {
               if (waiter.lease != release.lease) {
                   return false;
               }
               const ClientRecord* client = writer.clients().find(waiter.client);
               return client == nullptr || !may(*client, {release.name, std::nullopt}, right_write);
           });
}

}  // namespace

OperationApplier::OperationApplier(StateWriter& writer, Governor& governor, std::uint64_t history_revisions,
                                   std::uint64_t lease_margin_ms)
    : writer_(writer),
      governor_(governor),
      history_revisions_(history_revisions),
      lease_margin_ms_(lease_margin_ms),
      result_bytes_left_(block_result_bytes_max) {}

Result<Applied> OperationApplier::apply(Caller& caller, const Operation& operation) {
    struct Dispatch {
        OperationApplier& applier;
        Caller& caller;
        Result<Applied> operator()(const Put& each) const { return applier.put(caller, each); }
        Result<Applied> operator()(const Delete& each) const { return applier.erase(each); }
        Result<Applied> operator()(const CompareAndSet& each) const { return applier.compare_and_set(each); }
        Result<Applied> operator()(const Range& each) const { return applier.query(caller, each); }
        Result<Applied> operator()(const Txn& each) const { return applier.txn(caller, each); }
        Result<Applied> operator()(const LeaseGrant& each) const { return applier.grant(caller, each); }
        Result<Applied> operator()(const LeaseRevoke& each) const { return applier.revoke(caller, each); }
        Result<Applied> operator()(const LeaseKeepAlive& each) const { return applier.keep_alive(caller, each); }
        Result<Applied> operator()(const LockAcquire& each) const { return applier.acquire(caller, each); }
        Result<Applied> operator()(const LockRelease& each) const { return applier.release(caller, each); }
        Result<Applied> operator()(const Compact& each) const { return applier.compact(each); }
        Result<Applied> operator()(const LeaseQuery& each) const { return applier.query(caller, each); }
        Result<Applied> operator()(const LockQuery& each) const { return applier.query(caller, each); }
        Result<Applied> operator()(const ClientAdd& each) const { return applier.add(caller, each); }
        Result<Applied> operator()(const ClientRemove& each) const { return applier.remove(caller, each); }
        Result<Applied> operator()(const RightGrant& each) const { return applier.grant(caller, each); }
        Result<Applied> operator()(const RightRevoke& each) const { return applier.revoke(caller, each); }
        Result<Applied> operator()(const ClientQuery& each) const { return applier.query(caller, each); }
        Result<Applied> operator()(const SnapshotTake& take) const { return applier.take_snapshot(take); }
        Result<Applied> operator()(const MembersStep& each) const {
            applier.writer_.meter().add(2 * price::signature);
            return Applied{
                applier.governor_.apply(applier.writer_.clients().find(caller.client)->key, each), {}, false};
        }
        Result<Applied> operator()(const MembersQuery& each) const { return applier.query(caller, each); }
        Result<Applied> operator()(const ApprovalQuery& each) const { return applier.query(caller, each); }
        Result<Applied> operator()(const ProposalQuery& each) const { return applier.query(caller, each); }
        Result<Applied> operator()(const ShareQuery& each) const { return applier.query(caller, each); }
        Result<Applied> operator()(const UsageQuery& each) const { return applier.query(caller, each); }
        Result<Applied> operator()(const RightSuspend& each) const { return applier.suspend(caller, each); }
        Result<Applied> operator()(const GuestLimit& each) const { return applier.limit_guest(caller, each); }
        Result<Applied> operator()(const ProposalStep& each) const { return applier.take_step(each); }
        Result<Applied> operator()(const PrefixEncryption& each) const { return applier.record_encryption(each); }
    };
    if (const auto violation = writer_.violation_of_encryption(operation)) {
        return violates(*violation);
    }
    const std::size_t leases_before = writer_.leases().size();
    auto applied = std::visit(Dispatch{*this, caller}, operation);
    if (applied && writer_.leases().size() > leases_before &&
        writer_.feature_version() >= consensus::feature_version_spare_leases) {
        delete_excess_leases(caller.client);
    }
    return applied;
}

Applied OperationApplier::out_of_work() const {
    return refused(writer_.meter().has_full_allowance() ? Status::too_large : Status::no_session);
}

// Before feature version 6, a full block executes no writes at all, so this check is never reached for one. From
// version 6 on, BlockBudget::allowance() has already stopped the clients that filled the block. The first large
// operation of another client is let through, or one client could defer such operations forever by filling every block.
bool OperationApplier::fits_block(std::size_t replaced_bytes) {
    return !writer_.is_full() || replaced_bytes <= full_block_replaced_bytes_max ||
           !std::exchange(took_large_write_, true);
}

Applied OperationApplier::over_quota(const ExceededQuota& exceeded) {
    return {Status::exhausted, encode_exceeded_quota(exceeded), false};
}

Applied OperationApplier::violates(const RuleViolation& violation) {
    return {Status::denied, encode_violation(violation), false};
}

std::optional<Applied> OperationApplier::refusal_for_space(std::span<const Growth> puts) {
    if (const auto violation = violation_of_shares(writer_, puts)) {
        return violates(*violation);
    }
    const auto quota = writer_.exceeded_quota(puts);
    return quota ? std::optional(over_quota(*quota)) : std::nullopt;
}

// ---- Keys

Result<Growth> OperationApplier::growth_of(const Put& put) {
    std::size_t value_bytes = put.value.size();
    if (put.keep_value) {
        const auto kept = TRY(writer_.reader().find(put.key));
        value_bytes = kept ? kept->value.size() : 0;
    }
    return writer_.growth_of(put.key, value_bytes);
}

Result<Applied> OperationApplier::put(Caller& caller, const Put& put) {
    auto status = check_fence(writer_, put.fence);
    if (status && *status == Status::ok && put.lease.value != 0) {
        status = check_lease(caller, put.lease, true);
    }
    if (!status) {
        return std::unexpected(status.error());
    }
    if (*status == Status::ok && put.ttl_ms != 0) {
        *status = TRY(may_grant_for(caller, std::array{&put}));
    }
    if (*status != Status::ok) {
        return refused(*status);
    }
    if (const auto violation = TRY(violation_by(writer_, put))) {
        return violates(*violation);
    }
    if (writer_.ledger().is_active() || writer_.limits_journals()) {
        const Growth growth = TRY(growth_of(put));
        if (auto refusal = refusal_for_space({&growth, 1})) {
            return std::move(*refusal);
        }
    }
    return write(caller, put);
}

Result<Applied> OperationApplier::write(const Caller& caller, const Put& put) {
    LeaseId lease = put.lease;
    Bytes kept;
    if (put.keep_value || put.keep_lease) {
        const auto before = TRY(writer_.reader().find(put.key));
        if (!before) {
            return refused(Status::not_found);
        }
        lease = put.keep_lease ? before->lease : lease;
        kept = put.keep_value ? Bytes(before->value.begin(), before->value.end()) : Bytes();
    }
    if (put.ttl_ms != 0) {
        lease = TRY(writer_.grant(caller.client, put.ttl_ms));
    }
    TRY(writer_.put_key(put.key, put.keep_value ? kept : put.value, lease));
    if (put.ttl_ms != 0 || put.lease.value != 0) {
        writer_.set_implicit(lease, put.ttl_ms != 0);
    }
    return Applied{Status::ok, put.ttl_ms != 0 ? encode_count(lease.value) : Bytes{}, false};
}

Result<std::optional<OperationApplier::Erased>> OperationApplier::keys_of(const Delete& erase) {
    Erased erased;
    if (!erase.end) {
        const auto found = TRY(writer_.reader().find(erase.key));
        erased.keys.push_back(erase.key);
        erased.bytes = found ? replaced_size(erase.key, found->value) : 0;
        erased.journal_units = writer_.journal().work_units(erase.key);
        return std::optional(std::move(erased));
    }
    bool too_many = false;
    const auto visit = [&](ByteView key, const KeyView& view) {
        erased.bytes += replaced_size(key, view.value);
        too_many = erased.keys.size() == limits::delete_keys_max || !writer_.may_replace(erased.bytes);
        if (!too_many) {
            erased.keys.emplace_back(key.begin(), key.end());
            erased.journal_units += writer_.journal().work_units(key);
        }
        return !too_many;
    };
    TRY(writer_.reader().walk(erase.key, *erase.end, false, visit));
    return too_many ? std::nullopt : std::optional(std::move(erased));
}

Result<std::uint64_t> OperationApplier::delete_keys(const std::vector<Bytes>& keys) {
    std::uint64_t deleted = 0;
    for (const Bytes& key : keys) {
        const auto done = TRY(writer_.delete_key(key));
        deleted += done ? 1 : 0;
    }
    return deleted;
}

Result<Applied> OperationApplier::erase(const Delete& erase) {
    const auto status = TRY(check_fence(writer_, erase.fence));
    if (status != Status::ok) {
        return refused(status);
    }
    if (!erase.end) {
        if (const auto violation = TRY(violation_by(writer_, erase.key, Intent::erase))) {
            return violates(*violation);
        }
        const bool deleted = TRY(writer_.delete_key(erase.key));
        return refused(deleted ? Status::ok : Status::not_found);
    }
    if (writer_.reader().is_past_scan_max()) {
        return refused(Status::too_large);
    }
    WorkMeter& meter = writer_.meter();
    std::optional<Erased> erased;
    std::optional<RuleViolation> violation;
    const auto find_keys = [&]() -> Result<void> {
        erased = TRY(keys_of(erase));
        violation = TRY(violation_by_deleting(writer_, erased ? erased->keys : std::span<const Bytes>()));
        return {};
    };
    const bool whole = TRY(meter.try_read(find_keys));
    if (!whole || !erased) {
        return whole ? refused(Status::too_large) : out_of_work();
    }
    if (violation) {
        return violates(*violation);
    }
    std::uint64_t units = erased->bytes / price::bytes_per_unit + erased->journal_units;
    for (const Bytes& key : erased->keys) {
        units += price::key_change + 2 * long_key_units(key);  // The key is looked up and written.
    }
    if (!meter.can_afford(units)) {
        return out_of_work();
    }
    if (!fits_block(erased->bytes)) {
        return refused(Status::no_session);
    }
    meter.add(units);
    const auto deleted = TRY(meter.run_prepaid([&] { return delete_keys(erased->keys); }));
    return Applied{Status::ok, encode_count(deleted), false};
}

Result<Applied> OperationApplier::compare_and_set(const CompareAndSet& cas) {
    const auto status = TRY(check_fence(writer_, cas.fence));
    if (status != Status::ok) {
        return refused(status);
    }
    const auto previous = TRY(writer_.reader().find(cas.key));
    const bool matches = cas.expect ? previous && equal_bytes(previous->value, *cas.expect) : !previous;
    if (!matches) {
        return refused(Status::mismatch);
    }
    if (const auto violation = TRY(cas.value ? violation_by(writer_, cas.key, Intent::put, cas.value->size())
                                             : violation_by(writer_, cas.key, Intent::erase))) {
        return violates(*violation);
    }
    if (cas.value) {
        const Growth growth = writer_.growth_of(cas.key, cas.value->size());
        if (auto refusal = refusal_for_space({&growth, 1})) {
            return std::move(*refusal);
        }
        return writer_.put_key(cas.key, *cas.value, LeaseId()).transform([] { return Applied{}; });
    }
    // If the key is absent as expected and should stay absent, nothing changes.
    return previous ? writer_.delete_key(cas.key).transform([](bool) { return Applied{}; })
                    : Result<Applied>(Applied{});
}

// ---- Queries

Result<Applied> OperationApplier::query(Caller& caller, const Query& query) {
    // A query whose result does not fit sets the remaining bytes to 0, so later queries are rejected without being
    // read.
    std::size_t& left = caller.result_bytes_left;
    const Applied over_limit{Status::too_large, {}, true};
    if (left == 0 || result_bytes_left_ == 0 || writer_.reader().is_past_scan_max()) {
        return over_limit;
    }
    writer_.flush_history();
    WorkMeter& meter = writer_.meter();
    const QuerySource source{writer_.reader(), writer_.view(), writer_.live(), writer_.feature_version(),
                             writer_.clients().find(caller.client)};
    QueryAnswer answer;
    const auto read = [&] {
        return answer_query(source, query, limits::range_bytes_max).transform([&](QueryAnswer&& found) {
            answer = std::move(found);
        });
    };
    const bool whole = TRY(meter.try_read(read));
    if (meter.was_interrupted() && !meter.has_full_allowance()) {
        return over_limit;
    }
    if (!whole) {
        answer = over_work_limit(meter);
    }
    const std::size_t size = answer.result.size();
    meter.add(size / price::result_bytes_per_unit);
    if (size > std::min(left, result_bytes_left_)) {
        (size > left ? left : result_bytes_left_) = 0;
        return over_limit;
    }
    left -= size;
    result_bytes_left_ -= size;
    return Applied{answer.status, std::move(answer.result), true};
}

// ---- Leases and locks

// Any client can choose the ID of a lease that has just expired. If that lease was an operator's, the operator must not
// renew the new lease in its place, or attach keys that the new owner could then delete.
bool OperationApplier::may_use(const Caller& caller, const LeaseRecord& lease, bool revokes) const {
    const ClientRecord* client = writer_.clients().find(caller.client);
    const bool is_ending = lease.ttl_ms == 0;
    const bool operator_may = client != nullptr && is_operator(*client) && (revokes || !lease.has_chosen_id);
    return !is_ending && (lease.owner == caller.client || operator_may);
}

Result<Status> OperationApplier::check_lease(const Caller& caller, LeaseId id, bool for_item, std::size_t more_items) {
    const auto lease = TRY(writer_.lease(id));
    if (!lease || !may_use(caller, *lease)) {
        return Status::no_lease;
    }
    return for_item && lease->items + more_items > limits::lease_keys_max ? Status::exhausted : Status::ok;
}

Result<Applied> OperationApplier::grant(const Caller& caller, const LeaseGrant& grant) {
    if (const Status status = may_grant(caller); status != Status::ok) {
        return refused(status);
    }
    if (writer_.leases().contains(grant.id)) {
        return refused(Status::exists);
    }
    return writer_.grant(caller.client, grant.ttl_ms, grant.id).transform([](LeaseId id) {
        return Applied{Status::ok, encode_count(id.value), false};
    });
}

Result<Applied> OperationApplier::revoke(const Caller& caller, const LeaseRevoke& revoke) {
    const auto lease = TRY(writer_.lease(revoke.lease));
    if (!lease || !may_use(caller, *lease, true)) {
        return refused(Status::no_lease);
    }
    WorkMeter& meter = writer_.meter();
    const std::uint64_t units = lease->items * price::key_change;
    if (!meter.can_afford(units)) {
        return out_of_work();
    }
    // The rules bind an operator too. The owner is exempt, because it could also let the lease expire.
    if (lease->owner != caller.client && writer_.has_seals()) {
        std::optional<RuleViolation> violation;
        const auto check_keys = [&]() -> Result<void> {
            const std::vector<Bytes> keys = TRY(writer_.items_of(revoke.lease, LeaseItem::key));
            violation = TRY(violation_by_deleting(writer_, keys));
            return {};
        };
        const bool checked = TRY(meter.try_read(check_keys));
        if (!checked) {
            return out_of_work();
        }
        if (violation) {
            return violates(*violation);
        }
    }
    // With a work budget, a lease that fits into one block loses its keys now, whatever others replaced before.
    bool all_keys = false;
    if (writer_.feature_version() >= consensus::feature_version_block_budget) {
        std::size_t bytes = 0;
        const bool measured = TRY(meter.try_read([&] { return measure_values(revoke.lease, bytes); }));
        if (!measured || !meter.can_afford(units + bytes / price::bytes_per_unit)) {
            return out_of_work();
        }
        // A larger lease deletes nothing in a full block, so it does not count as that block's one large write.
        all_keys = bytes <= limits::replaced_block_bytes;
        if (all_keys && !fits_block(bytes)) {
            return refused(Status::no_session);
        }
    }
    return end_lease(revoke.lease, LockEnd::released, all_keys).transform([](std::uint64_t keys) {
        return Applied{Status::ok, encode_count(keys), false};
    });
}

Result<void> OperationApplier::measure_values(LeaseId id, std::size_t& bytes) {
    const auto keys = TRY(writer_.items_of(id, LeaseItem::key));
    for (auto key = keys.begin(); key != keys.end() && bytes <= limits::replaced_block_bytes; ++key) {
        const auto found = TRY(writer_.reader().find(*key));
        bytes += found ? replaced_size(*key, found->value) : 0;
    }
    return {};
}

Result<std::uint64_t> OperationApplier::end_lease(LeaseId id, LockEnd end, bool all_keys) {
    const auto keys = writer_.items_of(id, LeaseItem::key);
    const auto locks = writer_.items_of(id, LeaseItem::lock);
    if (!keys || !locks) {
        return std::unexpected(keys ? locks.error() : keys.error());
    }
    const bool is_abandoned = writer_.leases().owned_by(consensus::ClientId()).contains(id);
    for (const Bytes& key : *keys) {
        if (!all_keys && writer_.is_full()) {
            return put_off(id).transform([&] { return keys->size(); });
        }
        TRY(end_leased_key(key, is_abandoned));
    }
    for (const Bytes& name : *locks) {
        if (writer_.meter().is_spent() && &name != &locks->front()) {
            return put_off(id).transform([&] { return keys->size(); });
        }
        TRY(release_lock(writer_, name, id, end));
    }
    writer_.remove_lease(id);
    return keys->size();
}

// Marks a lease as being removed by setting its TTL to 0. It is due immediately, so the next block follows without a
// delay and continues the removal.
Result<void> OperationApplier::put_off(LeaseId id) {
    auto lease = TRY(writer_.lease(id));
    lease->ttl_ms = 0;
    lease->expires_ms = 0;
    writer_.put_lease(id, *lease);
    return {};
}

// The leases of an organization end when it leaves, and not at some later time. Having no owner marks them.
Result<void> OperationApplier::abandon_leases_of(const consensus::ClientId& owner) {
    while (writer_.leases().count_of(owner) > 0) {
        const LeaseId id = *writer_.leases().owned_by(owner).begin();
        const auto lease = TRY(writer_.lease(id));
        writer_.remove_lease(id);
        writer_.put_lease(id, {consensus::ClientId(), 0, 0, lease->items});
    }
    return {};
}

Result<void> OperationApplier::end_leased_key(const Bytes& key, bool is_abandoned) {
    if (is_abandoned && writer_.has_seals() && governor_.policy() != nullptr) {
        const SealedVersion current = TRY(writer_.sealed_version(key));
        // A version from before feature version 7 records only its author's name.
        const auto remains = [&](const consensus::ClientId& id) {
            return !writer_.clients().find(id)->affiliation->organization.empty();
        };
        if (current.seal.organization.empty()
                ? std::ranges::any_of(writer_.clients().all_named(std::string(current.author)), remains)
                : governor_.policy()->named(current.seal.organization) != nullptr) {
            return writer_.keep_without_lease(key);
        }
    }
    return writer_.delete_key(key).transform([](bool) {});
}

Result<Applied> OperationApplier::keep_alive(const Caller& caller, const LeaseKeepAlive& keep) {
    auto lease = TRY(writer_.lease(keep.lease));
    if (!lease || !may_use(caller, *lease)) {
        return refused(Status::no_lease);
    }
    lease->expires_ms = writer_.expiry_after(lease->ttl_ms);
    writer_.put_lease(keep.lease, *lease);
    writer_.set_implicit(keep.lease, false);
    return Applied{Status::ok, encode_count(lease->ttl_ms), false};
}

Result<Applied> OperationApplier::acquire(const Caller& caller, const LockAcquire& acquire) {
    const auto status = TRY(check_lease(caller, acquire.lease, true));
    if (status != Status::ok) {
        return refused(status);
    }
    if (!acquire.value.empty()) {
        writer_.note_writer(acquire.name);
    }
    return acquire_lock(writer_, acquire, caller.client).transform([](const LockAnswer& answer) {
        if (answer.exceeded_quota) {
            return over_quota(*answer.exceeded_quota);
        }
        return answer.status == Status::ok ? Applied{Status::ok, encode_lock_place(answer.place), false}
                                           : refused(answer.status);
    });
}

// A governed cluster has no operator that could revoke the lease of a removed client, which may last for a year.
Result<Applied> OperationApplier::release(const Caller& caller, const LockRelease& release) {
    const auto status = TRY(check_lease(caller, release.lease, false));
    if (status != Status::ok) {
        const bool may_evict =
            TRY(governor_.policy() != nullptr ? is_abandoned(writer_, release) : Result<bool>(false));
        if (!may_evict) {
            return refused(status);
        }
    }
    return release_lock(writer_, release.name, release.lease, LockEnd::released).transform([](Status done) {
        return refused(done);
    });
}

// ---- Proposals

Result<Applied> OperationApplier::take_step(const ProposalStep& step) {
    WorkMeter& meter = writer_.meter();
    ProposalExecutor executor(writer_, governor_, step);
    const bool planned = TRY(meter.try_read([&] { return executor.plan(); }));
    if (!planned) {
        return out_of_work();
    }
    if (executor.status() != Status::ok) {
        return Applied{executor.status(), executor.result(), false};
    }
    const std::uint64_t units = executor.work_units();
    if (!meter.can_afford(units)) {
        return out_of_work();
    }
    if (!fits_block(executor.replaced_bytes())) {
        return refused(Status::no_session);
    }
    meter.add(units);
    const std::optional<Compact> compaction = TRY(meter.run_prepaid([&] { return executor.apply(); }));
    if (compaction) {
        TRY(compact(*compaction));
    }
    return Applied{Status::ok, executor.result(), false};
}

// ---- Compaction and snapshots

Result<Applied> OperationApplier::compact(const Compact& compact) {
    const StateMeta& meta = writer_.meta();
    if (compact.revision > meta.revision) {
        return refused(Status::future_revision);
    }
    if (compact.erase) {
        if (!writer_.view().layout().can_erase()) {
            return refused(Status::invalid);
        }
        writer_.force_erasure();
    }
    if (compact.revision <= (compact.keep_changes ? meta.compacted : meta.discarded())) {
        return compact.erase ? Applied{} : Applied{Status::compacted, encode_count(meta.compacted.value), false};
    }
    const Revision oldest = meta.knows(compact.revision) ? compact.revision : meta.oldest(compact.revision);
    // A restore skips revisions, and no change was made at those.
    const bool keeps_changes = compact.keep_changes && meta.knows(oldest.minus(1));
    writer_.flush_history();
    const auto time = TRY(writer_.reader().time_of(oldest));
    writer_.forget_before(oldest, time, keeps_changes);
    return Applied{};
}

// Several snapshot requests in one block share one snapshot.
Applied OperationApplier::take_snapshot(const SnapshotTake& take) {
    const StateMeta& meta = writer_.meta();
    if (take.for_proof && !writer_.view().layout().can_erase()) {  // Only state format 3 keeps several snapshots.
        return refused(Status::invalid);
    }
    const std::uint64_t pause_ms = take.for_proof ? limits::proof_snapshot_pause_ms : limits::snapshot_pause_ms;
    const bool too_early = meta.snapshot != meta.hlc && meta.snapshot != consensus::Hlc() &&
                           meta.hlc.wall_ms() < meta.snapshot.wall_ms() + pause_ms;
    if (too_early) {
        return refused(Status::exhausted);
    }
    writer_.mark_snapshot();
    if (auto* tree = dynamic_cast<TreeRecords*>(&writer_.view().stored()); tree != nullptr && !take.for_proof) {
        tree->note_backup(meta.hlc);
    }
    return {};
}

Result<void> OperationApplier::end_block() {
    governor_.end_block();
    if (const std::optional<Compact>& approved = governor_.approved_compaction()) {
        TRY(compact(*approved));
    }
    for (const consensus::ClientId& owner : governor_.departed()) {
        TRY(abandon_leases_of(owner));
    }
    for (const consensus::ClientId& owner : governor_.departed_proposers()) {
        for (const LeaseId id : std::set(writer_.leases().owned_by(owner))) {
            TRY(put_off(id));
        }
    }
    std::uint64_t deleted = 0;
    const LeaseDirectory& leases = writer_.leases();
    writer_.reset_replaced_bytes();  // Leases must expire no matter how much the block's operations replaced.
    const auto is_due = [&](std::uint64_t expires_ms) {
        return expires_ms == 0 || expires_ms + lease_margin_ms_ <= writer_.meta().lease_clock_ms;
    };
    for (auto next = leases.next(); next && is_due(next->first); next = leases.next()) {
        if (deleted >= limits::delete_keys_max || writer_.is_full() || writer_.meter().is_spent()) {
            break;  // the rest in the next block
        }
        writer_.begin_operation();
        const auto keys = TRY(end_lease(next->second, LockEnd::expired));
        deleted += keys + 1;
    }
    TRY(writer_.reclaims_locks() ? writer_.free_locks().reclaim(writer_) : Result<void>());
    return writer_.trim_history(governor_.history_revisions(history_revisions_));
}

Status OperationApplier::may_grant(const Caller& caller, std::size_t leases) const {
    const auto left = writer_.left_for(caller.client);
    const bool fits = writer_.leases().count_of(caller.client) + leases <= limits::leases_per_client_max &&
                      (!left || leases <= left->leases);
    return fits || fits_without_spares(caller, leases) ? Status::ok : Status::exhausted;
}

Result<Status> OperationApplier::may_grant_for(const Caller& caller, std::span<const Put* const> puts) {
    const Status status = may_grant(caller, puts.size());
    if (status == Status::ok || writer_.feature_version() < consensus::feature_version_spare_leases) {
        return status;
    }
    std::set<LeaseId> emptied;  // An implicit lease has at most one key.
    for (const Put* put : puts) {
        const auto before = TRY(writer_.reader().find(put->key));
        if (before && writer_.leases().is_implicit(before->lease) &&
            writer_.leases().owner_of(before->lease) == caller.client) {
            emptied.insert(before->lease);
        }
    }
    return fits_without_spares(caller, puts.size() - emptied.size()) ? Status::ok : Status::exhausted;
}

bool OperationApplier::fits_without_spares(const Caller& caller, std::size_t leases) const {
    const LeaseDirectory& directory = writer_.leases();
    const std::size_t used = directory.count_of(caller.client) - directory.spares_of(caller.client).size();
    return writer_.feature_version() >= consensus::feature_version_spare_leases &&
           used + leases <= limits::leases_per_client_max &&
           (!writer_.left_for(caller.client) || writer_.holdings().may_add_leases(caller.client, leases));
}

// A client's oldest spare lease is the least likely to be used again. A transaction that grants leases and also uses
// spare ones again can leave too few, and its client then stays above the limit by at most the transaction's size.
void OperationApplier::delete_excess_leases(const consensus::ClientId& client) {
    const LeaseDirectory& directory = writer_.leases();
    for (std::size_t left = limits::txn_nodes_max; left > 0; --left) {
        const bool is_own =
            directory.count_of(client) > limits::leases_per_client_max && !directory.spares_of(client).empty();
        const auto owner = is_own ? client : writer_.holdings().with_excess_spare_lease(client);
        if (!owner) {
            return;
        }
        writer_.remove_lease(LeaseId(*directory.spares_of(*owner).begin()));
    }
}

}  // namespace loyal::kvstore
