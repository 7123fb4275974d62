// LinkSet is the common base of PeerTransport and ClientLinks. It provides the listening socket, a limit on concurrent
// handshakes, the principals' shares of the connections, bans for invalid messages, and counters. The subclasses decide
// which keys may connect, and handle the frames.
//
// Runs on the event loop. Callbacks are invoked by the loop, never from inside a method of this class. Before the
// object is destroyed, the loop must have stopped, or must have run the handlers that stop() canceled.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/connection_slots.h"
#include "base/refusal_log_limiter.h"
#include "base/result.h"
#include "consensus/shares.h"
#include "crypto/signature.h"
#include "replica/links/kept_ports.h"
#include "replica/links/link.h"
#include "replica/links/peer_bans.h"

namespace loyal::replica {

class Listener;

struct LinkSetOptions {
    crypto::LinkOptions identity;  // This replica's identity in handshakes.
    LinkLimits limits;
    // Maximum number of incoming connections, including those whose handshake is in progress.
    std::size_t links_max = std::numeric_limits<std::size_t>::max();
    // Maximum number of concurrent incoming handshakes. A further connection evicts one (base/connection_slots.h).
    std::size_t handshakes_max = 0;
    // Handshakes allowed beyond `links_max`, to learn the caller's key. A principal that holds far fewer connections
    // than another one takes over one of them, so that no party can lock out the others.
    std::size_t spare_handshakes = 0;
    // The first connection ID to assign. Peer and client connections need disjoint ID ranges, because they share the
    // signature verification pool, which tells connections apart by ID.
    std::uint64_t first_id = 1;
    // Maximum memory that the buffers of all connections may use together. Above it, the largest connections of the
    // party that uses the most are closed.
    std::size_t held_bytes_max = std::numeric_limits<std::size_t>::max();
};

class LinkSet {
 public:
    virtual ~LinkSet() = default;
    LinkSet(const LinkSet&) = delete;
    LinkSet& operator=(const LinkSet&) = delete;

    // These two functions replace the limits in LinkSetOptions. Call them before listening.
    void limit_connections(std::size_t count, std::size_t spare_handshakes);
    void limit_handshakes(std::size_t count);
    // Writes all frames that were queued since the last call to their sockets.
    void flush();
    // Enforces the memory limit for all connections together, at the expense of the party that holds the most.
    void bound_memory();
    // Pauses or resumes reading on all connections, including those established while paused.
    void pause_all(bool paused);
    // A callback that builds the response to an unauthenticated request (`request`) for the certificates of past
    // membership changes.
    using EpochsHandler = std::function<Bytes(ByteView request, const std::string& from_host)>;
    void serve_epoch_requests(EpochsHandler epochs_handler) { epochs_handler_ = std::move(epochs_handler); }
    // Closes all listening sockets except the first one that was opened.
    void stop_listening_elsewhere();
    void stop();
    void lift_ban(const crypto::PublicKey& who) { bans_.lift(who); }

    [[nodiscard]] const PeerBans& bans() const { return bans_; }
    [[nodiscard]] const LinkStats& stats() const { return stats_; }
    [[nodiscard]] std::uint16_t port() const;  // Returns the port of the first listening socket, or 0 if there is none.

 protected:
    LinkSet(boost::asio::io_context& loop, Scheduler& scheduler, LinkSetOptions options);

