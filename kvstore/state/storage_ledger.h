// StorageLedger counts the bytes that each organization of a governed cluster stores, and enforces its quota (protocol
// rule G22). It is part of the replicated state, as the record `quotas` of the table `meta`, and is deterministic.
//
// An organization is charged for the keys and locks below its prefixes, and for their overwritten and deleted versions
// until the retention has passed. Automatic compaction keeps those versions that long, so the quotas bound the history
// that it cannot drop.
//
// A proposed change of a key and its approvals are charged to the organizations that wrote them. A journal's
// records are charged like the put that caused them.
//
// A prefix may already hold data when it gets an owner. Blocks then count that data a part at a time.
//
// From cluster feature version 7 on, an organization that writes below another one's prefixes is its guest, and has a
// storage limit within the owner's quota. Each record that a guest wrote has a guest mark, which holds the guest's
// name. Shared prefixes, which have no admin, have no guests.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "consensus/elapsed_time.h"
#include "consensus/governance.h"
#include "crypto/canonical.h"
#include "kvstore/journal/journal.h"
#include "kvstore/operation/answers.h"
#include "kvstore/operation/quota_use.h"
#include "kvstore/operation/rights.h"
#include "kvstore/tables/state_digest.h"

namespace loyal::kvstore {

class StateView;

// A longer unmarked gap between two block timestamps may be an outage, so it uses up no lease time (protocol rule
// H8). The limit for a retention is this or more.
inline constexpr std::uint64_t counted_gap_ms_max = 10'000;

// The bytes that each record is charged in addition to its key and value, for its metadata and its indexes.
inline constexpr std::uint64_t record_overhead_bytes = 128;
[[nodiscard]] inline std::uint64_t charged_bytes(ByteView key, std::size_t value_bytes) {
    return key.size() + value_bytes + record_overhead_bytes;
}

// The bytes that an operation would add to the usage of the owner of `key`.
struct Growth {
    ByteView key;
    std::uint64_t bytes = 0;
    std::uint64_t guest_bytes = 0;    // What it would add to the writer's usage, if the writer is a guest.
    std::uint64_t journal_bytes = 0;  // The part of `bytes` that is for a journal.
    [[nodiscard]] static Growth of_key(ByteView key, std::size_t value_bytes);
};
// The size of a record, and the guest that is charged for it in addition to the owner. `guest` may be empty.
struct Charge {
    std::uint64_t bytes = 0;
    std::string guest = {};
};

// Returns the name that an organization has as a guest. `organization` is empty for the clients that belong to none.
[[nodiscard]] std::string guest_name(const std::string& organization);
// Returns the key, in the table `lease_items`, of the guest mark for a record of the table `keys` or `locks`.
[[nodiscard]] Bytes guest_mark_key(StateTable table, ByteView key);
// Returns the name in the record's guest mark, or an empty string if it has none.
[[nodiscard]] Result<std::string> read_guest_mark(StateView& view, StateTable table, ByteView key);

class StorageLedger {
 public:
    // Returns false if the cluster is not governed. The ledger is then empty, and its other functions do nothing.
    [[nodiscard]] bool is_active() const { return retention_ms_ != 0; }
    [[nodiscard]] std::uint64_t retention_ms() const { return retention_ms_; }
    // Returns true if the retention of something that happened at `time_ms` has not passed at `now`.
    [[nodiscard]] bool retains(std::uint64_t time_ms, consensus::Hlc now) const;
    // Returns when the block after the one at `now` is due, so that the time between them counts towards the retention.
    // Returns nullopt if every gap counts, or if nobody is charged for history.
    [[nodiscard]] std::optional<consensus::Hlc> next_tick(consensus::Hlc now, bool may_defer) const;
    // Returns true if some prefix holds data that has not been counted yet.
    [[nodiscard]] bool is_counting() const;
    // Returns the quota or guest limit that the writes would exceed together, or nullopt if they fit. A key without an
    // owner has the quota 0. `writer` is a guest_name().
    [[nodiscard]] std::optional<ExceededQuota> exceeded_quota(std::span<const Growth> writes,
                                                              const std::string& writer) const;
    // Returns the quota that the organization would exceed with this many more bytes of proposed changes, or nullopt.
    [[nodiscard]] std::optional<ExceededQuota> exceeded_by_proposal(const std::string& organization,
                                                                    std::uint64_t bytes) const;
    // Returns `writer` if it is a guest of the owner of `key`, and otherwise an empty string.
    [[nodiscard]] std::string guest_for(ByteView key, const std::string& writer) const;
    // Returns false if the record with this key certainly has no guest mark.
    [[nodiscard]] bool may_have_mark(ByteView key) const;
    // Returns the usage of the organizations on whose prefixes `reader` has a permission, or of all if it is null.
    // Only the owner's clients and auditors see guests other than their own organization.
    [[nodiscard]] UsageReport report(const ClientRecord* reader, bool with_guests) const;
    [[nodiscard]] std::vector<QuotaUse> quota_use() const;

