// Implements FreeLocks (locks.h).
#include <algorithm>

#include "base/big_endian.h"
#include "crypto/canonical.h"
#include "kvstore/state/locks.h"
#include "kvstore/state/state_writer.h"
#include "kvstore/tables/upkeep_records.h"

namespace loyal::kvstore {
namespace {

// A lock with a short name costs 15 units, so a block can delete more of them than it can create.
constexpr std::uint64_t reclaimed_lock_units = 16 * limits::block_ops_max;
constexpr std::array lock_ends{LockEnd::released, LockEnd::expired};

// Rounding up to a second limits an idle cluster to one block per second for each queue.
std::uint64_t free_since_ms(const StateWriter& writer) {
    return (writer.meta().hlc.wall_ms() + 999) / 1'000 * 1'000;
}

Bytes lock_queue_prefix(LockEnd end) {
    return upkeep_key(end == LockEnd::released ? Upkeep::released_lock : Upkeep::expired_lock);
}

// A lock's mark holds the key of its queue entry without the name.
Bytes lock_entry_key(ByteView mark, ByteView name) {
    Bytes key(mark.begin(), mark.end());
    key.insert(key.end(), name.begin(), name.end());
    return key;
}

struct LockEntry {
    std::uint64_t since_ms = 0;
    ByteView name;
};
Result<LockEntry> parse_lock_entry(ByteView key, ByteView prefix) {
    if (key.size() <= prefix.size() + sizeof(std::uint64_t)) {
        return fail(Errc::corrupted, "the state's record of a free lock is malformed");
    }
    const ByteView rest = key.subspan(prefix.size());
    return LockEntry{read_big_endian<std::uint64_t>(rest), rest.subspan(sizeof(std::uint64_t))};
}

// Collects locks during a scan, which must not change the state.
class LocksToDelete {
 public:
    [[nodiscard]] Result<void> add_if_free(StateWriter& writer, ByteView name) {
        writer.meter().add(price::key_change);
        if (const auto lock = TRY(find_lock(writer.view(), name)); lock && lock->queue.empty()) {
            locks_.emplace_back(Bytes(name.begin(), name.end()), lock->token);
        }
        return {};
    }
    [[nodiscard]] Result<void> delete_all(StateWriter& writer) const {
        for (const auto& [name, token] : locks_) {
            TRY(delete_free_lock(writer, name, token));
        }
        return {};
    }

