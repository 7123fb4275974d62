#include "kvstore/operation/rights.h"

#include <algorithm>

#include "base/limits.h"
#include "crypto/canonical.h"

namespace loyal::kvstore {

namespace {

constexpr unsigned affiliation_approves = 1, affiliation_manages = 2, has_suspended_rights = 4, has_sponsor = 8;

bool begins_with(ByteView bytes, ByteView prefix) {
    return bytes.size() >= prefix.size() && std::equal(prefix.begin(), prefix.end(), bytes.begin());
}

bool has_suspension(const ClientRecord& client) {
    return std::ranges::any_of(client.grants, [](const Grant& grant) { return grant.suspended != 0; });
}

auto place_of(std::vector<Grant>& grants, const Bytes& prefix) {
    return std::ranges::lower_bound(grants, prefix, {}, &Grant::prefix);
}

}  // namespace

bool are_valid_rights(std::uint8_t rights, ByteView prefix) {
    return rights != 0 && (rights & ~(prefix.empty() ? rights_all | rights_of_roles : rights_all)) == 0;
}

ClientRecord client_with(std::string name, const crypto::PublicKey& key, std::uint8_t rights) {
    ClientRecord client{std::move(name), key, {}};
    if (rights != 0) {
        client.grants.push_back({{}, rights});
    }
    return client;
}

bool is_below(const KeySpan& keys, ByteView prefix) {
    if (!begins_with(keys.begin, prefix)) {
        return false;
    }
    if (!keys.end || prefix.empty()) {
        return true;
    }
    // Compute the first key after all keys with the prefix. If the prefix is all 0xff, there is none and any end fits.
    Bytes behind(prefix.begin(), prefix.end());
    while (!behind.empty() && behind.back() == 0xFF) {
        behind.pop_back();
    }
    if (behind.empty()) {
        return true;
    }
    ++behind.back();
    return !keys.end->empty() && !std::ranges::lexicographical_compare(behind, *keys.end);
}

bool may(const ClientRecord& client, const KeySpan& keys, std::uint8_t rights) {
    unsigned missing = rights;
    for (const Grant& grant : client.grants) {
        if (is_below(keys, grant.prefix)) {
            missing &= ~static_cast<unsigned>(grant.rights);
        }
    }
    return missing == 0;
}

bool may_anything(const ClientRecord& client, std::uint8_t rights) {
    return std::ranges::any_of(client.grants, [&](const Grant& grant) { return (grant.rights & rights) != 0; });
}

bool is_operator(const ClientRecord& client) {
    return may(client, {{}, ByteView{}}, right_admin);
}

bool is_operator_or_approver(const ClientRecord& client) {
    return client.affiliation ? client.affiliation->approves : is_operator(client);
}

bool may_inspect(const ClientRecord& client) {
    return is_operator_or_approver(client) || may_anything(client, right_auditor);
}

bool may_back_up(const ClientRecord& client) {
    return is_operator(client) || may_anything(client, right_backup);
}

bool overlap(ByteView prefix, ByteView other) {
    return begins_with(prefix, other) || begins_with(other, prefix);
}

void add_rights(ClientRecord& client, const Bytes& prefix, std::uint8_t rights) {
    const auto place = place_of(client.grants, prefix);
    if (place != client.grants.end() && place->prefix == prefix) {
        place->rights = static_cast<std::uint8_t>(place->rights | rights);
        place->suspended = static_cast<std::uint8_t>(place->suspended & ~unsigned{rights});
    } else {
        client.grants.insert(place, {prefix, rights});
    }
}

bool take_rights(ClientRecord& client, const Bytes& prefix, std::uint8_t rights) {
    if (!set_suspended(client, prefix, rights, false)) {
        return false;
    }
    const auto place = place_of(client.grants, prefix);
    place->rights = static_cast<std::uint8_t>(place->rights & ~unsigned{rights});
    if ((place->rights | place->suspended) == 0) {
        client.grants.erase(place);
    }
    return true;
}

bool set_suspended(ClientRecord& client, const Bytes& prefix, std::uint8_t rights, bool is_suspended) {
    const auto place = place_of(client.grants, prefix);
    if (place == client.grants.end() || place->prefix != prefix) {
        return false;
    }
    const unsigned granted = place->rights | place->suspended, affected = granted & rights;
    const unsigned suspended = is_suspended ? place->suspended | affected : place->suspended & ~affected;
    place->suspended = static_cast<std::uint8_t>(suspended);
    place->rights = static_cast<std::uint8_t>(granted & ~suspended);
    return affected != 0;
}

Bytes encode_client(const ClientRecord& client, bool present) {
    crypto::CanonicalWriter out(64 + client.name.size());
    out.number(static_cast<std::uint8_t>(present ? 1 : 0)).number(static_cast<std::uint8_t>(client.name.size()));
    out.raw(view_of(client.name)).raw(client.key.bytes).number(static_cast<std::uint16_t>(client.grants.size()));
    for (const Grant& grant : client.grants) {
        out.number(static_cast<std::uint16_t>(grant.prefix.size())).raw(grant.prefix).number(grant.rights);
    }
    if (const std::optional<Affiliation>& own = client.affiliation) {
        const unsigned flags = (own->approves ? affiliation_approves : 0) | (own->manages ? affiliation_manages : 0) |
                               (has_suspension(client) ? has_suspended_rights : 0) |
                               (own->sponsor.empty() ? 0 : has_sponsor);
        out.numbers(static_cast<std::uint8_t>(flags), static_cast<std::uint8_t>(own->organization.size()));
        out.raw(view_of(own->organization));
        for (std::size_t i = 0; (flags & has_suspended_rights) != 0 && i < client.grants.size(); ++i) {
            out.number(client.grants[i].suspended);
        }
        if (!own->sponsor.empty()) {
            out.number(static_cast<std::uint8_t>(own->sponsor.size())).raw(view_of(own->sponsor));
        }
    }
    return out.take();
}

Result<StoredClient> decode_client(ByteView content) {
    crypto::CanonicalReader in(content);
    StoredClient stored;
    const auto present = in.number<std::uint8_t>();
    stored.present = present == 1;
    const auto name_size = in.number<std::uint8_t>();
    stored.client.name = string_of(in.raw(name_size));
    const ByteView key = in.raw(stored.client.key.bytes.size());
    std::ranges::copy(key, stored.client.key.bytes.begin());
    const auto size = in.number<std::uint16_t>();
    bool sound = in.ok() && present <= 1 && name_size > 0 && name_size <= limits::client_name_bytes_max &&
                 size <= limits::grants_per_client_max;
    for (std::uint16_t i = 0; i < size && sound; ++i) {
        const auto prefix_size = in.number<std::uint16_t>();
        const ByteView prefix = in.raw(std::min<std::size_t>(prefix_size, limits::tree_key_bytes_max + 1));
        Grant grant{Bytes(prefix.begin(), prefix.end()), in.number<std::uint8_t>()};
        const bool ascends = stored.client.grants.empty() || stored.client.grants.back().prefix < grant.prefix;
        sound = in.ok() && prefix_size <= limits::tree_key_bytes_max && ascends;
        stored.client.grants.push_back(std::move(grant));
    }
    if (sound && in.left() > 0) {
        const unsigned flags = in.number<std::uint8_t>();
        const std::size_t organization_size = in.number<std::uint8_t>();
        stored.client.affiliation =
            Affiliation{string_of(in.raw(organization_size)), (flags & affiliation_approves) != 0,
                        (flags & affiliation_manages) != 0};
        const bool has_suspended = (flags & has_suspended_rights) != 0;
        for (Grant& grant : stored.client.grants) {
            grant.suspended = has_suspended ? in.number<std::uint8_t>() : std::uint8_t{0};
        }
        const std::size_t sponsor_size = (flags & has_sponsor) != 0 ? in.number<std::uint8_t>() : 0;
        stored.client.affiliation->sponsor = string_of(in.raw(sponsor_size));
        sound = flags < 2 * has_sponsor && (sponsor_size != 0) == ((flags & has_sponsor) != 0) &&
                sponsor_size <= limits::client_name_bytes_max && organization_size <= limits::client_name_bytes_max &&
                has_suspended == has_suspension(stored.client);
    }
    const auto is_valid = [](const Grant& grant) {
        return (grant.rights & grant.suspended) == 0 &&
               are_valid_rights(static_cast<std::uint8_t>(grant.rights | grant.suspended), grant.prefix);
    };
    if (!sound || !in.finish() || !std::ranges::all_of(stored.client.grants, is_valid)) {
        return fail(Errc::corrupted, "malformed client record");
    }
    return stored;
}

ClientDirectory::ClientDirectory(Clients clients) : clients_(std::move(clients)) {
    for (const auto& [id, client] : clients_) {
        index(client.name, id);
    }
}

void ClientDirectory::index(const std::string& name, const consensus::ClientId& id) {
    if (const auto [named, is_new] = names_.try_emplace(name, id); !is_new) {
        duplicates_[name].insert(std::min(named->second, id));
        named->second = std::max(named->second, id);
    }
}

const ClientRecord* ClientDirectory::find(const consensus::ClientId& id) const {
    const auto found = clients_.find(id);
    return found == clients_.end() ? nullptr : &found->second;
}

std::optional<consensus::ClientId> ClientDirectory::find_name(const std::string& name) const {
    const auto found = names_.find(name);
    return found == names_.end() ? std::nullopt : std::optional(found->second);
}

std::vector<consensus::ClientId> ClientDirectory::all_named(const std::string& name) const {
    std::vector<consensus::ClientId> ids;
    if (const auto lower = duplicates_.find(name); lower != duplicates_.end()) {
        ids.assign(lower->second.begin(), lower->second.end());
    }
    if (const auto highest = find_name(name)) {
        ids.push_back(*highest);
    }
    return ids;
}

std::string ClientDirectory::free_name(const std::string& wanted) const {
    std::string name = wanted;
    for (unsigned tries = 0; names_.contains(name); ++tries) {
        name = "approver-" + std::to_string(tries);
    }
    return name;
}

void ClientDirectory::put(const consensus::ClientId& id, ClientRecord client) {
    remove(id);
    index(client.name, id);
    clients_.emplace(id, std::move(client));
}

void ClientDirectory::remove(const consensus::ClientId& id) {
    const auto removed = clients_.extract(id);
    if (removed.empty()) {
        return;
    }
    const std::string& name = removed.mapped().name;
    const std::vector<consensus::ClientId> named = all_named(name);
    names_.erase(name);
    duplicates_.erase(name);
    for (const consensus::ClientId& other : named) {
        if (other != removed.key()) {
            index(name, other);
        }
    }
}

std::size_t ClientDirectory::operators() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(clients_, [](const auto& each) { return is_operator(each.second); }));
}

}  // namespace loyal::kvstore
