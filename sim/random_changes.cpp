#include "sim/random_changes.h"

#include <utility>

#include "sim/fault_mix.h"

namespace loyal::sim {
namespace {

constexpr std::uint64_t changes_stream = 23;
constexpr std::size_t changed_members_max = 7;
constexpr TimeUs disturbance_max_us = 800 * ms;

}  // namespace

RandomChanges::RandomChanges(World& world)
    : world_(world), random_(world.scenario().seed, changes_stream), left_(world.scenario().changes_of_members) {
    const Scenario& scenario = world_.scenario();
    const std::uint64_t plight = scenario.has_weak_disk ? 3 : random_.below(4);
    Host& victim = any_host();
    if ((plight < 2 || scenario.only_mutates) && scenario.fault_model == consensus::FaultModel::byzantine) {
        betray(victim);
    }
    may_lose_one_ = victim.is_correct() && plight != 3;
    pause_max_ = random_.between(20, 400) * ms;
    later(pause_max_, [this] { step(); });
}

// Not after the faults have ended: the world repairs everything itself then.
void RandomChanges::later(TimeUs at_most, Scheduler::Action action) {
    const TimeUs time = world_.now() + random_.between(1, at_most);
    if (time < world_.scenario().faults_end_us) {
        world_.scheduler().at(time, std::move(action));
    }
}

void RandomChanges::step() {
    if (left_ > 0 && !world_.is_changing() && random_.one_in(2)) {
        change();
    } else if (random_.one_in(4)) {
        disturb();
    }
    later(pause_max_, [this] { step(); });
}

void RandomChanges::betray(Host& host) {
    if (world_.scenario().only_mutates) {
        host.lies = [](consensus::ReplicaId, std::size_t) { return mutating_fault(); };
        return;
    }
    if (random_.one_in(3) && world_.has_free_address()) {
        host.lies = [](consensus::ReplicaId, std::size_t) { return faults::Mend{}; };
        world_.add_twin(host).start();
        return;
    }
    host.lies = [this](consensus::ReplicaId self, std::size_t n) {
        return random_fault(random_, n, self.value, {self.value});
    };
}

// ---- Changes

void RandomChanges::change() {
    --left_;
    consensus::Roster next = world_.next_roster();
    const std::size_t least = world_.scenario().fault_model == consensus::FaultModel::byzantine ? 4 : 3;
    for (std::uint64_t out = random_.one_in(3) ? random_.between(1, 3) : 0; out > 0 && next.members.size() > least;
         --out) {
        next.members.erase(next.members.begin() + static_cast<std::ptrdiff_t>(random_.below(next.members.size())));
    }
    const std::uint64_t one_in = random_.pick(std::array<std::uint64_t, 4>{0, 1, 4, 4});
    for (consensus::Member& member : next.members) {
        if (random_.one_in(one_in)) {
            replace(member);
        }
    }
    for (std::uint64_t in = random_.one_in(3) ? random_.between(1, 3) : 0;
         in > 0 && next.members.size() < changed_members_max && world_.has_free_address(); --in) {
        next.members.push_back({next.unused_number++, "", new_host().key.public_key(), {"somewhere", 1, 2, 3}});
    }
    if (random_.one_in(2)) {
        next.window = random_.pick(std::array<std::uint64_t, 6>{1, 2, 3, 4, 8, 32});
        next.checkpoint_interval = next.checkpoint_interval == 0 ? 0 : 4 * next.window + random_.below(6);
    }
    world_.propose(next);
}

Host& RandomChanges::new_host() {
    Host& host = world_.add_host();
    later(random_.one_in(2) ? 1 : disturbance_max_us, [&host] { host.start(); });
    return host;
}

// A change waits for the READY of every new key, so a host that may never send one gets no new key.
void RandomChanges::replace(consensus::Member& member) {
    Host& old = *world_.holder_of(member.key);
    if (old.is_correct() && !old.gone && !old.next_key && random_.one_in(3)) {
        member.key = old.next_key.emplace(world_.new_key()).public_key();
    } else if (world_.has_free_address()) {
        Host& heir = new_host();
        member.key = heir.key.public_key();
        if (!old.is_correct() && random_.one_in(2)) {
            betray(heir);
        }
    }
}

// ---- Faults

void RandomChanges::disturb() {
    Host& victim = any_host();
    switch (random_.below(8)) {
        case 0: victim.process.crash(); break;
        case 1: victim.process.crash_after_calls(random_.below(40)); break;
        case 2: victim.process.crash_in_next_sync(); break;
        case 3: victim.process.pause_until(world_.now() + random_.between(10 * ms, disturbance_max_us)); break;
        case 4: world_.isolate(victim); break;
        case 5:
        case 6: victim.hears_of_epochs = false; break;
        default: lose(victim);
    }
    later(disturbance_max_us, [this, &victim] {
        world_.isolate(victim, false);
        victim.hears_of_epochs = victim.hears_of_epochs || !random_.one_in(4);
        victim.start();
    });
}

void RandomChanges::lose(Host& victim) {
    if (random_.one_in(3) && victim.up() && std::exchange(may_lose_one_, false)) {
        return victim.lose_disk(DiskPart::state);
    }
    if (!victim.is_member() || victim.next_key || !std::exchange(may_lose_one_, false)) {
        return;
    }
    const bool joins = world_.membership().founders->member(victim.key.public_key()) == nullptr && random_.one_in(2);
    victim.lose_disk(DiskPart::all, joins ? std::optional(world_.new_directory()) : std::nullopt);
    victim.gone = random_.one_in(3);
}

}  // namespace loyal::sim
