// What a person's script adds to a world: errands, twins, partitions by view.
#include "sim/world.h"

namespace loyal::sim {

using consensus::ReplicaId;

void World::follow(const Cue& cue) {
    if (const auto* split = std::get_if<Split>(&cue)) {
        return splits_.push_back(*split);
    }
    const auto& errand = std::get<Errand>(cue);
    if (errand.kind == Errand::Kind::lock) {
        witness_.follow_lock(errand.key);
    }
    clients_.at(errand.client)->run_errand(errand);
}

void World::make_twins(const ReplicaContext& context) {
    constexpr std::uint64_t twin_stream = 5'000;
    for (const std::uint16_t id : scenario_.twins) {
        const auto send = [this, id](ReplicaId to, const replica::OutgoingFrame& frame) {
            if (const auto* propose = std::get_if<consensus::Propose>(&frame.message())) {
                tree_->add(*propose->block);
            }
            send_to_copies(first_twin + id, to, std::make_shared<const replica::OutgoingFrame>(frame));
        };
        twins_[id] = std::make_unique<Twin>(ReplicaId(id), context, replica_keys_.at(id),
                                            Random(scenario_.seed, twin_stream + id), witness_, send);
        replicas_[id]->behave(faults::Mend{});  // a traitor, so it may halt
        scheduler_.after(0, [this, id] { twins_[id]->process().start(); });
    }
}

SimReplica& World::process(std::uint16_t party) {
    return party < first_twin ? *replicas_[party] : twins_.at(party - first_twin)->process();
}

std::uint16_t World::server_of(std::size_t client, std::size_t replica) const {
    const auto id = static_cast<std::uint16_t>(replica);
    return client % 2 == 1 && twins_.contains(id) ? static_cast<std::uint16_t>(first_twin + id) : id;
}

void World::send_to_copies(std::uint16_t sender, ReplicaId to,
                           const std::shared_ptr<const replica::OutgoingFrame>& frame) {
    send_frame(sender, to.value, frame);
    if (twins_.contains(to.value)) {
        send_frame(sender, first_twin + to.value, frame);
    }
}

// A message is of the view that it names; one that names none, of the view that its sender is in.
bool World::is_split(std::uint16_t sender, std::uint16_t receiver, const consensus::PeerMessage& message) {
    if (splits_.empty()) {
        return false;
    }
    const replica::Gist what = replica::gist_of(message);
    const std::uint64_t view = what.view != 0 ? what.view : process(sender).node().standing().view.value;
    return std::any_of(splits_.begin(), splits_.end(),
                       [&](const Split& split) { return split.parts(sender, receiver, view, what.kind); });
}

}  // namespace loyal::sim
