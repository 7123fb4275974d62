// Serves a lagging peer's request (FETCH) for committed blocks. The response depends on what the log holds:
// - Normally it is a range of blocks with their commit certificate. If the whole range fits, the uncommitted blocks of
//   the current view follow. The request can limit the bodies, but not the headers, from which the peer learns the
//   sizes of the next blocks.
// - If the requested blocks have been truncated from the log, it is only the proof of the newest checkpoint, or is
//   empty if there is no checkpoint.
//
// read_committed() may be called from any thread that may read the log.
#pragma once

#include "base/result.h"
#include "consensus/input_effect.h"
#include "kvstore/log/consensus_log.h"

namespace loyal::replica {

[[nodiscard]] Result<consensus::Blocks> read_committed(const kvstore::ConsensusLog& log,
                                                       const consensus::ServeCommitted& request);

}  // namespace loyal::replica