 private:
    std::vector<std::pair<Bytes, std::uint64_t>> locks_;
};

}  // namespace

// ---- The setting

Result<FreeLocks> FreeLocks::load(StoredRecords& stored) {
    FreeLocks locks;
    if (const auto setting = TRY(stored.find(StateTable::lease_items, upkeep_key(Upkeep::lock_setting)))) {
        crypto::CanonicalReader in(*setting);
        locks.idle_ms_ = in.number<std::uint64_t>();
        if (in.ok() && in.left() > 0) {
            locks.sweep_since_ms_ = in.number<std::uint64_t>();
            const ByteView from = in.sized(limits::tree_key_bytes_max);
            locks.sweep_from_.assign(from.begin(), from.end());
        }
        if (!in.finish()) {
            return fail(Errc::corrupted, "the state's record of the lock idle time is malformed");
        }
    }
    for (const LockEnd end : lock_ends) {
        const Bytes prefix = lock_queue_prefix(end);
        const auto first = TRY(stored.scan(StateTable::lease_items, prefix, false));
        if (text_of(first->key()).starts_with(text_of(prefix))) {
            const LockEntry entry = TRY(parse_lock_entry(first->key(), prefix));
            locks.oldest_ms_.at(static_cast<std::size_t>(end)) = entry.since_ms;
        }
    }
    return locks;
}

void FreeLocks::write_setting(StateWriter& writer) const {
    crypto::CanonicalWriter out;
    out.number(idle_ms_);
    if (sweep_since_ms_) {
        out.number(*sweep_since_ms_).sized(sweep_from_);
    }
    writer.put(StateTable::lease_items, upkeep_key(Upkeep::lock_setting), out.take());
}

Result<void> FreeLocks::set_default(StateWriter& writer) {
    if (writer.meta().restored.first == Revision(0)) {
        idle_ms_ = lock_idle_ms_default;
        write_setting(writer);
    }
    return {};
}

void FreeLocks::set_idle_time(StateWriter& writer, std::uint64_t idle_ms) {
    if (idle_ms_ == 0) {
        sweep_since_ms_ = free_since_ms(writer);
        sweep_from_.clear();
    }
    idle_ms_ = idle_ms;
    write_setting(writer);
}

// ---- Deadlines

std::uint64_t FreeLocks::deadline_ms(LockEnd end, std::optional<std::uint64_t> since_ms,
                                     std::uint64_t retention_ms) const {
    if (!since_ms || (end == LockEnd::expired && idle_ms_ == 0)) {
        return UINT64_MAX;
    }
    const auto capped = [](std::uint64_t ms) {
        return ms != 0 && ms < released_lock_ms_max ? ms : released_lock_ms_max;
    };
    return *since_ms + (end == LockEnd::expired ? idle_ms_ : std::min(capped(idle_ms_), capped(retention_ms)));
}

bool FreeLocks::is_due(StateWriter& writer, LockEnd end, std::optional<std::uint64_t> since_ms) const {
    return deadline_ms(end, since_ms, writer.ledger().retention_ms()) <= writer.meta().hlc.wall_ms();
}

std::optional<consensus::Hlc> FreeLocks::due(std::uint64_t retention_ms) const {
    std::uint64_t first_ms = deadline_ms(LockEnd::expired, sweep_since_ms_, retention_ms);
    for (const LockEnd end : lock_ends) {
        first_ms = std::min(first_ms, deadline_ms(end, oldest_ms_.at(static_cast<std::size_t>(end)), retention_ms));
    }
    return first_ms == UINT64_MAX ? std::nullopt : std::optional(consensus::Hlc(first_ms, 0));
}

// ---- Queuing and deleting

Result<void> FreeLocks::add(StateWriter& writer, ByteView name, LockEnd end) {
    are_queues_changed_ = true;
    const Bytes mark_key = upkeep_key(Upkeep::lock_mark, name);
    if (const auto earlier = TRY(writer.view().find(StateTable::lease_items, mark_key))) {
        writer.erase(StateTable::lease_items, lock_entry_key(*earlier, name));
        writer.erase(StateTable::lease_items, mark_key);
    }
    if (end == LockEnd::released || idle_ms_ != 0) {
        Bytes mark = lock_queue_prefix(end);
        append_big_endian(mark, free_since_ms(writer));
        writer.put(StateTable::lease_items, lock_entry_key(mark, name), {});
        writer.put(StateTable::lease_items, mark_key, std::move(mark));
    }
    return {};
}

Result<void> FreeLocks::reclaim(StateWriter& writer) {
    writer.meter().start({reclaimed_lock_units, true});
    for (const LockEnd end : lock_ends) {
        if (are_queues_changed_ || is_due(writer, end, oldest_ms_.at(static_cast<std::size_t>(end)))) {
            TRY(reclaim_queue(writer, end));
        }
    }
    are_queues_changed_ = false;
    return is_due(writer, LockEnd::expired, sweep_since_ms_) ? sweep(writer) : Result<void>();
}

// Acquiring a lock leaves its entry in the queue, so the lock may have a holder again.
Result<void> FreeLocks::reclaim_queue(StateWriter& writer, LockEnd end) {
    const Bytes prefix = lock_queue_prefix(end);
    std::optional<std::uint64_t> oldest_ms;
    std::vector<Bytes> passed;
    LocksToDelete locks;
    const auto visit = [&](ByteView key, ByteView) -> Result<bool> {
        const LockEntry entry = TRY(parse_lock_entry(key, prefix));
        if (!is_due(writer, end, entry.since_ms) || writer.meter().is_spent()) {
            oldest_ms = entry.since_ms;
            return false;
        }
        passed.emplace_back(key.begin(), key.end());
        passed.push_back(upkeep_key(Upkeep::lock_mark, entry.name));
        TRY(locks.add_if_free(writer, entry.name));
        return true;
    };
    TRY(writer.view().walk(StateTable::lease_items, prefix, end_of_prefix(prefix), false, visit));
    oldest_ms_.at(static_cast<std::size_t>(end)) = oldest_ms;
    for (const Bytes& key : passed) {
        writer.erase(StateTable::lease_items, key);
    }
    return locks.delete_all(writer);
}

Result<void> FreeLocks::sweep(StateWriter& writer) {
    Bytes resume;
    LocksToDelete locks;
    const auto visit = [&](ByteView name, ByteView) -> Result<bool> {
        if (writer.meter().is_spent()) {
            resume.assign(name.begin(), name.end());
            return false;
        }
        const auto mark = TRY(writer.view().find(StateTable::lease_items, upkeep_key(Upkeep::lock_mark, name)));
        TRY(mark ? Result<void>() : locks.add_if_free(writer, name));
        return true;
    };
    TRY(writer.view().walk(StateTable::locks, sweep_from_, {}, false, visit));
    sweep_from_ = std::move(resume);
    if (sweep_from_.empty()) {
        sweep_since_ms_.reset();
    }
    write_setting(writer);
    return locks.delete_all(writer);
}

}  // namespace loyal::kvstore
