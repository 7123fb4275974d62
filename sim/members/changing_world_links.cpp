// Who is linked with whom in a ChangingWorld, and what travels. As in loyald, replicas of different epochs have no
// link: they only ask each other for handovers.
#include <fmt/format.h>

#include "sim/members/changing_world.h"

namespace loyal::sim {

using consensus::ReplicaId;

void ChangingWorld::tick() {
    for (Machine& each : machines_) {
        if (each.up() && !each.process.paused()) {
            const Machine& asked = machines_[random_.below(machines_.size())];
            each.look_around(asked.up() && hear(each.number, asked.number) ? &asked : nullptr);
        }
    }
    for (Machine& from : machines_) {
        for (const Machine& to : machines_) {
            keep_link(from, to);
        }
    }
    for (std::size_t i = 0; i < callers_.size(); ++i) {
        follow_epochs(i);
        keep_links(i);
        if (callers_[i].client) {
            callers_[i].client->tick();
        }
    }
    operator_->tick(scheduler_.now_ms());
    operator_->launch();
    for (const client::Outgoing& out : operator_->take_outgoing()) {
        client_request(callers_.size() - 1, out.to, out.message);
    }
    scheduler_.after(10 * ms, [this] { tick(); });
}

void ChangingWorld::isolate(const Machine& machine) {
    for (std::size_t other = 0; other < machines_max + callers_.size(); ++other) {
        network_.block(machine.number, other);
        network_.block(other, machine.number);
    }
}

// ---- Between replicas

void ChangingWorld::keep_link(Machine& from, const Machine& to) {
    const bool may = &from != &to && hear(from.number, to.number) && to.place_of(from);
    const Link link{may ? from.place_of(to) : std::nullopt, from.life + to.life};
    if (std::exchange(links_[from.number][to.number], link) != link && link.place) {
        from.process.peer_up(*link.place);
    }
}

void ChangingWorld::send(const Machine& from, ReplicaId place, const replica::OutgoingFrame& frame) {
    for (Machine& to : machines_) {
        const Link link{place, from.life + to.life};
        if (links_[from.number][to.number] != link || (drops && drops(from, to, frame.message()))) {
            continue;
        }
        network_.send(from.number, to.number,
                      [this, &from, &to, lives = link.lives, bytes = frame.bytes()](const Arrival& arrival) {
                          if (!arrival.corrupted && from.life + to.life == lives) {
                              deliver(from, to, *bytes);
                          }
                      });
    }
}

bool ChangingWorld::inject(const Machine& from, Machine& to, const consensus::PeerMessage& message) {
    LOYAL_ASSERT(to.place_of(from).has_value(), "a link could carry it");
    if (const auto* proposal = std::get_if<consensus::Propose>(&message)) {
        tree_.add(*proposal->block);
    }
    return deliver(from, to, wire::encode(message));
}

bool ChangingWorld::deliver(const Machine& from, Machine& to, ByteView frame) {
    const auto place = to.place_of(from);
    if (!place || (wire::kind_of(frame) == wire::PeerFrameKind::blocks && !to.process.expects_blocks(*place))) {
        return false;
    }
    auto verified = wire::decode_peer(to.membership.context, frame).and_then([&](consensus::PeerMessage&& message) {
        return to.verifier->verify(std::move(message), *place);
    });
    if (verified) {
        to.process.receive(*place, std::move(*verified));
        return true;
    }
    if (!from.lies) {
        violation(fmt::format("a frame of correct machine {} was refused: {}", from.number, verified.error().message));
    }
    to.process.refused(frame);
    return false;
}

// ---- With clients

bool ChangingWorld::reaches(std::size_t client, const Machine& machine) const {
    return machine.up() && hear(machines_max + client, machine.number) && !(parts && parts(client, machine));
}

void ChangingWorld::follow_epochs(std::size_t client) {
    Caller& caller = callers_[client];
    const Machine& asked = machines_[random_.below(machines_.size())];
    if (asked.membership.epoch() <= caller.membership.epoch() || !reaches(client, asked) || !random_.one_in(3)) {
        return;
    }
    const Bytes page = asked.handovers_for(caller.membership, SIZE_MAX);
    if (page.empty()) {
        return;
    }
    if (const auto learnt = caller.membership.learn(page, signatures_); !learnt) {
        return violation("HANDOVER: " + learnt.error().message);
    }
    for (const auto& [place, link] : std::exchange(caller.links, {})) {
        close(link);
    }
    caller.client ? caller.client->enter_epoch() : operator_->enter_epoch(scheduler_.now_ms());
}

void ChangingWorld::keep_links(std::size_t client) {
    Caller& caller = callers_[client];
    for (ReplicaId place; place.value < caller.membership.replicas.size(); place = place.next()) {
        const crypto::PublicKey& key = caller.membership.replicas[place.value];
        Machine* far = holder_of(key);
        const bool may = far != nullptr && reaches(client, *far) && far->is_member() && far->key.public_key() == key;
        const auto link = caller.links.find(place);
        if (link != caller.links.end() && (!may || open_link(link->second) == nullptr)) {
            close(link->second);
            caller.links.erase(link);
            caller.client ? caller.client->disconnected(place) : operator_->disconnected(place, scheduler_.now_ms());
        } else if (link == caller.links.end() && may) {
            const replica::LinkId id = caller.links[place] = moment();
            client_links_[id] = {client, place, far, far->life};
            far->process.link_up(id, consensus::client_id_of(caller.key.public_key()));
            caller.client ? caller.client->connected(place) : operator_->connected(place, scheduler_.now_ms());
        }
    }
}

const ChangingWorld::ClientLink* ChangingWorld::open_link(replica::LinkId link) const {
    const auto found = client_links_.find(link);
    return found != client_links_.end() && found->second.life == found->second.machine->life ? &found->second : nullptr;
}

// The client notices at the next tick.
void ChangingWorld::close(replica::LinkId link) {
    if (const ClientLink* open = open_link(link)) {
        open->machine->process.link_down(link);
    }
    client_links_.erase(link);
}

// A stream loses nothing without breaking.
void ChangingWorld::client_request(std::size_t client, ReplicaId to, const wire::ClientMessage& message) {
    const auto known = callers_[client].links.find(to);
    const replica::LinkId link = known == callers_[client].links.end() ? 0 : known->second;
    const auto arrive = [this, link, message](const Arrival&) {
        if (const ClientLink* open = open_link(link)) {
            open->machine->process.receive(link, consensus::client_id_of(callers_[open->client].key.public_key()),
                                           message);
        }
    };
    if (const ClientLink* open = open_link(link);
        open != nullptr && !network_.send(machines_max + client, open->machine->number, arrive)) {
        close(link);
    }
}

void ChangingWorld::answer(const Machine& from, replica::LinkId link, const wire::ReplicaMessage& message) {
    const auto arrive = [this, link, message](const Arrival&) {
        if (const ClientLink* open = open_link(link)) {
            SimClient* client = callers_[open->client].client.get();
            client != nullptr ? client->receive(open->place, message)
                              : operator_->receive(open->place, message, scheduler_.now_ms());
        }
    };
    if (const ClientLink* open = open_link(link);
        open != nullptr && !network_.send(from.number, machines_max + open->client, arrive)) {
        close(link);
    }
}

}  // namespace loyal::sim
