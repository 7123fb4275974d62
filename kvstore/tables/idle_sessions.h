// IdleSessions decides which sessions a block deletes although no client is at its limit (protocol rule C4).
//
// Such a session must have been idle for limits::session_horizon_ms by the lease clock as well as by the timestamps.
// Otherwise a step of the clocks or an outage would delete the outcomes that clients are still waiting for. A session
// records only a timestamp, so the state keeps a reading of both clocks for each recent minute (upkeep_records.h).
#pragma once

#include <optional>
#include <vector>

#include "kvstore/tables/kv_tables.h"

namespace loyal::kvstore {

class IdleSessions {
 public:
    [[nodiscard]] static Result<IdleSessions> decode(ByteView content);

    // Takes a reading at the end of a block if one is due, and then returns the encoded object. `last_executed` is the
    // newest timestamp of any session. A cluster without requests takes no readings.
    [[nodiscard]] std::optional<Bytes> take_reading(const StateMeta& now, consensus::Hlc last_executed);
    // Returns the newest timestamp that is known to be older than the horizon by the lease clock, or nullopt.
    [[nodiscard]] std::optional<consensus::Hlc> cutoff(const StateMeta& now) const;

 private:
    struct Reading {
        consensus::Hlc timestamp;
        std::uint64_t lease_clock_ms = 0;
    };
    std::vector<Reading> readings_;  // Oldest first.
};

}  // namespace loyal::kvstore
