#include "client/sent_envelope.h"

#include <algorithm>

namespace loyal::client {

ReplicaSet OutcomeVotes::voters_for(const crypto::Digest& digest) const {
    ReplicaSet voters = 0;
    for (std::uint16_t id = 0; id < digests_.size(); ++id) {
        const ReplicaSet bit = bit_of(consensus::ReplicaIndex(id));
        if ((voted_ & bit) != 0 && digests_[id] == digest) {
            voters |= bit;
        }
    }
    return voters;
}

// Drops outcomes that no replica supports any more, so a Byzantine replica cannot fill memory with new ones.
void OutcomeVotes::drop_unused() {
    std::erase_if(outcomes_, [this](const auto& each) { return voters_for(each.first) == 0; });
}

void OutcomeVotes::add(consensus::ReplicaIndex from, const wire::OutcomeReply& reply) {
    const bool held = std::ranges::any_of(outcomes_, [&](const auto& each) { return each.first == reply.digest; });
    if (reply.outcome && !held) {
        if (reply.outcome->seq != reply.seq || kvstore::outcome_digest(*reply.outcome) != reply.digest) {
            return;
        }
        outcomes_.emplace_back(reply.digest, *reply.outcome);
    }
    const ReplicaSet bit = bit_of(from);
    const bool changed = (voted_ & bit) != 0 && digests_[from.value] != reply.digest;
    digests_[from.value] = reply.digest;
    voted_ |= bit;
    if (changed) {
        drop_unused();
    }
}

std::optional<Agreed> OutcomeVotes::agreed(std::size_t w) const {
    for (const auto& [digest, outcome] : outcomes_) {
        const ReplicaSet voters = voters_for(digest);
        if (count_of(voters) >= w) {
            return Agreed{outcome, voters};
        }
    }
    return std::nullopt;
}

void OutcomeVotes::clear() {
    voted_ = 0;
    outcomes_.clear();
}

bool SentEnvelope::refused_by_all() const {
    return sent != 0 && !of_earlier_epoch &&
           std::ranges::all_of(unrejected, [](unsigned copies) { return copies == 0; });
}

}  // namespace loyal::client
