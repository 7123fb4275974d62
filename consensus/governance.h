// Governance is the part of the replicated state that records the current members and the pending membership changes
// (protocol.md G3, G4). Only kvstore/state/governor.h modifies it.
#pragma once

#include "consensus/configuration.h"

namespace loyal::consensus {

// A READY statement, in which a member of a proposed configuration declares that it is running and ready for the
// membership change. The statement expires at time `until` (protocol rule G4).
struct Readiness {
    crypto::PublicKey key;
    crypto::Digest directory;
    Hlc until;
};

// A proposed membership change, with the approvals and the members' readiness statements collected so far.
struct Proposal {
    Configuration roster;
    crypto::PublicKey author;
    Hlc since;
    // True if the proposal has enough approvals. No other proposal exists alongside an approved one.
    bool approved = false;
    std::vector<Approval> approvals = {};
    // The approvers that want to withdraw the approved proposal.
    std::vector<crypto::PublicKey> withdrawals = {};
    std::vector<Readiness> ready = {};

    // Returns the readiness (READY) statement of the replica with this key, or null if it has sent none.
    [[nodiscard]] const Readiness* readiness(const crypto::PublicKey& key) const;
    [[nodiscard]] bool is_ready(const crypto::PublicKey& key, Hlc at) const;
};

// Records that an approver has withdrawn or replaced its own proposal, which would have stayed open until `until`.
struct Retraction {
    crypto::PublicKey author;
    Hlc until;
};

struct Governance {
    std::optional<Configuration> roster;  // The current configuration; nullopt while the one in cluster.toml applies.
    std::vector<Proposal> proposals;      // Open proposals, at most limits::approvers_max.
    std::optional<Decision> decision;
    Height last;  // Height of the current epoch's last block. Valid only once a membership change has been decided.
    std::vector<Retraction> retractions = {};  // At most one per author, from cluster feature version 7 on.

    // Returns the number of the current membership epoch. It changes when the first block of the next epoch is
    // executed.
    [[nodiscard]] Epoch epoch() const { return roster ? roster->epoch : Epoch(); }
    // Returns the approved proposal, or null if there is none.
    [[nodiscard]] const Proposal* approved() const {
        return !proposals.empty() && proposals.front().approved ? &proposals.front() : nullptr;
    }
    // Returns true if the author of `proposal` has retracted a proposal that would still be open at `now`, and approves
    // this one in its place.
    [[nodiscard]] bool replaces_another(const Proposal& proposal, Hlc now) const;
    // Returns the height of the last block of epoch `of`, or nullopt if that epoch's end has not been decided yet. For
    // a past epoch it returns 0, not the real height.
    [[nodiscard]] std::optional<Height> end_of(Epoch of) const {
        return of < epoch() ? Height() : of == epoch() && decision ? std::optional(last) : std::nullopt;
    }
};

[[nodiscard]] Bytes encode_governance(const Governance& governance);
[[nodiscard]] Result<Governance> decode_governance(ByteView bytes);

}  // namespace loyal::consensus
