// etcd stores every version of every key in the order of their revisions. The conversion sorts them by key to find the
// current ones, sorts the leased keys by lease to count them, and sorts its results into the order of a TreeStream.
#include "client/backup/etcd/etcd_state.h"

#include <map>

#include <fmt/format.h>

#include "base/big_endian.h"
#include "base/limits.h"
#include "client/backup/etcd/storage.pb.h"
#include "client/backup/restore.h"
#include "crypto/canonical.h"
#include "kvstore/operation/system_keys.h"
#include "kvstore/state/storage_ledger.h"
#include "kvstore/tables/leases.h"

namespace loyal::backup {
namespace {

using kvstore::Revision;
using kvstore::StateTable;

constexpr std::uint8_t versions_tag = 0xFF;  // Sorts the versions behind the records of all tables.
constexpr std::uint64_t etcd_revision_max = std::uint64_t{1} << 62U;
constexpr consensus::Hlc start_of_2026(1'767'225'600'000, 0), start_of_2028(1'830'297'600'000, 0);

// The key of a version in etcd's bucket `key`: `revision u64 | '_' | part u64 | ['t' for a deletion]`, big-endian.
struct EtcdChange {
    std::uint64_t revision = 0, part = 0;
    bool is_deletion = false;
};

std::optional<EtcdChange> etcd_change_in(ByteView key) {
    const bool is_deletion = key.size() == 18 && key.back() == 't';
    if ((key.size() != 17 && !is_deletion) || key[8] != '_') {
        return std::nullopt;
    }
    const EtcdChange change{read_big_endian<std::uint64_t>(key), read_big_endian<std::uint64_t>(key.subspan(9)),
                            is_deletion};
    return change.revision <= etcd_revision_max && change.part <= UINT32_MAX ? std::optional(change) : std::nullopt;
}

// The first byte of a version's record in the sort by key. It is followed, respectively, by nothing, by the encoded
// version, or by the reason why the version cannot be stored.
enum VersionKind : std::uint8_t { deleted_version, stored_version, refused_version };

class EtcdConverter {
 public:
    EtcdConverter(const BoltFile& file, const EtcdConversion& options)
        : file_(file), options_(options), by_lease_(sorter()), state_{.revision = {}, .items = sorter()} {}

    Result<EtcdState> run() {
        TRY(add_keys());
        TRY(add_leases());
        TRY(add_meta());
        check_quotas();
        if (obstacles_ > 0) {
            return fail(Errc::invalid_argument,
                        fmt::format("the etcd snapshot cannot be restored, for {} {} above; correct the options, or "
                                    "change the data in etcd and save a new snapshot",
                                    obstacles_ == 1 ? "the" : std::to_string(obstacles_),
                                    obstacles_ == 1 ? "reason" : "reasons"));
        }
        return std::move(state_);
    }

 private:
    [[nodiscard]] RecordSorter sorter() const { return {options_.scratch, options_.sorting}; }
    void refuse(ByteView key, const std::string& why) {
        ++obstacles_;
        options_.on_obstacle(key, why);
    }
    Result<void> scan_required(const std::string& bucket, const BoltFile::OnEntry& on_entry) const {
        const bool exists = TRY(file_.scan(bucket, on_entry));
        return exists ? Result<void>() : file_.damaged("it lacks the bucket " + bucket);
    }
    Result<void> add_record(StateTable table, ByteView key, ByteView content) {
        return state_.items.add(kvstore::tree_key(table, key), content);
    }

    // ---- Keys

    Result<void> add_keys() {
        RecordSorter by_key = sorter();
        double done = 0;
        const auto sort = [&](ByteView id, ByteView value) -> Result<void> {
            done += static_cast<double>(id.size() + value.size());
            TRY(options_.on_progress(done / static_cast<double>(file_.used_bytes()) / 2));
            return sort_version(id, value, by_key);
        };
        const bool has_keys = TRY(file_.scan("key", sort));
        if (!has_keys) {
            return fail(Errc::invalid_argument, "the file is a bbolt database, but not an etcd snapshot");
        }
        Bytes key, newest{deleted_version};
        done = 0;
        const auto keep_newest = [&](ByteView next_key, ByteView version) -> Result<void> {
            TRY(options_.on_progress(0.5 + ++done / static_cast<double>(by_key.size()) / 2));
            if (!std::ranges::equal(key, next_key)) {
                TRY(add_key(key, newest));
                key.assign(next_key.begin(), next_key.end());
            }
            newest.assign(version.begin(), version.end());
            return {};
        };
        TRY(by_key.visit(keep_newest));
        TRY(add_key(key, newest));
        state_.dropped_versions = by_key.size() - state_.keys;
        return {};
    }

