// LinkSet: what the links of peers and those of clients have in common: a listening socket, handshakes under way and
// their bound, bans after bad messages, back-pressure, counters. PeerTransport and ClientLinks say who may connect and
// give links their meaning.
//
// Everything runs on the event loop, and links are told about from the loop, never from inside a call of this class.
// Before it is destroyed, the loop has ended, or has run what stop() cancelled.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"
#include "crypto/signature.h"
#include "replica/links/kept_ports.h"
#include "replica/links/link.h"
#include "replica/links/peer_bans.h"

namespace loyal::replica {

class Listener;

struct LinkSetOptions {
    crypto::LinkOptions identity;  // own
    LinkLimits limits;
    std::size_t links_max = std::numeric_limits<std::size_t>::max();
    std::size_t handshakes_max = 0;  // more connections are closed at once
    std::uint64_t first_id = 1;      // of links; sets that share a verify pool keep them apart
    std::size_t held_bytes_max = std::numeric_limits<std::size_t>::max();  // of all links: see bound_memory()
};

class LinkSet {
 public:
    virtual ~LinkSet() = default;
    LinkSet(const LinkSet&) = delete;
    LinkSet& operator=(const LinkSet&) = delete;

    // Writes what was sent since the last call.
    void flush();
    // Each link has bounds; when all of them together hold too much, those that hold the most are closed.
    void bound_memory();
    // Stops reading from all links, also from those that come up meanwhile, or goes on.
    void pause_all(bool paused);
    // G11: `tell` makes the answer to whoever asks for handovers.
    using Tell = std::function<Bytes(ByteView question, const std::string& from_host)>;
    void answer_strangers(Tell tell) { tell_ = std::move(tell); }
    // At all addresses but the first.
    void stop_listening_elsewhere();
    void stop();

    [[nodiscard]] const LinkStats& stats() const { return stats_; }
    [[nodiscard]] std::uint16_t port() const;  // that it listens on

 protected:
    LinkSet(boost::asio::io_context& loop, LinkSetOptions options);

    // Whether a caller's key is one that may connect; asked before any signature work.
    [[nodiscard]] virtual bool admits(const crypto::LinkPeer& caller) const = 0;
    virtual void link_up(Link& link) = 0;
    virtual void frames_arrived(Link& link, std::vector<Bytes>&& frames) = 0;
    virtual void frame_grows(Link& /*link*/) {}
    virtual void link_down(Link& link, const std::string& why) = 0;
    virtual void handshake_failed(const Link& /*link*/, const FailedHandshake& /*failure*/) {}

    // `what` is for the error. Errc::conflict: the port is taken or the address is not of this machine.
    [[nodiscard]] Result<void> listen(const std::string& what, const std::string& address, std::uint16_t port,
                                      KeptPorts* kept);
    // Begins the handshake over a connection that this side opened. Returns the link's id.
    std::uint64_t call(Link::Socket socket, const crypto::LinkPeer& callee);
    // Queued, bounded; dropped when there is no link.
    void send(Link* link, SharedBytes frame, bool first = false);
    // A message of `who` that did not decode or verify, over `link` if that is still up. After three the link is closed
    // and its key is banned for a while.
    void strike(const crypto::PublicKey& who, Link* link, const std::string& why);
    [[nodiscard]] bool banned(const crypto::PublicKey& who) const { return bans_.banned(who, PeerBans::Clock::now()); }
    [[nodiscard]] bool stopped() const { return stopped_; }

    using Links = std::map<std::uint64_t, std::shared_ptr<Link>>;  // by id
    [[nodiscard]] const Links& links() const { return links_; }    // that are up

    boost::asio::io_context& loop_;

 private:
    void accepted(Link::Socket socket);
    std::uint64_t begin(Link::Socket socket, wire::SecureChannel channel);
    void on_up(Link& link);
    void on_down(Link& link, const std::string& why, bool hostile);

    LinkSetOptions options_;
    Links handshakes_;  // under way
    Links links_;
    std::set<std::uint64_t> kept_out_, only_asked_;  // of the handshakes
    Tell tell_;
    std::vector<std::shared_ptr<Link>> to_flush_;
    std::vector<std::shared_ptr<Listener>> listeners_;
    PeerBans bans_;
    LinkStats stats_;
    std::uint64_t next_id_;
    bool paused_ = false;
    bool stopped_ = false;
};

}  // namespace loyal::replica
