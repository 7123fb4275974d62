// Builds replies to clients (protocol rule P1). To save bandwidth, only f + 1 replicas send a long result in full,
// which guarantees one correct copy, and the others send its digest. Those f + 1 replicas have consecutive indexes,
// starting at (client ID + the operation's sequence number) mod n. Short results are always sent in full.
#pragma once

#include "consensus/quorum.h"
#include "kvstore/state/machine/state_machine.h"
#include "wire/client_messages.h"

namespace loyal::replica {

struct ReplyContext {
    consensus::ReplicaIndex self;
    consensus::Quorum quorum;
    consensus::View view;
    consensus::Hlc hlc;
};

[[nodiscard]] bool sends_in_full(const ReplyContext& context, const consensus::ClientId& client,
                                 const kvstore::Outcome& outcome);
// Builds the reply to one client session. To save bandwidth, most replicas normally send only the digest of a long
// result. If `everything` is true, all results are sent in full. That is needed when the client retries, and in the
// crash fault model, where only the primary replies. wire::encode_frames() later splits a reply that is too long for
// one frame.
[[nodiscard]] wire::Reply make_reply(const ReplyContext& context, const kvstore::Replies& replies, bool everything);

// Hashes the results of reads. Many clients often list the same keys at once, and comparing a large result with the
// previous one is much cheaper than hashing it.
class ReadDigests {
 public:
    [[nodiscard]] crypto::Digest of(const Bytes& result);
    // Saves a copy if the caller does not need the result any more.
    [[nodiscard]] crypto::Digest of(Bytes&& result);

 private:
    template <class Content>
    [[nodiscard]] crypto::Digest hash(Content&& result);

    Bytes last_;
    crypto::Digest digest_;
};

}  // namespace loyal::replica
