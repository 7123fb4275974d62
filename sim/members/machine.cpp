#include "sim/members/machine.h"

#include <fmt/format.h>

#include <algorithm>
#include <sstream>
#include <utility>

#include "sim/members/changing_world.h"

namespace loyal::sim {

using consensus::ReplicaId;

namespace {

// Lies are drawn by places, and told by numbers.
faults::Fault with_numbers(faults::Fault fault, const consensus::Membership& membership) {
    auto* lies = std::get_if<faults::Lies>(&fault);
    for (std::size_t i = 0; lies != nullptr && i < lies->behaviours.size(); ++i) {
        faults::Behaviour& lie = lies->behaviours[i];
        const auto& all = faults::behaviours();
        const auto info = std::find_if(all.begin(), all.end(), [&](const auto& each) { return each.name == lie.name; });
        if (info->argument == "IDS") {
            std::istringstream places(std::exchange(lie.argument, {}));
            for (ReplicaId place; places >> place.value; places.ignore()) {
                lie.argument += (lie.argument.empty() ? "" : ",") + std::to_string(membership.number_of(place));
            }
        }
    }
    return fault;
}

}  // namespace

Machine::Machine(ChangingWorld& world, std::size_t index, SimSigner first_key, const crypto::Digest& first_folder)
    : number(index),
      key(std::move(first_key)),
      folder(first_folder),
      membership(world.truth_.in(consensus::Epoch())),
      verifier(std::in_place, membership, world.signatures_, world.scenario_.core.rules_off),
      state_options(world.state_options_),
      process(ReplicaId(static_cast<std::uint16_t>(index % world.scenario_.n)),
              {world.scenario_, membership, *verifier, state_options, world.scheduler_, world.trace_, *this,
               world.accomplices_, world.client_names_, world.scenario_.wall_off_ms},
              key, Random(world.random_.next())),
      world_(world) {}

// ---- What loyald does around its replica

void Machine::start() {
    if (up() || gone || retired) {
        return;
    }
    if (next_key && membership.was_ever_member(next_key->public_key())) {
        key = *std::exchange(next_key, std::nullopt);
    }
    const ReplicaId place = membership.place_of(key.public_key());
    retired = place.value == membership.first_newcomer() && membership.was_ever_member(key.public_key());
    if (retired) {
        return;
    }
    if (lies && place.value < membership.replicas.size()) {
        process.behave(with_numbers(lies(place, membership.replicas.size()), membership));
    }
    state_options.checkpoints = membership.grid();
    verifier.emplace(membership, world_.signatures_, world_.scenario_.core.rules_off);
    process.set_folder(folder);
    world_.trace_.event("machine", number, place.value, epoch());
    process.start();
}

void Machine::look_around(const Machine* other) {
    process.prepare({next_key ? &*next_key : nullptr, true});
    if (process.node().may_retire()) {
        retired = true;
        process.crash();
    } else if (auto own = ends_epochs ? process.own_handover() : std::nullopt) {
        consensus::Membership next = membership;
        next.enter(std::make_shared<const consensus::Handover>(std::move(*own)));
        learn(next.handovers_from(membership.epoch()));
    } else if (hears_of_epochs && other != nullptr && other->epoch() > epoch()) {
        learn(other->membership.handovers_from(membership.epoch(), world_.random_.between(1, 3)));
    }
}

void Machine::learn(ByteView handovers) {
    process.crash();
    for (consensus::Membership* who : {&membership, &world_.truth_}) {
        if (const auto learnt = who->learn(handovers, world_.signatures_); !learnt) {
            violation("HANDOVER: " + learnt.error().message);
        }
    }
    start();
}

void Machine::lose_disk(const std::optional<crypto::Digest>& joins_with) {
    process.lose_disk(DiskPart::all);
    folder = joins_with.value_or(crypto::Digest());
    if (joins_with) {
        process.join_anew();
    }
    membership = membership.in(consensus::Epoch());
    forgot_ = true;
    forgot_up_to_ = spoke_in_;
    ++world_.numbers_.amnesias;
}

void Machine::keep_image() {
    process.keep_image();
    image_ = membership;
}

void Machine::roll_back() {
    forgot_ = process.roll_back(DiskPart::all);
    forgot_up_to_ = spoke_in_;
    membership = image_;
    knows_better_from_ = image_.epoch().next();
}

std::optional<ReplicaId> Machine::place_of(const Machine& other) const {
    if (!up() || !other.up() || epoch() != other.epoch() || (!is_member() && !other.is_member()) ||
        key.public_key() == other.key.public_key()) {
        return std::nullopt;
    }
    const ReplicaId known = membership.place_of(other.key.public_key());
    if (known.value < membership.first_newcomer()) {
        return known;
    }
    const std::vector<consensus::Member> newcomers = process.node().standing().newcomers();
    for (std::size_t i = 0; i < newcomers.size(); ++i) {
        if (newcomers[i].key == other.key.public_key()) {
            return known.plus(static_cast<std::uint16_t>(i));
        }
    }
    return std::nullopt;
}

// ---- What its replica does

void Machine::violation(const std::string& what) {
    world_.violation(fmt::format("machine {}: {}", number, what));
}

void Machine::peer_send(ReplicaId /*from*/, const std::vector<ReplicaId>& to, const replica::OutgoingFrame& frame) {
    if (const auto* proposal = std::get_if<consensus::Propose>(&frame.message())) {
        world_.tree_.add(*proposal->block);
    }
    if (!lies) {
        judge(frame.message());
    }
    for (const ReplicaId place : to) {
        world_.send(*this, place, frame);
    }
}

void Machine::speaks_in(consensus::View view) {
    if (!is_member() || consensus::epoch_of(view) != membership.epoch()) {
        violation("speaks in an epoch of which it is no member");
    }
    if (view <= forgot_up_to_ && membership.epoch() >= knows_better_from_) {
        violation(fmt::format("TWICE: speaks in view {}, of which it has forgotten what it said", view.value));
    }
    spoke_in_ = std::max(spoke_in_, std::optional(view));
}

void Machine::judge(const consensus::PeerMessage& message) {
    if (const auto* vote = std::get_if<consensus::Vote>(&message)) {
        speaks_in(vote->view);
        consensus::BlockRef& before = voted_.try_emplace(vote->view, vote->prep).first->second;
        if (!world_.tree_.comparable(before, vote->prep)) {
            violation("votes for two chains in one view");
        }
        before = std::max(before, vote->prep);
        const auto end = world_.end_of(epoch());
        if ((end && vote->prep.height > *end) || vote->prep.height <= membership.first_block().height) {
            violation(fmt::format("BEYOND: votes for height {} in epoch {}", vote->prep.height.value, epoch()));
        }
    } else if (const auto* change = std::get_if<consensus::ViewChange>(&message)) {
        speaks_in(change->new_view);
    } else if (const auto* proposal = std::get_if<consensus::Propose>(&message)) {
        const consensus::Block& block = *proposal->block;
        speaks_in(block.header.view);
        if (proposed_.try_emplace({block.header.view, block.header.height}, block.id).first->second != block.id) {
            violation("proposes two blocks for one place");
        }
    }
}

void Machine::client_send(ReplicaId /*from*/, replica::LinkId link, const wire::ReplicaMessage& message) {
    world_.answer(*this, link, message);
}

void Machine::on_executed(ReplicaId replica, const consensus::Block& block, const kvstore::ExecutedBlock& result) {
    if (!lies) {
        world_.executed(replica, block, result);
    }
}

void Machine::on_crashed(ReplicaId /*replica*/) {
    ++life;
    ++world_.numbers_.crashes;
}

void Machine::on_root(ReplicaId /*replica*/, const consensus::StateRoot& root) {
    if (!lies && world_.roots_.try_emplace(root.height, root.root).first->second != root.root) {
        violation(fmt::format("DIVERGENCE: another root at height {}", root.height.value));
    }
}

void Machine::on_installed(ReplicaId /*replica*/, const consensus::Recovered& /*recovered*/) {
    ++world_.numbers_.installs;
}

void Machine::on_step(ReplicaId /*replica*/, const consensus::Stance& status) {
    if (lies) {
        return;
    }
    if ((status.amnesiac && !forgot_) || status.state_loss == consensus::StateLoss::diverged) {
        violation("distrusts a disk that was always right");
    }
    if (const char* what = process.node().core().beyond_bounds()) {
        violation(fmt::format("BOUND: {}", what));
    }
}

void Machine::on_accused(ReplicaId /*by*/, const consensus::Accuse& evidence) {
    ++world_.numbers_.accusations;
    const Machine* culprit = world_.holder_of(membership.replicas.at(evidence.evidence.culprit.value));
    if (!lies && culprit != nullptr && !culprit->lies) {
        violation(fmt::format("convicts correct machine {}", culprit->number));
    }
}

}  // namespace loyal::sim
