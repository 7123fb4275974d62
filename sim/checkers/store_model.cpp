#include "sim/checkers/store_model.h"

#include <algorithm>

#include "base/limits.h"
#include "consensus/envelope.h"

namespace loyal::sim {

using kvstore::Status;

void StoreModel::add_genesis_client(const kvstore::ClientRecord& client) {
    const consensus::ClientId id = consensus::client_id_of(client.key);
    clients_[id] = client;
    if (kvstore::is_operator(client)) {
        data_.let_operate(id);
    }
}

bool StoreModel::allows(const consensus::ClientId& client, const kvstore::Operation& operation) const {
    const auto found = clients_.find(client);
    return found != clients_.end() && kvstore::allows(found->second, operation);
}

// The reference model knows neither authors nor pages of leases. World judges membership changes.
bool StoreModel::predicts(const kvstore::Operation& operation) const {
    if (const auto* range = std::get_if<kvstore::Range>(&operation)) {
        return !range->authors;
    }
    if (const auto* leases = std::get_if<kvstore::LeaseQuery>(&operation)) {
        return leases->limit == 0 && data_.leases() <= limits::range_items_max;
    }
    return !std::holds_alternative<kvstore::MembersStep>(operation) &&
           !std::holds_alternative<kvstore::MembersQuery>(operation);
}

kvstore::ClientRecord* StoreModel::named(const std::string& name) {
    const auto found =
        std::find_if(clients_.begin(), clients_.end(), [&](const auto& each) { return each.second.name == name; });
    return found == clients_.end() ? nullptr : &found->second;
}

Status StoreModel::change_rights(const std::string& name, const Bytes& prefix, std::uint8_t granted,
                                 std::uint8_t revoked) {
    kvstore::ClientRecord* client = named(name);
    if (client == nullptr) {
        return Status::no_client;
    }
    std::map<Bytes, unsigned> rights;
    for (const kvstore::Grant& grant : client->grants) {
        rights[grant.prefix] = grant.rights;
    }
    if (revoked != 0 && (rights[prefix] & revoked) == 0) {
        return Status::no_client;
    }
    rights[prefix] = (rights[prefix] | granted) & ~unsigned{revoked};
    client->grants.clear();
    for (const auto& [where, bits] : rights) {
        if (bits != 0) {
            client->grants.push_back({where, static_cast<std::uint8_t>(bits)});
        }
    }
    return Status::ok;
}

StoreModel::Answer StoreModel::apply(const kvstore::Operation& operation, const consensus::ClientId& client) {
    if (kvstore::is_query(operation)) {
        return query(kvstore::to_query(operation));
    }
    if (const auto* add = std::get_if<kvstore::ClientAdd>(&operation)) {
        const bool added =
            named(add->name) == nullptr &&
            clients_.try_emplace(consensus::client_id_of(add->key), kvstore::ClientRecord{add->name, add->key, {}})
                .second;
        return {added ? Status::ok : Status::exists, {}};
    }
    if (const auto* remove = std::get_if<kvstore::ClientRemove>(&operation)) {
        const auto removed =
            std::erase_if(clients_, [&](const auto& each) { return each.second.name == remove->name; });
        return {removed > 0 ? Status::ok : Status::no_client, {}};
    }
    if (const auto* grant = std::get_if<kvstore::RightGrant>(&operation)) {
        return {change_rights(grant->client, grant->prefix, grant->rights, 0), {}};
    }
    if (const auto* revoke = std::get_if<kvstore::RightRevoke>(&operation)) {
        return {change_rights(revoke->client, revoke->prefix, 0, revoke->rights), {}};
    }
    return data_.apply(operation, client);
}

StoreModel::Answer StoreModel::query(const kvstore::Query& query) const {
    const auto* listing = std::get_if<kvstore::ClientQuery>(&query);
    if (listing == nullptr) {
        return data_.query(query);
    }
    kvstore::ClientReport report;
    for (const auto& [id, client] : clients_) {
        if (client.name > listing->after) {
            report.clients.push_back(client);
        }
    }
    std::sort(report.clients.begin(), report.clients.end(),
              [](const auto& a, const auto& b) { return a.name < b.name; });
    report.more = listing->limit != 0 && report.clients.size() > listing->limit;
    report.clients.resize(report.more ? listing->limit : report.clients.size());
    return {Status::ok, kvstore::encode_client_report(report)};
}

}  // namespace loyal::sim