    Result<void> sort_version(ByteView id, ByteView value, RecordSorter& by_key) {
        const std::optional<EtcdChange> change = etcd_change_in(id);
        if (!change || !stored_.ParseFromArray(value.data(), static_cast<int>(value.size()))) {
            return file_.damaged("a version of a key is malformed");
        }
        state_.etcd_revision = std::max(state_.etcd_revision, change->revision);
        if (value.empty()) {
            return {};  // `etcdutl snapshot restore --bump-revision` writes such an entry.
        }
        const auto revision = static_cast<std::int64_t>(change->revision);
        const bool is_put = stored_.mod_revision() == revision && stored_.create_revision() > 1 &&
                            stored_.create_revision() <= revision && stored_.version() > 0;
        if (stored_.key().empty() || !(change->is_deletion || is_put)) {
            return file_.damaged(fmt::format("a change of revision {} is malformed", revision));
        }
        const ByteView key = view_of(stored_.key());
        if (key.size() <= limits::tree_key_bytes_max) {
            return by_key.add(key, sorted_form(*change));
        }
        Bytes shortened(key.begin(), key.begin() + limits::tree_key_bytes_max);  // Bounds the sorter's memory.
        const crypto::Digest digest = crypto::digest_of("etcd-key", key);
        shortened.insert(shortened.end(), digest.bytes.begin(), digest.bytes.end());
        return by_key.add(shortened, sorted_form(*change));
    }

    [[nodiscard]] Bytes sorted_form(const EtcdChange& change) const {
        const auto refused = [](const char* what, std::size_t bytes, std::size_t limit) {
            return bytes_of(fmt::format("{}the {} has {} bytes, and the limit is {}",
                                        static_cast<char>(refused_version), what, bytes, limit));
        };
        if (change.is_deletion) {
            return {deleted_version};
        }
        if (stored_.key().size() > limits::tree_key_bytes_max) {
            return refused("key", stored_.key().size(), limits::tree_key_bytes_max);
        }
        if (stored_.value().size() > limits::value_bytes_max) {
            return refused("value", stored_.value().size(), limits::value_bytes_max);
        }
        const kvstore::KeyVersion now{{Revision(change.revision - 1), static_cast<std::uint32_t>(change.part)},
                                      Revision(static_cast<std::uint64_t>(stored_.create_revision()) - 1),
                                      static_cast<std::uint64_t>(stored_.version()),
                                      time(),
                                      kvstore::LeaseId(static_cast<std::uint64_t>(stored_.lease()))};
        Bytes sorted{stored_version};
        kvstore::append_version(sorted, {view_of(stored_.key()), {now, view_of(stored_.value())}, {}, {}});
        return sorted;
    }

    // Takes the newest version of a key, in its sorted form.
    Result<void> add_key(ByteView key, ByteView sorted) {
        const ByteView encoded = sorted.subspan(1);
        if (sorted.front() == refused_version) {
            refuse(key, string_of(encoded));
        }
        if (sorted.front() != stored_version) {
            return {};
        }
        // An imported key has no seal, so replicas and verifiers would ignore it. But etcd clients cannot see seals.
        if (kvstore::is_journal_key(key) || text_of(key) == kvstore::journals_key) {
            refuse(key, "the name is reserved for journals, which cannot be imported; delete the key in etcd");
        }
        ++state_.keys;
        const kvstore::Version version = TRY(kvstore::decode_version(encoded));
        const kvstore::KeyView& now = version.now;
        if (options_.policy) {
            if (const consensus::Organization* owner = options_.policy->owner_of(key)) {
                charged_[owner] += kvstore::charged_bytes(key, now.value.size());
                check_lease_owner(key, now.lease, *owner);
            } else {
                refuse(key, "no organization owns the key; give one a prefix with --set prefixes.ORG=PREFIX");
            }
        }
        if (now.lease.value != 0) {
            TRY(by_lease_.add(kvstore::lease_item_key(now.lease, kvstore::LeaseItem::key, key), {}));
        }
        Bytes id{versions_tag};
        append_big_endian(id, now.id.revision.value);
        append_big_endian(id, now.id.part);
        TRY(state_.items.add(id, encoded));
        return add_record(StateTable::keys, key,
                          kvstore::encode_key_entry({{now.id, kvstore::version_digest(encoded)}, true}));
    }

