// What the state machine keeps in memory of the stored state: how far it is executed, and directories of its sessions,
// leases and clients, each derived from a table. Values; changed by the block executor only.
#pragma once

#include "consensus/governance.h"
#include "kvstore/operation/rights.h"
#include "kvstore/store/store.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tables/leases.h"
#include "kvstore/tables/sessions.h"

namespace loyal::kvstore {

struct LiveState {
    StateMeta meta;  // of the last executed block
    SessionDirectory sessions;
    LeaseDirectory leases;
    ClientDirectory clients;
    std::shared_ptr<const consensus::Governance> governance = {};  // never null once it is loaded
};

// As it is in the store; an empty one is the genesis state, with the genesis `clients`. Errors: StateMachine::open.
[[nodiscard]] Result<LiveState> load_state(const ReadTxn& txn, const ClientDirectory::Clients& clients,
                                           const SessionBounds& bounds);

}  // namespace loyal::kvstore
