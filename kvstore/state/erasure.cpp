#include "kvstore/state/erasure.h"

#include <algorithm>

#include "base/limits.h"
#include "kvstore/state/overlay.h"
#include "kvstore/state/state_view.h"
#include "kvstore/tree/tree_entries.h"

namespace loyal::kvstore {

namespace {

consensus::Hlc after_erasure_delay(consensus::Hlc time) {
    return {time.wall_ms() + erasure_delay_ms, 0};
}

// A checkpoint is stable once the header with its root is committed, and the following block carries that news to all
// replicas.
consensus::Height last_block_of_erasure(const ErasureSchedule& round, const consensus::CheckpointGrid& grid) {
    const consensus::Height regular = grid.after(round.height.plus(round_to_checkpoint));
    return grid.carrier_of(extra_checkpoint_of(round, grid).value_or(regular)).plus(2);
}

}  // namespace

bool is_erasure_due(const StateMeta& meta) {
    return meta.erasure.next_at != consensus::Hlc() && meta.hlc >= meta.erasure.next_at;
}

Result<void> split_history_at_compaction(StateView& view, Overlay& overlay, StateMeta& meta) {
    const auto record = TRY(history_record_at(view, {meta.discarded(), UINT32_MAX}));
    if (!record) {
        return {};
    }
    const auto entries = TRY(decode_history_entries(record->content));
    if (entries.back().id.revision <= meta.discarded()) {
        return {};
    }
    const auto timestamp = TRY(decode_history_time(record->content));
    HistoryGroup compacted, kept;
    for (const HistoryEntry& entry : entries) {
        (void)(entry.id.revision <= meta.discarded() ? compacted : kept).add(timestamp, entry, 0);
    }
    for (HistoryGroup* group : {&compacted, &kept}) {
        HistoryGroup::Record part = group->take();
        meta.history_bytes += part.content.size();
        overlay.put(StateTable::history, part.key, std::move(part.content));
    }
    meta.history_bytes -= record->content.size();
    return {};
}

Result<void> begin_erasure(StateView& view, StateMeta& meta, Revision revision) {
    const auto left = TRY(history_record_at(view, {revision, UINT32_MAX}));
    if (!left) {
        meta.erasure = {meta.height, revision, meta.erasure.is_forced ? meta.hlc : after_erasure_delay(meta.hlc), {}};
    }
    return {};
}

void schedule_erasure(StateMeta& meta) {
    ErasureSchedule& erasure = meta.erasure;
    if (erasure.next_at == consensus::Hlc() && meta.discarded() > erasure.revision) {
        erasure.next_at = after_erasure_delay(std::max(meta.hlc, erasure.fill_at));
    }
}

// The decision looks no further than the next regular checkpoint. A later membership change can move the ones after it,
// and a replica that replays this block may already know of that change.
void plan_extra_checkpoint(StateMeta& meta, const consensus::CheckpointGrid& grid) {
    ErasureSchedule& round = meta.erasure;
    if (round.fill_at == consensus::Hlc() || meta.hlc < round.fill_at) {
        return;
    }
    const consensus::Height last = grid.up_to(meta.height), next = grid.after(meta.height);
    const bool is_next_near = next <= meta.height.plus(round_to_checkpoint + consensus::extra_checkpoint_delay);
    const consensus::Height stable_soon = is_next_near ? last : grid.before(last);
    if (has_long_interval(grid, meta.height) && stable_soon <= round.height.plus(round_to_checkpoint)) {
        round.height = meta.height;
        round.fill_at = {};
    }
}

std::optional<consensus::Hlc> erasure_needs_block(const StateMeta& meta, const consensus::CheckpointGrid& grid) {
    const ErasureSchedule& erasure = meta.erasure;
    std::optional<consensus::Hlc> time;
    if (erasure.next_at != consensus::Hlc()) {
        time = erasure.next_at;
    }
    if (grid.any() && erasure.height.value != 0 && meta.height < last_block_of_erasure(erasure, grid)) {
        time = std::min(time.value_or(erasure.fill_at), erasure.fill_at);
    }
    return time;
}

}  // namespace loyal::kvstore
