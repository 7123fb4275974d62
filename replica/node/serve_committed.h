// Serves a lagging peer's request (FETCH) for committed blocks. The response depends on what the log holds:
// - Normally it is a range of blocks with their commit certificate. If the whole range fits, the uncommitted blocks of
//   the current view follow. The request can limit the bodies, but not the headers, from which the peer learns the
//   sizes of the next blocks.
// - If the requested blocks have been truncated from the log, it is only the proof of the newest checkpoint, or is
//   empty if there is no checkpoint.
//
// read_committed() may be called from any thread that may read the log.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/input_effect.h"
#include "kvstore/log/consensus_log.h"

namespace loyal::replica {

[[nodiscard]] Result<consensus::Blocks> read_committed(const kvstore::ConsensusLog& log,
                                                       const consensus::ServeCommitted& request);

// Limits the responses with committed blocks that are in flight to each lagging peer. A response counts as in flight
// from the arrival of the request until it has left the connection's send queue. A request without limits comes from
// release 0.2.0 or older, which repeats it before the response can have arrived, so such a peer gets one at a time.
class AnswersUnderWay {
 public:
    static constexpr std::size_t responses_max = consensus::ServeCommitted::pipelined_max + 8;
    static constexpr std::size_t queued_bytes_max = std::size_t{12} << 20U;

    // Starts a response. Returns false if too many are in flight to that peer, in which case the request must be
    // dropped.
    [[nodiscard]] bool begin(const consensus::ServeCommitted& request);
    // Records that a log read for peer `to` has ended, successfully or not. Returns false if too many bytes are queued
    // for that peer, in which case the response must be dropped.
    [[nodiscard]] bool read(consensus::ReplicaIndex to);
    // Records the frame that carries a response. The response counts as in flight for as long as the connection's send
    // queue holds a reference to `frame`.
    void queued(consensus::ReplicaIndex to, const SharedBytes& frame);

 private:
    struct Peer {
        std::size_t being_read = 0;
        std::vector<std::weak_ptr<const Bytes>> frames;
        // Returns the size of the frames that are still queued, and removes the others from `frames`.
        std::size_t queued_bytes();
    };
    std::map<consensus::ReplicaIndex, Peer> peers_;
};

}  // namespace loyal::replica