    // Only one organization may have leased keys. A single client will own all leases, and could otherwise delete
    // another organization's keys by revoking a lease.
    void check_lease_owner(ByteView key, kvstore::LeaseId lease, const consensus::Organization& owner) {
        if (lease.value == 0) {
            return;
        }
        leasing_ = leasing_ != nullptr ? leasing_ : &owner;
        if (leasing_ != &owner) {
            refuse(key, fmt::format("it has a lease and belongs to organization {}, but {} has leased keys too; only "
                                    "one organization may have them, so revoke the other's leases in etcd",
                                    owner.name, leasing_->name));
        }
    }

    void check_quotas() {
        for (const auto& [owner, bytes] : charged_) {
            if (bytes > owner->quota_bytes) {
                refuse({}, fmt::format("organization {0} would store {1} bytes, and its quota is {2}; raise it with "
                                       "--set quota.{0}=SIZE",
                                       owner->name, bytes, owner->quota_bytes));
            }
        }
    }

    // ---- Leases

    // A lease's key is a prefix of its items' keys, so each lease is sorted directly before its items.
    Result<void> add_leases() {
        TRY(scan_required("lease", [this](ByteView id, ByteView value) { return sort_lease(id, value); }));
        if (state_.leases > 0 && !options_.lease_owner) {
            refuse({}, "the snapshot has leases; name the client whose key the gateways will use with --lease-owner");
        }
        if (state_.leases > limits::leases_per_client_max) {
            refuse({}, fmt::format("the snapshot has {} leases, and the limit is {}", state_.leases,
                                   limits::leases_per_client_max));
        }
        TRY(by_lease_.visit([this](ByteView key, ByteView content) {
            return content.empty() ? add_lease_item(key) : begin_lease(key, content);
        }));
        return finish_lease();
    }

    Result<void> begin_lease(ByteView key, ByteView content) {
        TRY(finish_lease());
        lease_id_ = TRY(kvstore::parse_lease_key(key));
        lease_ = TRY(kvstore::decode_lease(content));
        return {};
    }

    Result<void> add_lease_item(ByteView key) {
        const kvstore::LeaseItemKey item = TRY(kvstore::parse_lease_item_key(key));
        if (item.id == lease_id_) {
            ++lease_.items;
        } else {
            refuse(item.name, fmt::format("its lease {:x} does not exist", item.id.value));
        }
        return add_record(StateTable::lease_items, key, {});
    }

