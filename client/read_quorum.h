// Decides when a client may accept the responses to a linearizable read (protocol rule R3). The functions are pure.
//
// Before a replica responds, it waits until it has executed the block at its "wait height", which is normally the last
// block that it voted for. Its response carries the result, its wait height, and the height that it has executed. The
// client accepts a result in either of two cases:
//
// - Case 1: a quorum of replicas returned that result.
// - Case 2: f+1 replicas returned that result, and each has executed up to the highest wait height in some quorum of
//   responses. The client tries only the quorum with the lowest wait heights, which is the easiest to satisfy.
//
// Both cases are safe. Every quorum includes an honest replica that voted for the latest completed write, so that
// replica's wait height includes the write. In case 1, that replica returned the accepted result. In case 2, one of the
// f+1 replicas is honest and has executed up to that wait height.
#pragma once

#include <cstddef>
#include <optional>
#include <vector>

#include "consensus/quorum.h"
#include "consensus/types.h"
#include "crypto/digest.h"

namespace loyal::client {

struct ReadVote {
    consensus::ReplicaIndex replica;
    crypto::Digest digest;       // The hash of the read result that this replica returned.
    consensus::Height executed;  // The height of the last block that the replica had executed when it responded.
    // The height that the replica waited to execute before it responded. This is normally the height of the last block
    // that it voted for.
    consensus::Height lock;
};

// Returns the digest of the result that the client may accept, or nullopt if the responses do not suffice. `votes` must
// have at most one element per replica.
[[nodiscard]] std::optional<crypto::Digest> accepted_result(const std::vector<ReadVote>& votes,
                                                            const consensus::Quorum& quorum);

// Returns a block height that at least one honest replica has executed: the (f+1)-th highest executed height in the
// responses, or 0 if there are too few responses. When a read is retried, the client requires all replicas to reach
// this height before they respond (protocol rule R4).
[[nodiscard]] consensus::Height executed_claim(const std::vector<ReadVote>& votes, const consensus::Quorum& quorum);

}  // namespace loyal::client
