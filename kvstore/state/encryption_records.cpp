#include "kvstore/state/encryption_records.h"

#include <algorithm>

#include "kvstore/operation/operation_codec.h"
#include "kvstore/state/state_writer.h"
#include "kvstore/tables/upkeep_records.h"

namespace loyal::kvstore {

Result<EncryptionRecords> EncryptionRecords::load(StoredRecords& stored) {
    EncryptionRecords loaded;
    TRY(read_upkeep_records(stored, Upkeep::encrypted_prefix, [&](ByteView name, crypto::CanonicalReader& in) {
        const Bytes prefix(name.begin(), name.end());
        loaded.list_.push_back({prefix, in.number<std::uint8_t>() != 0});
        loaded.writers_[prefix] = string_of(read_short(in));
    }));
    return loaded;
}

bool EncryptionRecords::is_changed_by(const PrefixEncryption& change) const {
    return change.remove ? writers_.contains(change.prefix) : encrypted_prefix_of(list_, change.prefix) == nullptr;
}

std::size_t EncryptionRecords::bytes_with(const Bytes& prefix, const consensus::Organization* owner) const {
    std::size_t bytes = prefix.size() + encrypted_prefix_overhead_bytes;
    for (const EncryptedPrefix& each : list_) {
        const auto starts_with = [&each](std::string_view start) { return text_of(each.prefix).starts_with(start); };
        if (!starts_with(text_of(prefix)) && (owner == nullptr || std::ranges::any_of(owner->prefixes, starts_with))) {
            bytes += each.prefix.size() + encrypted_prefix_overhead_bytes;
        }
    }
    return bytes;
}

EncryptedPrefixes::iterator EncryptionRecords::position_of(const Bytes& prefix) {
    return std::ranges::lower_bound(list_, text_of(prefix), {},
                                    [](const EncryptedPrefix& each) { return text_of(each.prefix); });
}

void EncryptionRecords::apply(StateWriter& writer, const PrefixEncryption& change) {
    has_changed_ = true;
    writer.note_changed_clients();
    const auto first = position_of(change.prefix);
    auto last = first;
    for (; last != list_.end() && text_of(last->prefix).starts_with(text_of(change.prefix)); ++last) {
        writer.meter().add(price::key_change);
        writer.erase(StateTable::lease_items, upkeep_key(Upkeep::encrypted_prefix, last->prefix));
        writers_.erase(last->prefix);
    }
    const auto position = list_.erase(first, last);
    if (!change.remove) {
        writers_.emplace(change.prefix, "");
        store(writer, *list_.insert(position, EncryptedPrefix{change.prefix}));
    }
}

void EncryptionRecords::note_write(StateWriter& writer, ByteView key, const ClientRecord& client) {
    if (const EncryptedPrefix* found = encrypted_prefix_of(list_, key)) {
        add_writer(writer, list_[static_cast<std::size_t>(found - list_.data())], client);
    }
}

void EncryptionRecords::assume_writes(StateWriter& writer, const Bytes& prefix) {
    EncryptedPrefix& entry = *position_of(prefix);
    const auto writes_there = [&prefix](const Grant& grant) {
        return (grant.rights & right_write) != 0 && overlap(grant.prefix, prefix);
    };
    for (const auto& [id, client] : writer.clients().all()) {
        writer.meter().add(1 + client.grants.size() / price::entries_per_unit);
        if (std::ranges::any_of(client.grants, writes_there)) {
            add_writer(writer, entry, client);
        }
    }
}

void EncryptionRecords::add_writer(StateWriter& writer, EncryptedPrefix& entry, const ClientRecord& client) {
    if (entry.has_several_writers || is_operator(client)) {
        return;
    }
    // No client's name has a slash.
    const bool has_organization = client.affiliation && !client.affiliation->organization.empty();
    const std::string party = has_organization ? client.affiliation->organization + "/" : client.name;
    std::string& first = writers_.at(entry.prefix);
    if (first == party) {
        return;
    }
    if (first.empty()) {
        first = party;
    } else {
        entry.has_several_writers = has_changed_ = true;
    }
    store(writer, entry);
}

void EncryptionRecords::store(StateWriter& writer, const EncryptedPrefix& entry) const {
    crypto::CanonicalWriter out;
    write_short(out.number(static_cast<std::uint8_t>(entry.has_several_writers)), view_of(writers_.at(entry.prefix)));
    writer.put(StateTable::lease_items, upkeep_key(Upkeep::encrypted_prefix, entry.prefix), out.take());
}

}  // namespace loyal::kvstore
