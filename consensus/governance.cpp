#include "consensus/governance.h"

#include <algorithm>

namespace loyal::consensus {

const Readiness* Proposal::readiness(const crypto::PublicKey& key) const {
    const auto found = std::find_if(ready.begin(), ready.end(), [&](const Readiness& each) { return each.key == key; });
    return found == ready.end() ? nullptr : &*found;
}

bool Proposal::is_ready(const crypto::PublicKey& key, Hlc at) const {
    const Readiness* said = readiness(key);
    return said != nullptr && said->until >= at;
}

}  // namespace loyal::consensus
