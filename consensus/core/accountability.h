// Accountability searches verified messages for evidence that their signers are faulty (protocol.md E1 to E7;
// PeerReview, SOSP'07). It also examines the signed messages inside a message, such as the votes in a certificate and
// the VIEW-CHANGE messages in a NEW-VIEW. Suppose that a replica sends conflicting votes to two peers. The conflict is
// detected when one peer puts its copy into a certificate and sends that to the other.
//
// This class reports only evidence that passes check_evidence(), the check that a third party would run on it. It never
// changes a vote or blocks a message.
//
// The core passes each message to examine() before it stores any part of the message, and publishes the returned
// evidence. Each piece of evidence is returned only once.
#pragma once

#include <vector>

#include "consensus/core/accused_set.h"
#include "consensus/core/proposals.h"
#include "consensus/core/setup.h"
#include "consensus/core/view_changes.h"
#include "consensus/core/voter.h"

namespace loyal::consensus {

class Accountability {
 public:
    using Proofs = std::vector<Evidence>;

    Accountability(const Setup& setup, const Chain& chain, const Voter& voter, const Proposals& proposals,
                   const ViewChanges& view_changes)
        : setup_(setup), chain_(chain), voter_(voter), proposals_(proposals), view_changes_(view_changes) {}

    // Registers the evidence that earlier runs wrote to the log, so that it is not reported again.
    void remember(const std::vector<Evidence>& evidence);

    // Examines a vote, a certificate, a VIEW-CHANGE, a NEW-VIEW, or evidence that was found outside the consensus core.
    // Returns the evidence that is valid and has not been reported before.
    template <class Message>
    [[nodiscard]] Proofs examine(const Message& message) {
        Proofs found;
        if (!setup_.crash_mode) {
            look_at(message, found);
        }
        return found;
    }
    // Examines two blocks with the same view and height for equivocation by the primary (E1).
    [[nodiscard]] Proofs examine(const Block& first, const Block& second);

    // Returns how many times this replica suspected a protocol violation but the resulting evidence failed verification
    // (check_evidence), for example because a vote's signature was invalid.
    [[nodiscard]] std::uint64_t unfounded() const { return unfounded_; }
    // Returns the known blocks that conflict with `block`: same view and height, but a different block ID. Committed
    // blocks are searched too, because a primary that equivocated is replaced even if this is discovered late.
    [[nodiscard]] std::vector<BlockPtr> rivals_of(const BlockPtr& block) const;

 private:
    void look_at(const Vote& vote, Proofs& found);
    void look_at(const Certificate& certificate, Proofs& found);
    void look_at(const ViewChange& change, Proofs& found);
    void look_at(const NewView& message, Proofs& found);
    void look_at(const Evidence& evidence, Proofs& found);
    void compare(const Vote& one, const Vote& other, Proofs& found);
    [[nodiscard]] const Header* known_header(const BlockRef& block) const;
    [[nodiscard]] std::vector<Header> diverging_path(const BlockRef& low, const BlockRef& high) const;

    const Setup& setup_;
    const Chain& chain_;
    const Voter& voter_;
    const Proposals& proposals_;
    const ViewChanges& view_changes_;
    AccusedSet accused_;
    std::uint64_t unfounded_ = 0;
};

}  // namespace loyal::consensus
