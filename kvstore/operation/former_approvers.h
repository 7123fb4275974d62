// Decides which clients a membership change removes because they stop being approvers (protocol rule G27).
#pragma once

#include <cstdint>
#include <set>

#include "consensus/envelope.h"
#include "consensus/governance.h"
#include "kvstore/operation/rights.h"

namespace loyal::kvstore {

// The counter of a configuration's `expires` if the former approvers stay clients (docs/internals/hidden-data.md).
inline constexpr std::uint16_t keeps_permissions_counter = 1;

[[nodiscard]] inline bool keeps_permissions(const consensus::Configuration& next) {
    return next.expires.counter() == keeps_permissions_counter;
}

// Returns the clients that the first block of the epoch `next` removes. A listed approver that has already lost its
// `admin` permission is an ordinary client, and stays.
[[nodiscard]] inline std::set<consensus::ClientId> dismissed_clients(const ClientDirectory& clients,
                                                                     const consensus::Configuration& now,
                                                                     const consensus::Configuration& next,
                                                                     std::uint8_t feature_version) {
    std::set<consensus::ClientId> ids;
    if (feature_version < consensus::feature_version_replaced_approvers || keeps_permissions(next)) {
        return ids;
    }
    for (const consensus::Approver& each : now.approvers) {
        const consensus::ClientId id = consensus::client_id_of(each.key);
        const ClientRecord* client = clients.find(id);
        if (next.approver(each.key) == nullptr && client != nullptr && is_operator_or_approver(*client)) {
            ids.insert(id);
        }
    }
    return ids;
}

}  // namespace loyal::kvstore