    // Returns true if the key that an incoming connection presents is allowed to connect. It is called before any
    // signature is verified, so the key is not authenticated yet.
    [[nodiscard]] virtual bool admits(const crypto::LinkPeer& caller) const = 0;
    // Returns false while admits() may not know a valid key yet. The refusal then does not blame the key.
    [[nodiscard]] virtual bool knows_current_keys() const { return true; }
    // Returns the principal that pays for the connections of this key.
    [[nodiscard]] virtual consensus::Principal principal_of(const crypto::PublicKey& key) const = 0;
    // Returns true if this key must get a connection even if every other party holds only one.
    [[nodiscard]] virtual bool is_privileged(const crypto::PublicKey& /*key*/) const { return false; }
    // Returns the frames to send to an admitted caller before it is authenticated (SecureChannel::greet_early).
    [[nodiscard]] virtual std::vector<Bytes> greeting() const { return {}; }
    virtual void link_up(Link& link) = 0;
    virtual void frame_arrived(Link& link, Bytes&& frame) = 0;
    virtual void frame_grows(Link& /*link*/, const Arrival& /*arrival*/) {}
    virtual void link_down(Link& link, const std::string& why) = 0;
    virtual void handshake_failed(const Link& /*link*/, const FailedHandshake& /*failure*/) {}

    // Opens a listening socket. `what` names its purpose in error messages. Fails with Errc::conflict if the port is in
    // use or the address is not local.
    [[nodiscard]] Result<void> listen(const std::string& what, const std::string& address, std::uint16_t port,
                                      KeptPorts* kept);
    // Charges an established connection to the principal that principal_of() returns now.
    void reassign(Link& link);
    // Starts the handshake on an outgoing connection. Returns the connection ID.
    std::uint64_t call(Link::Socket socket, const crypto::LinkPeer& callee);
    // Queues a frame in the connection's bounded send queue. The frame is dropped if `link` is null.
    void send(Link* link, SharedBytes frame);
    // Includes the connection in the next flush(). Call it before giving the connection something to send.
    void flush_later(Link& link);
    // Records that a message from the holder of key `who` failed to decode or verify. After three such messages, the
    // key is temporarily banned and its connection `link`, if not null, is closed.
    void strike(const crypto::PublicKey& who, Link* link, const std::string& why);
    [[nodiscard]] bool banned(const crypto::PublicKey& who) const { return bans_.banned(who, PeerBans::Clock::now()); }
    [[nodiscard]] bool stopped() const { return stopped_; }

    using Links = std::map<std::uint64_t, std::shared_ptr<Link>>;  // Connections, keyed by ID.
    [[nodiscard]] const Links& links() const { return links_; }    // Returns the established connections.

    boost::asio::io_context& loop_;
    Scheduler& scheduler_;

 private:
    void accepted(Link::Socket socket);
    void turn_away(Link::Socket socket);
    [[nodiscard]] std::string report_full_port(std::uint16_t number);
    struct Admission {
        bool is_admitted = true;
        Link* displaced = nullptr;  // The connection that must close in exchange, if any.
    };
    [[nodiscard]] Admission admission_of(const crypto::PublicKey& key) const;
    void release(const Link& link);
    std::uint64_t begin(Link::Socket socket, wire::SecureChannel channel, const consensus::Principal& principal);
    void on_up(Link& link);
    void on_down(Link& link, const std::string& why, bool hostile);

    LinkSetOptions options_;
    ConnectionSlots slots_;
    // The slot of each incoming connection, keyed by connection ID.
    std::map<std::uint64_t, std::unique_ptr<ConnectionSlots::Slot>> slot_of_;
    // The established incoming connections: their number per principal, and the principal of each.
    consensus::Shares shares_;
    std::map<std::uint64_t, consensus::Principal> holder_of_;
    std::map<consensus::Party, std::shared_ptr<PartyBuffers>> buffers_;  // Of the clients among those principals.
    OncePerMinute full_warning_;
    Links handshakes_;  // Connections whose handshake is still in progress.
    Links links_;
    // IDs of connections that will not complete the handshake. `kept_out_` holds those from a banned key. `query_only_`
    // holds those that were opened only to request epoch-change certificates.
    std::set<std::uint64_t> kept_out_, query_only_;
    EpochsHandler epochs_handler_;
    std::vector<std::shared_ptr<Link>> to_flush_;
    std::vector<std::shared_ptr<Listener>> listeners_;
    PeerBans bans_;
    LinkStats stats_;
    std::uint64_t next_id_;
    bool paused_ = false;
    bool stopped_ = false;
};

}  // namespace loyal::replica
