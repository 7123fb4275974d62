#include "kvstore/tables/leases.h"

#include <cstring>
#include <utility>

#include "base/big_endian.h"
#include "base/limits.h"
#include "consensus/messages.h"
#include "crypto/canonical.h"
#include "kvstore/operation/trailing_flag.h"

namespace loyal::kvstore {

namespace {

constexpr std::size_t lease_key_bytes = 8;

using LeasesByOwner = std::map<consensus::ClientId, std::set<LeaseId>>;

const std::set<LeaseId>& leases_of(const LeasesByOwner& index, const consensus::ClientId& owner) {
    static const std::set<LeaseId> none;
    const auto owned = index.find(owner);
    return owned == index.end() ? none : owned->second;
}

// Returns true if the lease was in the index.
bool erase_from(LeasesByOwner& index, const consensus::ClientId& owner, LeaseId id) {
    const auto owned = index.find(owner);
    const bool was_there = owned != index.end() && owned->second.erase(id) > 0;
    if (was_there && owned->second.empty()) {
        index.erase(owned);
    }
    return was_there;
}

std::unexpected<Error> malformed_lease(const char* what) {
    return fail(Errc::corrupted, std::string("malformed ") + what);
}

}  // namespace

Bytes lease_key(LeaseId id) {
    Bytes key;
    key.reserve(lease_key_bytes);
    append_big_endian(key, id.value);
    return key;
}

Result<LeaseId> parse_lease_key(ByteView key) {
    if (key.size() != lease_key_bytes) {
        return malformed_lease("key in the leases table");
    }
    return LeaseId(read_big_endian<std::uint64_t>(key));
}

Bytes encode_lease(const LeaseRecord& lease) {
    crypto::CanonicalWriter out(41);
    out.raw(lease.owner.bytes).number(lease.ttl_ms).number(lease.expires_ms).number(lease.items);
    write_trailing_flag(out, lease.has_chosen_id);
    return out.take();
}

Result<LeaseRecord> decode_lease(ByteView content) {
    crypto::CanonicalReader in(content);
    LeaseRecord lease;
    const ByteView owner = in.raw(lease.owner.bytes.size());
    lease.ttl_ms = in.number<std::uint64_t>();
    lease.expires_ms = in.number<std::uint64_t>();
    lease.items = in.number<std::uint64_t>();
    lease.has_chosen_id = read_trailing_flag(in);
    if (!in.finish()) {
        return malformed_lease("lease record");
    }
    std::memcpy(lease.owner.bytes.data(), owner.data(), owner.size());
    return lease;
}

Bytes lease_item_key(LeaseId id, LeaseItem kind, ByteView name) {
    Bytes key = lease_key(id);
    key.push_back(std::to_underlying(kind));
    key.insert(key.end(), name.begin(), name.end());
    return key;
}

Result<LeaseItemKey> parse_lease_item_key(ByteView key) {
    const bool long_enough = key.size() > lease_key_bytes + 1;
    const std::uint8_t kind = long_enough ? key[lease_key_bytes] : 0;
    if (kind != std::to_underlying(LeaseItem::key) && kind != std::to_underlying(LeaseItem::lock)) {
        return malformed_lease("key in the lease_items table");
    }
    return LeaseItemKey{LeaseId(read_big_endian<std::uint64_t>(key)), static_cast<LeaseItem>(kind),
                        key.subspan(lease_key_bytes + 1)};
}

// Only the lease of a proposal can have a TTL below the minimum.
std::uint64_t margin_cut_ms(std::uint64_t ttl_ms, std::uint8_t feature_version) {
    const bool applies =
        feature_version >= consensus::feature_version_elapsed_time && ttl_ms >= limits::lease_ttl_ms_min;
    return applies ? limits::lease_margin_cut_ms : 0;
}

bool LeaseDirectory::put(LeaseId id, const LeaseRecord& lease) {
    const consensus::ClientId& owner = lease.owner;
    const std::uint64_t expires_ms = lease.expires_ms;
    const auto [entry, added] = leases_.try_emplace(id, Entry{owner, expires_ms});
    if (added) {
        by_owner_[owner].insert(id);
    } else {
        by_end_.erase({entry->second.expires_ms, id});
        entry->second.expires_ms = expires_ms;
    }
    by_end_.emplace(expires_ms, id);
    entry->second.is_empty = lease.items == 0;
    return entry->second.is_implicit && index_spare(id, entry->second);
}

bool LeaseDirectory::set_implicit(LeaseId id, bool is_implicit) {
    Entry& entry = leases_.at(id);
    entry.is_implicit = is_implicit;
    return index_spare(id, entry);
}

bool LeaseDirectory::is_implicit(LeaseId id) const {
    const auto entry = leases_.find(id);
    return entry != leases_.end() && entry->second.is_implicit;
}

bool LeaseDirectory::index_spare(LeaseId id, const Entry& entry) {
    return entry.is_implicit && entry.is_empty ? spares_[entry.owner].insert(id).second
                                               : erase_from(spares_, entry.owner, id);
}

std::optional<consensus::ClientId> LeaseDirectory::remove(LeaseId id) {
    const auto entry = leases_.find(id);
    if (entry == leases_.end()) {
        return std::nullopt;
    }
    const consensus::ClientId owner = entry->second.owner;
    by_end_.erase({entry->second.expires_ms, id});
    erase_from(by_owner_, owner, id);
    erase_from(spares_, owner, id);
    leases_.erase(entry);
    return owner;
}

std::optional<std::pair<std::uint64_t, LeaseId>> LeaseDirectory::next() const {
    return by_end_.empty() ? std::nullopt : std::optional(*by_end_.begin());
}

LeaseId LeaseDirectory::first_free(LeaseId id) const {
    for (auto taken = leases_.find(id); taken != leases_.end() && taken->first == id; ++taken) {
        id = id.next();
    }
    return id;
}

const std::set<LeaseId>& LeaseDirectory::owned_by(const consensus::ClientId& owner) const {
    return leases_of(by_owner_, owner);
}

const std::set<LeaseId>& LeaseDirectory::spares_of(const consensus::ClientId& owner) const {
    return leases_of(spares_, owner);
}

}  // namespace loyal::kvstore
