#include "kvstore/state/machine/block_schedule.h"

#include <algorithm>

#include "consensus/elapsed_time.h"
#include "kvstore/operation/former_approvers.h"
#include "kvstore/operation/governed_clients.h"
#include "kvstore/state/erasure.h"

namespace loyal::kvstore {

namespace {

// Returns true if the first block of the next epoch changes clients. New approvers cannot trigger that block with a
// write of their own (rule G3), and a policy, its actions and removals must take effect in an idle cluster too (G21,
// G27).
bool epoch_needs_block(const LiveState& live, const Charter& charter, std::uint8_t feature_version) {
    const auto& decision = live.governance->decision;
    if (!decision || live.meta.height < live.governance->last) {
        return false;
    }
    const auto& approvers = decision->roster.approvers;
    const consensus::Configuration* now = live.governance->roster ? &*live.governance->roster : charter.founders.get();
    return decision->roster.policy ||
           (now != nullptr && !dismissed_clients(live.clients, *now, decision->roster, feature_version).empty()) ||
           std::ranges::any_of(approvers, [&live](const consensus::Approver& each) {
               const ClientRecord* client = live.clients.find(consensus::client_id_of(each.key));
               return client == nullptr || !is_operator(*client);
           });
}

}  // namespace

// Each block deletes only part of the compacted history, and on a full disk no client write triggers the next block.
std::optional<consensus::Hlc> BlockSchedule::due(bool drops_history) const {
    if ((drops_history && feature_version >= consensus::feature_version_lean_results) ||
        epoch_needs_block(live, charter, feature_version) || live.ledger.is_counting()) {
        return live.meta.hlc;
    }
    auto other = erasure_needs_block(live.meta, checkpoints);
    if (const auto truncation = log_needs_block(live.meta, log_limits)) {
        other = std::min(*truncation, other.value_or(*truncation));
    }
    if (const auto lock = live.free_locks.due(live.ledger.retention_ms());
        lock && feature_version >= consensus::feature_version_reclaimed_locks) {
        other = std::min(*lock, other.value_or(*lock));
    }
    return with_ticks(other);
}

// The replicas forget the time since the last block if they all restart, so a block is deferred by only a part of the
// remaining time.
std::optional<consensus::Hlc> BlockSchedule::with_ticks(std::optional<consensus::Hlc> time) const {
    constexpr std::uint64_t parts = 8;
    const consensus::Hlc now = live.meta.hlc;
    const bool may_defer = feature_version >= consensus::feature_version_lease_time;
    bool is_deferred = false;
    if (const auto tick = live.ledger.next_tick(now, may_defer);
        tick && feature_version >= consensus::feature_version_clock_steps) {
        is_deferred = consensus::gap_mark_of(now, *tick, feature_version) == consensus::GapMark::witnessed;
        time = std::min(*tick, time.value_or(*tick));
    }
    if (const auto next = live.leases.next()) {
        const std::uint64_t ends_ms = next->first + rules.lease_margin_ms(feature_version);
        const std::uint64_t left = ends_ms - std::min(ends_ms, live.meta.lease_clock_ms);
        is_deferred = may_defer && left > parts * counted_gap_ms_max;
        const std::uint64_t delay_ms =
            is_deferred ? std::min(left / parts, limits::deferred_tick_ms_max) : std::min(left, limits::lease_tick_ms);
        const consensus::Hlc tick(now.wall_ms() + delay_ms, 0);
        time = std::min(tick, time.value_or(tick));
    }
    if (is_deferred && time && consensus::gap_ms_between(now, *time) > 0) {
        return consensus::marked(time->wall_ms(), consensus::GapMark::witnessed);
    }
    return time;
}

// The leases, the retention and the log wait for durations. The other reasons for a block wait for timestamps.
std::optional<std::uint64_t> BlockSchedule::wait_ms() const {
    const auto time = feature_version >= consensus::feature_version_elapsed_time
                          ? with_ticks(log_needs_block(live.meta, log_limits))
                          : std::nullopt;
    if (!time) {
        return std::nullopt;
    }
    return std::min(consensus::gap_ms_between(live.meta.hlc, *time), limits::deferred_tick_ms_max);
}

bool BlockSchedule::has_work_at(consensus::Hlc next) const {
    const auto lease_ends = due(false);
    const StateMeta& meta = live.meta;
    const auto wait = wait_ms();
    return (lease_ends && next >= *lease_ends) || (wait && consensus::stated_elapsed_ms(meta.hlc, next) >= *wait) ||
           meta.history_first.revision < meta.discarded();
}

}  // namespace loyal::kvstore
