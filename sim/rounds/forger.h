// Forger: writes the messages of the Byzantine replicas in a round-by-round schedule (rounds.h). It has their keys and
// sees every message. Its messages differ from correct ones in small ways, such as an old lock or another quorum,
// because those pass most checks (Winter et al., "Randomized testing of Byzantine fault tolerant algorithms",
// OOPSLA'23). It first tries a variant that should be invalid, and uses that if the replicas' verifier accepts it.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "consensus/verifier.h"
#include "consensus/view_change_safety.h"
#include "sim/devices/random.h"

namespace loyal::sim {

class Forger {
 public:
    using Keys = std::map<consensus::ReplicaIndex, std::shared_ptr<const crypto::Signer>>;

    // Both arguments must outlive the forger.
    Forger(const consensus::MessageVerifier& verifier, const Keys& keys)
        : verifier_(verifier), membership_(verifier.membership()), keys_(keys) {}

    void see(const consensus::PeerMessage& message);
    void see_executed(consensus::Height height, const crypto::Digest& digest) { digests_.emplace(height, digest); }

    [[nodiscard]] consensus::Vote vote(consensus::ReplicaIndex voter, consensus::View view,
                                       const consensus::BlockRef& prep, const consensus::BlockRef& com) const;
    // Returns a VIEW-CHANGE that reports no lock or any lock that can be proved, and no vote or a vote for any block.
    [[nodiscard]] consensus::ViewChange view_change(consensus::ReplicaIndex voter, consensus::View view,
                                                    Random& random) const;
    // Returns a NEW-VIEW made of `own` and the VIEW-CHANGE messages of `voters`, or nullopt if they are not a quorum.
    [[nodiscard]] std::optional<consensus::NewView> new_view(consensus::View view,
                                                             const std::vector<consensus::ViewChange>& own,
                                                             const std::vector<consensus::ReplicaIndex>& voters,
                                                             Random& random) const;
    // Returns a block of the primary of `view`. Returns null if no replica has executed far enough for its header.
    [[nodiscard]] consensus::BlockPtr block(consensus::View view, const consensus::BlockRef& parent,
                                            const consensus::Envelope& envelope, consensus::Hlc earliest);

 private:
    enum class Flaw : std::uint8_t { same_voter, old_views, too_few, not_raised, lowest_lock, none };

    [[nodiscard]] crypto::Signature sign(consensus::ReplicaIndex signer, consensus::SignDomain domain,
                                         ByteView content) const;
    [[nodiscard]] std::vector<consensus::Certificate> certificates_before(consensus::View view) const;
    [[nodiscard]] consensus::Certificate for_other_block(consensus::Certificate certificate, Random& random) const;
    [[nodiscard]] std::optional<consensus::NewView> compose(consensus::View view,
                                                            std::vector<consensus::ViewChange> changes,
                                                            Flaw flaw) const;

    const consensus::MessageVerifier& verifier_;
    const consensus::Membership& membership_;
    const Keys& keys_;
    consensus::Headers headers_;
    std::vector<consensus::BlockRef> blocks_;  // The blocks of `headers_`, in the order in which they were proposed.
    std::map<std::pair<consensus::View, consensus::BlockRef>, std::map<consensus::ReplicaIndex, consensus::Vote>>
        votes_;
    std::map<consensus::ReplicaIndex, std::map<consensus::View, consensus::ViewChange>> view_changes_;
    std::map<consensus::Height, crypto::Digest> digests_{{consensus::Height(), crypto::Digest()}};
};

}  // namespace loyal::sim
