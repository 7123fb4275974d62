// How a session handles long keys (kvstore/operation/long_keys.h) on a cluster that has state format 2.
//
// The session never rejects a long key by itself, because the cluster may have converted to format 3 without the
// session knowing it yet. Instead:
// - A write is sent unchanged, in an envelope of its own. If the replicas reject it in format 2, it is sent again with
//   shortened range bounds, or fails if a long key remains.
// - Reads and watches are sent with shortened range bounds. They are sent again in each new epoch, so the bounds of the
//   caller apply again after a conversion.
// - A read or watch of a single long key starts with a read through consensus, which is handled like a write. Only
//   its outcome shows whether the key is too long or the cluster has converted.
#pragma once

#include "client/session_types.h"
#include "consensus/membership.h"
#include "kvstore/operation/long_keys.h"

namespace loyal::client {

// Returns false if the cluster has state format 2 in the newest epoch that the session knows.
[[nodiscard]] inline bool takes_long_keys(const consensus::Membership& membership) {
    return membership.state_formats().newest() == consensus::StateFormat::tree;
}

// Returns true if a read through consensus, which had passed the session's own checks, failed for a long key.
[[nodiscard]] inline bool is_long_key_rejected(const WriteResult& result) {
    return result.outcome.status == kvstore::Status::invalid && !result.malformed;
}

}  // namespace loyal::client
