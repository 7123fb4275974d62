#include "kvstore/state/live_state.h"

#include <algorithm>
#include <utility>

#include "kvstore/operation/system_keys.h"
#include "kvstore/state/tree_records.h"
#include "kvstore/tables/upkeep_records.h"
#include "kvstore/tree/tree_entries.h"

namespace loyal::kvstore {

namespace {

// Loads the meta record. If nothing has been flushed yet, returns the metadata of the genesis state.
Result<StateMeta> load_meta(StoredRecords& stored) {
    auto meta = TRY(stored.meta());
    if (meta) {
        return std::move(*meta);
    }
    StateMeta genesis;
    genesis.digests.emplace_back(consensus::Height(0), crypto::Digest{});
    return genesis;
}

// Calls take(entry) -> Result<void> for every record of the table.
template <class Take>
Result<void> each_record(StoredRecords& stored, StateTable table, const Take& take) {
    const auto cursor = TRY(stored.scan(table, {}, false));
    while (!cursor->key().empty()) {
        TRY(take(*cursor));
        TRY(cursor->advance());
    }
    return {};
}

Result<void> load_session(const RecordCursor& entry, SessionDirectory& sessions) {
    const auto key = TRY(decode_session_key(entry.key()));
    const auto window = TRY(decode_session(entry.content()));
    sessions.touch(key, window.last_executed(), window.size());
    return {};
}

Result<void> load_lease(const RecordCursor& entry, LeaseDirectory& leases) {
    const auto id = TRY(parse_lease_key(entry.key()));
    const auto lease = TRY(decode_lease(entry.content()));
    leases.put(id, lease);
    return {};
}

// An earlier release that has run on a restored backup leaves these records behind when their leases end. The ID of
// such a lease returns only if a client chooses it, and that lease loses its owner if the client's organization leaves.
Result<void> load_implicit_leases(StoredRecords& stored, LeaseDirectory& leases) {
    const Bytes prefix = upkeep_key(Upkeep::implicit_lease);
    std::vector<LeaseId> ids;
    for (const auto cursor = TRY(stored.scan(StateTable::lease_items, prefix, false));
         text_of(cursor->key()).starts_with(text_of(prefix));) {
        const LeaseId id = TRY(parse_lease_key(cursor->key().subspan(prefix.size())));
        ids.push_back(id);
        TRY(cursor->advance());
    }
    for (const LeaseId id : ids) {
        if (const auto content = TRY(stored.find(StateTable::leases, lease_key(id)))) {
            const LeaseRecord lease = TRY(decode_lease(*content));
            leases.set_implicit(id, !lease.has_chosen_id && lease.owner != consensus::ClientId());
        }
    }
    return {};
}

// The table holds what was changed since genesis, in the order of IDs and not of changes. Names are therefore indexed
// only after every record has been applied.
Result<void> load_client(const RecordCursor& entry, ClientDirectory::Clients& clients,
                         ClientDirectory::Clients& removed) {
    consensus::ClientId id;
    auto stored = decode_client(entry.content());
    if (!stored || entry.key().size() != id.bytes.size()) {
        return fail(Errc::corrupted, "malformed record in the clients table");
    }
    std::ranges::copy(entry.key(), id.bytes.begin());
    clients.erase(id);
    (stored->present ? clients : removed).emplace(id, std::move(stored->client));
    return {};
}

void load_holdings(const ClientDirectory::Clients& clients, bool present, LiveState& live) {
    for (const auto& [id, client] : clients) {
        live.holdings.enroll(id, client, present);
        (void)live.holdings.recount(id, live.leases, live.sessions);
    }
}

// Returns an empty value unless the replicas have written the key.
template <class Value>
Result<Value> load_system_key(StoredRecords& stored, std::string_view key, Result<Value> (*decode)(ByteView)) {
    auto* tree = dynamic_cast<TreeRecords*>(&stored);
    const auto record = TRY(stored.find(StateTable::keys, view_of(key)));
    if (tree == nullptr || !record) {
        return Value();
    }
    const KeyEntry entry = TRY(decode_key_entry(*record));
    const ByteView encoded = TRY(tree->encoded_version(entry.version.id));
    const Version version = TRY(decode_version(encoded));
    return seal_in(version.author).has(seal_system) ? decode(version.now.value) : Value();
}

}  // namespace

Result<LiveState> load_state(StoredRecords& stored, const ClientDirectory::Clients& clients,
                             const SessionBounds& bounds, const Holding& organization_limit) {
    auto meta = TRY(load_meta(stored));
    ClientDirectory::Clients current = clients, removed;
    TRY(each_record(stored, StateTable::clients,
                    [&](const auto& entry) { return load_client(entry, current, removed); }));
    LiveState live{std::move(meta), SessionDirectory(bounds), LeaseDirectory(), ClientDirectory(std::move(current))};
    TRY(each_record(stored, StateTable::sessions,
                    [&](const auto& entry) { return load_session(entry, live.sessions); }));
    TRY(each_record(stored, StateTable::leases, [&](const auto& entry) { return load_lease(entry, live.leases); }));
    TRY(load_implicit_leases(stored, live.leases));
    live.holdings = Holdings(organization_limit);
    load_holdings(live.clients.all(), true, live);
    load_holdings(removed, false, live);
    for (const auto& [id, client] : clients) {
        live.genesis_clients.insert(id);
    }
    for (const auto& [id, client] : removed) {
        if (!clients.contains(id) && !live.holdings.left_for(id)) {
            live.unused_clients.insert(id);
        }
    }
    const auto encoded = TRY(stored.find(StateTable::meta, view_of(governance_key)));
    auto governance = encoded ? consensus::decode_governance(*encoded) : consensus::Governance();
    if (!governance) {
        return fail(Errc::corrupted, governance.error().message);
    }
    live.governance = std::make_shared<const consensus::Governance>(std::move(*governance));
    const auto ledger = TRY(stored.find(StateTable::meta, view_of(ledger_key)));
    if (ledger) {
        live.ledger = TRY(StorageLedger::decode(*ledger));
    }
    if (const auto lead = TRY(stored.find(StateTable::lease_items, upkeep_key(Upkeep::timestamp_lead)))) {
        crypto::CanonicalReader in(*lead);
        live.timestamp_lead_ms = in.number<std::uint64_t>();
        if (!in.finish()) {
            return fail(Errc::corrupted, "the state's record of the timestamps' lead is malformed");
        }
    }
    live.prefix_rules = TRY(load_system_key(stored, rules_key, decode_rule_book));
    live.closed_prefixes = TRY(load_system_key(stored, closed_key, decode_closed_prefixes));
    live.journals = TRY(load_system_key(stored, journals_key, decode_journal_list));
    live.journal_shares = TRY(JournalShares::load(stored));
    live.encryption = TRY(EncryptionRecords::load(stored));
    live.proposals = TRY(ProposalIndex::load(stored));
    live.free_locks = TRY(FreeLocks::load(stored));
    const auto readings = TRY(stored.find(StateTable::lease_items, upkeep_key(Upkeep::session_times)));
    live.idle_sessions = TRY(IdleSessions::decode(readings.value_or(ByteView())));
    return live;
}

}  // namespace loyal::kvstore
