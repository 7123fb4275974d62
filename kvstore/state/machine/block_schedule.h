// Computes when the cluster needs its next block even if no client writes, for example to expire a lease.
#pragma once

#include <optional>

#include "kvstore/checkpoint/extra_checkpoints.h"
#include "kvstore/state/executed_block.h"
#include "kvstore/state/governor.h"
#include "kvstore/state/live_state.h"

namespace loyal::kvstore {

// A short-lived view of the state after a block. It has no state of its own.
struct BlockSchedule {
    const LiveState& live;
    const Charter& charter;
    const consensus::CheckpointGrid& checkpoints;
    const LogLimits& log_limits;
    const ExecutionRules& rules;
    std::uint8_t feature_version;  // That of the last block. The next block has this version or a newer one.

    // Returns ExecutedBlock::due. `drops_history` is true if compacted history has yet to be deleted.
    [[nodiscard]] std::optional<consensus::Hlc> due(bool drops_history) const;
    // Returns ExecutedBlock::wait_ms.
    [[nodiscard]] std::optional<std::uint64_t> wait_ms() const;
    // Returns true if a block with the timestamp `next` may expire leases or delete compacted history.
    [[nodiscard]] bool has_work_at(consensus::Hlc next) const;
    // Returns the earlier of `time` and the time at which the leases or the retention need a block (protocol rule H7).
    [[nodiscard]] std::optional<consensus::Hlc> with_ticks(std::optional<consensus::Hlc> time) const;
};

}  // namespace loyal::kvstore
