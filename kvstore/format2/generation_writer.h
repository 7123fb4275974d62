// Flushes one batch of in-memory changes (a frozen generation, see overlay.h) to the store. It writes the changed
// records and updates the hashes that link neighboring records. It also copies the content that each changed record had
// at the last checkpoint into the table `pre`, so that the checkpoint stays readable (protocol.md S3).
#pragma once

#include <optional>

#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/state/overlay.h"
#include "kvstore/store/store.h"

namespace loyal::kvstore {

// The height and revision of the most recent checkpoint written to the store. The height is nullopt until there is one.
//
// To keep the checkpoint readable, a flush saves a record's old content before it first overwrites the record. Checking
// whether the content is already saved normally takes a lookup. For some records, a comparison with the checkpoint's
// revision gives the answer without one.
struct CheckpointSeen {
    std::optional<consensus::Height> height;
    Revision revision;
};

// Writes a batch of in-memory changes (a generation) into the transaction `txn`, without committing it. `from` is the
// height that the store currently holds. The batch may end at a checkpoint, but must not continue past one. If the
// batch's last block requested a snapshot, the store starts retaining that snapshot. Returns the errors described in
// linked_table.h.
[[nodiscard]] Result<void> write_generation(WriteTxn& txn, const Generation& generation, consensus::Height from,
                                            const CheckpointOptions& options, bool sparing = false,
                                            CheckpointSeen* seen = nullptr);

}  // namespace loyal::kvstore
