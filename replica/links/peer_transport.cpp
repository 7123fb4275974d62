#include "replica/links/peer_transport.h"

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <utility>

#include "config/epochs.h"
#include "replica/links/descriptor_budget.h"
#include "wire/codec.h"

namespace loyal::replica {
namespace {

namespace asio = boost::asio;
using consensus::ReplicaIndex;

constexpr const char* redundant_text = "the regular connection is already established";

LinkSetOptions link_options(const config::Cluster& cluster, const crypto::Signer& signer,
                            const crypto::SignatureVerifier& verifier, const PeerTransportOptions& options) {
    LinkSetOptions result;
    result.identity = {cluster.cluster_id, cluster.epoch + cluster.membership().epoch().value,
                       crypto::LinkRole::replica, &signer, &verifier};
    result.limits.outbound_bytes_max = options.outbound_bytes_max;
    result.limits.drop_oldest = true;
    result.limits.handshake_timeout = options.handshake_timeout;
    result.limits.silence_max = options.silence_max;
    result.limits.must_read = options.must_read;
    result.limits.is_between_replicas = true;
    result.limits.own_keepalive = result.limits.remote_keepalive =
        std::make_shared<const Bytes>(wire::peer_keepalive());
    result.limits.process_id = options.process_id;
    result.handshakes_max = peer_handshakes_max;
    return result;
}

}  // namespace

PeerTransport::PeerTransport(asio::io_context& loop, Scheduler& scheduler, const config::Cluster& cluster,
                             ReplicaIndex self, const crypto::Signer& signer, const crypto::SignatureVerifier& verifier,
                             PeerEvents events, PeerTransportOptions options)
    : LinkSet(loop, scheduler, link_options(cluster, signer, verifier, options)),
      cluster_(cluster),
      self_(self),
      events_(std::move(events)),
      options_(options) {
    const consensus::Membership membership = cluster.membership();
    for (const crypto::PublicKey& key : membership.leavers) {
        non_voters_.push_back(
            config::entry_of(cluster, *membership.configuration(membership.epoch().minus(1)).member(key)));
    }
    first_learner_ = membership.first_learner();
    for (ReplicaIndex id; id.value < consensus::places_max; id = id.next()) {
        peers_.emplace_back(loop);
        if (const config::ReplicaEntry* entry = entry_of(id)) {
            ids_[entry->public_key] = id;
        }
    }
}

Result<void> PeerTransport::listen(const config::ReplicaEntry& own, KeptPorts* kept) {
    return LinkSet::listen("peers", own.listen, own.peer_port, kept);
}

const config::ReplicaEntry* PeerTransport::entry_of(ReplicaIndex peer) const {
    const std::size_t members = cluster_.replicas.size();
    if (peer.value < members) {
        return &cluster_.replicas[peer.value];
    }
    return peer.value - members < non_voters_.size() ? &non_voters_[peer.value - members] : nullptr;
}

const crypto::PublicKey& PeerTransport::key_of(ReplicaIndex id) const {
    return entry_of(id)->public_key;
}

bool PeerTransport::dials(ReplicaIndex from, ReplicaIndex to) const {
    const auto is_member = [this](ReplicaIndex id) { return id.value < cluster_.replicas.size(); };
    const auto has_left = [&](ReplicaIndex id) { return !is_member(id) && id.value < first_learner_; };
    return is_member(from) ? from < to && !has_left(to) : has_left(from) && is_member(to);
}

bool PeerTransport::dials_in_reverse(ReplicaIndex from, ReplicaIndex to) const {
    return from.value < cluster_.replicas.size() && to < from;
}

void PeerTransport::set_learners(const std::vector<config::ReplicaEntry>& learners) {
    if (self_.value >= cluster_.replicas.size()) {
        return;
    }
    const ReplicaIndex first(static_cast<std::uint16_t>(first_learner_));
    for (ReplicaIndex id = first; entry_of(id) != nullptr; id = id.next()) {
        Peer& peer = peers_[id.value];
        peer.dialled = 0;
        peer.backoff = {};
        peer.clones = {};
        give_up(peer);
        if (Link* link = std::exchange(peer.link, nullptr)) {
            link->close("the membership change that would add this learner is no longer pending");
            events_.state(id, false, "the membership change that would add this learner is no longer pending");
        }
    }
    std::erase_if(ids_, [first](const auto& each) { return each.second >= first; });
    non_voters_.resize(first_learner_ - cluster_.replicas.size());
    non_voters_.insert(non_voters_.end(), learners.begin(), learners.end());
    for (ReplicaIndex id = first; entry_of(id) != nullptr; id = id.next()) {
        // A key that was just removed cannot be a learner, and will never send READY. A learner at this replica's own
        // address is this replica's next key.
        const config::ReplicaEntry &own = *entry_of(self_), &learner = *entry_of(id);
        const bool is_here = learner.advertise == own.advertise && learner.peer_port == own.peer_port;
        if (ids_.try_emplace(learner.public_key, id).second && !is_here) {
            dial(id);
        }
    }
}

void PeerTransport::give_up(Peer& peer) {
    ++peer.generation;
    peer.timer.cancel();
    peer.dialer.cancel();
}

bool PeerTransport::admits(const crypto::LinkPeer& caller) const {
    const auto found = ids_.find(caller.key);
    return caller.role == crypto::LinkRole::replica && found != ids_.end() &&
           (dials(found->second, self_) || dials_in_reverse(found->second, self_));
}

// The key is unknown if a learner's membership change was withdrawn during its handshake.
consensus::Principal PeerTransport::principal_of(const crypto::PublicKey& key) const {
    const auto found = ids_.find(key);
    return found == ids_.end() ? consensus::Principal::unauthenticated("")
                               : consensus::Principal::member(found->second);
}

// ---- Dialling

void PeerTransport::dial_all() {
    for (ReplicaIndex id; id.value < cluster_.replicas.size(); id = id.next()) {
        if (dials(self_, id)) {
            dial(id);
        } else {
            dial_later(id);
        }
    }
}

void PeerTransport::after(ReplicaIndex id, std::chrono::milliseconds delay, std::function<void()> action) {
    Peer& peer = peers_[id.value];
    give_up(peer);
    peer.timer.expires_after(delay);
    peer.timer.async_wait(
        [&peer, generation = peer.generation, action = std::move(action)](const boost::system::error_code& error) {
            if (!error && generation == peer.generation) {
                action();
            }
        });
}

void PeerTransport::dial(ReplicaIndex id) {
    if (stopped()) {
        return;
    }
    Peer& peer = peers_[id.value];
    const config::HostPort where = overrides_.peer_address(*entry_of(id));
    after(id, options_.connect_timeout, [this, id, &peer, where] {
        attempt_failed(
            id, peer.dialer.awaits_lookup() ? net::silent_lookup_text(where.host) : "connection attempt timed out");
    });
    peer.dialer.dial(where.host, where.port, peer.failures, [this, id, &peer](Result<Socket> socket) {
        if (!socket) {
            return attempt_failed(id, socket.error().message);
        }
        give_up(peer);
        peer.dialled = call(std::move(*socket), {crypto::LinkRole::replica, key_of(id)});
    });
}

// The peer may have connected in the other direction meanwhile. Only a regular connection ends the regular attempts,
// because a reverse one may come from a stale copy of the member, and the copy at the advertised address must win.
void PeerTransport::attempt_failed(ReplicaIndex id, const std::string& why) {
    Peer& peer = peers_[id.value];
    if (stopped() || (peer.link != nullptr && !(peer.is_reverse && dials(self_, id)))) {
        return;
    }
    ++peer.failures;
    if (peer.link == nullptr) {
        events_.state(id, false, why);
    }
    dial_later(id);
}

void PeerTransport::dial_later(ReplicaIndex id) {
    const bool in_reverse = dials_in_reverse(self_, id);
    if (stopped() || !(in_reverse || dials(self_, id))) {
        return;
    }
    Peer& peer = peers_[id.value];
    peer.backoff = std::clamp(peer.backoff * 2, options_.backoff_min, options_.backoff_max);
    auto wait = std::chrono::milliseconds(
        std::uniform_int_distribution<std::int64_t>(peer.backoff.count() / 2, peer.backoff.count())(jitter_));
    if (banned(key_of(id))) {
        wait = std::max(wait, options_.backoff_max);
    }
    after(id, in_reverse ? options_.reverse_after : wait, [this, id] {
        if (banned(key_of(id))) {
            attempt_failed(id, "temporarily banned for sending invalid messages");
        } else {
            dial(id);
        }
    });
}

// ---- Connections

void PeerTransport::link_up(Link& link) {
    const auto known = ids_.find(link.peer_key());
    if (known == ids_.end()) {
        return link.close("the membership change that would add this learner is no longer pending");
    }
    const ReplicaIndex id = known->second;
    Peer& peer = peers_[id.value];
    const bool is_reverse = link.is_outgoing() ? dials_in_reverse(self_, id) : dials_in_reverse(id, self_);
    if (peer.link != nullptr && is_reverse && !peer.is_reverse) {
        if (link.is_outgoing()) {
            return link.close(redundant_text);
        }
        // One redundant connection per peer stays open briefly, because its first frame may reveal a clone.
        for (const auto& [link_id, other] : links()) {
            if (other.get() != &link && other.get() != peer.link && other->peer_key() == link.peer_key()) {
                other->close("replaced by a newer connection");
            }
        }
        return link.close_after(options_.handshake_timeout, redundant_text);
    }
    if (peer.link != nullptr) {
        peer.link->close("replaced by a newer connection");
    }
    if (!is_reverse || link.is_outgoing()) {  // An incoming reverse connection leaves the regular attempts running.
        give_up(peer);
        peer.backoff = std::chrono::milliseconds(0);
    }
    peer.link = &link;
    peer.is_reverse = is_reverse;
    link.limit_rate(peer.bytes_per_s);
    link.detect_silence(peer.silence);
    events_.state(id, true, link.remote());
}

bool PeerTransport::takes_input(ReplicaIndex id, Link& link) {
    Peer& peer = peers_[id.value];
    peer.clones.saw(link.peer_process_id(), link.remote(), link.received_at());
    if (peer.link != &link) {
        link.close(redundant_text);
    }
    return peer.link == &link;
}

void PeerTransport::frame_arrived(Link& link, Bytes&& frame) {
    if (const ReplicaIndex id = ids_.at(link.peer_key()); takes_input(id, link)) {
        events_.frame(id, link, std::move(frame));
    }
}

void PeerTransport::frame_grows(Link& link, const Arrival& arrival) {
    if (const ReplicaIndex id = ids_.at(link.peer_key()); takes_input(id, link) && events_.grows) {
        events_.grows({id, arrival.bytes, arrival.elapsed_us, arrival.is_proposal, arrival.is_relay});
    }
}

void PeerTransport::link_down(Link& link, const std::string& why) {
    const auto known = ids_.find(link.peer_key());
    if (known == ids_.end() || link_of(known->second) != &link) {
        return;  // replaced
    }
    const ReplicaIndex id = known->second;
    Peer& peer = peers_[id.value];
    peer.link = nullptr;
    peer.silence = link.silence().successor();
    events_.state(id, false, why);
    // Restarting the regular attempts would let a reverse connection that keeps breaking postpone them forever.
    if (!peer.is_reverse || link.is_outgoing()) {
        dial_later(id);
    }
}

void PeerTransport::handshake_failed(const Link& link, const FailedHandshake& failure) {
    const auto dialled = std::ranges::find_if(peers_, [&link](const Peer& peer) { return peer.dialled == link.id(); });
    if (dialled != peers_.end()) {
        attempt_failed(ReplicaIndex(static_cast<std::uint16_t>(dialled - peers_.begin())), failure.why);
    } else if (events_.refused && !stopped() && !link.is_outgoing()) {
        events_.refused(failure);
    }
}

// Proposals are dropped for a peer with a long backlog: it is too far behind to use them and will fetch the blocks
// (N10), and they would only delay that response.
void PeerTransport::send(ReplicaIndex to, SharedBytes frame) {
    Link* link = link_of(to);
    const bool is_useless = link != nullptr && link->outbound_proposals() >= 4 * cluster_.window &&
                            wire::kind_of(*frame) == wire::PeerFrameKind::proposal;
    LinkSet::send(is_useless ? nullptr : link, std::move(frame));
}

void PeerTransport::limit_proposals(ReplicaIndex to, std::optional<std::size_t> bytes) {
    if (Link* link = link_of(to)) {
        flush_later(*link);
        link->limit_proposals(bytes);
    }
}

void PeerTransport::limit_rate(ReplicaIndex to, std::uint64_t bytes_per_s) {
    peers_.at(to.value).bytes_per_s = bytes_per_s;
    if (Link* link = link_of(to)) {
        link->limit_rate(bytes_per_s);
    }
}

void PeerTransport::strike(ReplicaIndex from, const std::string& why) {
    if (entry_of(from) != nullptr) {
        LinkSet::strike(key_of(from), link_of(from), why);
    }
}

void PeerTransport::stop() {
    LinkSet::stop();
    for (Peer& peer : peers_) {
        give_up(peer);
    }
}

std::size_t PeerTransport::links_up() const {
    const auto members_end = peers_.begin() + static_cast<std::ptrdiff_t>(cluster_.replicas.size());
    return static_cast<std::size_t>(
        std::count_if(peers_.begin(), members_end, [](const Peer& peer) { return peer.link != nullptr; }));
}

std::vector<const config::ReplicaEntry*> PeerTransport::unlinked() const {
    std::vector<const config::ReplicaEntry*> entries;
    for (ReplicaIndex id; entry_of(id) != nullptr; id = id.next()) {
        const bool has_left = id.value >= cluster_.replicas.size() && id.value < first_learner_;
        if (id != self_ && !has_left && link_of(id) == nullptr) {
            entries.push_back(entry_of(id));
        }
    }
    return entries;
}

std::size_t PeerTransport::outbound_bytes() const {
    std::size_t total = 0;
    for (const Peer& peer : peers_) {
        total += peer.link == nullptr ? 0 : peer.link->outbound_bytes();
    }
    return total;
}

}  // namespace loyal::replica
