// StateWriter modifies the state's tables while a block is executed. It keeps the revision counter, the key history and
// lease attachments consistent with the keys. OperationApplier decides what to change (operation_applier.h). There is
// one object per block, used by one thread, and it is deterministic. After an error, the block must be abandoned.
#pragma once

#include <memory>
#include <optional>
#include <vector>

#include "base/limits.h"
#include "kvstore/operation/rights.h"
#include "kvstore/state/executed_block.h"
#include "kvstore/state/journal_writer.h"
#include "kvstore/state/key_reader.h"
#include "kvstore/state/live_state.h"
#include "kvstore/state/overlay.h"
#include "kvstore/state/state_view.h"
#include "kvstore/tables/leases.h"
#include "kvstore/tree/tree_entries.h"

namespace loyal::kvstore {

// The newest version of a key with its seal. A key without a record looks like a tombstone without a seal.
struct SealedVersion {
    KeyView now = {};
    Seal seal = {};
    std::string_view author = {};
    [[nodiscard]] bool exists() const { return !now.deleted(); }
    [[nodiscard]] bool is_system() const { return exists() && seal.has(seal_system); }
};

// Returns the version that a record of the table `keys` refers to. Requires state format 3.
[[nodiscard]] Result<Version> newest_version(StateView& view, ByteView key_record);

class StateWriter {
 public:
    // All references must outlive the writer. The writer updates `live` in place; the caller must set the time in its
    // metadata to the block's timestamp before the first operation. `feature_version` is the block's.
    StateWriter(StateView& view, Overlay& overlay, LiveState& live, std::uint8_t feature_version, Changes changes);

    // Starts a new operation on behalf of `author`, which is null for a lease expiry. The operation's first change
    // creates a new revision, and all of its further changes share that revision.
    void begin_operation(const ClientRecord* author = nullptr, const consensus::ClientId& id = {});
    // Makes the operation's next change create another revision.
    void end_revision() { in_operation_ = false; }

    // These two functions do not check the prefix rules (protection.h). The new version's seal gets the flags and
    // approvers of `extra`, and that of a put also gets the rules of its prefix. They journal the change.
    [[nodiscard]] Result<void> put_key(ByteView key, ByteView value, LeaseId lease, const Seal& extra = {});
    // Returns false if the key does not exist.
    [[nodiscard]] Result<bool> delete_key(ByteView key, const Seal& extra = {});
    // Writes a key again without its lease, and keeps its author.
    [[nodiscard]] Result<void> keep_without_lease(ByteView key);

    // ---- Methods for prefix rules (protocol rule G23)
    [[nodiscard]] bool has_seals() const { return has_seals_; }
    // Returns the organization and the ID of the current operation's author.
    [[nodiscard]] const Seal& author() const { return author_seal_; }
    // Requires has_seals(). The value is valid until the next change.
    [[nodiscard]] Result<SealedVersion> sealed_version(ByteView key);
    [[nodiscard]] const RuleBook& prefix_rules() const { return live_.prefix_rules; }
    [[nodiscard]] Result<void> set_prefix_rules(RuleBook book);
    [[nodiscard]] const std::vector<ClosedPrefix>& closed_prefixes() const { return live_.closed_prefixes; }
    [[nodiscard]] Result<void> set_closed_prefixes(std::vector<ClosedPrefix> closed);
    [[nodiscard]] ProposalIndex& proposals() { return live_.proposals; }

    // ---- Methods for journals (protocol rule G25)
    [[nodiscard]] const JournalList& journals() const { return live_.journals; }
    [[nodiscard]] JournalWriter& journal() { return journal_; }
    [[nodiscard]] JournalShares& journal_shares() { return live_.journal_shares; }
    // Returns false if no journal limits the share of a party.
    [[nodiscard]] bool limits_journals() const {
        return feature_version_ >= consensus::feature_version_journal_shares && !live_.journal_shares.empty();
    }
    // Returns the name of the current operation's author.
    [[nodiscard]] const std::string& client_name() const { return author_; }
    // Returns the revision that the operation's next change will have.
    [[nodiscard]] Revision operation_revision() const { return in_operation_ ? meta_.revision : meta_.revision.next(); }
    // Only JournalWriter may call these two.
    [[nodiscard]] Result<void> put_journal_key(ByteView key, ByteView value);
    [[nodiscard]] Result<bool> delete_without_entry(ByteView key, const Seal& extra);

    // ---- Methods for encrypted prefixes (protocol rule G26)
    [[nodiscard]] EncryptionRecords& encryption() { return live_.encryption; }
    // Returns the violation if `operation` has a plaintext value for an encrypted prefix.
    [[nodiscard]] std::optional<RuleViolation> violation_of_encryption(const Operation& operation) const;
    // Counts the author of the current operation as a writer of the encrypted prefix of `key`.
    void note_writer(ByteView key);