    // Adopts the owners, quotas and retention of a new policy.
    void follow(const consensus::Policy& policy, consensus::Hlc now);
    // Turns on the limits of guests. The setting is not stored, so every block of feature version 7 or later must call
    // this after follow() and before its operations.
    void enable_guest_limits(const consensus::Policy& policy);
    // Sets a guest's limit, or selects the default. Returns false if `guest` cannot be a guest of `owner`.
    [[nodiscard]] bool set_guest_limit(const std::string& owner, const std::string& guest,
                                       std::optional<std::uint64_t> bytes);
    // Records that the charge for a record of the table `keys` or `locks` changed from `before` to `after`.
    void resize(StateTable table, ByteView key, const Charge& before, const Charge& after);
    // Charges the owner of `key` for what the change at `revision` moved into the history.
    void retain(ByteView key, const Charge& charge, Revision revision, consensus::Hlc now);
    // Charges an organization for a key of a proposed change, and for what the change at `revision` moved from such a
    // key into the history.
    void add_proposed(const std::string& organization, std::uint64_t bytes);
    void retain_proposed(const std::string& organization, std::uint64_t bytes, Revision revision, consensus::Hlc now);
    // Charges for the journal's records of a put, and moves the charge for their value to the history.
    void add_copy(const JournalEntry& put, std::size_t value_bytes);
    void strip_copy(const JournalEntry& put, std::size_t value_bytes, Revision revision, consensus::Hlc now);
    // Excludes the time between two consecutive blocks from the retention unless it counts (H8). Every block of
    // feature version 7 or 8 must call this before release().
    void pass_gap(consensus::Hlc parent, consensus::Hlc now, consensus::GapMark mark);
    // Takes the place of pass_gap() in later versions (H7). `lead_ms` is how far the timestamps were ahead of the lease
    // clock, modulo 2^64, when the retention last followed that clock. Returns the value for the next block.
    [[nodiscard]] std::uint64_t pass_time(consensus::Hlc now, std::uint64_t lease_clock_ms, std::uint64_t lead_ms);
    // Ends the charges for history that is older than the retention, or that was compacted up to `discarded`.
    void release(consensus::Hlc now, Revision discarded);
    // Counts up to `records_max` of the records that have not been counted yet.
    [[nodiscard]] Result<void> count(StateView& view, const JournalList& journals, std::uint64_t records_max);

    // Returns the encoded ledger if it has changed since the last call, and otherwise nullopt.
    [[nodiscard]] std::optional<Bytes> take_changed();
    [[nodiscard]] static Result<StorageLedger> decode(ByteView content);
    // Returns the encoded ledger that a restored cluster starts with, or nullopt if it needs none. That ledger is
    // inactive and holds only the guest limits that were set, because the new cluster counts its data again.
    [[nodiscard]] std::optional<Bytes> restored() const;