    // As after a restart of etcd, a lease has its whole TTL again, unless etcd has recorded how much was left.
    Result<void> sort_lease(ByteView key, ByteView value) {
        stored::Lease stored;
        const bool is_parsed = stored.ParseFromArray(value.data(), static_cast<int>(value.size()));
        const kvstore::LeaseId id(static_cast<std::uint64_t>(stored.id()));
        if (!is_parsed || id.value == 0 || !std::ranges::equal(key, kvstore::lease_key(id))) {
            return file_.damaged("a lease is malformed");
        }
        ++state_.leases;
        constexpr auto ttl_max = static_cast<std::int64_t>(limits::lease_ttl_ms_max / 1'000);
        if (stored.ttl() > ttl_max) {
            refuse({},
                   fmt::format("lease {:x} has a TTL of {} s, and the limit is {}", id.value, stored.ttl(), ttl_max));
        }
        const std::int64_t ttl = std::clamp<std::int64_t>(stored.ttl(), 1, ttl_max);
        const std::int64_t left = stored.remaining_ttl() > 0 ? std::min(stored.remaining_ttl(), ttl) : ttl;
        return by_lease_.add(key, kvstore::encode_lease({options_.lease_owner.value_or(consensus::ClientId()),
                                                         static_cast<std::uint64_t>(ttl) * 1'000,
                                                         static_cast<std::uint64_t>(left) * 1'000}));
    }

    Result<void> finish_lease() {
        if (lease_id_.value == 0) {
            return {};
        }
        if (lease_.items > limits::lease_keys_max) {
            refuse({}, fmt::format("lease {:x} has {} keys, and the limit is {}", lease_id_.value, lease_.items,
                                   limits::lease_keys_max));
        }
        return add_record(StateTable::leases, kvstore::lease_key(lease_id_), kvstore::encode_lease(lease_));
    }

    // ---- The store's revision

    // A compaction can remove all changes of the newest revision, so etcd's revision is at least the compacted one.
    Result<void> add_meta() {
        TRY(scan_required("meta", [this](ByteView key, ByteView value) -> Result<void> {
            if (text_of(key) == "finishedCompactRev" || text_of(key) == "scheduledCompactRev") {
                const std::optional<EtcdChange> compacted = etcd_change_in(value);
                if (!compacted) {
                    return file_.damaged("the compacted revision is malformed");
                }
                state_.etcd_revision = std::max(state_.etcd_revision, compacted->revision);
            }
            return {};
        }));
        const std::uint64_t skipped = numbers_to_skip_from_etcd(options_.now_ms, options_.above_revision);
        const Revision last(state_.etcd_revision - 1);
        kvstore::StateMeta meta;
        meta.hlc = meta.compacted_at = time();
        meta.revision = meta.compacted = state_.revision = last.plus(skipped);
        meta.restored = {last, meta.revision, time(), skipped};
        meta.leases_granted = skipped;
        meta.digests.assign(1, {consensus::Height(0), crypto::Digest{}});
        return add_record(StateTable::meta, view_of(kvstore::meta_key), kvstore::encode_meta(meta));
    }

    [[nodiscard]] consensus::Hlc time() const { return {options_.now_ms, 0}; }

    const BoltFile& file_;
    const EtcdConversion& options_;
    RecordSorter by_lease_;
    EtcdState state_;
    std::uint64_t obstacles_ = 0;
    std::map<const consensus::Organization*, std::uint64_t> charged_;
    const consensus::Organization* leasing_ = nullptr;  // The owner of the first key with a lease.
    stored::KeyValue stored_;    // The version that is being sorted. Reusing it saves allocations.
    kvstore::LeaseId lease_id_;  // The lease whose items are being counted, or 0.
    kvstore::LeaseRecord lease_;
};

}  // namespace

Result<void> EtcdState::visit(const TreeVisitor& visitor) {
    kvstore::StateRecord record;
    return items.visit([&](ByteView key, ByteView content) {
        if (key.front() == versions_tag) {
            return visitor.version(content);
        }
        record.table = static_cast<StateTable>(key.front());
        record.key.assign(key.begin() + 1, key.end());
        record.content.assign(content.begin(), content.end());
        return visitor.record(record);
    });
}

// A snapshot does not say when it was taken. A skip that grows with the date still passes the revisions that an earlier
// restore of the same file has issued. Until 2028, it is the skip of release 0.4.0, which reaches 10^14 in 2029. The
// later rate spreads the numbers that remain below 10^14 over the years through 2100.
std::uint64_t numbers_to_skip_from_etcd(std::uint64_t now_ms, std::uint64_t above_revision) {
    constexpr std::uint64_t later_per_ms = 15;
    const std::uint64_t later_ms = age_ms_of(start_of_2028, now_ms);
    return std::max(numbers_to_skip(age_ms_of(start_of_2026, now_ms) - later_ms) + later_ms * later_per_ms,
                    numbers_to_skip(0) + above_revision);
}

Result<EtcdState> convert_etcd_state(const BoltFile& file, const EtcdConversion& conversion) {
    return EtcdConverter(file, conversion).run();
}

}  // namespace loyal::backup
