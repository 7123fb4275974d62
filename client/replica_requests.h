// The requests to a single replica from which backups (client/backup/) and state proofs (client/proof/) are collected.
// They return the errors of Client::control(), and do not verify the responses.
#pragma once

#include "client/client.h"
#include "wire/client_messages.h"

namespace loyal::client {

class ReplicaRequests {
 public:
    template <class Reply>
    using OnReply = std::function<void(const Result<Reply>&)>;

    explicit ReplicaRequests(Client& client) : client_(client) {}

    // Fetches the replica's newest stable checkpoint. If `snapshot` is nonzero, it fetches the newest snapshot at or
    // above that height instead. This and state_part() require the admin permission.
    void checkpoint(consensus::ReplicaId replica, OnReply<wire::CheckpointAnswer> done,
                    consensus::Height snapshot = {});
    // Fetches one chunk of that state.
    void state_part(consensus::ReplicaId replica, consensus::StateRequest request, OnReply<consensus::StateChunk> done);
    // Fetches the proof of a key, a page of the proof of a range, or a signature for one of its gaps. The errors are
    // those of Client::receipt().
    void state_proof(consensus::ReplicaId replica, wire::StateProofAsk request, OnReply<wire::StateProofAnswer> done);

 private:
    Client& client_;
};

}  // namespace loyal::client