    // ---- Methods that read and modify leases
    [[nodiscard]] Result<std::optional<LeaseRecord>> lease(LeaseId id);
    // Creates a lease with the ID `chosen`, which must be free, or with the next free sequential ID if `chosen` is 0.
    [[nodiscard]] Result<LeaseId> grant(const consensus::ClientId& owner, std::uint64_t ttl_ms, LeaseId chosen = {});
    // Creates a lease that only expires. `owner` must be no client's ID.
    [[nodiscard]] Result<LeaseId> grant_unowned(const consensus::ClientId& owner, std::uint64_t ttl_ms);
    void put_lease(LeaseId id, const LeaseRecord& lease);
    // Attaches a key or lock to a lease. The caller must have checked that the lease exists and is below its item
    // limit.
    [[nodiscard]] Result<void> attach(LeaseId id, LeaseItem kind, ByteView name);
    // Detaches a key or lock from a lease. Does nothing if the lease does not exist.
    [[nodiscard]] Result<void> detach(LeaseId id, LeaseItem kind, ByteView name);
    // Returns the keys or the lock names that are attached to the lease.
    [[nodiscard]] Result<std::vector<Bytes>> items_of(LeaseId id, LeaseItem kind);
    // Deletes the lease's own record. All keys and locks must already have been detached.
    void remove_lease(LeaseId id);
    // Has no effect before feature version 9 (LeaseDirectory).
    void set_implicit(LeaseId id, bool is_implicit);
    // Returns LeaseRecord::expires_ms for a lease that is granted or renewed now.
    [[nodiscard]] std::uint64_t expiry_after(std::uint64_t ttl_ms) const {
        return meta_.lease_clock_ms + ttl_ms - margin_cut_ms(ttl_ms, feature_version_);
    }

    // ---- Methods for the records of free locks
    [[nodiscard]] bool reclaims_locks() const { return feature_version_ >= consensus::feature_version_reclaimed_locks; }
    [[nodiscard]] FreeLocks& free_locks() { return live_.free_locks; }
    [[nodiscard]] std::uint64_t token_floor() const { return meta_.restored.tokens; }
    void raise_token_floor(std::uint64_t token) { meta_.restored.tokens = std::max(token_floor(), token); }

    // ---- Methods that manage the registered clients
    void put_client(const consensus::ClientId& id, ClientRecord client);
    void remove_client(const consensus::ClientId& id);
    // Deletes up to `count` records of removed clients that nothing needs any more.
    void delete_unused_clients(std::size_t count);
    // Replaces all clients, and writes only the records that differ.
    void set_clients(const ClientDirectory& clients);
    [[nodiscard]] const ClientDirectory& clients() const { return clients_; }
    [[nodiscard]] bool changed_clients() const { return changed_clients_; }
    // Reports a change of what clients may do that is not stored in their records, so that the audit log records it.
    void note_changed_clients() { changed_clients_ = true; }

    // ---- Methods that apply the limits of a governed cluster (protocol rule G22)
    [[nodiscard]] bool limits_organizations() const;
    // Returns how much more the client's organization may hold, or nullopt if no such limit applies.
    [[nodiscard]] std::optional<Holding> left_for(const consensus::ClientId& client) const;
    // Updates the holdings after the client's leases or sessions changed. Deletes the record of a removed client once
    // it holds nothing.
    void recount(const consensus::ClientId& client);
    // Returns the most that a put can add to the storage usage, including its journal's records.
    [[nodiscard]] Growth growth_of(ByteView key, std::size_t value_bytes) const;
    // Returns the quota or guest limit that the current operation would exceed with these writes, or nullopt.
    [[nodiscard]] std::optional<ExceededQuota> exceeded_quota(std::span<const Growth> writes) const {
        return ledger_.exceeded_quota(writes, organization_);
    }
    // Returns the guest that is charged for an existing record of the table `keys` or `locks`, or an empty string.
    [[nodiscard]] Result<std::string> guest_of(StateTable table, ByteView key);
    // Returns the guest to charge for a record that the current operation writes, or an empty string.
    [[nodiscard]] std::string guest_for(ByteView key) const { return ledger_.guest_for(key, organization_); }
    // Changes the charge for a record of the table `keys` or `locks`, and its guest mark.
    void recharge(StateTable table, ByteView key, const Charge& before, const Charge& after);

    // ---- Direct writes to tables whose changes are not recorded in the key history
    void put(StateTable table, ByteView key, Bytes content) { overlay_.put(table, key, std::move(content)); }
    void erase(StateTable table, ByteView key) { overlay_.erase(table, key); }

