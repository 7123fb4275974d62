// Interprets ExecutedBlock::due in both state formats.
#pragma once

#include "kvstore/state/erasure.h"
#include "tests/unit/kvstore/support.h"

namespace loyal::kvstore::test {

// Returns true if there is a deadline other than the erasure that format 3 schedules hours after a compaction.
inline bool is_due_before_erasure(const std::optional<consensus::Hlc>& due) {
    return due && (tests_format_2() || due->wall_ms() < start_ms + erasure_delay_ms);
}

}  // namespace loyal::kvstore::test
