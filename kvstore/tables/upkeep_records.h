// The keys of the records by which blocks find unused locks, leases and sessions, continue the journals and end
// proposals (docs/internals/storage.md). Like the guest marks, they are in the table `lease_items` under the lease ID
// 0. The tools of earlier releases back up and restore such records unchanged, whereas they reject a new table or a new
// record in `meta`.
#pragma once

#include "kvstore/tables/leases.h"

namespace loyal::kvstore {

// The numbers continue those of LeaseItem.
enum class Upkeep : std::uint8_t {
    lock_setting = 3,
    lock_mark = 4,
    released_lock = 5,
    expired_lock = 6,
    session_times = 7,
    journal_head = 8,
    journal_erased = 9,
    implicit_lease = 10,
    timestamp_lead = 11,
    proposed_key_write = 12,
    rule_change = 13,
    journal_share = 14,
    journal_use = 15,
    encrypted_prefix = 16,
};

[[nodiscard]] inline Bytes upkeep_key(Upkeep kind, ByteView rest = {}) {
    return lease_item_key(reserved_lease_id, static_cast<LeaseItem>(kind), rest);
}

}  // namespace loyal::kvstore
