// Functions that take a replica from one epoch into the next after a membership change (rules G6 to G8). The code that
// runs the Node (loyald or the simulator) stores the epoch-change certificates and creates a new Node for each epoch.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "consensus/governance.h"
#include "consensus/holdings.h"
#include "consensus/membership.h"
#include "kvstore/log/consensus_log.h"
#include "replica/node/node_state.h"

namespace loyal::replica {

// Builds, from the local log, the certificate that proves that the current epoch has ended (the "handover"). Returns
// nullopt until this replica has executed the epoch's last block and the log proves that the block is committed.
[[nodiscard]] std::optional<consensus::EpochCertificate> own_epoch_certificate(const NodeState& state,
                                                                               const kvstore::ConsensusLog& log);

// Returns the replica index that the replica with this `key` has in `membership`.
//
// There is one exception. The replica's saved votes (`voting`) may belong to a later epoch than `membership`. It must
// then not vote until it has fetched that epoch's certificate, so the function returns the index of a non-voter.
[[nodiscard]] consensus::ReplicaIndex replica_index_in(const consensus::Membership& membership,
                                                       const crypto::PublicKey& key,
                                                       const consensus::VotingState& voting);

// Adapts the consensus state that was recovered from disk to the current epoch. Voting state from an earlier epoch is
// replaced with this epoch's initial one.
//
// A replica that may have lost votes (an amnesiac) keeps that status. A replica also becomes amnesiac if its data
// directory is not the one that it joined the cluster with, because it may have cast votes that only the original
// directory recorded.
[[nodiscard]] consensus::Recovered in_epoch(consensus::Recovered recovered, const consensus::Membership& membership,
                                            const NodeOptions& options);

// Detects that a member's data directory was restored from an old copy, so that the member has forgotten some of its
// votes (protocol rule G8). When the member first enters an epoch, its peers send back (echo) the latest messages that
// they hold from it, which reveals any forgotten votes. The consensus core starts only when the member and the peers
// that responded form a quorum. Until then, this class buffers the core's inputs.
class EpochEntryCheck {
 public:
    explicit EpochEntryCheck(const consensus::Quorum& quorum);

    // Records that a peer has sent back the latest messages that it holds from this replica. Returns true once enough
    // peers have done so for the consensus core to start.
    [[nodiscard]] bool answer(consensus::ReplicaIndex from);
    // Buffers an input until the core starts. Peers and clients share a bounded buffer. Their excess messages are
    // dropped, because the senders retransmit them. Returns the principal that lost a message, if any.
    std::optional<consensus::Principal> hold(const consensus::Input& input);
    [[nodiscard]] std::vector<consensus::Input> take_held();

 private:
    std::size_t missing_;
    std::vector<bool> answered_;
    std::map<std::uint64_t, consensus::Input> held_;  // In order of arrival.
    consensus::Holdings<std::uint64_t> holdings_;
    std::uint64_t next_id_ = 0;
};

}  // namespace loyal::replica
