// Leases. A lease's TTL is measured by the cluster's replicated clock, never by one replica's clock (protocol.md H5,
// B5; Gray and Cheriton, "Leases", SOSP'89). That clock is StateMeta::lease_clock_ms, the sum of the elapsed times
// that the blocks state. It leaves out outages, and does not depend on wall clocks (H7). A lease expires
// limits::lease_margin_ms after `expires`, which covers how far Byzantine primaries can push the time ahead.
// If a lease is due and no client is writing, the primary proposes an empty block.
// Leases expire after a block's envelopes are executed, so a keep-alive in that block still counts.
//
// Two tables hold the leases, both covered by the state's Merkle root:
//   leases        id u64 big-endian  ->  owner 16 | ttl u64 | expires u64 | items u64 | [1 if the owner chose the ID]
//   lease_items   id u64 big-endian | kind u8 | key or name  ->  empty       kind 1: a key, 2: a lock
// LeaseDirectory is built from `leases` when the state is opened. The types here are plain values, owned by the
// executor, and are not synchronized.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/bytes.h"
#include "base/result.h"
#include "consensus/types.h"
#include "kvstore/operation/outcome.h"

namespace loyal::kvstore {

struct LeaseRecord {
    consensus::ClientId owner;
    std::uint64_t ttl_ms = 0;
    std::uint64_t expires_ms = 0;  // by the cluster's clock
    std::uint64_t items = 0;       // The number of attached keys and locks.
    bool has_chosen_id = false;    // True if the owner chose the lease's ID (LeaseGrant::id).
};
[[nodiscard]] Bytes lease_key(LeaseId id);
[[nodiscard]] Result<LeaseId> parse_lease_key(ByteView key);
[[nodiscard]] Bytes encode_lease(const LeaseRecord& lease);
[[nodiscard]] Result<LeaseRecord> decode_lease(ByteView content);

// No lease has this ID. Its records in `lease_items` are those of upkeep_records.h and the guest marks, which name the
// organization that wrote below another organization's prefix.
inline constexpr LeaseId reserved_lease_id(0);

enum class LeaseItem : std::uint8_t { key = 1, lock = 2 };
[[nodiscard]] Bytes lease_item_key(LeaseId id, LeaseItem kind, ByteView name);
struct LeaseItemKey {
    LeaseId id;
    LeaseItem kind = LeaseItem::key;
    ByteView name;  // A view into the record's key.
};
[[nodiscard]] Result<LeaseItemKey> parse_lease_item_key(ByteView key);

// Returns the amount by which a lease's stored expiry time precedes the end of its TTL (limits::lease_margin_cut_ms).
[[nodiscard]] std::uint64_t margin_cut_ms(std::uint64_t ttl_ms, std::uint8_t feature_version);

// Indexes the leases by expiry time and by owner.
//
// A lease is *implicit* if a put with a TTL created it, and no client has renewed it or attached anything else to it.
// An implicit lease without items is a *spare* one, which may be deleted to make room for a new lease.
class LeaseDirectory {
 public:
    // These two return true if the lease has become a spare one, or has ceased to be one.
    bool put(LeaseId id, const LeaseRecord& lease);
    bool set_implicit(LeaseId id, bool is_implicit);
    [[nodiscard]] bool is_implicit(LeaseId id) const;
    // Returns the lease's owner, or nullopt if the lease does not exist.
    std::optional<consensus::ClientId> remove(LeaseId id);
    // Returns the expiry time and ID of the lease that expires first. Ties go to the lowest ID.
    [[nodiscard]] std::optional<std::pair<std::uint64_t, LeaseId>> next() const;
    [[nodiscard]] const std::set<LeaseId>& owned_by(const consensus::ClientId& owner) const;
    [[nodiscard]] std::size_t count_of(const consensus::ClientId& owner) const { return owned_by(owner).size(); }
    [[nodiscard]] const std::set<LeaseId>& spares_of(const consensus::ClientId& owner) const;
    [[nodiscard]] const consensus::ClientId& owner_of(LeaseId id) const { return leases_.at(id).owner; }
    [[nodiscard]] bool contains(LeaseId id) const { return leases_.contains(id); }
    // Returns the lowest ID from `id` on that no lease has.
    [[nodiscard]] LeaseId first_free(LeaseId id) const;
    [[nodiscard]] std::size_t size() const { return leases_.size(); }

 private:
    struct Entry {
        consensus::ClientId owner;
        std::uint64_t expires_ms = 0;
        bool is_empty = true, is_implicit = false;
    };
    bool index_spare(LeaseId id, const Entry& entry);

    std::map<LeaseId, Entry> leases_;
    std::set<std::pair<std::uint64_t, LeaseId>> by_end_;
    std::map<consensus::ClientId, std::set<LeaseId>> by_owner_, spares_;
};

}  // namespace loyal::kvstore
