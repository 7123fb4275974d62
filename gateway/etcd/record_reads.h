// Reads records with their authors, and journals, for the routes below /v3/loyal/records/
// (docs/develop/http-approvals.md). The functions block. A null `keyring` passes values as they are stored.
#pragma once

#include "gateway/etcd/key_proposals.h"

namespace loyal::gateway {

[[nodiscard]] ProposalReply<etcd::RecordRangeResponse> read_records(client::Client& client,
                                                                    const crypto::Keyring* keyring,
                                                                    const etcd::RecordRangeRequest& request);
[[nodiscard]] ProposalReply<etcd::JournalResponse> read_journal(client::Client& client, const crypto::Keyring* keyring,
                                                                const etcd::JournalRequest& request);

}  // namespace loyal::gateway
