// WatchScheduler keeps the work for each party's watches within that party's share (docs/internals/shares.md). The
// default implementation limits no party.
#pragma once

#include <cstdint>
#include <functional>

#include "consensus/principal.h"

namespace loyal::replica {

class WatchScheduler {
 public:
    virtual ~WatchScheduler() = default;
    // Returns false while the connection's party is above its share of CPU time or of unread responses.
    [[nodiscard]] virtual bool may_send_events(std::uint64_t /*link*/) { return true; }
    // Returns false while it is above its share of unread responses.
    [[nodiscard]] virtual bool has_space_for_events(std::uint64_t /*link*/) { return true; }
    virtual void charge(const consensus::Principal& /*principal*/, std::uint64_t /*ns*/) {}
    // Returns true while the principal's party is above its share of CPU time.
    [[nodiscard]] virtual bool is_in_debt(const consensus::Principal& /*principal*/) { return false; }
    // Runs `job` later, in a turn of the principal on the event loop. Returns false if there are no such turns.
    [[nodiscard]] virtual bool post(const consensus::Principal& /*principal*/, const std::function<void()>& /*job*/) {
        return false;
    }
};

}  // namespace loyal::replica
