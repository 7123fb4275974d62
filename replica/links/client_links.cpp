#include "replica/links/client_links.h"

#include <algorithm>
#include <utility>

#include "consensus/membership.h"
#include "kvstore/operation/principals.h"
#include "replica/links/descriptor_budget.h"

namespace loyal::replica {
namespace {

// Client connection IDs are disjoint from those of peers, so that both can share one verification pool.
constexpr std::uint64_t first_link_id = std::uint64_t{1} << 32U;

LinkSetOptions link_options(const config::Cluster& cluster, const crypto::Signer& signer,
                            const crypto::SignatureVerifier& verifier, const ClientLinksOptions& options) {
    LinkSetOptions result;
    result.identity = {cluster.cluster_id, cluster.epoch, crypto::LinkRole::replica, &signer, &verifier};
    result.limits.outbound_bytes_max = options.outbound_bytes_max;
    result.limits.handshake_timeout = options.handshake_timeout;
    result.limits.silence_max = options.silence_max;
    result.limits.must_read = true;
    result.limits.own_keepalive = std::make_shared<const Bytes>(wire::replica_keepalive());
    result.limits.remote_keepalive = std::make_shared<const Bytes>(wire::client_keepalive());
    result.links_max = options.connections_max;
    result.held_bytes_max = options.held_bytes_max;
    result.handshakes_max = client_handshakes_max;
    result.first_id = first_link_id;
    return result;
}

std::shared_ptr<const kvstore::ClientDirectory> clients_of(const config::Cluster& cluster) {
    kvstore::ClientDirectory::Clients clients;
    for (const config::ClientEntry& entry : cluster.clients) {
        clients[config::client_id_of(entry.public_key)] =
            kvstore::client_with(entry.name, entry.public_key, entry.rights);
    }
    return std::make_shared<const kvstore::ClientDirectory>(std::move(clients));
}

}  // namespace

ClientLinks::ClientLinks(boost::asio::io_context& loop, Scheduler& scheduler, const config::Cluster& cluster,
                         const crypto::Signer& signer, const crypto::SignatureVerifier& verifier, ClientEvents events,
                         ClientLinksOptions options)
    : LinkSet(loop, scheduler, link_options(cluster, signer, verifier, options)),
      events_(std::move(events)),
      clients_(clients_of(cluster)) {
    // In epoch 0, the approvers are clients of cluster.toml, and can be removed like any other.
    if (const consensus::Membership membership = cluster.membership();
        membership.epoch().value > 0 && !membership.was_ever_member(signer.public_key())) {
        approvers_ = membership.configuration().approvers;
    }
}

Result<void> ClientLinks::listen(const config::ReplicaEntry& own, KeptPorts* kept) {
    return LinkSet::listen("clients", own.listen, own.client_port, kept);
}

bool ClientLinks::admits(const crypto::LinkPeer& caller) const {
    return caller.role == crypto::LinkRole::client &&
           (clients_->find(config::client_id_of(caller.key)) != nullptr ||
            std::ranges::contains(approvers_, caller.key, &consensus::Approver::key));
}

consensus::Principal ClientLinks::principal_of(const consensus::ClientId& client) const {
    return kvstore::principal_of(client, clients_->find(client));
}

consensus::Principal ClientLinks::principal_of(const crypto::PublicKey& key) const {
    return principal_of(config::client_id_of(key));
}

bool ClientLinks::is_privileged(const crypto::PublicKey& key) const {
    const kvstore::ClientRecord* record = clients_->find(config::client_id_of(key));
    return record != nullptr && kvstore::is_operator_or_approver(*record);
}

std::vector<Bytes> ClientLinks::greeting() const {
    return events_.greeting ? events_.greeting() : std::vector<Bytes>();
}

void ClientLinks::link_up(Link& link) {
    const consensus::ClientId client = config::client_id_of(link.peer_key());
    client_of_[link.id()] = client;
    link.detect_silence(wire::SilenceDetector(wire::ReplicaKeepalive::client_limit));
    events_.up(link, client);
}

void ClientLinks::frame_arrived(Link& link, Bytes&& frame) {
    events_.frame(link, client_of_.at(link.id()), std::move(frame));
}

void ClientLinks::link_down(Link& link, const std::string& /*why*/) {
    client_of_.erase(link.id());
    events_.down(link.id());
}

void ClientLinks::handshake_failed(const Link& /*link*/, const FailedHandshake& failure) {
    if (events_.refused) {
        events_.refused(failure);
    }
}

Link* ClientLinks::find(std::uint64_t link) const {
    const auto found = links().find(link);
    return found == links().end() ? nullptr : found->second.get();
}

const consensus::ClientId* ClientLinks::client_of(std::uint64_t link) const {
    const auto found = client_of_.find(link);
    return found == client_of_.end() ? nullptr : &found->second;
}

void ClientLinks::send(std::uint64_t link, SharedBytes frame) {
    LinkSet::send(find(link), std::move(frame));
}

void ClientLinks::strike(std::uint64_t link, const std::string& why) {
    if (Link* target = find(link)) {
        LinkSet::strike(target->peer_key(), target, why);
    }
}

void ClientLinks::set_clients(std::shared_ptr<const kvstore::ClientDirectory> clients) {
    clients_ = std::move(clients);
    for (const auto& [id, client] : client_of_) {
        if (!admits({crypto::LinkRole::client, find(id)->peer_key()})) {
            find(id)->close("the client was removed");
        } else {
            reassign(*find(id));
        }
    }
}

}  // namespace loyal::replica
