// The watch messages between clients and replicas (docs/develop/watch.md). They are not signed. A client accepts an
// event once f+1 replicas have sent the same one (one replica in crash mode).
//
// Fault injection can drop, reorder and duplicate messages even on an intact connection, so all messages are numbered
// per connection. A client's requests carry an increasing `nonce`, and a replica's messages carry a `number` that
// starts at 1. Each batch of events also states which interval of the change history it covers.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "base/bytes.h"
#include "kvstore/operation/history.h"

namespace loyal::wire {

using consensus::WatchId;

// Returns the history position after all changes of `revision` and before those of the next revision.
[[nodiscard]] constexpr kvstore::ChangeId end_of(kvstore::Revision revision) {
    return {revision, std::numeric_limits<std::uint32_t>::max()};
}

// ---- Client to replica
// Starts a watch on a key or range. A later request with the same `id` replaces the earlier one. A request is ignored
// if its nonce is lower than one already seen.
struct Watch {
    WatchId id;
    std::uint64_t nonce = 0;
    // The position in the change history at which the watch starts. Only later changes are sent.
    kvstore::ChangeId after;
    Bytes begin;               // Start of the range, or the single key if `end` is absent.
    std::optional<Bytes> end;  // Exclusive end of the range. An empty value means that there is no upper bound.
    bool want_previous = false;
    // If true, each event includes the client that made the change, and its organization.
    bool want_authors = false;
    bool want_organizations = false;  // Required with `want_authors` (protocol rule C7).
    // If true, the events have no values, so the auditor role suffices.
    bool keys_only = false;

    [[nodiscard]] bool is_from_old_client() const { return want_authors && !want_organizations; }
};
struct Unwatch {
    WatchId id;
    // Nonce of this cancel request. The request has no effect on a watch that was started with a higher nonce, so that
    // a delayed cancel cannot stop a newer watch.
    std::uint64_t nonce = 0;
};

// ---- Replica to client
struct WatchEvents {
    WatchId id;
    std::uint64_t nonce = 0;
    std::uint64_t number = 0;
    kvstore::ChangeId after, upto;
    // True if the watch has caught up and receives each new change immediately. False while it is still replaying the
    // history, because it started in the past or the client reads too slowly. WatchProgress messages apply only to
    // watches that have caught up.
    bool live = false;
    // The change events in ascending order, from just after history position `after` up to and including position
    // `upto`.
    std::vector<kvstore::Change> changes;
};
// Notifies the client that the replica has sent every change up to history position `upto`. This applies to all watches
// on the connection that have caught up. `sent` is the number of the last watch message sent before this notification,
// which lets the client detect a lost message.
struct WatchProgress {
    kvstore::ChangeId upto;
    std::uint64_t sent = 0;
};
enum class WatchEndReason : std::uint8_t {
    // The requested history was compacted. Only the changes after revision WatchEnd::oldest are sure to be available.
    compacted = 1,
    denied = 2,
    too_many = 3,
    invalid = 4,
};
struct WatchEnd {
    WatchId id;
    std::uint64_t nonce = 0;
    std::uint64_t number = 0;
    WatchEndReason reason = WatchEndReason::compacted;
    kvstore::Revision oldest;
};

[[nodiscard]] const char* name_of(WatchEndReason reason);

}  // namespace loyal::wire
