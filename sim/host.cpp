#include "sim/host.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "sim/world.h"

namespace loyal::sim {

using consensus::ReplicaIndex;

namespace {

// Behaviors are drawn with replica indices, but their arguments are replica IDs.
faults::Fault with_numbers(faults::Fault fault, const consensus::Membership& membership) {
    auto* lies = std::get_if<faults::Lies>(&fault);
    for (std::size_t i = 0; lies != nullptr && i < lies->behaviours.size(); ++i) {
        faults::Behaviour& lie = lies->behaviours[i];
        const auto& all = faults::behaviours();
        const auto info = std::ranges::find_if(all, [&](const auto& each) { return each.name == lie.name; });
        if (info != all.end() && info->argument == "IDS") {
            std::istringstream indexes(std::exchange(lie.argument, {}));
            for (ReplicaIndex index; indexes >> index.value; indexes.ignore()) {
                lie.argument += (lie.argument.empty() ? "" : ",") + std::to_string(membership.id_of(index));
            }
        }
    }
    return fault;
}

// Selects the clock among Scenario::clocks. With membership changes the process looks its index up when it starts.
ReplicaIndex first_index(ProcessIndex address, const Scenario& scenario) {
    return ReplicaIndex(static_cast<std::uint16_t>(address % scenario.n));
}

}  // namespace

Host::Host(World& world, Identity identity, Random random)
    : number(identity.number),
      address(identity.address),
      party(identity.party),
      is_twin(identity.is_twin),
      key(std::move(identity.key)),
      directory(identity.directory),
      membership(world.membership_.in(consensus::Epoch())),
      cpu(world.scenario_.cpu, world.scheduler_, key, world.signatures_),
      verifier(std::in_place, membership, cpu, world.scenario_.core.rules_off),
      state_options(world.state_options_),
      record{SigningLedger(membership, first_index(address, world.scenario_))},
      process(first_index(address, world.scenario_),
              {world.scenario_, membership, *verifier, state_options, world.scheduler_, world.trace_, *this,
               world.traitors_keys_, world.client_names_, world.wall_off_ms_, world.options_.throttles,
               world.options_.observer != nullptr},
              cpu, random),
      world_(world) {}

// ---- What loyald does around its replica

void Host::start() {
    if (up() || gone || retired) {
        return;
    }
    if (membership.founders) {
        if (next_key && membership.was_ever_member(next_key->public_key())) {
            key = *std::exchange(next_key, std::nullopt);
        }
        const ReplicaIndex index = membership.index_of(key.public_key());
        retired = index.value == membership.first_learner() && membership.was_ever_member(key.public_key());
        if (retired) {
            return;
        }
        if (lies && index.value < membership.replicas.size()) {
            process.behave(with_numbers(lies(index, membership.replicas.size()), membership));
        }
        state_options.checkpoints = membership.grid();
        verifier.emplace(membership, cpu, world_.scenario_.core.rules_off);
        process.set_directory(directory);
        world_.trace_.event("host", number, index.value, epoch());
    }
    world_.on_starting(*this);
    process.start();
}

void Host::follow_epochs(const Host* other, std::size_t epoch_certificates_max) {
    const consensus::Proposal* change = process.node().state().change();
    process.prepare({next_key ? &*next_key : nullptr, change != nullptr ? change->roster.id() : crypto::Digest()});
    if (process.node().may_retire()) {
        retired = true;
        process.crash();
    } else if (auto own = ends_epochs ? process.own_epoch_certificate() : std::nullopt) {
        consensus::Membership next = membership;
        next.enter(std::make_shared<const consensus::EpochCertificate>(std::move(*own)));
        learn(next.epoch_certificates_from(membership.epoch()));
    } else if (learns_of_epochs && other != nullptr && other->epoch() > epoch()) {
        if (const Bytes page = other->epoch_certificates_for(membership, epoch_certificates_max); !page.empty()) {
            learn(page);
        }
    }
}

Bytes Host::epoch_certificates_for(const consensus::Membership& requester, std::size_t most) const {
    Bytes page = membership.epoch_certificates_from(requester.epoch(), most);
    if (is_correct()) {
        return page;
    }
    consensus::Membership later = requester;
    (void)later.learn(process.node().served_epoch_certificates(std::move(page)), world_.signatures_);
    return later.epoch_certificates_from(requester.epoch());
}

void Host::learn(ByteView epoch_certificates) {
    is_entering_epoch = true;
    process.crash();
    const consensus::Epoch before = membership.epoch();
    if (const auto learnt = membership.learn(epoch_certificates, world_.signatures_); !learnt) {
        return world_.violation("HANDOVER: " + learnt.error().message);
    }
    world_.on_epoch_certificates(epoch_certificates);
    world_.premises_at_entry(number, false, before, membership);
    start();
    is_entering_epoch = false;
}

void Host::lose_disk(DiskPart part, const std::optional<crypto::Digest>& new_directory) {
    record.signatures.disk_may_lie();
    process.lose_disk(part);
    record.diverged = record.diverged && part == DiskPart::log;
    if (part != DiskPart::state) {
        new_directory ? record.signatures.disk_rolled_back({}) : record.signatures.disk_lost();
        record.epochs.votes_lost();
        world_.recovery_premises_.lost_votes(number);
    }
    if (part == DiskPart::all) {
        directory = new_directory.value_or(crypto::Digest());
        membership = membership.in(consensus::Epoch());
    }
    if (new_directory) {
        process.join_anew();
    }
}

void Host::keep_image() {
    record.image_diverged = record.diverged;
    process.keep_image();
    image_ = membership;
}

// Restoring an image of a diverged state makes the replica's state diverged again.
void Host::roll_back(DiskPart part) {
    record.signatures.disk_may_lie();
    if (!process.roll_back(part)) {
        return;
    }
    if (part != DiskPart::log) {
        record.diverged = record.image_diverged;
    }
    if (part != DiskPart::state) {
        record.signatures.disk_put_back();
        record.epochs.rolled_back(image_.epoch());
        record.put_back = record.unaware = record.ever_deceived = true;
    }
    if (part == DiskPart::all) {
        membership = image_;
    }
}

std::optional<ReplicaIndex> Host::index_of(const crypto::PublicKey& peer) const {
    const ReplicaIndex known = membership.index_of(peer);
    if (known.value < membership.first_learner()) {
        return known;
    }
    const std::vector<consensus::Member> learners = process.node().state().learners();
    for (std::size_t i = 0; i < learners.size(); ++i) {
        if (learners[i].key == peer) {
            return known.plus(static_cast<std::uint16_t>(i));
        }
    }
    return std::nullopt;
}

std::optional<crypto::PublicKey> Host::key_at(ReplicaIndex index) const {
    if (index.value < membership.first_learner()) {
        const std::size_t n = membership.replicas.size();
        return index.value < n ? membership.replicas[index.value] : membership.leavers[index.value - n];
    }
    const std::vector<consensus::Member> learners = process.node().state().learners();
    const std::size_t learner = index.value - membership.first_learner();
    return learner < learners.size() ? std::optional(learners[learner].key) : std::nullopt;
}

// ---- Callbacks from the replica process

void Host::peer_send(Index /*from*/, const std::vector<Index>& to, const replica::OutgoingFrame& frame) {
    world_.peer_send(*this, to, frame);
}

std::size_t Host::backlog(Index to, SendClass kind) {
    return world_.backlog(*this, to, kind);
}

void Host::limit_proposals(Index to, std::optional<std::size_t> bytes) {
    world_.limit_proposals(*this, to, bytes);
}

void Host::client_send(Index /*from*/, replica::LinkId link, const wire::ReplicaMessage& message) {
    world_.client_send(*this, link, message);
}

void Host::on_durable(Index /*replica*/, const std::vector<consensus::Persist>& group) {
    for (const consensus::Persist& persist : group) {
        world_.voting_premises_.durable(number, persist.records);
    }
    world_.on_durable(*this, group);
}

void Host::on_recovered(Index replica, const consensus::Recovered& recovered) {
    record.signatures.set_self(replica);
    world_.on_recovered(*this, recovered);
    world_.premises_at_start(*this, recovered);
}

void Host::on_executed(Index /*replica*/, const consensus::Block& block, const kvstore::ExecutedBlock& result) {
    world_.on_executed(*this, block, result);
    world_.premises_at_execution(*this, block, result);
}

void Host::on_crashed(Index /*replica*/) {
    world_.on_crashed(*this);
}

void Host::on_ended_itself(Index /*replica*/) {
    world_.on_ended_itself(*this);
}

void Host::on_root(Index /*replica*/, const consensus::StateRoot& root) {
    world_.on_root(*this, root);
}

void Host::on_installed(Index /*replica*/, const consensus::FetchState& fetched,
                        const consensus::Recovered& recovered) {
    world_.on_installed(*this, recovered);
    world_.premises_at_install(*this, fetched);
    world_.premises_at_start(*this, recovered);
}

void Host::on_dropped(Index /*by*/, Index peer, const std::string& why) {
    world_.on_dropped(*this, peer, why);
}

void Host::on_step(Index /*replica*/, const consensus::CoreState& status) {
    world_.on_step(*this, status);
    world_.premises_at_step(*this, status);
}

void Host::on_accused(Index /*by*/, const consensus::Accuse& evidence) {
    world_.on_accused(*this, evidence);
}

void Host::violation(const std::string& what) {
    if (!is_twin) {
        world_.violation(what);
    }
}

}  // namespace loyal::sim