 private:
    // The first record of a prefix that has not been counted. The order is keys, journal copies, locks.
    struct Cursor {
        StateTable table = StateTable::keys;
        Bytes key;
        // The bytes written beyond the cursor. They are charged until the count is complete, so that a writer cannot
        // evade its quota by staying ahead of the count.
        std::uint64_t written_bytes = 0;
        [[nodiscard]] bool has_passed(StateTable record_table, ByteView record_key) const;
    };
    struct Prefix {
        Bytes prefix;
        std::uint64_t bytes = 0;
        std::optional<Cursor> uncounted = {};
        bool has_marks = false;                                 // True if a record may have a guest mark.
        std::map<std::string, std::uint64_t> guest_bytes = {};  // Every name is also in Account::guests.
    };
    // The history that an organization added in one period, which ends at `end_ms`.
    struct Period {
        std::uint64_t end_ms = 0;
        Revision last;
        std::uint64_t bytes = 0;
    };
    struct Guest {
        std::optional<std::uint64_t> limit_bytes;  // Nullopt for the default.
        std::vector<Period> history;
    };
    struct Account {
        std::string organization;
        std::uint64_t quota_bytes = 0;
        std::vector<Prefix> prefixes = {};
        std::vector<Period> history = {};  // Oldest first.
        std::map<std::string, Guest> guests = {};
        std::uint64_t proposed_bytes = 0;
        bool has_admin = false;  // Not stored.

        [[nodiscard]] std::uint64_t data_bytes() const;
        [[nodiscard]] std::uint64_t history_bytes() const;
        [[nodiscard]] bool is_counting() const;
        [[nodiscard]] std::uint64_t used_by(const std::string& guest) const;
        // Returns what the guests with the default limit may still add together.
        [[nodiscard]] std::uint64_t headroom() const;
        [[nodiscard]] GuestUsage usage_of(const std::string& guest, std::uint64_t headroom) const;
    };
    // A range of timestamps that does not count towards the retention.
    struct Gap {
        std::uint64_t begin_ms = 0, end_ms = 0;
    };
    struct CountBudget;

    // Returns the timestamp at which the retention of history from `time_ms` ends, if no further gap occurs.
    [[nodiscard]] std::uint64_t retained_until_ms(std::uint64_t time_ms) const;
    // Returns the longest gap between two blocks that counts towards the retention.
    [[nodiscard]] std::uint64_t longest_counted_gap_ms() const;
    // Returns the indexes of the account and of its prefix that hold `key`, or nullopt if the key has no owner.
    [[nodiscard]] std::optional<std::pair<std::size_t, std::size_t>> locate(ByteView key) const;
    [[nodiscard]] bool is_guest(const Account& account, const std::string& name) const;
    void add_to_guest(Account& account, Prefix& prefix, StateTable table, ByteView key, const Charge& charge);
    void add_to_history(std::vector<Period>& history, const Period& added, std::uint64_t limit_bytes,
                        std::size_t count_max) const;
    void count_copy(Account& account, Prefix& prefix, const JournalEntry& put, std::size_t value_bytes);
    // Counts one record at the prefix's cursor, and returns its size.
    [[nodiscard]] Result<std::uint64_t> count_record(StateView& view, Account& account, Prefix& prefix, ByteView key,
                                                     ByteView content);
    [[nodiscard]] Result<void> count_table(StateView& view, Account& account, Prefix& prefix, bool has_copies,
                                           CountBudget& budget);
    void drop_old_gaps(consensus::Hlc now);
    [[nodiscard]] Bytes encode() const;
    static void write_history(crypto::CanonicalWriter& out, const std::vector<Period>& history);
    [[nodiscard]] static std::vector<Period> read_history(crypto::CanonicalReader& in, std::size_t count_max);
    static void write_guests(crypto::CanonicalWriter& out, const Account& account);
    static void read_guests(crypto::CanonicalReader& in, Account& account);

    std::uint64_t retention_ms_ = 0;
    std::vector<Account> accounts_;
    std::vector<Gap> gaps_;  // Oldest first.
    bool is_changed_ = false;
    bool limits_guests_ = false;  // Not stored.
};

}  // namespace loyal::kvstore
