#include "kvstore/state/locks.h"

#include <algorithm>

#include "base/limits.h"
#include "kvstore/state/state_writer.h"

namespace loyal::kvstore {

namespace {

auto waiter_of(std::vector<LockWaiter>& queue, LeaseId lease) {
    return std::ranges::find(queue, lease, &LockWaiter::lease);
}

// Returns the charge for the lock's record in a governed cluster.
Result<Charge> charge_for_lock(StateWriter& writer, ByteView name, const std::optional<LockReport>& lock) {
    if (!lock || !writer.ledger().is_active()) {
        return Charge();
    }
    std::string guest = TRY(writer.guest_of(StateTable::locks, name));
    return Charge{charged_bytes(name, encode_lock_report(*lock).size()), std::move(guest)};
}

void put_lock(StateWriter& writer, ByteView name, const Charge& before, const std::string& guest, Bytes encoded) {
    writer.recharge(StateTable::locks, name, before, {charged_bytes(name, encoded.size()), guest});
    writer.put(StateTable::locks, name, std::move(encoded));
}

}  // namespace

Result<std::optional<LockReport>> find_lock(StateView& view, ByteView name) {
    const auto content = TRY(view.find(StateTable::locks, name));
    if (!content) {
        return std::optional<LockReport>();
    }
    auto report = decode_lock_report(*content);
    if (!report) {
        return fail(Errc::corrupted, "table locks: " + report.error().message);
    }
    view.meter().add(report->queue.size() / price::entries_per_unit);
    return std::optional(std::move(*report));
}

Result<LockAnswer> acquire_lock(StateWriter& writer, const LockAcquire& acquire, const consensus::ClientId& client) {
    auto found = TRY(find_lock(writer.view(), acquire.name));
    LockReport lock = found.value_or(LockReport{writer.token_floor(), {}});
    auto waiter = waiter_of(lock.queue, acquire.lease);
    if (waiter == lock.queue.end()) {
        if (lock.queue.size() >= limits::lock_queue_max) {
            return LockAnswer{Status::exhausted, {}};
        }
        lock.queue.push_back({acquire.lease, client, acquire.value});
        waiter = std::prev(lock.queue.end());
        if (lock.queue.size() == 1) {
            ++lock.token;
        }
        Bytes encoded = encode_lock_report(lock);
        // The whole record is charged to the organization that joined its queue last.
        const Charge before = TRY(charge_for_lock(writer, acquire.name, found));
        const std::string guest = writer.guest_for(acquire.name);
        const std::uint64_t bytes = charged_bytes(acquire.name, encoded.size());
        const Growth growth{acquire.name, bytes - before.bytes, bytes - (guest == before.guest ? before.bytes : 0)};
        if (const auto quota = writer.exceeded_quota({&growth, 1})) {
            return LockAnswer{Status::exhausted, {}, quota};
        }
        TRY(writer.attach(acquire.lease, LeaseItem::lock, acquire.name));
        put_lock(writer, acquire.name, before, guest, std::move(encoded));
    }
    const auto ahead = static_cast<std::uint32_t>(waiter - lock.queue.begin());
    return LockAnswer{Status::ok, {ahead == 0 ? lock.token : 0, ahead}};
}

Result<Status> release_lock(StateWriter& writer, ByteView name, LeaseId lease, LockEnd end) {
    auto found = TRY(find_lock(writer.view(), name));
    LockReport lock = found.value_or(LockReport{});
    const auto waiter = waiter_of(lock.queue, lease);
    if (waiter == lock.queue.end()) {
        return Status::no_lock;
    }
    const bool held = waiter == lock.queue.begin();
    lock.queue.erase(waiter);
    if (held && !lock.queue.empty()) {
        ++lock.token;
    }
    const Charge before = TRY(charge_for_lock(writer, name, found));
    put_lock(writer, name, before, before.guest, encode_lock_report(lock));
    if (lock.queue.empty() && writer.reclaims_locks()) {
        TRY(writer.free_locks().add(writer, name, end));
    }
    return writer.detach(lease, LeaseItem::lock, name).transform([] { return Status::ok; });
}

Result<void> delete_free_lock(StateWriter& writer, ByteView name, std::uint64_t token) {
    const Charge before = TRY(charge_for_lock(writer, name, LockReport{token, {}}));
    writer.recharge(StateTable::locks, name, before, {});
    writer.erase(StateTable::locks, name);
    writer.raise_token_floor(token);
    return {};
}

Result<Status> check_fence(StateWriter& writer, const std::optional<Fence>& fence) {
    if (!fence) {
        return Status::ok;
    }
    const auto lock = TRY(find_lock(writer.view(), fence->lock));
    if (!lock && writer.reclaims_locks() && fence->token <= writer.token_floor()) {
        return Status::fenced;
    }
    if (!lock || fence->token > lock->token) {
        return Status::no_lock;
    }
    return fence->token == lock->token ? Status::ok : Status::fenced;
}

}  // namespace loyal::kvstore
