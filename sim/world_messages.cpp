// The part of World that carries messages between replicas, and between clients and replicas.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "replica/node/refused_frames.h"
#include "sim/world.h"
#include "wire/codec.h"
#include "wire/probe.h"

namespace loyal::sim {

using consensus::ReplicaIndex;

namespace {

constexpr TimeUs reconnect_us = 40 * ms;
constexpr TimeUs peer_link_tick_us = 10 * ms;
constexpr TimeUs greedy_tick_us = 1'000;
constexpr std::size_t signature_bytes = 64;  // Bounds the number of signatures that a frame can hold.

// Changes 1 to 4 bytes.
void corrupt(Bytes& frame, std::uint64_t entropy) {
    Random random(entropy);
    for (std::uint64_t i = random.between(1, 4); i > 0 && !frame.empty(); --i) {
        frame[random.below(frame.size())] ^= static_cast<std::uint8_t>(random.between(1, 255));
    }
    if (random.one_in(4)) {
        frame.resize(random.below(frame.size() + 1));
    }
}

bool separates(const std::vector<Split>& splits, std::size_t client, const Host& host) {
    const auto party = static_cast<std::uint16_t>(first_client + client);
    return std::ranges::any_of(splits, [&](const Split& split) { return split.parts(party, host.party, 0, ""); });
}

// Reports the requests in a proposal. The message's summary names only the last one.
void note_batch(Observer& observer, TimeUs now, std::uint16_t from, const consensus::PeerMessage& message) {
    constexpr std::size_t requests_max = 4;
    const auto* propose = std::get_if<consensus::Propose>(&message);
    if (propose == nullptr || propose->block->envelopes.size() < 2 || propose->block->envelopes.size() > requests_max) {
        return;
    }
    Fact fact{"batch", from, {{"block", replica::short_id(propose->block->id)}}};
    std::size_t number = 0;
    for (const consensus::Envelope& envelope : propose->block->envelopes) {
        fact.texts[fmt::format("request{}", ++number)] = replica::summarize(envelope).excerpt;
    }
    observer.noted(now, fact);
}

// Summarizes a message to or from a client. A probe has the form of a read, and its response that of a refusal.
template <class Message>
replica::MessageSummary client_summary_of(const Message& message) {
    return wire::is_probe(message) ? replica::probe_summary() : replica::summarize(message);
}

}  // namespace

// ---- Reporting messages to the observer

template <class Message>
std::uint64_t World::observe_sent(std::uint16_t from, std::uint16_t to, const Message& message) {
    Observer* observer = options_.observer;
    if (observer == nullptr || !observer->wants_messages(scheduler_.now())) {
        return 0;
    }
    MessageSeen seen{++messages_seen_, from, to, replica::summarize(message)};
    seen.point_to(message);
    observer->sent(scheduler_.now(), seen);
    return messages_seen_;
}
// Rounds delivers messages itself.
template std::uint64_t World::observe_sent(std::uint16_t, std::uint16_t, const consensus::PeerMessage&);
template std::uint64_t World::observe_sent(std::uint16_t, std::uint16_t, const wire::ReplicaMessage&);

void World::observe_received(std::uint64_t id) {
    if (id != 0) {
        options_.observer->received(scheduler_.now(), id);
    }
}

template <class Message>
std::uint64_t World::observe_aside(std::uint16_t from, std::uint16_t to, const Message& message) {
    if (options_.observer == nullptr) {
        return 0;
    }
    MessageSeen seen{messages_seen_ + 1, from, to, client_summary_of(message)};
    seen.point_to(message);
    return options_.observer->sent_aside(scheduler_.now(), seen) ? ++messages_seen_ : 0;
}

void World::observe_cost(const Host& from, std::size_t bytes) {
    if (from.is_correct()) {
        ++messages_sent_;
        bytes_sent_ += bytes;
    }
}

// ---- CPU time

template <class Send>
void World::send_after_work(Host& from, std::size_t bytes, const Send& send) {
    if (scenario_.cpu.is_free()) {
        return send();
    }
    from.cpu.charge_message(bytes);
    scheduler_.after(from.cpu.work(), send);
}

// ---- Silent connections

Connections::Outside World::connections_outside() {
    const auto is_paused = [this](ProcessIndex address) { return hosts_[address].process.paused(); };
    const auto reconnect = [this](ProcessIndex dialer, ProcessIndex acceptor) {
        if (dialer >= addresses_) {
            return drop_links(dialer - addresses_, hosts_[acceptor]);
        }
        network_.reset(dialer, acceptor);
        peer_links_[dialer][acceptor].reset();
    };
    const auto report_needless = [this](const std::string& what) {
        only_slow_ = !failure_;
        violation(what);
    };
    return {scheduler_, network_, trace_, addresses_, is_paused, reconnect, report_needless};
}

// ---- Messages between replicas

// A frame goes to every host that has the key which the sender knows for that index: a replica, and its twin.
void World::peer_send(Host& from, const std::vector<ReplicaIndex>& to, const replica::OutgoingFrame& frame) {
    check_sent(from, frame.message());
    // A heartbeat to or from a non-voter only offers blocks, and announces no commit.
    const auto is_voter = [&](ReplicaIndex index) { return index.value < from.membership.replicas.size(); };
    if (!std::holds_alternative<consensus::Heartbeat>(frame.message()) ||
        (from.is_member() && std::ranges::any_of(to, is_voter))) {
        premises_at_send(from, frame.message());
    }
    if (options_.observer != nullptr && scenario_.workload.clients == scenario_.workload.people) {
        note_batch(*options_.observer, scheduler_.now(), from.party, frame.message());
    }
    const auto sent =
        std::make_shared<const Sent>(Sent{frame, &from, from.key.public_key(), from.epoch(), from.is_member()});
    for (const ReplicaIndex index : to) {
        const auto key = from.key_at(index);
        for (Host& receiver : hosts_) {
            if (receiver.key.public_key() == key && !(drops && drops(from, receiver, frame.message()))) {
                send_frame(sent, receiver);
            }
        }
    }
}

std::size_t World::backlog(const Host& from, ReplicaIndex to, SendClass kind) const {
    const auto key = from.key_at(to);
    std::size_t bytes = 0;
    for (const Host& receiver : hosts_) {
        if (receiver.key.public_key() == key) {
            bytes = std::max(bytes, network_.queued_bytes(from.address, receiver.address, kind));
        }
    }
    return bytes;
}

void World::limit_proposals(const Host& from, ReplicaIndex to, std::optional<std::size_t> bytes) {
    const auto key = from.key_at(to);
    for (const Host& receiver : hosts_) {
        if (receiver.key.public_key() == key) {
            network_.limit_proposals(from.address, receiver.address, bytes);
        }
    }
}

void World::send_frame(const std::shared_ptr<const Sent>& sent, Host& to) {
    Host& from = *sent->from;
    const consensus::PeerMessage& message = sent->frame.message();
    const std::uint64_t id = observe_sent(from.party, to.party, message);
    if (options_.observer != nullptr) {
        observe_cost(from, sent->frame.bytes()->size());
        from.record.traffic[consensus::name_of(message)].add({1, sent->frame.bytes()->size()});
    }
    // A message to a replica that is down uses no bandwidth, because there is no connection.
    if (is_split(from, to, message) || (!to.up() && network_.has_rate(from.address, to.address))) {
        return;
    }
    send_after_work(from, scenario_.cpu.is_free() ? 0 : sent->frame.bytes()->size(), [this, sent, &to, id] {
        adversary_.schedule(name_of(*sent->from), name_of(to), sent->frame.message(),
                            [this, sent, &to, id] { transmit(sent, to, id); });
    });
}

void World::transmit(const std::shared_ptr<const Sent>& sent, Host& to, std::uint64_t id) {
    const Host& from = *sent->from;
    Payload payload = network_.has_rate(from.address, to.address) ? payload_of(sent, to) : Payload();
    if (network_.is_leaving(from.address, to.address, payload)) {
        return;
    }
    if (scenario_.geography && from.is_correct()) {
        traffic_.sent(sent->frame.message(), payload.bytes);
        to.record.fetched_bytes += payload.kind == SendClass::bulk ? payload.bytes : 0;
    }
    connections_.send(
        from.address, to.address,
        [this, sent, &to, id](const Arrival& arrival) { deliver_to_peer(*sent, to, arrival, id); }, std::move(payload));
}

Payload World::payload_of(const std::shared_ptr<const Sent>& sent, Host& to) {
    using Kind = wire::PeerFrameKind;
    const SharedBytes& frame = sent->frame.bytes();
    const Kind kind = wire::kind_of(*frame);
    Payload payload{frame->size(), wire::send_class_of(kind, frame->size())};
    if (kind == Kind::relay || kind == Kind::view_change || kind == Kind::new_view) {
        payload.unique = frame;
    }
    if (payload.bytes > Bandwidth::fragment_bytes) {
        payload.progress = [sent, &to, kind](std::size_t bytes, TimeUs elapsed_us) {
            if (const auto index = sender_at(*sent, to)) {
                to.process.receive(
                    consensus::Transfer{*index, bytes, elapsed_us, kind == Kind::proposal, kind == Kind::relay});
            }
        };
    }
    return payload;
}

// Returns the index by which `to` knows the sender, or nullopt if the two have no connection. Replicas of different
// epochs have none, and neither have two that are not members.
std::optional<ReplicaIndex> World::sender_at(const Sent& sent, const Host& to) {
    const bool is_connected = to.up() && to.epoch() == sent.epoch && (sent.by_member || to.is_member());
    return is_connected ? to.index_of(sent.key) : std::nullopt;
}

void World::deliver_to_peer(const Sent& sent, Host& to, const Arrival& arrival, std::uint64_t id) {
    const auto index = sender_at(sent, to);
    if (!index) {
        return;
    }
    // The connection's cipher would reject a corrupt frame. The frame is still decoded and verified, to test that this
    // is safe, and is then dropped.
    if (arrival.corrupted) {
        Bytes frame = *sent.frame.bytes();
        corrupt(frame, arrival.entropy);
        if (auto decoded = wire::decode_peer(to.membership.context, frame)) {
            (void)to.verifier->verify(std::move(*decoded), *index);
        }
        return;
    }
    observe_received(id);
    if (std::holds_alternative<consensus::Blocks>(sent.frame.message()) && !to.process.expects_blocks(*index)) {
        return;
    }
    to.record.recovery.received(sent.frame.message(), to.process.id(), sent.from->is_correct());
    // A correct replica's message survives encoding and decoding unchanged, so only a sample goes through the codec.
    if (sent.from->is_correct() && arrival.entropy % 1'000'000 >= scenario_.codec_ppm) {
        return to.process.receive(*index, to.verifier->own(sent.frame.message()));
    }
    deliver_frame(*sent.from, *index, to, *sent.frame.bytes(), id);
}

// Handles one frame as loyald does. A frame that fails to decode or verify is dropped, but may yield evidence.
bool World::deliver_frame(const Host& from, ReplicaIndex index, Host& to, ByteView frame, std::uint64_t id) {
    to.cpu.charge_message(frame.size());
    auto decoded = wire::decode_peer(to.membership.context, frame);
    const std::string_view kind = decoded ? consensus::name_of(*decoded) : "malformed";
    const std::uint64_t before = signatures_.verifications();
    auto verified = std::move(decoded).and_then(
        [&](consensus::PeerMessage&& message) { return to.verifier->verify(std::move(message), index); });
    const std::uint64_t checked = signatures_.verifications() - before;
    to.record.verifications += checked;
    if (checked > 1 + frame.size() / signature_bytes) {
        violation(fmt::format("BOUND: {} signatures were verified for a frame of {} bytes from replica {}", checked,
                              frame.size(), from.number));
    }
    if (verified) {
        if (id != 0 && !from.is_correct()) {
            options_.observer->admitted(id, index, to.membership, signatures_);
        }
        to.process.receive(index, std::move(*verified));
        return true;
    }
    if (from.is_correct()) {
        violation(fmt::format(
            "a peer rejected the {} message of correct replica {}, and repeated rejections get a replica banned: {}",
            kind, from.number, verified.error().message));
    }
    if (id != 0) {
        options_.observer->refused(id);
    }
    if (auto proof = replica::proof_in_refused(*to.verifier, frame)) {
        to.process.receive_proof(std::move(*proof));
    }
    return false;
}

bool World::inject(const Host& from, Host& to, const consensus::PeerMessage& message, std::uint64_t id) {
    const PeerLink link = link_between(to, from);
    LOYAL_ASSERT(link.has_value(), "the two hosts must be connected");
    if (const auto* proposal = std::get_if<consensus::Propose>(&message)) {
        tree_.add(*proposal->block);
    }
    return deliver_frame(from, link->first, to, wire::encode(message), id);
}

// Connects each pair of running replicas that can reach each other. Each end then sends the other the signed messages
// that it holds from that peer (A1). Only connection setup is modeled; messages lost later are not retransmitted.
void World::peer_links_tick() {
    if (scenario_.is_reconfigurable()) {
        hosts_follow_epochs();
    }
    check_traffic();
    check_waits();
    const std::size_t addresses = std::min(addresses_, hosts_.size());
    for (std::size_t a = 0; a < addresses; ++a) {
        for (std::size_t b = a + 1; b < addresses; ++b) {
            const PeerLink link = can_communicate(a, b) ? link_between(hosts_[a], hosts_[b]) : std::nullopt;
            connections_.set_reachable(a, b, link.has_value());
            if (std::exchange(peer_links_[a][b], link) != link && link) {
                hosts_[a].process.peer_up(link->first);
                hosts_[b].process.peer_up(link->second);
            }
        }
    }
    scheduler_.after(peer_link_tick_us, [this] { peer_links_tick(); });
}

World::PeerLink World::link_between(const Host& a, const Host& b) {
    if (!a.up() || !b.up() || a.epoch() != b.epoch() || (!a.is_member() && !b.is_member()) ||
        a.key.public_key() == b.key.public_key()) {
        return std::nullopt;
    }
    const auto b_at_a = a.index_of(b.key.public_key()), a_at_b = b.index_of(a.key.public_key());
    return b_at_a && a_at_b ? PeerLink({*b_at_a, *a_at_b}) : std::nullopt;
}

void World::break_peer_links() {
    peer_links_.assign(addresses_, std::vector<PeerLink>(addresses_));
}

// ---- Clients

void World::client_tick(std::size_t client) {
    if (scenario_.is_reconfigurable()) {
        client_follows_epochs(client);
    }
    for (std::size_t index = 0; index < links_[client].size(); ++index) {
        if (!links_[client][index].up() && scheduler_.now() >= links_[client][index].next_attempt) {
            connect(client, index);
        }
    }
    clients_[client]->tick();
    scheduler_.after(client_tick_us, [this, client] { client_tick(client); });
}

// The greedy client ignores responses, so it needs no session.
void World::greedy_tick() {
    if (!greedy_ || !is_steady()) {
        return;
    }
    greedy_->tick(primary(), static_cast<std::uint64_t>(SimClock::epoch_ms) + scheduler_.now_ms());
    scheduler_.after(random_.between(greedy_tick_us / 2, greedy_tick_us), [this] { greedy_tick(); });
}

// The message goes through the codec, which refuses some of the hostile client's.
void World::rogue_send(ReplicaIndex to, const consensus::ClientId& from, const wire::ClientMessage& message) {
    if (to.value >= membership_.replicas.size()) {
        return;  // the cluster has shrunk since the client chose that replica
    }
    const std::uint64_t id = observe_aside(malicious_client, member_at(to).party, message);
    scheduler_.after(network_.quality().delay_min_us,
                     [this, &host = member_at(to), from, id, frame = wire::encode(message)] {
                         latency_.rogue_request(frame.size(), now());
                         auto decoded = wire::decode_client(frame);
                         if (!host.is_member() || !decoded) {
                             return;
                         }
                         observe_received(id);
                         replica::LinkId& link = host.record.rogue_links[from];
                         if (link == 0) {
                             link = next_link_++;
                             host.process.link_up(link, from);
                         }
                         host.process.receive(link, from, std::move(*decoded));
                     });
}

bool World::reaches(std::size_t client, const Host& host) const {
    return host.up() && !host.process.paused() && can_communicate(client_address(client), host.address) &&
           !(parts && parts(client, host)) && !separates(splits_, client, host);
}

// Returns the host with the key that the client knows for that index, or null. Odd clients get its twin, if it has one.
Host* World::server_of(std::size_t client, std::size_t index) {
    Host* server = nullptr;
    for (Host& host : hosts_) {
        if (host.key.public_key() == client_memberships_[client].replicas[index] &&
            (!host.is_twin || client % 2 == 1)) {
            server = &host;
        }
    }
    return server;
}

void World::connect(std::size_t client, std::size_t index) {
    ClientLink& link = links_[client][index];
    link.server = server_of(client, index);
    if (link.server == nullptr || !link.server->is_member() || !reaches(client, *link.server)) {
        link.next_attempt = scheduler_.now() + reconnect_us;
        return;
    }
    link.id = next_link_++;
    link_ends_[link.id] = {client, index};
    trace_.event("link", client, index, link.id);
    connections_.open(client_address(client), link.server->address);
    link.server->process.link_up(link.id, client_ids_[client]);
    const ReplicaIndex replica(static_cast<std::uint16_t>(index));
    if (scenario_.geography) {  // A real client times the connection's handshake.
        const TimeUs distance_us = network_.round_trip_us(client_address(client), link.server->address);
        clients_[client]->measured(replica, distance_us + 2 * network_.quality().delay_min_us);
    }
    clients_[client]->connected(replica);
}

void World::close(ClientLink& link) {
    if (link.up()) {
        network_.reset(client_address(link_ends_.at(link.id).first), link.server->address);
        connections_.close(client_address(link_ends_.at(link.id).first), link.server->address);
        link_ends_.erase(link.id);
        link.server->process.link_down(std::exchange(link.id, 0));
    }
}

void World::drop_link(std::size_t client, std::size_t index) {
    ClientLink& link = links_[client][index];
    if (!link.up()) {
        return;
    }
    trace_.event("unlink", client, index, link.id);
    close(link);
    link.next_attempt = scheduler_.now() + reconnect_us;
    // Deferred, so that the client is not notified in the middle of its own step or the replica's.
    scheduler_.after(0, [this, client, index, epoch = client_memberships_[client].epoch()] {
        if (epoch == client_memberships_[client].epoch()) {
            clients_[client]->disconnected(ReplicaIndex(static_cast<std::uint16_t>(index)));
        }
    });
}

void World::drop_link(replica::LinkId link) {
    if (const auto ends = link_ends_.find(link); ends != link_ends_.end()) {
        drop_link(ends->second.first, ends->second.second);
    }
}

void World::drop_links(std::size_t client, const Host& host) {
    for (std::size_t index = 0; index < links_[client].size(); ++index) {
        if (links_[client][index].up() && links_[client][index].server->address == host.address) {
            drop_link(client, index);
        }
    }
}

void World::client_request(std::size_t client, ReplicaIndex to, const wire::ClientMessage& message) {
    const replica::LinkId link = links_[client][to.value].id;
    if (link == 0) {
        return;
    }
    Host& server = *links_[client][to.value].server;
    if (const auto* read = std::get_if<wire::Read>(&message); read != nullptr && !wire::is_probe(message)) {
        read_premises_.requested(client, *read, now());
    }
    if (drops_request && drops_request(client, server, message)) {
        return;
    }
    auto frame = std::make_shared<Bytes>(wire::encode(message));
    const auto party = static_cast<std::uint16_t>(first_client + client);
    const std::uint64_t id = wire::is_probe(message) ? observe_aside(party, server.party, message)
                                                     : observe_sent(party, server.party, message);
    const auto deliver = [this, client, &server, link, frame, id](const Arrival& arrival) {
        if (!link_ends_.contains(link)) {
            return;
        }
        if (arrival.corrupted) {  // The cipher detects the corruption, which closes the connection.
            corrupt(*frame, arrival.entropy);
            (void)wire::decode_client(*frame);
            return drop_link(link);
        }
        auto decoded = wire::decode_client(*frame);
        if (!decoded) {
            return violation("a client's request cannot be decoded: " + decoded.error().message);
        }
        observe_received(id);
        if (const auto* read = std::get_if<wire::Read>(&*decoded); read != nullptr && server.is_correct()) {
            read_premises_.arrived(server.number, server.process.node().core_state().entered, client, read->nonce);
        }
        if (options_.observer != nullptr) {
            server.record.traffic[client_summary_of(*decoded).kind].add({1, frame->size()});
        }
        server.cpu.charge_message(frame->size());
        const std::uint64_t before = signatures_.verifications();
        server.process.receive(link, client_ids_[client], std::move(*decoded));
        server.record.verifications += signatures_.verifications() - before;
    };
    if (scenario_.geography) {
        traffic_.sent(message, frame->size());
    }
    if (separates(splits_, client, server) ||
        !connections_.send(client_address(client), server.address, deliver, {frame->size()})) {
        drop_link(link);  // A TCP connection cannot lose a message without breaking.
    }
}

void World::client_send(Host& from, replica::LinkId link, const wire::ReplicaMessage& message) {
    const auto ends = link_ends_.find(link);
    if (ends == link_ends_.end()) {
        return;
    }
    const std::size_t client = ends->second.first;
    if (const auto* reply = std::get_if<wire::ReadReply>(&message); reply != nullptr && from.is_correct()) {
        const consensus::CoreState status = from.process.node().core_state();
        observe_amnesia(from, status);
        read_premises_.responded(from.number, status.entered, client, *reply);
    }
    if (drops_response && drops_response(from, client, message)) {
        return;
    }
    const ReplicaIndex index(static_cast<std::uint16_t>(ends->second.second));
    auto frame = std::make_shared<Bytes>(wire::encode(message));
    const auto party = static_cast<std::uint16_t>(first_client + client);
    const std::uint64_t id =
        wire::is_probe(message) ? observe_aside(from.party, party, message) : observe_sent(from.party, party, message);
    if (options_.observer != nullptr) {
        observe_cost(from, frame->size());
        if (!std::holds_alternative<wire::Welcome>(message)) {
            from.record.traffic[client_summary_of(message).kind].add({1, frame->size()});
        }
    }
    const auto deliver = [this, index, client, link, frame, id](const Arrival& arrival) {
        if (!link_ends_.contains(link)) {
            return;
        }
        if (arrival.corrupted) {
            corrupt(*frame, arrival.entropy);
            (void)wire::decode_replica(*frame);
            return drop_link(link);
        }
        const auto decoded = wire::decode_replica(*frame);
        if (!decoded) {
            return violation("a replica's response cannot be decoded: " + decoded.error().message);
        }
        observe_received(id);
        if (const auto* reply = std::get_if<wire::ReadReply>(&*decoded)) {
            read_premises_.received(client, client_memberships_[client].epoch(), index, *reply);
        }
        clients_[client]->receive(index, *decoded);
    };
    if (scenario_.geography && from.is_correct()) {
        traffic_.responded(frame->size());
    }
    send_after_work(from, frame->size(), [this, &from, client, link, deliver, bytes = frame->size()] {
        if (separates(splits_, client, from) ||
            !connections_.send(from.address, client_address(client), deliver, {bytes})) {
            scheduler_.after(0, [this, link] { drop_link(link); });
        }
    });
}

}  // namespace loyal::sim
