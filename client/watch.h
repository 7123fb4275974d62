// The options and notifications of a watch (docs/develop/watch.md). A watch delivers every change after its starting
// point exactly once, in revision order, and only after f+1 replicas have reported the same change.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "kvstore/operation/history.h"

namespace loyal::client {

using consensus::WatchId;

struct WatchOptions {
    Bytes begin;  // The first key of the range, or the only key if `end` is absent.
    // The exclusive end of the range. If it is present but has zero length, the range has no upper bound.
    std::optional<Bytes> end;
    // The first revision to deliver. If absent, the watch starts now, that is, after every write that completed before
    // the watch was requested.
    std::optional<kvstore::Revision> from;
    bool want_previous = false;     // If true, each change includes the key's previous version.
    std::uint64_t progress_ms = 0;  // Minimum interval between progress notifications. 0 disables them.
    bool want_authors = false;      // If true, each change includes its author's name and organization.
    bool whole_revisions = false;   // If true, all changes of one revision arrive in a single notification.
    // A prompt watch is meant to keep a cache up to date (docs/internals/protocol/watches.md). It needs `progress_ms`.
    // - It also reports progress as soon as f+1 replicas have sent it, without waiting for that interval.
    // - It reports `behind` once f+1 replicas have reconnected. The whole cluster may have been rolled back meanwhile,
    //   which no read reveals if new writes have already used the lost revisions.
    bool prompt = false;
    // If true, the values and previous values are empty, and the auditor role suffices.
    bool keys_only = false;
    bool no_placeholders = false;  // If true, this watch uses Undecryptable::fail, whatever the client's mode is.
};

// One notification of a watch.
struct WatchNews {
    enum class Kind : std::uint8_t {
        // The first notification, which confirms that the watch has started. The watch will deliver the changes after
        // the revision given in this notification.
        started,
        changes,   // The notification carries the next changes to the watched keys, in order.
        progress,  // All changes up to the notification's `revision` have been delivered.
        behind,    // The watch is catching up from history, because it was too slow or replicas restarted.
        ended,     // The watch has terminated, and this is its last notification. The field `ending` has the reason.
    };
    enum class Ending : std::uint8_t {
        // The history that the watch needs was compacted. The notification's `revision` is the oldest one from which a
        // new watch can start.
        compacted,
        denied,       // The client lacks permission to read the watched keys.
        too_many,     // The limit on watches was reached, in this client or at the replicas.
        unavailable,  // The watch could not start, because too few replicas responded.
        invalid,      // The watch options are invalid.
        closed,       // The client was closed.
    };
    Kind kind = Kind::changes;
    std::vector<kvstore::Change> changes;
    kvstore::Revision revision;
    Ending ending = Ending::closed;
    std::string why;  // The error message, if this notification reports that the watch has terminated.
    // True if the watch has terminated, as `invalid`, because a value in the change at `revision` cannot be decrypted.
    // By default, the watch of a range continues instead, and this is true if a value in `changes` is a placeholder.
    bool undecryptable = false;
    // True if the watch has terminated, as `compacted`, because the whole cluster was rolled back to an earlier state.
    // Changes that the watch has delivered may be lost.
    bool rolled_back = false;
    bool reconnected = false;  // True if a prompt watch reports `behind` because f+1 replicas have reconnected.
};
using OnWatch = std::function<void(const WatchNews&)>;

}  // namespace loyal::client
