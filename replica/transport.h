// Transport is the interface that carries messages between the sockets and the node, in both directions.
// SocketTransport passes them through unchanged. In a cluster that allows experiments, Experiments wraps it to inject
// faults. Runs on the event loop.
#pragma once

#include <functional>

#include "replica/links/client_links.h"
#include "replica/links/peer_transport.h"
#include "replica/node/node_port.h"
#include "replica/workers/verify_pool.h"

namespace loyal::replica {

class Transport {
 public:
    virtual ~Transport() = default;
    virtual void send(consensus::ReplicaIndex to, const OutgoingFrame& frame) = 0;
    virtual void send(LinkId to, const wire::ReplicaMessage& message) = 0;
    // Delivers the result of decoding and verifying a frame from a peer or a client. The result may be a rejection.
    virtual void receive(VerifyResult result) = 0;
    virtual void client_closed(LinkId link) = 0;
};

class SocketTransport final : public Transport {
 public:
    // All references must outlive this object. receive() passes each result to `deliver`.
    SocketTransport(PeerTransport& peers, ClientLinks& clients, std::function<void(VerifyResult&&)> deliver)
        : peers_(peers), clients_(clients), deliver_(std::move(deliver)) {}

    void send(consensus::ReplicaIndex to, const OutgoingFrame& frame) override { send_frame(to, frame.bytes()); }
    void send(LinkId to, const wire::ReplicaMessage& message) override;
    void receive(VerifyResult result) override { deliver_(std::move(result)); }
    void client_closed(LinkId /*link*/) override {}

    // These two queue an already encoded frame for a peer or a client.
    void send_frame(consensus::ReplicaIndex to, SharedBytes frame) { peers_.send(to, std::move(frame)); }
    void send_frame(LinkId to, SharedBytes frame) { clients_.send(to, std::move(frame)); }
    // Applies the part of an injected network fault that acts on the frames queued for a peer: the rate limit, or 0 for
    // none, and a cut, which drops them.
    void impair(consensus::ReplicaIndex to, std::uint64_t bytes_per_s, bool is_cut);
    // Lifts the ban on the peer with this replica ID, if there is one.
    void lift_ban(consensus::MemberNumber id);
    // Returns the client on this connection, or null if the connection is closed.
    [[nodiscard]] const consensus::ClientId* client_of(LinkId link) const { return clients_.client_of(link); }

 private:
    PeerTransport& peers_;
    ClientLinks& clients_;
    std::function<void(VerifyResult&&)> deliver_;
};

}  // namespace loyal::replica
