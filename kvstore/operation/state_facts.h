// What a state proof shows about the state as a whole, beside the keys that it proves.
#pragma once

#include "kvstore/operation/outcome.h"

namespace loyal::kvstore {

// Describes a cluster that was restored from a backup. Its revisions and fencing tokens jump ahead to numbers that the
// old cluster cannot have issued after the backup was taken. No change has a revision strictly between `last` and
// `first`, so a client that presents such a revision got it from the old cluster, for a change that was lost.
struct RestoredFrom {
    Revision last;   // The last revision in the backup.
    Revision first;  // The revision that the restored cluster assigns to that same state.
    consensus::Hlc at;
    // The token floor: the fencing tokens of a lock without a record start above it. Deleting a lock's record raises it
    // too, also in a cluster that was never restored (kvstore/state/locks.h).
    std::uint64_t tokens = 0;
    friend bool operator==(const RestoredFrom&, const RestoredFrom&) = default;
};

// Identifies the state that a valid proof refers to.
struct StateFacts {
    consensus::Height height;  // The proof is for the state after the block at this height.
    crypto::Digest block;
    consensus::Hlc hlc;  // The timestamp of that block.
    Revision revision;   // The store's revision after that block.
    // The last restore, unless `restored.first` is 0.
    RestoredFrom restored = {};
};

}  // namespace loyal::kvstore
