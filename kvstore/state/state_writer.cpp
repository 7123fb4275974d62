#include "kvstore/state/state_writer.h"

#include <map>
#include <utility>

#include "base/assert.h"
#include "base/limits.h"
#include "consensus/messages.h"
#include "kvstore/operation/long_keys.h"
#include "kvstore/operation/system_keys.h"
#include "kvstore/state/erasure.h"
#include "kvstore/tables/upkeep_records.h"
#include "kvstore/tree/read_result.h"

namespace loyal::kvstore {
namespace {

ByteView author_of_journal_keys() {
    static const Bytes author = [] {
        Bytes sealed;
        append_author(sealed, "", Seal{seal_system});
        return sealed;
    }();
    return author;
}

}  // namespace

StateWriter::StateWriter(StateView& view, Overlay& overlay, LiveState& live, std::uint8_t feature_version,
                         Changes changes)
    : view_(view),
      overlay_(overlay),
      meta_(live.meta),
      leases_(live.leases),
      clients_(live.clients),
      ledger_(live.ledger),
      live_(live),
      reader_(view, live.meta, feature_version),
      journal_(*this, live.journals),
      // A restored cluster can have prefix rules and journals before it has activated their feature version.
      has_seals_((feature_version >= consensus::feature_version_shared_records || !live.prefix_rules.rules.empty() ||
                  !live.journals.prefixes.empty()) &&
                 view.layout().can_erase()),
      recorder_(view.layout().recorder(overlay, live.meta, feature_version)),
      feature_version_(feature_version),
      changes_(changes == Changes::listed ? std::make_shared<std::vector<Change>>() : nullptr) {}

void StateWriter::begin_operation(const ClientRecord* author, const consensus::ClientId& id) {
    in_operation_ = false;
    journal_.begin_operation();
    author_seal_.client = id;
    author_seal_.organization =
        author != nullptr && author->affiliation ? std::string_view(author->affiliation->organization) : "";
    if (feature_version_ >= consensus::feature_version_authors) {
        author_ = author != nullptr ? std::string_view(author->name) : std::string_view();
    }
    organization_ = author != nullptr && author->affiliation ? guest_name(author->affiliation->organization) : "";
}

ChangeId StateWriter::next_change() {
    if (!in_operation_) {
        in_operation_ = true;
        meta_.revision = meta_.revision.next();
        next_part_ = 0;
    }
    return {meta_.revision, next_part_++};
}

std::optional<RuleViolation> StateWriter::violation_of_encryption(const Operation& operation) const {
    const EncryptedPrefix* exposed = enforces_encryption() ? exposed_by(live_.encryption.list(), operation) : nullptr;
    return exposed != nullptr ? std::optional(RuleViolation{prefix_is_encrypted, exposed->prefix}) : std::nullopt;
}

void StateWriter::note_writer(ByteView key) {
    if (const ClientRecord* client = enforces_encryption() ? clients_.find(author_seal_.client) : nullptr) {
        live_.encryption.note_write(*this, key, *client);
    }
}

// ---- Keys

Result<std::optional<ByteView>> StateWriter::read_previous(ChangeView& change) {
    const auto content = TRY(view_.find(StateTable::keys, change.key));
    if (content) {
        change.previous = TRY(view_.layout().version_in(*content));
    }
    return content;
}

Result<void> StateWriter::put_key(ByteView key, ByteView value, LeaseId lease, const Seal& extra) {
    const KeyView now = TRY(put_version(key, value, lease, &extra));
    if (!extra.has(seal_system)) {
        note_writer(key);
    }
    return journals().prefixes.empty() ? Result<void>() : journal_.record_change(key, now);
}

Result<void> StateWriter::put_journal_key(ByteView key, ByteView value) {
    TRY(put_version(key, value, LeaseId(), nullptr));
    return {};
}

Result<KeyView> StateWriter::put_version(ByteView key, ByteView value, LeaseId lease, const Seal* extra) {
    ChangeView change;
    change.key = key;
    const auto replaced = TRY(read_previous(change));
    const std::optional<KeyView>& before = change.previous;
    const bool existed = before && !before->deleted();
    const LeaseId old_lease = existed ? before->lease : LeaseId();
    change.now.id = next_change();
    change.now.created = existed ? before->created : change.now.id.revision;
    change.now.version = existed ? before->version + 1 : 1;
    change.now.timestamp = meta_.hlc;
    change.now.lease = lease;
    change.now.value = value;
    TRY(record(change, replaced, extra));
    if (old_lease != lease && old_lease.value != 0) {
        TRY(detach(old_lease, LeaseItem::key, key));
    }
    if (old_lease != lease && lease.value != 0) {
        TRY(attach(lease, LeaseItem::key, key));
    }
    return change.now;
}

Result<bool> StateWriter::delete_key(ByteView key, const Seal& extra) {
    const bool existed = TRY(delete_without_entry(key, extra));
    if (existed) {
        TRY(journal_.record_change(key, KeyView()));
    }
    return existed;
}

Result<bool> StateWriter::delete_without_entry(ByteView key, const Seal& extra) {
    ChangeView change;
    change.key = key;
    const auto replaced = TRY(read_previous(change));
    if (!change.previous || change.previous->deleted()) {
        return false;
    }
    const LeaseId lease = change.previous->lease;
    change.now.id = next_change();
    change.now.timestamp = meta_.hlc;
    TRY(record(change, replaced, &extra));
    return lease.value == 0 ? Result<bool>(true) : detach(lease, LeaseItem::key, key).transform([] { return true; });
}

Result<void> StateWriter::keep_without_lease(ByteView key) {
    const auto content = TRY(view_.find(StateTable::keys, key));
    LOYAL_ASSERT(content.has_value(), "a key that is attached to a lease must exist");
    const Version version = TRY(newest_version(view_, *content));
    const Bytes value(version.now.value.begin(), version.now.value.end());
    const std::string name = std::exchange(author_, std::string(author_name(version.author)));
    const Seal seal = std::exchange(author_seal_, seal_in(version.author));
    const std::string guest = std::exchange(organization_, guest_name(author_seal_.organization));
    TRY(put_key(key, value, LeaseId()));
    author_ = name;
    author_seal_ = seal;
    organization_ = guest;
    return {};
}

// ---- Prefix rules

Result<Version> newest_version(StateView& view, ByteView key_record) {
    const KeyView now = TRY(view.layout().version_in(key_record));
    const StoredVersion stored = TRY(view.layout().stored_version(now.id));
    return decode_version(stored.encoded);
}

Result<SealedVersion> StateWriter::sealed_version(ByteView key) {
    const auto content = TRY(view_.find(StateTable::keys, key));
    if (!content) {
        return SealedVersion();
    }
    const Version version = TRY(newest_version(view_, *content));
    return SealedVersion{version.now, seal_in(version.author), author_name(version.author)};
}

Result<void> StateWriter::set_prefix_rules(RuleBook book) {
    live_.proposals.note_rules(*this, live_.prefix_rules, book);
    live_.prefix_rules = std::move(book);
    return put_key(view_of(rules_key), encode_rule_book(live_.prefix_rules), LeaseId(), Seal{seal_system});
}

Result<void> StateWriter::set_closed_prefixes(std::vector<ClosedPrefix> closed) {
    live_.closed_prefixes = std::move(closed);
    if (live_.closed_prefixes.empty()) {
        return delete_key(view_of(closed_key)).transform([](bool) {});
    }
    return put_key(view_of(closed_key), encode_closed_prefixes(live_.closed_prefixes), LeaseId(), Seal{seal_system});
}

ByteView StateWriter::sealed_author(const ChangeView& change, const Seal& extra) {
    const PrefixRule* rule = change.now.deleted() ? nullptr : live_.prefix_rules.covering(change.key);
    const auto flags = static_cast<std::uint8_t>(extra.flags | (rule != nullptr ? rule->kinds : 0));
    if (!has_seals_ || (flags == 0 && author_seal_.organization.empty())) {
        return view_of(author_);
    }
    author_seal_.flags = flags;
    author_seal_.approvers = extra.approvers;
    sealed_author_.clear();
    append_author(sealed_author_, author_, author_seal_);
    LOYAL_ASSERT(sealed_author_.size() <= UINT8_MAX, "the limits of a rule must keep a seal within its field");
    return sealed_author_;
}

// ---- Leases

Result<std::optional<LeaseRecord>> StateWriter::lease(LeaseId id) {
    const auto content = TRY(view_.find(StateTable::leases, lease_key(id)));
    if (!content) {
        return std::optional<LeaseRecord>();
    }
    return decode_lease(*content).transform([](const LeaseRecord& lease) { return std::optional(lease); });
}

Result<LeaseId> StateWriter::grant(const consensus::ClientId& owner, std::uint64_t ttl_ms, LeaseId chosen) {
    const bool has_chosen_id = chosen.value != 0;
    if (!has_chosen_id) {
        // The counter passes each chosen ID only once, so the search costs at most one step per lease ever granted.
        meta_.leases_granted = leases_.first_free(LeaseId(meta_.leases_granted + 1)).value;
    }
    const LeaseId id = has_chosen_id ? chosen : LeaseId(meta_.leases_granted);
    put_lease(id, {owner, ttl_ms, expiry_after(ttl_ms), 0, has_chosen_id});
    recount(owner);
    return id;
}

// An operator may do nothing but revoke a lease with a chosen ID, and the keys on this one forbid that.
Result<LeaseId> StateWriter::grant_unowned(const consensus::ClientId& owner, std::uint64_t ttl_ms) {
    meta_.leases_granted = leases_.first_free(LeaseId(meta_.leases_granted + 1)).value;
    return grant(owner, ttl_ms, LeaseId(meta_.leases_granted));
}

void StateWriter::put_lease(LeaseId id, const LeaseRecord& lease) {
    overlay_.put(StateTable::leases, lease_key(id), encode_lease(lease));
    if (leases_.put(id, lease)) {
        recount(lease.owner);
    }
}

void StateWriter::set_implicit(LeaseId id, bool is_implicit) {
    if (feature_version_ < consensus::feature_version_spare_leases || leases_.is_implicit(id) == is_implicit) {
        return;
    }
    const Bytes key = upkeep_key(Upkeep::implicit_lease, lease_key(id));
    is_implicit ? put(StateTable::lease_items, key, {}) : erase(StateTable::lease_items, key);
    if (leases_.set_implicit(id, is_implicit)) {
        recount(leases_.owner_of(id));
    }
}

void StateWriter::remove_lease(LeaseId id) {
    if (feature_version_ >= consensus::feature_version_spare_leases && leases_.is_implicit(id)) {
        erase(StateTable::lease_items, upkeep_key(Upkeep::implicit_lease, lease_key(id)));
    }
    overlay_.erase(StateTable::leases, lease_key(id));
    if (const auto owner = leases_.remove(id)) {
        recount(*owner);
    }
}

Result<void> StateWriter::attach(LeaseId id, LeaseItem kind, ByteView name) {
    auto found = TRY(lease(id));
    LOYAL_ASSERT(found.has_value(), "the lease must exist before an item is attached to it");
    ++found->items;
    put_lease(id, *found);
    set_implicit(id, false);
    overlay_.put(StateTable::lease_items, lease_item_key(id, kind, name), {});
    return {};
}

Result<void> StateWriter::detach(LeaseId id, LeaseItem kind, ByteView name) {
    auto found = TRY(lease(id));
    if (!found) {
        return {};
    }
    --found->items;
    put_lease(id, *found);
    overlay_.erase(StateTable::lease_items, lease_item_key(id, kind, name));
    return {};
}

Result<std::vector<Bytes>> StateWriter::items_of(LeaseId id, LeaseItem kind) {
    std::vector<Bytes> names;
    Bytes begin = lease_key(id);
    begin.push_back(std::to_underlying(kind));
    Bytes end = begin;
    ++end.back();
    const auto visit = [&](ByteView key, ByteView) -> Result<bool> {
        const auto item = TRY(parse_lease_item_key(key));
        names.emplace_back(item.name.begin(), item.name.end());
        return true;
    };
    TRY(view_.walk(StateTable::lease_items, begin, end, false, visit));
    return names;
}

// ---- Clients

void StateWriter::put_client(const consensus::ClientId& id, ClientRecord client) {
    overlay_.put(StateTable::clients, id.bytes, encode_client(client));
    live_.unused_clients.erase(id);
    live_.holdings.enroll(id, client, true);
    recount(id);
    clients_.put(id, std::move(client));
    changed_clients_ = true;
}

// A genesis client keeps its record, so that it stays removed. Another client needs its record only while its leases
// and sessions count toward an organization.
void StateWriter::remove_client(const consensus::ClientId& id) {
    const ClientRecord* client = clients_.find(id);
    LOYAL_ASSERT(client != nullptr, "the client to remove must exist");
    ClientRecord removed = *client;
    if (limits_organizations()) {
        removed.grants.clear();
    }
    overlay_.put(StateTable::clients, id.bytes, encode_client(removed, false));
    live_.holdings.enroll(id, removed, false);
    if (!live_.genesis_clients.contains(id) && !live_.holdings.left_for(id)) {
        live_.unused_clients.insert(id);
    }
    recount(id);
    clients_.remove(id);
    changed_clients_ = true;
}

void StateWriter::delete_unused_clients(std::size_t count) {
    for (auto& unused = live_.unused_clients; count > 0 && !unused.empty(); --count) {
        overlay_.erase(StateTable::clients, unused.begin()->bytes);
        unused.erase(unused.begin());
    }
}

void StateWriter::set_clients(const ClientDirectory& clients) {
    std::vector<consensus::ClientId> removed;
    for (const auto& [id, client] : clients_.all()) {
        if (clients.find(id) == nullptr) {
            removed.push_back(id);
        }
    }
    for (const consensus::ClientId& id : removed) {
        remove_client(id);
    }
    for (const auto& [id, client] : clients.all()) {
        if (const ClientRecord* before = clients_.find(id); before == nullptr || *before != client) {
            put_client(id, client);
        }
    }
}

// ---- Limits of a governed cluster

bool StateWriter::limits_organizations() const {
    return feature_version_ >= consensus::feature_version_organization_limits && ledger_.is_active();
}

std::optional<Holding> StateWriter::left_for(const consensus::ClientId& client) const {
    return limits_organizations() ? live_.holdings.left_for(client) : std::nullopt;
}

void StateWriter::recount(const consensus::ClientId& client) {
    if (!live_.holdings.recount(client, leases_, live_.sessions) || live_.genesis_clients.contains(client)) {
        return;
    }
    if (limits_organizations()) {
        overlay_.erase(StateTable::clients, client.bytes);
    } else {
        live_.unused_clients.insert(client);
    }
}

Growth StateWriter::growth_of(ByteView key, std::size_t value_bytes) const {
    const Growth own = Growth::of_key(key, value_bytes);
    const std::uint64_t journaled = journals().covering(key) != nullptr ? journal_charge(key, value_bytes, true) : 0;
    return {key, own.bytes + journaled, own.guest_bytes + journaled, journaled};
}

Result<std::string> StateWriter::guest_of(StateTable table, ByteView key) {
    return ledger_.may_have_mark(key) ? read_guest_mark(view_, table, key) : Result<std::string>(std::string());
}

void StateWriter::recharge(StateTable table, ByteView key, const Charge& before, const Charge& after) {
    ledger_.resize(table, key, before, after);
    if (after.guest == before.guest) {
        return;
    }
    if (after.guest.empty()) {
        overlay_.erase(StateTable::lease_items, guest_mark_key(table, key));
    } else {
        overlay_.put(StateTable::lease_items, guest_mark_key(table, key), bytes_of(after.guest));
    }
}

// The replaced version moves from the owner's data to its history. A tombstone is history from the start. The guest
// that wrote the replaced version stays charged for both.
Result<void> StateWriter::charge(const ChangeView& change) {
    Charge before;
    if (change.previous && !change.previous->deleted()) {
        before.bytes = charged_bytes(change.key, change.previous->value.size());
        before.guest = TRY(guest_of(StateTable::keys, change.key));
    }
    const std::uint64_t added = charged_bytes(change.key, change.now.value.size());
    recharge(StateTable::keys, change.key, before,
             change.now.deleted() ? Charge() : Charge{added, guest_for(change.key)});
    before.bytes += change.now.deleted() ? added : 0;
    ledger_.retain(change.key, before, change.now.id.revision, meta_.hlc);
    return {};
}

Result<void> StateWriter::charge_proposed(const ChangeView& change, const Seal& extra) {
    const SealedVersion before = TRY(sealed_version(change.key));
    if (before.is_system()) {
        ledger_.retain_proposed(before.seal.organization, charged_bytes(change.key, before.now.value.size()),
                                change.now.id.revision, meta_.hlc);
    }
    if (extra.has(seal_system)) {
        ledger_.add_proposed(author_seal_.organization, charged_bytes(change.key, change.now.value.size()));
    }
    return {};
}

// ---- History

Result<void> StateWriter::record(ChangeView change, std::optional<ByteView> replaced, const Seal* extra) {
    view_.meter().add(price::change + long_key_units(change.key));
    change.author = extra != nullptr ? sealed_author(change, *extra) : author_of_journal_keys();
    const std::size_t previous_bytes = change.previous ? change.previous->value.size() : 0;
    if (ledger_.is_active() && extra != nullptr) {
        TRY(has_seals_ && is_change_key(change.key) ? charge_proposed(change, *extra) : charge(change));
    }
    if (change.previous && change.previous->lease.value != 0) {
        live_.proposals.remove(*this, change.key, change.previous->lease);
    }
    const bool may_drop_previous = !limits_replaced_bytes() && !ledger_.is_active();
    if (may_drop_previous && previous_bytes > 0 && replaced_bytes_ + previous_bytes > limits::history_block_bytes_max) {
        change.previous.reset();
        change.previous_dropped = true;
        forget_before(change.now.id.revision, meta_.hlc);
    } else {
        const bool existed = change.previous && !change.previous->deleted();
        replaced_bytes_ += existed ? replaced_size(change.key, change.previous->value) : 0;
    }
    if (changes_) {
        changes_->push_back(to_change(change));
    }
    return recorder_->record(change, replaced);
}

void StateWriter::forget_before(Revision revision, consensus::Hlc at, bool keeps_changes) {
    if (revision > meta_.discarded()) {
        meta_.compacted = revision;
        meta_.compacted_at = at;
        meta_.keeps_compacted_changes = keeps_changes;
    }
}

// The history records that one block drops.
struct StateWriter::Dropped {
    std::vector<Bytes> records;  // their keys
    std::uint64_t bytes = 0;     // of their contents
    // The last deletion of each key in them. Only that one can still be the key's record, which may be large.
    std::map<Bytes, ChangeId, KeyLess> deletions;
    std::vector<ChangeId> releases;
};

Result<void> StateWriter::drop(const Dropped& dropped) {
    meta_.history_bytes -= dropped.bytes;
    for (const Bytes& key : dropped.records) {
        overlay_.erase(StateTable::history, key);
    }
    for (const ChangeId& id : dropped.releases) {
        recorder_->release(id);
    }
    for (const auto& [key, deletion] : dropped.deletions) {
        // Remove the key's tombstone once the history no longer refers to it, unless it marks an erased record.
        const auto record = TRY(reader_.record(key));
        const SealedVersion sealed =
            TRY(live_.prefix_rules.covering(key) != nullptr ? sealed_version(key) : SealedVersion());
        if (record && record->id == deletion && !sealed.seal.has(seal_erased)) {
            overlay_.erase(StateTable::keys, key);
            recorder_->release(deletion);
        }
    }
    return {};
}

Result<void> StateWriter::trim_history(std::uint64_t revisions_max) {
    flush_history();
    if (is_erasure_due(meta_)) {
        const Revision compacted = meta_.discarded();
        TRY(split_history_at_compaction(view_, overlay_, meta_));
        TRY(drop_old_history(revisions_max));
        TRY(begin_erasure(view_, meta_, compacted));
    } else {
        TRY(drop_old_history(revisions_max));
    }
    if (view_.layout().can_erase()) {
        schedule_erasure(meta_);
    }
    return {};
}

Result<void> StateWriter::drop_old_history(std::uint64_t revisions_max) {
    // Automatic compaction advances by whole history records, so that its revision's timestamp needs no extra lookup.
    const Revision wanted = meta_.before(revisions_max);
    const bool nothing_is_old = meta_.history_first.revision > std::max(wanted, meta_.discarded());
    if (nothing_is_old && meta_.history_bytes <= limits::history_bytes_max) {
        return {};
    }
    Dropped dropped;
    const auto visit = [&](ByteView key, ByteView content) -> Result<bool> {
        const auto at = TRY(parse_history_key(key));
        std::uint64_t bytes = content.size();
        if (!at.apart) {
            meta_.history_first = at.first;
            bool is_retained = false;
            if (ledger_.is_active()) {
                const consensus::Hlc written = TRY(decode_history_time(content));
                is_retained = ledger_.retains(written.wall_ms(), meta_.hlc);
            }
            const Revision droppable = is_retained ? meta_.discarded() : std::max(wanted, meta_.discarded());
            const bool too_many_bytes = !is_retained && meta_.history_bytes - dropped.bytes > limits::history_bytes_max;
            const bool may_go = too_many_bytes || at.first.revision <= droppable;
            if (!may_go || dropped.records.size() >= recorder_->deletable_records()) {
                return false;
            }
            auto summary = TRY(view_.layout().summarize(content));
            if (!too_many_bytes && summary.last.revision > droppable) {
                return false;
            }
            forget_before(summary.last.revision, summary.timestamp);
            for (auto& [deleted, deletion] : summary.deletions) {
                dropped.deletions[std::move(deleted)] = deletion;
            }
            dropped.releases.insert(dropped.releases.end(), summary.releases.begin(), summary.releases.end());
            bytes = summary.bytes;
        }
        dropped.bytes += bytes;
        dropped.records.emplace_back(key.begin(), key.end());
        return true;
    };
    TRY(view_.walk(StateTable::history, history_key(meta_.history_first), {}, false, visit));
    return drop(dropped);
}

std::shared_ptr<const std::vector<Change>> StateWriter::take_changes() {
    return std::move(changes_);
}

}  // namespace loyal::kvstore
