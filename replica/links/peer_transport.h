// PeerTransport maintains exactly one encrypted connection between each pair of replicas. The replica with the lower
// index dials, and redials with exponential backoff and jitter if the connection is lost. A new connection from the
// same key replaces the old one, because only the key's owner can open it, and does so only after losing the old one.
//
// If two members stay unconnected, the one with the higher index dials too (a reverse connection), so that a member
// whose address has changed still reaches the others. If both succeed, both sides keep the regular connection.
//
// Learners and removed members are connected only to members (consensus/membership.h). The members dial a learner, so
// that a successful connection proves that the learner's address works. A removed member dials the members. A
// connection is valid for one epoch. See LinkSet for threading and lifetime.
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
#include "config/address_overrides.h"
#include "config/cluster.h"
#include "consensus/input_effect.h"
#include "crypto/signature.h"
#include "net/dialer.h"
#include "replica/links/clone_detector.h"
#include "replica/links/link_set.h"

namespace loyal::replica {

struct PeerEvents {
    // Delivers the frames received from an authenticated peer, in order within each send class.
    std::function<void(consensus::ReplicaIndex from, Link& link, Bytes&& frame)> frame;
    std::function<void(consensus::ReplicaIndex peer, bool up, const std::string& detail)> state;
    // Called when an incoming connection fails its handshake. May be empty.
    std::function<void(const FailedHandshake&)> refused;
    // Called when another part of a large frame from a peer has arrived. May be empty.
    std::function<void(const consensus::Transfer&)> grows = {};
};

struct PeerTransportOptions {
    std::chrono::milliseconds backoff_min{50};
    std::chrono::milliseconds backoff_max{1'000};
    std::chrono::milliseconds connect_timeout{3'000};
    std::chrono::milliseconds handshake_timeout{5'000};
    // A connection is closed if the peer's host acknowledges nothing for this long.
    std::chrono::milliseconds silence_max{6'000};
    // If true, the connection to a peer that is alive but too busy to read is closed. This is a deliberate defect that
    // only mutation tests enable.
    bool must_read = false;
    std::size_t outbound_bytes_max = limits::peer_outbound_bytes_max;
    // Delay before each attempt at a reverse connection. It exceeds `backoff_max`, so that the regular connection
    // normally comes first.
    std::chrono::milliseconds reverse_after{2'000};
    std::uint64_t process_id = 0;  // See LinkLimits::process_id.
};

class PeerTransport final : public LinkSet {
 public:
    // All references must outlive this object.
    PeerTransport(boost::asio::io_context& loop, Scheduler& scheduler, const config::Cluster& cluster,
                  consensus::ReplicaIndex self, const crypto::Signer& signer, const crypto::SignatureVerifier& verifier,
                  PeerEvents events, PeerTransportOptions options = {});

    // Opens the peer port. Fails with Errc::conflict if the port is in use or the address is not local.
    [[nodiscard]] Result<void> listen(const config::ReplicaEntry& own, KeptPorts* kept = nullptr);
    void dial_all();
    // Sets the addresses to use from the next connection attempt on. Established connections stay.
    void set_overrides(config::AddressOverrides overrides) { overrides_ = std::move(overrides); }
    [[nodiscard]] const config::AddressOverrides& overrides() const { return overrides_; }
    // Replaces the set of learners and dials them. `learners` must be ordered by replica index.
    void set_learners(const std::vector<config::ReplicaEntry>& learners);
    // Queues a frame for a peer. The frame may be dropped if the peer is not connected or the queue is full; the
    // protocol retransmits.
    void send(consensus::ReplicaIndex to, SharedBytes frame);
    // Lets only `bytes` more of proposals leave on the current connection to the peer. Nullopt removes the limit.
    void limit_proposals(consensus::ReplicaIndex to, std::optional<std::size_t> bytes);
    // Injects a network fault: limits the rate at which this and later connections send to the peer. 0 means no limit.
    void limit_rate(consensus::ReplicaIndex to, std::uint64_t bytes_per_s);
    // Records that a peer's message failed to decode or verify. After three such messages, the connection is closed and
    // the peer is temporarily banned.
    void strike(consensus::ReplicaIndex from, const std::string& why);
    [[nodiscard]] bool has_banned(consensus::ReplicaIndex peer) const {
        return entry_of(peer) != nullptr && banned(key_of(peer));
    }
    void stop();

    [[nodiscard]] Link* link_of(consensus::ReplicaIndex peer) const { return peers_.at(peer.value).link; }
    [[nodiscard]] const CloneDetector& clones_of(consensus::ReplicaIndex peer) const {
        return peers_.at(peer.value).clones;
    }
    // Returns the number of other members that are connected. Non-voters do not count.
    [[nodiscard]] std::size_t links_up() const;
    // Returns the other members and learners to which there is currently no connection.
    [[nodiscard]] std::vector<const config::ReplicaEntry*> unlinked() const;
    // Returns the configuration entry of the replica at this index, or null if the index is unused.
    [[nodiscard]] const config::ReplicaEntry* entry_of(consensus::ReplicaIndex peer) const;
    [[nodiscard]] std::size_t outbound_bytes() const;

 private:
    using Socket = Link::Socket;
    struct Peer {
        explicit Peer(boost::asio::io_context& loop) : dialer(loop), timer(loop) {}
        Link* link = nullptr;       // The established connection, or null if there is none.
        std::uint64_t dialled = 0;  // ID of the last connection that this replica dialed to the peer.
        bool is_reverse = false;    // True if `link` is a reverse connection.
        net::Dialer dialer;
        std::size_t failures = 0;  // Number of failed connection attempts, which rotates the addresses of a name.
        boost::asio::steady_timer timer;  // Times out the current connection attempt, or schedules the next one.
        std::chrono::milliseconds backoff{0};
        // Counts the calls of give_up(). The timer's handler may already be queued when the timer is canceled, so it
        // compares the count with its own copy.
        std::uint64_t generation = 0;
        std::uint64_t bytes_per_s = 0;  // The injected rate limit, or 0.
        wire::SilenceDetector silence;  // The detector with which the next connection starts.
        CloneDetector clones;
    };

    [[nodiscard]] bool admits(const crypto::LinkPeer& caller) const override;
    [[nodiscard]] consensus::Principal principal_of(const crypto::PublicKey& key) const override;
    void link_up(Link& link) override;
    void frame_arrived(Link& link, Bytes&& frame) override;
    void frame_grows(Link& link, const Arrival& arrival) override;
    void link_down(Link& link, const std::string& why) override;
    void handshake_failed(const Link& link, const FailedHandshake& failure) override;
    // Records which process sends on `link`. Closes the connection and returns false if it is redundant.
    [[nodiscard]] bool takes_input(consensus::ReplicaIndex id, Link& link);
    [[nodiscard]] bool dials(consensus::ReplicaIndex from, consensus::ReplicaIndex to) const;
    [[nodiscard]] bool dials_in_reverse(consensus::ReplicaIndex from, consensus::ReplicaIndex to) const;
    // Cancels the connection attempt that is running or scheduled. A handshake that has begun continues.
    static void give_up(Peer& peer);
    void after(consensus::ReplicaIndex id, std::chrono::milliseconds delay, std::function<void()> action);
    void dial(consensus::ReplicaIndex id);
    void attempt_failed(consensus::ReplicaIndex id, const std::string& why);
    void dial_later(consensus::ReplicaIndex id);
    [[nodiscard]] const crypto::PublicKey& key_of(consensus::ReplicaIndex id) const;

    const config::Cluster& cluster_;
    consensus::ReplicaIndex self_;
    PeerEvents events_;
    PeerTransportOptions options_;
    config::AddressOverrides overrides_;
    std::map<crypto::PublicKey, consensus::ReplicaIndex> ids_;
    // The replicas that do not vote (removed members and learners), in order of replica index. Their indexes come after
    // those of the members.
    std::vector<config::ReplicaEntry> non_voters_;
    std::size_t first_learner_ = 0;
    std::deque<Peer> peers_;
    std::mt19937 jitter_{std::random_device{}()};
};

}  // namespace loyal::replica
