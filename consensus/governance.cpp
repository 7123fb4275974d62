#include "consensus/governance.h"

#include <algorithm>

namespace loyal::consensus {

const Readiness* Proposal::readiness(const crypto::PublicKey& key) const {
    const auto found = std::ranges::find(ready, key, &Readiness::key);
    return found == ready.end() ? nullptr : &*found;
}

bool Governance::replaces_another(const Proposal& proposal, Hlc now) const {
    const auto retraction = std::ranges::find(retractions, proposal.author, &Retraction::author);
    return retraction != retractions.end() && retraction->until >= now &&
           std::ranges::contains(proposal.approvals, proposal.author, &Approval::key);
}

bool Proposal::is_ready(const crypto::PublicKey& key, Hlc at) const {
    const Readiness* declared = readiness(key);
    return declared != nullptr && declared->until >= at;
}

}  // namespace loyal::consensus
