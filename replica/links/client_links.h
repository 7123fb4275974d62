// ClientLinks: the links of clients, on a listening socket of their own. Only keys that the replicated state knows get
// in, and as long as there is none those of the cluster file; a client that does not read its replies, or sends three
// bad messages, is disconnected; the latter is kept out for a while. Threads and lifetime: see LinkSet.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/limits.h"
#include "base/result.h"
#include "config/cluster.h"
#include "crypto/signature.h"
#include "kvstore/operation/rights.h"
#include "replica/links/link_set.h"

namespace loyal::replica {

struct ClientEvents {
    std::function<void(Link& link, const consensus::ClientId& client)> up;
    // Link::handled() wants to hear of each frame.
    std::function<void(Link& link, const consensus::ClientId& client, std::vector<Bytes>&& frames)> frames;
    std::function<void(std::uint64_t link)> down;
    std::function<void(const FailedHandshake&)> refused = {};
};

struct ClientLinksOptions {
    std::size_t connections_max = limits::client_connections_max;
    std::size_t outbound_bytes_max = limits::client_outbound_bytes_max;
    std::size_t held_bytes_max = limits::client_links_bytes_max;
    std::chrono::milliseconds handshake_timeout{5'000};
};

class ClientLinks final : public LinkSet {
 public:
    // `cluster`, `signer` and `verifier` outlive it.
    ClientLinks(boost::asio::io_context& loop, const config::Cluster& cluster, const crypto::Signer& signer,
                const crypto::SignatureVerifier& verifier, ClientEvents events, ClientLinksOptions options = {});

    // Errc::conflict: the port is taken or the address is not of this machine.
    [[nodiscard]] Result<void> listen(const config::ReplicaEntry& own, KeptPorts* kept = nullptr);
    // Queued; dropped when the link is gone.
    void send(std::uint64_t link, SharedBytes frame);
    // A message that did not decode or verify: after three the link is closed and its client refused for a while.
    void strike(std::uint64_t link, const std::string& why);

    // Both return null if the connection is closed.
    [[nodiscard]] Link* find(std::uint64_t link) const;
    [[nodiscard]] const consensus::ClientId* client_of(std::uint64_t link) const;
    // Who is known from now on; links of others are closed.
    void set_clients(std::shared_ptr<const kvstore::ClientDirectory> clients);
    [[nodiscard]] const kvstore::ClientDirectory& clients() const { return *clients_; }
    [[nodiscard]] bool is_operator(const consensus::ClientId& client) const;
    [[nodiscard]] std::size_t connections() const { return links().size(); }

 private:
    [[nodiscard]] bool admits(const crypto::LinkPeer& caller) const override;
    void link_up(Link& link) override;
    void frames_arrived(Link& link, std::vector<Bytes>&& frames) override;
    void link_down(Link& link, const std::string& why) override;
    void handshake_failed(const Link& link, const FailedHandshake& failure) override;

    ClientEvents events_;
    std::shared_ptr<const kvstore::ClientDirectory> clients_;
    std::map<std::uint64_t, consensus::ClientId> client_of_;  // by link
};

}  // namespace loyal::replica
