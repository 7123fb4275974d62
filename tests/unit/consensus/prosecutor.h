// Prosecutor collects every message of a run and tries to build evidence against every replica, from each pair of
// statements by one signer and each chain of headers between them. Valid evidence against a correct replica is a bug.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "consensus/evidence.h"
#include "consensus/verifier.h"

namespace loyal::consensus::test {

class Prosecutor {
 public:
    // `verifier` must outlive this object.
    explicit Prosecutor(const MessageVerifier& verifier) : verifier_(verifier) {}

    void hear(const PeerMessage& message);
    // Returns all the evidence that can be built from the messages and that check_evidence() accepts.
    [[nodiscard]] std::vector<Evidence> convictions() const;
    // Returns every signed statement collected, encoded as it would be in evidence.
    [[nodiscard]] std::vector<Bytes> statements() const;
    [[nodiscard]] std::vector<Bytes> headers() const;

 private:
    void hear(const BlockPtr& block);
    void hear(const Certificate& certificate);
    void hear(const ViewChange& change);
    void hear(const NewView& message);
    void judge_votes(const Vote& one, const Vote& other, std::vector<Evidence>& found) const;
    void keep_proven(Evidence evidence, std::vector<Evidence>& found) const;

    const MessageVerifier& verifier_;
    std::map<crypto::Digest, Header> headers_;
    std::map<crypto::Digest, BlockPtr> blocks_;
    // The collected messages, indexed by signer and then by content.
    std::map<ReplicaIndex, std::map<Bytes, Vote>> votes_;
    std::map<ReplicaIndex, std::map<Bytes, ViewChange>> changes_;
    std::map<ReplicaIndex, std::map<Bytes, NewView>> new_views_;
};

}  // namespace loyal::consensus::test
