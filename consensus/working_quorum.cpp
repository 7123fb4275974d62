#include "consensus/working_quorum.h"

#include <bit>

namespace loyal::consensus {
namespace {

using Participations = std::vector<std::optional<PeerParticipation>>;

bool are_mutually_connected(const Participations& participations, std::size_t a, std::size_t b) {
    return a == b ||
           ((participations[a]->receives_from & bit_of(b)) != 0 && (participations[b]->receives_from & bit_of(a)) != 0);
}

// Returns the replicas in `members` that can exchange messages with `replica` in both directions, including `replica`
// itself.
ReplicaBits circle_of(const Participations& participations, std::size_t replica, ReplicaBits members) {
    ReplicaBits circle = 0;
    for (std::size_t i = 0; i < participations.size(); ++i) {
        if ((members & bit_of(i)) != 0 && are_mutually_connected(participations, replica, i)) {
            circle |= bit_of(i);
        }
    }
    return circle;
}

bool is_quorum(ReplicaBits members, const Quorum& quorum) {
    return static_cast<std::size_t>(std::popcount(members)) >= quorum.q;
}

// Repeatedly removes members that are connected to less than a quorum. Such a member cannot collect a prepare quorum,
// so it sends no commit votes that the others could use.
ReplicaBits without_lonely(const Participations& participations, ReplicaBits members, const Quorum& quorum) {
    for (std::size_t i = 0; i < participations.size(); ++i) {
        if ((members & bit_of(i)) != 0 && !is_quorum(circle_of(participations, i, members), quorum)) {
            return without_lonely(participations, members & ~bit_of(i), quorum);
        }
    }
    return members;
}

}  // namespace

ReplicaBits working_quorum(FaultModel model, const Participations& participations) {
    const Quorum quorum = Quorum::of(model, participations.size());
    for (std::size_t primary = 0; primary < participations.size(); ++primary) {
        if (!participations[primary] ||
            primary_of(participations[primary]->view, participations.size()).value != primary) {
            continue;
        }
        ReplicaBits members = 0;
        for (std::size_t i = 0; i < participations.size(); ++i) {
            if (participations[i] && participations[i]->votes &&
                participations[i]->view == participations[primary]->view) {
                members |= bit_of(i);
            }
        }
        members = circle_of(participations, primary, members);
        if (model == FaultModel::byzantine) {
            members = without_lonely(participations, members, quorum);
        }
        if ((members & bit_of(primary)) != 0 && is_quorum(members, quorum)) {
            return members;
        }
    }
    return 0;
}

}  // namespace loyal::consensus
