// The part of World that implements features of hand-written lab scenarios: scripted client operations, twins (two
// processes with one replica key) and per-view partitions.
#include <algorithm>

#include "sim/world.h"

namespace loyal::sim {

void World::follow(const Cue& cue) {
    if (const auto* split = std::get_if<Split>(&cue)) {
        return splits_.push_back(*split);
    }
    const auto& scripted = std::get<ScriptedOperation>(cue);
    if (scripted.client >= clients_.size()) {
        return;  // The scenario was shrunk.
    }
    if (scripted.kind == ScriptedOperation::Kind::lock) {
        witness_.follow_lock(scripted.key);
    }
    clients_[scripted.client]->run_scripted(scripted);
}

// Creates the twins in Scenario::twins. Unlike those of add_twin(), each shares the network address of its original, so
// only a Split can separate the two.
void World::make_twins() {
    constexpr std::uint64_t twin_stream = 5'000;
    for (const std::uint16_t id : scenario_.twins) {
        // `party` is the ID by which a Split and the observer tell the twin from its original.
        const auto party = static_cast<std::uint16_t>(first_twin + id);
        Host& twin = hosts_.emplace_back(*this, Host::Identity{hosts_.size(), id, party, hosts_.at(id).key, {}, true},
                                         Random(scenario_.seed, twin_stream + id));
        // Mend{} adds no misbehavior, but configuring any fault marks the original as Byzantine, so it may halt.
        hosts_[id].process.behave(faults::Mend{});
        scheduler_.after(0, [&twin] { twin.start(); });
    }
}

// Returns true if a Split blocks the message (Split::parts() means "separates").
// A message belongs to the view that it names, or to its sender's current view if it names none.
bool World::is_split(const Host& from, const Host& to, const consensus::PeerMessage& message) const {
    if (splits_.empty()) {
        return false;
    }
    const replica::MessageSummary what = replica::summarize(message);
    const std::uint64_t view = what.view != 0 ? what.view : from.process.node().state().view.value;
    return std::ranges::any_of(splits_,
                               [&](const Split& split) { return split.parts(from.party, to.party, view, what.kind); });
}

}  // namespace loyal::sim
