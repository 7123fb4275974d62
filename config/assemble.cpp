#include "config/assemble.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "config/validate.h"
#include "consensus/quorum.h"
#include "crypto/canonical.h"

namespace loyal::config {
namespace {

ReplicaEntry founder_of(const Description& description, const consensus::Address& address, std::size_t number) {
    ReplicaEntry replica;
    replica.id = static_cast<std::uint16_t>(number);
    replica.name = description.name;
    replica.public_key = description.key;
    replica.advertise = address.host;
    replica.listen = listen_of(address.host);
    replica.http_listen = http_listen_of(replica.listen);
    replica.peer_port = address.peer_port;
    replica.client_port = address.client_port;
    replica.http_port = address.http_port;
    return replica;
}

}  // namespace

Result<void> take_parties(const Parties& parties, Cluster& cluster) {
    crypto::CanonicalWriter nonces;
    std::set<std::string> names;
    for (const Description& description : parties.replicas) {
        if (!description.address || description.previous_key) {
            return invalid(description.name +
                           (description.is_client()
                                ? " describes a client; pass it with --client FILE=RIGHTS"
                                : " describes a key rotation for a replica of an existing cluster, not a new replica"));
        }
        if (!names.insert(description.name).second) {
            return invalid(description.name + " appears twice; each replica needs its own name and key");
        }
        cluster.replicas.push_back(founder_of(description, *description.address, cluster.replicas.size()));
        if (description.admin_key) {
            const std::uint8_t rights = parties.policy ? right_admin : right_read | right_write | right_admin;
            cluster.clients.push_back({admin_name_of(description.name), *description.admin_key, rights});
        }
        nonces.raw(description.nonce);
    }
    for (const auto& [description, rights] : parties.clients) {
        if (!description.is_client()) {
            return invalid(fmt::format(
                "--client: {} describes a replica; create a client description with `loyal key new NAME --client`",
                description.name));
        }
        cluster.clients.push_back({description.name, description.key, rights});
        nonces.raw(description.nonce);
    }
    cluster.instance = to_hex(crypto::digest_of("instance", nonces.view()).view().first(16));
    return {};
}

std::uint8_t usual_approvals(consensus::FaultModel model, std::size_t approvers) {
    return static_cast<std::uint8_t>(consensus::Quorum::of(model, std::max<std::size_t>(approvers, 1)).q);
}

Result<Cluster> assemble_cluster(const Parties& parties, const InitOptions& options) {
    Cluster cluster;
    cluster.fault_model = options.fault_model;
    cluster.crash_mode = options.crash_mode;
    cluster.experiments = options.experiments;
    cluster.checkpoint_interval = options.checkpoint_interval;
    cluster.history_revisions = options.history_revisions;
    cluster.timers = options.timers;
    cluster.policy = parties.policy;
    TRY(take_parties(parties, cluster));
    cluster.instance = new_instance(cluster.instance);

    const auto approvers = static_cast<std::size_t>(
        std::ranges::count_if(cluster.clients, [](const auto& each) { return each.rights & right_admin; }));
    if (approvers == 0 || approvers > limits::approvers_max) {
        return invalid(
            fmt::format("found {} admin keys, but a cluster needs 1 to {}; they come from the replicas' descriptions "
                        "or from --client FILE=admin",
                        approvers, limits::approvers_max));
    }
    cluster.approvals = parties.approvals.value_or(usual_approvals(cluster.fault_model, approvers));
    if (cluster.approvals == 0 || cluster.approvals > approvers) {
        return invalid(fmt::format("--approvals: there are {0} admin keys, so the value must be 1 to {0}", approvers));
    }
    TRY(check_cluster(cluster));
    cluster.cluster_id = compute_cluster_id(cluster);
    return cluster;
}

}  // namespace loyal::config
