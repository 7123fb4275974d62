// ClientLinks manages the client connections, which have their own listening socket. It accepts only client keys that
// are registered in the replicated state. While the replica has no state, it uses the list in cluster.toml instead. A
// client that does not read its replies is disconnected. A client that sends three invalid messages is disconnected and
// temporarily banned. See LinkSet for threading and lifetime.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/limits.h"
#include "base/result.h"
#include "config/cluster.h"
#include "consensus/configuration.h"
#include "crypto/signature.h"
#include "kvstore/operation/rights.h"
#include "replica/links/link_set.h"

namespace loyal::replica {

struct ClientEvents {
    std::function<void(Link& link, const consensus::ClientId& client)> up;
    std::function<void(Link& link, const consensus::ClientId& client, Bytes&& frame)> frame;
    std::function<void(std::uint64_t link)> down;
    std::function<void(const FailedHandshake&)> refused = {};
    // Returns the frames that accompany this side's handshake frame. The client is not authenticated yet.
    std::function<std::vector<Bytes>()> greeting = {};
    std::function<bool()> knows_current_keys = [] { return true; };
};

struct ClientLinksOptions {
    std::size_t connections_max = limits::client_connections_max;
    std::size_t outbound_bytes_max = limits::client_outbound_bytes_max;
    std::size_t held_bytes_max = limits::client_links_bytes_max;
    std::chrono::milliseconds handshake_timeout{5'000};
    std::chrono::milliseconds silence_max{6'000};  // See LinkLimits.
};

class ClientLinks final : public LinkSet {
 public:
    // All references must outlive this object.
    ClientLinks(boost::asio::io_context& loop, Scheduler& scheduler, const config::Cluster& cluster,
                const crypto::Signer& signer, const crypto::SignatureVerifier& verifier, ClientEvents events,
                ClientLinksOptions options = {});

    // Opens the client port. Fails with Errc::conflict if the port is in use or the address is not local.
    [[nodiscard]] Result<void> listen(const config::ReplicaEntry& own, KeptPorts* kept = nullptr);
    // Queues a frame for a client. The frame is dropped if the connection is closed.
    void send(std::uint64_t link, SharedBytes frame);
    // Records that a client's message failed to decode or verify. After three such messages, the connection is closed
    // and the client is temporarily banned.
    void strike(std::uint64_t link, const std::string& why);

    // Returns the client connection with this ID, or null if it is closed. client_of() likewise returns null for a
    // closed connection.
    [[nodiscard]] Link* find(std::uint64_t link) const;
    [[nodiscard]] const consensus::ClientId* client_of(std::uint64_t link) const;
    // Replaces the set of registered clients, and closes the connections of clients that are not in it.
    void set_clients(std::shared_ptr<const kvstore::ClientDirectory> clients);
    [[nodiscard]] const kvstore::ClientDirectory& clients() const { return *clients_; }
    [[nodiscard]] consensus::Principal principal_of(const consensus::ClientId& client) const;
    [[nodiscard]] std::size_t connections() const { return links().size(); }

 private:
    [[nodiscard]] bool admits(const crypto::LinkPeer& caller) const override;
    [[nodiscard]] bool knows_current_keys() const override { return events_.knows_current_keys(); }
    [[nodiscard]] consensus::Principal principal_of(const crypto::PublicKey& key) const override;
    [[nodiscard]] bool is_privileged(const crypto::PublicKey& key) const override;
    [[nodiscard]] std::vector<Bytes> greeting() const override;
    void link_up(Link& link) override;
    void frame_arrived(Link& link, Bytes&& frame) override;
    void link_down(Link& link, const std::string& why) override;
    void handshake_failed(const Link& link, const FailedHandshake& failure) override;

    ClientEvents events_;
    std::shared_ptr<const kvstore::ClientDirectory> clients_;
    // On a learner, the current approvers. They may request its status before it has copied the state that lists them.
    std::vector<consensus::Approver> approvers_;
    // The authenticated client of each connection, keyed by connection ID.
    std::map<std::uint64_t, consensus::ClientId> client_of_;
};

}  // namespace loyal::replica
