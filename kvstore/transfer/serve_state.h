// The serving side of state transfer: builds the response to a peer's StateRequest from a local checkpoint (protocol.md
// S6). These functions may be called from any thread that may read the checkpoints.
#pragma once

#include <optional>
#include <vector>

#include "base/limits.h"
#include "consensus/messages.h"
#include "kvstore/checkpoint/checkpoints.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

struct ServedPart {
    consensus::StateChunk chunk;
    // Set if the checkpoint exists locally but could not be read. Errc::corrupted means that this replica's own state
    // is corrupt.
    std::optional<Error> error;
};
[[nodiscard]] ServedPart serve_state_part(const Checkpoints& checkpoints, const consensus::StateRequest& request);
// Returns a "checkpoint not available" response. Use it when the local state is incomplete and has no checkpoints.
[[nodiscard]] consensus::StateChunk no_such_checkpoint(const consensus::StateRequest& request);

// Returns the content of a response for a checkpoint of format 2. It is defined in kvstore/format2/. Fails with the
// same errors as Checkpoints.
[[nodiscard]] Result<Bytes> read_linked_part(const Checkpoints& checkpoints, const consensus::StateRequest& request);

// A state transfer response may omit some of the requested data, but only if it is at least this large. A correct
// replica omits data only when the response is close to its size limit (limits::state_chunk_bytes_max), so a smaller
// partial response shows that the peer is faulty.
inline constexpr std::size_t state_answer_bytes_min =
    limits::state_chunk_bytes_max - limits::state_record_bytes_max - 4096;

}  // namespace loyal::kvstore
