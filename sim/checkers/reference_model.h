// ReferenceModel: a second, deliberately simple implementation of the key-value store (docs/develop/data-model.md),
// which serves as a test oracle. It keeps every version of every key in memory, and shares only types and response
// encodings with the production state machine.
// The simulator executes each block on both implementations and compares the results. It also asks the model what a
// read at a given revision must return. RapidCheck tests drive both with random operations.
//
// The model omits permissions, the authors in reads, and limits that take thousands of keys, leases or bytes to reach.
// It also omits the limit on work per block: operations that exceed it change nothing and are not passed to the model.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <span>
#include <vector>

#include "consensus/messages.h"
#include "kvstore/operation/operation.h"
#include "kvstore/operation/prefix_rules.h"

namespace loyal::sim {

class ReferenceModel {
 public:
    struct Answer {
        kvstore::Status status = kvstore::Status::ok;
        Bytes result;
        friend bool operator==(const Answer&, const Answer&) = default;
    };

    // Returns true if the real store's `result` matches the result that the model expected.
    // One difference is allowed: the last reads in a transaction may be empty and marked as incomplete. The real store
    // returns such reads when it reaches its limit on work per block, and the model has no such limit.
    [[nodiscard]] static bool is_valid_result(const kvstore::Operation& operation, const Answer& expected,
                                              const Bytes& result);

    // Gives `client` admin permission on all keys from the start, which allows it to use the leases of other clients.
    void let_operate(const consensus::ClientId& client) { operators_.insert(client); }

    // Starts executing a block with the timestamp `now`. Then call apply() for each operation in order, and finally
    // end_block(), which expires leases. `lease_margin_ms` is the grace period that a lease gets beyond its TTL.
    // `feature_version` decides how much of the time since the previous block counts for leases (H7).
    void begin_block(consensus::Hlc now, std::uint64_t lease_margin_ms = 0,
                     std::uint8_t feature_version = consensus::feature_version_newest);
    [[nodiscard]] Answer apply(const kvstore::Operation& operation, const consensus::ClientId& client);
    void end_block();

    [[nodiscard]] Answer query(const kvstore::Query& query) const;
    // Returns the result of reading `range` at `revision`.
    [[nodiscard]] kvstore::RangeResult read(kvstore::Range range, kvstore::Revision revision) const;

    [[nodiscard]] kvstore::Revision revision() const { return kvstore::Revision(times_.size() - 1); }
    // Returns the oldest revision that a watch can continue after.
    [[nodiscard]] kvstore::Revision discarded() const { return discarded_; }
    // Returns all changes of a key, oldest first. A deletion has the version 0.
    [[nodiscard]] std::span<const kvstore::Item> changes_of(const Bytes& key) const;
    [[nodiscard]] std::size_t changes() const { return changes_; }
    [[nodiscard]] std::size_t leases() const { return leases_.size(); }
    struct TimedLease {
        kvstore::LeaseId lease;
        std::uint64_t ttl_ms = 0;
        consensus::Hlc kept;  // Timestamp of the block that granted the lease or last renewed it.
    };
    // Returns the leases that expired at the end of the most recent block, and those that are left.
    [[nodiscard]] const std::vector<TimedLease>& expired() const { return expired_; }
    [[nodiscard]] std::vector<TimedLease> running() const;

    // ---- The deletion of free locks
    // Call this before each block. `retention_ms` is 0 if the cluster is not governed.
    void set_lock_rules(bool reclaims, std::uint64_t retention_ms) {
        reclaims_locks_ = reclaims;
        retention_ms_ = retention_ms;
    }
    void set_lock_idle_time(std::uint64_t ms);
    [[nodiscard]] std::uint64_t token_floor() const { return token_floor_; }

