// The part of the stored state that the state machine also keeps in memory: its execution progress, and indexes of
// sessions, leases and clients, each built from a table. Only the block executor modifies it.
#pragma once

#include <set>

#include "consensus/governance.h"
#include "kvstore/journal/journal.h"
#include "kvstore/operation/prefix_rules.h"
#include "kvstore/operation/rights.h"
#include "kvstore/state/encryption_records.h"
#include "kvstore/state/holdings.h"
#include "kvstore/state/journal_shares.h"
#include "kvstore/state/locks.h"
#include "kvstore/state/proposal_index.h"
#include "kvstore/state/storage_ledger.h"
#include "kvstore/state/stored_records.h"
#include "kvstore/tables/idle_sessions.h"
#include "kvstore/tables/kv_tables.h"
#include "kvstore/tables/leases.h"
#include "kvstore/tables/sessions.h"

namespace loyal::kvstore {

struct LiveState {
    StateMeta meta;  // The metadata after the last executed block.
    SessionDirectory sessions;
    LeaseDirectory leases;
    ClientDirectory clients;
    // The current configuration and any pending membership changes. Never null after load_state().
    std::shared_ptr<const consensus::Governance> governance = {};
    StorageLedger ledger = {};
    Holdings holdings = Holdings();
    std::set<consensus::ClientId> genesis_clients = {};
    RuleBook prefix_rules = {};
    std::vector<ClosedPrefix> closed_prefixes = {};
    ProposalIndex proposals = {};
    JournalList journals = {};
    JournalShares journal_shares = {};
    EncryptionRecords encryption = {};
    FreeLocks free_locks = {};
    IdleSessions idle_sessions = {};
    std::optional<std::uint64_t> timestamp_lead_ms = {};  // See StorageLedger::pass_time().
    // The removed clients that still have a record, but are neither genesis clients nor counted in `holdings`.
    std::set<consensus::ClientId> unused_clients = {};
};

// Loads the in-memory state from the store. An empty store yields the genesis state, with `clients` as its clients.
// Returns the errors described at StateMachine::open.
[[nodiscard]] Result<LiveState> load_state(StoredRecords& stored, const ClientDirectory::Clients& clients,
                                           const SessionBounds& bounds, const Holding& organization_limit);

}  // namespace loyal::kvstore
