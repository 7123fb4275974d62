#include "client/backup/kept_clients.h"

#include <algorithm>
#include <map>
#include <set>

#include <fmt/format.h>

#include "consensus/governance.h"
#include "consensus/membership.h"
#include "kvstore/operation/governed_clients.h"

namespace loyal::backup {
namespace {

std::uint8_t rights_to_all_keys(const kvstore::ClientRecord& client) {
    return !client.grants.empty() && client.grants.front().prefix.empty() ? client.grants.front().rights : 0;
}

// cluster.toml lists only the approvers, and the state holds the records of all clients.
std::vector<kvstore::ClientRecord> keep_governed_clients(const kvstore::ClientDirectory& clients,
                                                         const consensus::Configuration& configuration,
                                                         config::Founders& founders) {
    if (founders.clients.empty()) {
        founders.approvals = configuration.approvals;
        for (const consensus::Approver& approver : configuration.approvers) {
            founders.clients.push_back({approver.name, approver.key});
        }
    }
    consensus::Configuration next = configuration.successor();
    next.approvers.clear();
    for (config::ClientEntry& approver : founders.clients) {
        approver.rights = config::right_admin;
        next.approvers.push_back({approver.name, approver.public_key});
    }
    for (consensus::Organization& organization : next.policy->organizations) {
        if (!std::ranges::contains(next.approvers, organization.admin, &consensus::Approver::name)) {
            organization.admin.clear();
        }
    }
    founders.policy = next.policy;
    const kvstore::ClientDirectory after = kvstore::clients_after_change(clients, configuration, next);
    std::vector<kvstore::ClientRecord> records;
    for (const auto& [id, client] : after.all()) {
        records.push_back(client);
    }
    return records;
}

kvstore::StateRecord state_record_of(const kvstore::ClientRecord& client) {
    const auto id = consensus::client_id_of(client.key).bytes;
    return {kvstore::StateTable::clients, Bytes(id.begin(), id.end()), kvstore::encode_client(client)};
}

}  // namespace

Result<std::vector<kvstore::ClientRecord>> keep_clients(const kvstore::ClientDirectory& clients,
                                                        const consensus::Configuration& configuration,
                                                        const std::vector<config::ClientRequest>& made,
                                                        config::Founders& founders, bool drops_approvers) {
    const auto was_approver = [&](const kvstore::ClientRecord& client) {
        return configuration.approvals == 0 ? kvstore::is_operator(client)
                                            : configuration.approver(client.key) != nullptr;
    };
    kvstore::ClientDirectory kept = clients;
    for (const auto& [id, client] : clients.all()) {
        if (drops_approvers && !founders.clients.empty() && was_approver(client)) {
            kept.remove(id);
        }
    }
    for (const config::ClientEntry& approver : founders.clients) {
        kept.remove(consensus::client_id_of(approver.public_key));
        while (const auto namesake = kept.find_name(approver.name)) {
            kept.remove(*namesake);
        }
    }
    for (const config::ClientRequest& request : made) {
        if (kept.find_name(request.name)) {
            return fail(Errc::invalid_argument, "--client: the old cluster already has a client named " + request.name +
                                                    "; choose another name, or use --new-clients");
        }
    }
    if (configuration.policy) {
        return keep_governed_clients(kept, configuration, founders);
    }
    const bool keeps_approvers = founders.clients.empty();
    const auto approves = [&](const kvstore::ClientRecord& client) {
        return keeps_approvers && kvstore::is_operator(client) && was_approver(client);
    };
    std::vector<kvstore::ClientRecord> all;
    for (const auto& [name, id] : kept.names()) {
        all.push_back(*kept.find(id));
    }
    const auto approvers = std::ranges::stable_partition(all, approves).begin() - all.begin();
    if (keeps_approvers) {
        founders.approvals = static_cast<std::uint8_t>(std::min<std::ptrdiff_t>(configuration.approvals, approvers));
    }
    std::vector<kvstore::ClientRecord> for_the_state;
    for (kvstore::ClientRecord& client : all) {
        const auto rights =
            static_cast<std::uint8_t>(rights_to_all_keys(client) & ~(approves(client) ? 0 : kvstore::right_admin));
        const bool is_in_file = rights != 0 && founders.clients.size() + made.size() < limits::clients_max;
        if (is_in_file) {
            founders.clients.push_back({client.name, client.key, rights});
        }
        if (!is_in_file || client != kvstore::client_with(client.name, client.key, rights)) {
            for_the_state.push_back(std::move(client));
        }
    }
    return for_the_state;
}

Result<void> check_not_governed(const consensus::Configuration& configuration, const std::string& remedy) {
    if (!configuration.policy) {
        return {};
    }
    return fail(
        Errc::invalid_argument,
        fmt::format("the old cluster is governed, but one with new clients is not, so any one admin key could "
                    "read or delete all data; {} to keep the organizations, or pass --ungoverned to give them up",
                    remedy));
}

std::size_t count_kept(const kvstore::ClientDirectory& clients, const config::Founders& founders,
                       const std::vector<kvstore::ClientRecord>& records) {
    std::set<consensus::ClientId> kept;
    for (const config::ClientEntry& client : founders.clients) {
        kept.insert(consensus::client_id_of(client.public_key));
    }
    for (const kvstore::ClientRecord& client : records) {
        kept.insert(consensus::client_id_of(client.key));
    }
    std::erase_if(kept, [&](const consensus::ClientId& id) { return !clients.all().contains(id); });
    return kept.size();
}

ClientCollector::ClientCollector(const config::Cluster& cluster) : configuration_(*cluster.membership().founders) {
    for (const config::ClientEntry& client : cluster.clients) {
        clients_[consensus::client_id_of(client.public_key)] =
            kvstore::client_with(client.name, client.public_key, client.rights);
    }
    if (configuration_.policy) {
        clients_ = kvstore::founding_clients(clients(), configuration_).all();
    }
}

// The state holds only what has changed since the cluster was created.
Result<void> ClientCollector::add(const kvstore::StateRecord& record) {
    if (record.table == kvstore::StateTable::meta && text_of(record.key) == kvstore::governance_key) {
        const auto governance = consensus::decode_governance(record.content);
        if (!governance) {
            return fail(Errc::corrupted, "the state's record of the members is malformed");
        }
        configuration_ = governance->roster.value_or(configuration_);
    } else if (record.table == kvstore::StateTable::clients) {
        auto stored = kvstore::decode_client(record.content);
        consensus::ClientId id;
        if (!stored || record.key.size() != id.bytes.size()) {
            return fail(Errc::corrupted, "the state has a malformed client record");
        }
        std::ranges::copy(record.key, id.bytes.begin());
        clients_.erase(id);
        if (stored->present) {
            clients_.emplace(id, std::move(stored->client));
        }
    }
    return {};
}

// The table `clients` is the last one, so its records come just before the first version, or at the end.
TreeStream tree_with_clients(TreeStream stream, const std::vector<kvstore::ClientRecord>& clients) {
    std::map<consensus::ClientId, kvstore::StateRecord> sorted;
    for (const kvstore::ClientRecord& client : clients) {
        sorted[consensus::client_id_of(client.key)] = state_record_of(client);
    }
    return [stream = std::move(stream), sorted = std::move(sorted)](const TreeVisitor& visitor) -> Result<void> {
        auto next = sorted.begin();
        const auto add_clients = [&]() -> Result<void> {
            for (; next != sorted.end(); ++next) {
                TRY(visitor.record(next->second));
            }
            return {};
        };
        const auto add_version = [&](ByteView encoded) {
            return add_clients().and_then([&] { return visitor.version(encoded); });
        };
        TRY(stream({visitor.record, add_version}));
        return add_clients();
    };
}

Records records_with_clients(Records records, const kvstore::Salt& salt,
                             const std::vector<kvstore::ClientRecord>& clients) {
    std::map<kvstore::LeafName, kvstore::StateRecord> sorted;
    for (const kvstore::ClientRecord& client : clients) {
        const kvstore::StateRecord record = state_record_of(client);
        sorted[kvstore::leaf_name(salt, record.table, record.key)] = record;
    }
    return [records = std::move(records), salt, sorted = std::move(sorted)](const TakeRecord& take) -> Result<void> {
        auto next = sorted.begin();
        const auto merge = [&](kvstore::StateRecord record) -> Result<void> {
            for (; next != sorted.end() && next->first < kvstore::leaf_name(salt, record.table, record.key); ++next) {
                TRY(take(next->second));
            }
            return take(std::move(record));
        };
        TRY(records(merge));
        for (; next != sorted.end(); ++next) {
            TRY(take(next->second));
        }
        return {};
    };
}

}  // namespace loyal::backup