    // ---- Prefix rules (G23), and the writes with which StoreModel executes proposals (G24)
    struct Author {
        consensus::ClientId client = {};
        std::string name = {}, organization = {};
        crypto::Signature signature = {};  // The request's signature. All zeros in the crash fault model.
        // These are set while a proposal executes.
        std::string proposer = {}, proposer_organization = {};
        std::vector<std::string> approvers = {};
    };
    // Sets the author of the following changes.
    void act_for(Author author) { author_ = std::move(author); }
    [[nodiscard]] const Author& author() const { return author_; }
    [[nodiscard]] const kvstore::RuleBook& rules() const { return rules_; }
    // Returns the key's current version, or null.
    [[nodiscard]] const kvstore::Item* current(const Bytes& key) const { return at(key, revision()); }
    [[nodiscard]] const kvstore::PrefixRule* rule_of(const Bytes& key) const;
    enum class Write : std::uint8_t { put, leased_put, erase, approved_put, approved_erase };
    // Returns the response with which a rule refuses the write, or nullopt.
    [[nodiscard]] std::optional<Answer> violation(const Bytes& key, Write write,
                                                  const consensus::ClientId& client) const;
    [[nodiscard]] bool is_write_once(const Bytes& key) const { return write_once_.contains(key); }
    [[nodiscard]] const Author& creator_of(const Bytes& key) const { return creators_.at(key); }
    // Returns whether the real store has a record or a tombstone below `prefix`. Returns nullopt if that depends on how
    // many of the compacted tombstones it has dropped so far.
    [[nodiscard]] std::optional<bool> stores_anything_below(const Bytes& prefix) const;
    [[nodiscard]] const std::vector<kvstore::ClosedPrefix>& closed() const { return closed_; }
    void set_closed(std::vector<kvstore::ClosedPrefix> closed);
    void begin_revision() { stepped_ = false; }
    [[nodiscard]] kvstore::LeaseId grant_for_proposal(const consensus::ClientId& owner, std::uint64_t ttl_ms);
    void extend_lease(kvstore::LeaseId lease, std::uint64_t ttl_ms) {
        leases_.at(lease).ends = std::max(leases_.at(lease).ends, clock_ + ttl_ms);
    }
    void end_proposal(kvstore::LeaseId lease) { (void)end(lease); }
    void set_system_key(const Bytes& key, const Bytes& value, kvstore::LeaseId lease);
    void set_rules(kvstore::RuleBook book);
    // Deletes the key if `value` is nullopt. A write-once key can then never be created again.
    void write_approved(const Bytes& key, const std::optional<Bytes>& value);

    // ---- Journals (reference_journal.cpp)
    // Returns the prefix of the key's journal, or null.
    [[nodiscard]] const Bytes* journal_of(const Bytes& key) const;
    [[nodiscard]] std::set<Bytes> journals() const;
    [[nodiscard]] std::uint64_t journal_entries() const { return journal_entries_; }
    void journal_rule(const kvstore::PrefixRule& rule, ByteView nonce);
    [[nodiscard]] bool has_copies_to_erase(const Bytes& key) const { return unerased_.contains(key); }
    [[nodiscard]] bool is_written_since_erasure(const Bytes& key) const { return written_since_erasure_.contains(key); }
    // Erases up to `budget` copies, and deducts them from it. Returns true if none is left.
    [[nodiscard]] bool erase_copies(const Bytes& key, std::size_t& budget);
    // Returns the response that refuses puts, given by key and value size, which exceed `payer`'s share of a journal.
    [[nodiscard]] std::optional<Answer> violation_of_shares(const std::vector<std::pair<Bytes, std::size_t>>& puts,
                                                            const Author& payer) const;
    [[nodiscard]] Answer list_shares(const Author& payer) const;

 private:
    using Party = std::pair<std::string, std::string>;  // An organization, or else a client's name.
    struct Journal {
        std::uint64_t entries = 0;
        crypto::Digest hash, secret;
        std::optional<std::uint64_t> share = {};  // Nullopt until a share is set.
        std::map<Party, std::uint64_t> used = {};
        std::map<std::uint64_t, std::pair<Party, std::size_t>> refunds = {};  // By the number of a put.
    };
    struct Lease {
        consensus::ClientId owner;
        std::uint64_t ttl = 0;
        std::uint64_t ends = 0;
        consensus::Hlc kept;
        bool has_chosen_id = false;
    };