    // ---- Methods that maintain the key history and limit how much one block adds to it
    // Returns true once the block has reached its limit on the bytes of values overwritten or deleted
    // (limits::replaced_block_bytes). Further writes are then restricted. Always false in cluster feature version 0.
    [[nodiscard]] bool is_full() const {
        return limits_replaced_bytes() && replaced_bytes_ >= limits::replaced_block_bytes;
    }
    [[nodiscard]] std::size_t replaced_bytes() const { return replaced_bytes_; }
    // A block may overwrite or delete only a limited number of bytes. This method resets that byte count before leases
    // are expired at the end of the block, so that lease expiry can use the whole limit again. It does nothing in
    // cluster feature version 0, where lease expiry and the block's operations share one limit.
    void reset_replaced_bytes() { replaced_bytes_ = limits_replaced_bytes() ? 0 : replaced_bytes_; }
    // Returns true if a single operation may overwrite or delete this many bytes of values.
    [[nodiscard]] bool may_replace(std::size_t bytes) const {
        return !limits_replaced_bytes() || bytes <= limits::replaced_bytes_max;
    }
    // Writes buffered changes to the `history` table, so that reads at older revisions can see them.
    void flush_history() { recorder_->flush(); }
    // Compacts the history at `revision`, whose timestamp is `at`, unless it is already compacted further. See
    // Compact::keep_changes.
    void forget_before(Revision revision, consensus::Hlc at, bool keeps_changes = false);
    // Compacts the key history at the end of a block, so that it exceeds neither limits::history_bytes_max bytes nor
    // `revisions_max` revisions. In a governed cluster, it keeps the changes within the retention regardless. Each call
    // deletes only a bounded number of compacted records; later blocks delete the rest. It also begins and schedules
    // the rounds of erasure.
    [[nodiscard]] Result<void> trim_history(std::uint64_t revisions_max);
    // Makes a round of erasure (erasure.h) due at the end of this block.
    void force_erasure() {
        meta_.erasure.next_at = meta_.hlc;
        meta_.erasure.is_forced = true;
    }
    // Marks the state after this block as a snapshot, which replicas keep readable for a backup.
    void mark_snapshot() { meta_.snapshot = meta_.hlc; }
    // Returns the key changes that the block made, for delivery to watches. Call it only once.
    [[nodiscard]] std::shared_ptr<const std::vector<Change>> take_changes();
    // The caller moves them into ExecutedBlock::executed_proposals.
    [[nodiscard]] std::vector<Bytes>& executed_proposals() { return executed_proposals_; }

    [[nodiscard]] std::uint8_t feature_version() const { return feature_version_; }
    [[nodiscard]] KeyReader& reader() { return reader_; }
    [[nodiscard]] StateView& view() { return view_; }
    [[nodiscard]] WorkMeter& meter() { return view_.meter(); }
    [[nodiscard]] const LiveState& live() const { return live_; }
    [[nodiscard]] const StateMeta& meta() const { return meta_; }
    [[nodiscard]] const LeaseDirectory& leases() const { return leases_; }
    [[nodiscard]] const Holdings& holdings() const { return live_.holdings; }
    [[nodiscard]] StorageLedger& ledger() { return ledger_; }

 private:
    [[nodiscard]] bool limits_replaced_bytes() const {
        return feature_version_ >= consensus::feature_version_replaced_bytes;
    }
    // A restored cluster can have encrypted prefixes before it has activated their feature version.
    [[nodiscard]] bool enforces_encryption() const {
        return feature_version_ >= consensus::feature_version_encrypted_prefixes && !live_.encryption.list().empty();
    }
    [[nodiscard]] ChangeId next_change();
    // Reads the key's record into `change.previous`, and returns the record's content.
    [[nodiscard]] Result<std::optional<ByteView>> read_previous(ChangeView& change);
    // Puts a key without a journal entry, and returns its new version. If `extra` is null, the key is an entry or a
    // copy, which names its author in its value and is charged together with the change that it records.
    [[nodiscard]] Result<KeyView> put_version(ByteView key, ByteView value, LeaseId lease, const Seal* extra);
    [[nodiscard]] Result<void> record(ChangeView change, std::optional<ByteView> replaced, const Seal* extra);
    [[nodiscard]] ByteView sealed_author(const ChangeView& change, const Seal& extra);
    [[nodiscard]] Result<void> charge(const ChangeView& change);
    [[nodiscard]] Result<void> charge_proposed(const ChangeView& change, const Seal& extra);
    [[nodiscard]] Result<void> drop_old_history(std::uint64_t revisions_max);
    struct Dropped;
    [[nodiscard]] Result<void> drop(const Dropped& dropped);

    StateView& view_;
    Overlay& overlay_;
    StateMeta& meta_;
    LeaseDirectory& leases_;
    ClientDirectory& clients_;
    StorageLedger& ledger_;
    LiveState& live_;
    bool changed_clients_ = false;
    KeyReader reader_;
    JournalWriter journal_;
    bool in_operation_ = false;
    std::string author_;
    Seal author_seal_;
    Bytes sealed_author_;  // A buffer for the author of one change.
    bool has_seals_;
    std::string organization_;  // The name that the author has as a guest.
    std::uint32_t next_part_ = 0;
    std::unique_ptr<ChangeRecorder> recorder_;
    std::uint8_t feature_version_;
    std::size_t replaced_bytes_ = 0;  // Total size of the values that this block has overwritten or deleted.
    std::shared_ptr<std::vector<Change>> changes_;
    std::vector<Bytes> executed_proposals_;
};

}  // namespace loyal::kvstore
