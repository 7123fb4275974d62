// PeerTransport: exactly one encrypted link between each two replicas. Of two replicas the one with the lower id dials;
// the other accepts, and a newer link of the same key replaces an older one (only the owner of that key can open it,
// and it does so only when its old link is gone). Lost links are dialled again with exponential backoff and jitter.
// Guests (consensus/membership.h) have links with members only: newcomers are dialled, which proves their address, and
// who left dials. A link is of one epoch. Threads and lifetime: see LinkSet.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "base/limits.h"
#include "base/result.h"
#include "config/cluster.h"
#include "crypto/signature.h"
#include "replica/links/link_set.h"

namespace loyal::replica {

struct PeerEvents {
    // Frames of an authenticated peer, in order. Link::handled() wants to hear of each.
    std::function<void(consensus::ReplicaId from, Link& link, std::vector<Bytes>&& frames)> frames;
    std::function<void(consensus::ReplicaId peer, bool up, const std::string& detail)> state;
    // An incoming connection failed its handshake. May be empty.
    std::function<void(const FailedHandshake&)> refused;
    // A long frame of this peer is on its way, and a further part of it arrived. May be empty.
    std::function<void(consensus::ReplicaId from)> grows = {};
};

struct PeerTransportOptions {
    std::chrono::milliseconds backoff_min{50};
    std::chrono::milliseconds backoff_max{1'000};
    std::chrono::milliseconds connect_timeout{3'000};
    std::chrono::milliseconds handshake_timeout{5'000};
    std::chrono::milliseconds silence_max{6'000};  // of a peer whose machine is gone
    bool must_read = false;                        // mutant: one that is only busy is given up as well
    std::size_t outbound_bytes_max = limits::peer_outbound_bytes_max;
};

class PeerTransport final : public LinkSet {
 public:
    // `cluster`, `signer` and `verifier` outlive it.
    PeerTransport(boost::asio::io_context& loop, const config::Cluster& cluster, consensus::ReplicaId self,
                  const crypto::Signer& signer, const crypto::SignatureVerifier& verifier, PeerEvents events,
                  PeerTransportOptions options = {});

    // Errc::conflict: the port is taken or the address is not of this machine.
    [[nodiscard]] Result<void> listen(const config::ReplicaEntry& own, KeptPorts* kept = nullptr);
    void dial_all();
    // In the order of their places, instead of those before.
    void set_newcomers(const std::vector<config::ReplicaEntry>& newcomers);
    // Queued, bounded, dropped when there is no link: the protocol sends again.
    void send(consensus::ReplicaId to, SharedBytes frame);
    // A message of `from` that did not decode or verify: after three the link is closed and refused for a while.
    void strike(consensus::ReplicaId from, const std::string& why);
    void stop();

    [[nodiscard]] Link* link_of(consensus::ReplicaId peer) const { return peers_.at(peer.value).link; }
    [[nodiscard]] std::size_t links_up() const;  // with members
    // Members and newcomers with whom there should be one.
    [[nodiscard]] std::vector<const config::ReplicaEntry*> unlinked() const;
    [[nodiscard]] const config::ReplicaEntry* entry_of(consensus::ReplicaId peer) const;  // null: nobody has that place
    [[nodiscard]] std::size_t outbound_bytes() const;

 private:
    using Socket = Link::Socket;
    struct Peer {
        explicit Peer(boost::asio::io_context& loop) : resolver(loop), connecting(loop), timer(loop) {}
        Link* link = nullptr;       // up
        std::uint64_t dialled = 0;  // id of the link that was opened last from here
        boost::asio::ip::tcp::resolver resolver;
        Socket connecting;
        boost::asio::steady_timer timer;  // of the attempt under way, or until the next one
        std::chrono::milliseconds backoff{0};
        std::uint64_t tenant = 0;  // counts those who had this place: what was begun for an earlier one ends
    };

    [[nodiscard]] bool admits(const crypto::LinkPeer& caller) const override;
    void link_up(Link& link) override;
    void frames_arrived(Link& link, std::vector<Bytes>&& frames) override;
    void frame_grows(Link& link) override;
    void link_down(Link& link, const std::string& why) override;
    void handshake_failed(const Link& link, const FailedHandshake& failure) override;
    [[nodiscard]] bool dials(consensus::ReplicaId from, consensus::ReplicaId to) const;
    static void give_up(Peer& peer);
    void dial(consensus::ReplicaId id);
    void connect(consensus::ReplicaId id, const boost::asio::ip::tcp::resolver::results_type& where);
    void dial_later(consensus::ReplicaId id, const std::string& why);
    [[nodiscard]] const crypto::PublicKey& key_of(consensus::ReplicaId id) const;

    const config::Cluster& cluster_;
    consensus::ReplicaId self_;
    PeerEvents events_;
    PeerTransportOptions options_;
    std::map<crypto::PublicKey, consensus::ReplicaId> ids_;
    std::vector<config::ReplicaEntry> guests_;  // by place, behind the members
    std::size_t first_newcomer_ = 0;
    std::deque<Peer> peers_;
    std::mt19937 jitter_{std::random_device{}()};
};

}  // namespace loyal::replica
