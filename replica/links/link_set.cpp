#include "replica/links/link_set.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <boost/asio/io_context.hpp>
#include <functional>
#include <utility>

#include "replica/links/listener.h"

namespace loyal::replica {

LinkSet::LinkSet(boost::asio::io_context& loop, Scheduler& scheduler, LinkSetOptions options)
    : loop_(loop),
      scheduler_(scheduler),
      options_(std::move(options)),
      slots_(options_.links_max + options_.spare_handshakes, options_.handshakes_max),
      next_id_(options_.first_id) {}

void LinkSet::limit_connections(std::size_t count, std::size_t spare_handshakes) {
    options_.links_max = count;
    options_.spare_handshakes = spare_handshakes;
    slots_.resize(count + spare_handshakes, options_.handshakes_max);
}

void LinkSet::limit_handshakes(std::size_t count) {
    options_.handshakes_max = count;
    slots_.resize(slots_.total_max(), count);
}

Result<void> LinkSet::listen(const std::string& what, const std::string& address, std::uint16_t port, KeptPorts* kept) {
    const auto take = [this](Link::Socket socket) { accepted(std::move(socket)); };
    auto listener = TRY(Listener::open(loop_, what, address, port, take, kept));
    listener->start();
    listeners_.push_back(std::move(listener));
    return {};
}

void LinkSet::stop_listening_elsewhere() {
    for (; listeners_.size() > 1; listeners_.pop_back()) {
        listeners_.back()->stop();
    }
}

void LinkSet::accepted(Link::Socket socket) {
    boost::system::error_code gone;
    const std::string from = socket.remote_endpoint(gone).address().to_string();
    if (gone) {
        ++stats_.refused;
        return;
    }
    std::unique_ptr<ConnectionSlots::Slot> slot = slots_.take(from);
    const auto stranger = consensus::Principal::unauthenticated(host_of_address(from) + " " + std::to_string(port()));
    if (!slot) {
        scheduler_.throttles().add(stranger, consensus::Resource::connections);
        return turn_away(std::move(socket));
    }
    slot->on_eviction([this, id = next_id_] { handshakes_.at(id)->close("too many concurrent handshakes"); });
    slot_of_[next_id_] = std::move(slot);
    // The handshake reports every refused key as unknown, so remember here which ones were banned.
    const auto may_connect = [this, id = next_id_](const crypto::LinkPeer& caller) {
        if (banned(caller.key)) {
            kept_out_.insert(id);
        }
        const bool may = !banned(caller.key) && admits(caller);
        if (may && !admission_of(caller.key).is_admitted) {
            // The key is not authenticated yet, so the log must not name its holder as the cause.
            scheduler_.throttles().add(handshakes_.at(id)->payer().principal, consensus::Resource::connections);
            handshakes_.at(id)->turn_away(report_full_port(port()));
        } else if (may) {
            slot_of_.at(id)->progressed();
        } else if (!knows_current_keys()) {
            handshakes_.at(id)->turn_away("the replica is recovering, and cannot check this key yet; try again");
        }
        return may;
    };
    auto channel = wire::SecureChannel::responder(options_.identity, may_connect);
    channel.greet_early([this] { return greeting(); });
    if (epochs_handler_) {
        channel.serve_epoch_requests([this, id = next_id_, from](ByteView request) {
            slot_of_.at(id)->progressed();
            query_only_.insert(id);
            return epochs_handler_(request, from);
        });
    }
    begin(std::move(socket), std::move(channel), stranger);
}

// Logs that the port is full, and returns the reason to give to the caller.
std::string LinkSet::report_full_port(std::uint16_t number) {
    std::string why = slot_of_.size() >= options_.links_max
                          ? "the replica has reached its limit of " + std::to_string(options_.links_max) +
                                " connections; close idle clients, or share one client within a program"
                          : "the replica has too many concurrent handshakes; try again";
    if (full_warning_.is_due()) {
        spdlog::warn("event=connections_refused port={} why={:?}", number, why);
    }
    return why;
}

// The refusal is short enough for the empty send buffer of a new socket.
void LinkSet::turn_away(Link::Socket socket) {
    ++stats_.refused;
    boost::system::error_code ignored;
    const std::string why = report_full_port(socket.local_endpoint(ignored).port());
    socket.non_blocking(true, ignored);
    socket.write_some(boost::asio::buffer(wire::SecureChannel::refusal_frame(why)), ignored);
}

// On a full port, `key` displaces the newest connection of a principal that holds far more.
LinkSet::Admission LinkSet::admission_of(const crypto::PublicKey& key) const {
    if (shares_.total() < options_.links_max) {
        return {};
    }
    const consensus::Principal requester = principal_of(key);
    const std::optional<consensus::Principal> victim = shares_.victim_for(requester);
    if (!victim && !(shares_.held(requester) == 0 && is_privileged(key))) {
        return {false, nullptr};
    }
    const auto newest = std::find_if(holder_of_.rbegin(), holder_of_.rend(), [&](const auto& entry) {
        return victim ? entry.second == *victim : !is_privileged(links_.at(entry.first)->peer_key());
    });
    return newest == holder_of_.rend() ? Admission{false, nullptr} : Admission{true, links_.at(newest->first).get()};
}

void LinkSet::reassign(Link& link) {
    const consensus::Principal principal = principal_of(link.peer_key());
    if (principal == link.payer().principal) {
        return;
    }
    std::shared_ptr<PartyBuffers> buffers;
    if (slot_of_.contains(link.id())) {
        release(link);
        shares_.add(principal);
        holder_of_.emplace(link.id(), principal);
        if (principal.party.kind == consensus::Party::Kind::client) {
            std::shared_ptr<PartyBuffers>& of_party = buffers_[principal.party];
            buffers = of_party = of_party ? of_party : std::make_shared<PartyBuffers>();
            ++buffers->connections;
        }
    }
    link.assign(scheduler_.payer(principal), std::move(buffers));
}

void LinkSet::release(const Link& link) {
    if (const auto held = holder_of_.extract(link.id())) {
        shares_.remove(held.mapped());
        if (const auto found = buffers_.find(held.mapped().party);
            found != buffers_.end() && --found->second->connections == 0) {
            buffers_.erase(found);
        }
    }
}

std::uint64_t LinkSet::call(Link::Socket socket, const crypto::LinkPeer& callee) {
    return begin(std::move(socket), wire::SecureChannel::initiator(options_.identity, callee),
                 principal_of(callee.key));
}

std::uint64_t LinkSet::begin(Link::Socket socket, wire::SecureChannel channel, const consensus::Principal& principal) {
    Link::Events events{[this](Link& link) { on_up(link); },
                        [this](Link& link, Bytes&& frame) { frame_arrived(link, std::move(frame)); },
                        [this](Link& link, const Arrival& arrival) { frame_grows(link, arrival); },
                        [this](Link& link, const std::string& why, bool hostile) { on_down(link, why, hostile); }};
    const auto link = Link::open(next_id_++, std::move(socket), std::move(channel), std::move(events), options_.limits,
                                 stats_, scheduler_);
    handshakes_[link->id()] = link;
    link->assign(scheduler_.payer(principal));
    link->start();
    return link->id();
}

void LinkSet::on_up(Link& link) {
    if (const auto slot = slot_of_.find(link.id()); slot != slot_of_.end()) {
        // A removal closes only established connections, so it misses a handshake that is in progress.
        if (!admits(link.peer())) {
            return link.close("the key was removed during the handshake");
        }
        // Only now is the key authenticated. The port may also have filled up during the handshake.
        const Admission admission = admission_of(link.peer_key());
        if (!admission.is_admitted) {
            scheduler_.throttles().add(principal_of(link.peer_key()), consensus::Resource::connections);
            return link.close(report_full_port(port()));
        }
        if (admission.displaced != nullptr) {
            scheduler_.throttles().add(admission.displaced->payer().principal, consensus::Resource::connections);
            admission.displaced->close(
                "the port is full, and this client or its organization has the most connections");
            release(*admission.displaced);
            slot_of_.erase(admission.displaced->id());
        }
        slot->second->establish();
    }
    links_.insert(handshakes_.extract(link.id()));
    reassign(link);
    if (paused_) {
        link.pause(true);
    }
    link_up(link);
}

void LinkSet::on_down(Link& link, const std::string& why, bool hostile) {
    release(link);
    const bool is_incoming = slot_of_.erase(link.id()) > 0;
    if (handshakes_.erase(link.id()) > 0) {
        if (query_only_.erase(link.id()) > 0) {
            return;
        }
        ++stats_.refused;
        if (is_incoming && !link.has_received()) {
            return;  // A port scan or a load balancer's TCP probe.
        }
        FailedHandshake failure{link.remote_host(), link.handshake_refusal(), why};
        if (kept_out_.erase(link.id()) > 0) {
            failure.refusal.reason = crypto::HandshakeRefusal::Reason::banned;
            failure.why = "temporarily banned for sending invalid messages";
        }
        handshake_failed(link, failure);
        return;
    }
    stats_.expelled += hostile ? 1 : 0;
    links_.erase(link.id());
    link_down(link, why);
}

void LinkSet::send(Link* link, SharedBytes frame) {
    if (link == nullptr) {
        ++stats_.frames_dropped;
        return;
    }
    flush_later(*link);
    link->send(std::move(frame));
}

void LinkSet::flush_later(Link& link) {
    if (!link.awaits_flush()) {
        to_flush_.push_back(link.shared_from_this());
    }
}

void LinkSet::flush() {
    for (const std::shared_ptr<Link>& link : std::exchange(to_flush_, {})) {
        link->flush();
    }
}

void LinkSet::strike(const crypto::PublicKey& who, Link* link, const std::string& why) {
    if (bans_.strike(who, PeerBans::Clock::now()) && link != nullptr) {
        link->close("too many invalid messages, most recently: " + why, true);
    }
}

void LinkSet::bound_memory() {
    std::size_t held = 0;
    for (const auto& [id, link] : links_) {
        held += link->held_bytes();
    }
    if (held <= options_.held_bytes_max) {
        return;
    }
    consensus::Shares bytes;
    std::map<consensus::Principal, std::multimap<std::size_t, Link*>> by_size;
    for (const auto& [id, link] : links_) {
        bytes.add(link->payer().principal, link->held_bytes());
        by_size[link->payer().principal].emplace(link->held_bytes(), link.get());
    }
    while (bytes.total() > options_.held_bytes_max) {
        const consensus::Principal most = bytes.largest();
        const auto largest = by_size[most].extract(std::prev(by_size[most].end()));
        bytes.remove(most, largest.key());
        scheduler_.throttles().add(most, consensus::Resource::replies);
        largest.mapped()->close("the memory limit for all connections was exceeded, and this client used the most");
    }
}

void LinkSet::pause_all(bool paused) {
    paused_ = paused;
    for (const auto& [id, link] : links_) {
        link->pause(paused);
    }
}

void LinkSet::stop() {
    stopped_ = true;
    for (const auto& listener : listeners_) {
        listener->stop();
    }
    for (const Links* all : {&links_, &handshakes_}) {
        for (const auto& [id, link] : *all) {
            link->close("shutting down");
        }
    }
}

std::uint16_t LinkSet::port() const {
    return listeners_.empty() ? std::uint16_t{0} : listeners_.front()->port();
}

}  // namespace loyal::replica
