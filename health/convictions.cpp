#include "health/convictions.h"

#include <algorithm>

#include "consensus/any_epoch.h"

namespace loyal::health {

ReplicaIds convicted_members(const consensus::Membership& members, const crypto::SignatureVerifier& signatures,
                             const ReportedStatuses& statuses) {
    const consensus::Quorum quorum = members.quorum();
    ReplicaIds convicted;
    for (const ReportedStatus& status : statuses) {
        for (std::size_t i = 0; i < std::min(status.conviction_proofs.size(), quorum.n); ++i) {
            const auto culprit =
                consensus::decode_evidence(status.conviction_proofs[i]).and_then([&](const auto& evidence) {
                    return consensus::convict(members, signatures, evidence);
                });
            if (const consensus::Member* member = culprit ? members.configuration().member(culprit->key) : nullptr) {
                convicted.insert(member->id());
            }
        }
        // In another epoch the same ID may belong to another key.
        const auto accusers = std::ranges::count_if(statuses, [&](const ReportedStatus& accuser) {
            return accuser.epoch == members.epoch().value && accuser.convicted.contains(status.id);
        });
        if (static_cast<std::size_t>(accusers) >= quorum.w) {
            convicted.insert(status.id);
        }
    }
    return convicted;
}

}  // namespace loyal::health
