// Maps a client to the principal that is charged for its requests (consensus/principal.h).
#pragma once

#include "consensus/principal.h"
#include "kvstore/operation/rights.h"

namespace loyal::kvstore {

// Returns true if the client shares the resources of an organization. Every other client is a party of its own, because
// no party can add such clients alone. That includes an approver, so that not even its own organization's applications
// can keep it from approving. `record` is null for an unknown client.
[[nodiscard]] inline bool shares_with_organization(const ClientRecord* record) {
    return record != nullptr && record->affiliation && !record->affiliation->organization.empty() &&
           !record->affiliation->approves;
}

[[nodiscard]] inline consensus::Principal principal_of(const consensus::ClientId& client, const ClientRecord* record) {
    return shares_with_organization(record)
               ? consensus::Principal::in_organization(record->affiliation->organization, client)
               : consensus::Principal::alone(client);
}

}  // namespace loyal::kvstore
