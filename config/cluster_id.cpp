// Implements the functions of cluster.h that concern the identity of a cluster: its instance and its ID.
#include <algorithm>

#include "config/cluster.h"
#include "crypto/canonical.h"

namespace loyal::config {

namespace {

constexpr std::string_view tree_instance_tag = "6c6b76736633";  // "lkvsf3" in ASCII

}  // namespace

std::string new_instance(std::string random) {
    random.replace(0, tree_instance_tag.size(), tree_instance_tag);
    return random;
}

consensus::StateFormat Cluster::first_state_format() const {
    return instance.starts_with(tree_instance_tag) ? consensus::StateFormat::tree
                                                   : consensus::StateFormat::linked_tables;
}

crypto::Digest compute_cluster_id(const Cluster& cluster, const ProtocolRules& rules) {
    crypto::CanonicalWriter out;
    out.sized(view_of(cluster.instance)).number(rules.protocol_version);
    out.number(static_cast<std::uint8_t>(cluster.fault_model));
    out.number(static_cast<std::uint16_t>(cluster.replicas.size()));
    for (const auto& replica : cluster.replicas) {
        out.number(replica.id).raw(replica.public_key.bytes);
    }
    std::vector<const ClientEntry*> clients;
    for (const auto& client : cluster.clients) {
        clients.push_back(&client);
    }
    std::ranges::sort(clients, [](auto* a, auto* b) { return a->name < b->name; });
    out.number(static_cast<std::uint32_t>(clients.size()));
    for (const auto* client : clients) {
        out.sized(view_of(client->name)).raw(client->public_key.bytes).number(client->rights);
    }
    out.sized(view_of(rules.hash)).sized(view_of(rules.signature));
    if (!cluster.genesis_state.is_zero()) {
        out.sized(view_of("genesis")).digest(cluster.genesis_state).digest(cluster.genesis_cluster);
    }
    if (cluster.approvals != 0) {
        out.sized(view_of("approvals")).number(cluster.approvals);
    }
    if (cluster.policy) {
        out.sized(view_of("policy")).sized(consensus::encode_policy(*cluster.policy));
    }
    return crypto::digest_of("cluster", out.view());
}

}  // namespace loyal::config