    [[nodiscard]] std::uint64_t cut_of(std::uint64_t ttl) const { return ttl >= 1'000 ? margin_cut_ : 0; }
    [[nodiscard]] const kvstore::Item* at(const Bytes& key, kvstore::Revision revision) const;
    [[nodiscard]] std::vector<kvstore::Item> live(const Bytes& begin, const std::optional<Bytes>& end,
                                                  kvstore::Revision revision) const;
    [[nodiscard]] std::vector<kvstore::Item> versions(const Bytes& key, kvstore::Revision revision) const;
    [[nodiscard]] std::vector<Bytes> keys_of(kvstore::LeaseId id) const;
    [[nodiscard]] kvstore::Status refusal(const kvstore::Range& range) const;
    [[nodiscard]] kvstore::RangeResult range(const kvstore::Range& range) const;
    [[nodiscard]] Answer answer(const kvstore::Range& query) const;
    [[nodiscard]] Answer answer(const kvstore::LockQuery& query) const;
    [[nodiscard]] Answer answer(const kvstore::LeaseQuery& query) const;
    [[nodiscard]] kvstore::Status fence(const std::optional<kvstore::Fence>& fence) const;
    [[nodiscard]] kvstore::Status lease_status(kvstore::LeaseId id, const consensus::ClientId& client,
                                               bool revokes = false) const;
    [[nodiscard]] bool succeeds(const kvstore::Txn& txn) const;
    void flatten(const std::vector<kvstore::TxnOperation>& branch, std::vector<bool>& inner,
                 std::vector<kvstore::TxnOperation>& steps) const;
    [[nodiscard]] kvstore::Status refusal(const kvstore::Put& put, const consensus::ClientId& client) const;
    [[nodiscard]] kvstore::Status refusal(const kvstore::TxnOperation& operation,
                                          const consensus::ClientId& client) const;
    [[nodiscard]] std::optional<Answer> violation(const kvstore::TxnOperation& operation,
                                                  const consensus::ClientId& client) const;
    [[nodiscard]] std::optional<Answer> violation_of_shares(const std::vector<kvstore::TxnOperation>& steps) const;
    void step();
    void add(kvstore::Item item);
    void set(const Bytes& key, const Bytes& value, kvstore::LeaseId lease);
    bool remove(const Bytes& key, bool adds_entry = true);
    Bytes add_entry(const Bytes& prefix, std::uint8_t kind, ByteView fields);
    void add_entry_and_copy(const Bytes& key, std::uint8_t kind, ByteView fields, ByteView tail);
    void journal_change(const Bytes& key);
    [[nodiscard]] std::optional<kvstore::RuleViolation> violation_by_put(const Bytes& key, bool has_lease) const;
    [[nodiscard]] bool deletes_own_entries(const std::vector<kvstore::TxnOperation>& steps) const;
    kvstore::LeaseId grant(const consensus::ClientId& client, std::uint64_t ttl, kvstore::LeaseId chosen = {});
    std::uint64_t end(kvstore::LeaseId id, bool expires = false);
    kvstore::Status leave(const Bytes& name, kvstore::LeaseId id, bool expires = false);
    void delete_free_locks();

    [[nodiscard]] Answer apply_one(const kvstore::Put& put, const consensus::ClientId& client);
    [[nodiscard]] Answer apply_one(const kvstore::Delete& erase);
    [[nodiscard]] Answer apply_one(const kvstore::CompareAndSet& cas);
    [[nodiscard]] Answer apply_one(const kvstore::Txn& txn, const consensus::ClientId& client);
    [[nodiscard]] Answer apply_one(const kvstore::LockAcquire& acquire, const consensus::ClientId& client);
    [[nodiscard]] Answer apply_one(const kvstore::Compact& compact);

    // The history of each key, oldest entry first. A deletion is stored as an entry whose version number is 0.
    std::map<Bytes, std::vector<kvstore::Item>> keys_;
    std::vector<consensus::Hlc> times_{consensus::Hlc()};  // The timestamp of each store revision, indexed by revision.
    std::size_t changes_ = 0;
    bool stepped_ = false;
    consensus::Hlc now_;
    // The logical clock against which leases expire, in ms. It advances with the block timestamps.
    std::uint64_t clock_ = 0;
    std::uint64_t lease_margin_ms_ = 0, margin_cut_ = 0;
    std::vector<TimedLease> expired_;
    kvstore::Revision compacted_;
    kvstore::Revision discarded_;
    std::uint64_t granted_ = 0;
    std::optional<consensus::Hlc> snapshot_;  // Timestamp of the last accepted snapshot request.
    std::map<kvstore::LeaseId, Lease> leases_;
    std::map<Bytes, kvstore::LockReport> locks_;
    struct Freed {
        std::uint64_t at_ms = 0;
        bool by_expiry = false;
    };
    std::map<Bytes, Freed> freed_;  // A free lock without an entry counts as expired at `idle_time_since_ms_`.
    bool reclaims_locks_ = true;
    std::uint64_t retention_ms_ = 0, lock_idle_ms_ = 0, idle_time_since_ms_ = 0, token_floor_ = 0;
    std::set<consensus::ClientId> operators_;

    Author author_;
    kvstore::RuleBook rules_;
    std::set<Bytes> write_once_;  // Includes the erased keys.
    std::set<Bytes> system_keys_;
    std::map<Bytes, Author> creators_;  // The latest authors of the creator-only keys.
    std::vector<kvstore::ClosedPrefix> closed_;
    std::map<Bytes, Journal> journals_;
    // By key and entry number: the content that each copy not yet erased will have after its erasure.
    std::map<Bytes, std::map<std::uint64_t, Bytes>> unerased_;
    std::set<Bytes> written_since_erasure_;  // The journaled keys whose newest entry is not an erasure.
    std::uint64_t journal_entries_ = 0;
};

}  // namespace loyal::sim
