#include "sim/members/random_changes.h"

#include <algorithm>

#include "sim/fault_mix.h"
#include "sim/members/changing_world.h"

namespace loyal::sim {
namespace {

class RandomChanges {
 public:
    RandomChanges(const Scenario& scenario, const RunOptions& options)
        : world_(scenario, options), random_(scenario.seed, stream), left_(scenario.changes_of_members) {
        const std::uint64_t plight = random_.below(4);
        Machine& victim = any_machine();
        if ((plight < 2 || scenario.only_mutates) && scenario.fault_model == consensus::FaultModel::byzantine) {
            betray(victim);
        }
        may_lose_one_ = !victim.lies && plight != 3;
    }

    [[nodiscard]] RunResult run() {
        const TimeUs pause_max = random_.between(20, 400) * ms;
        while (!world_.failure() && world_.now() < world_.scenario().faults_end_us) {
            world_.run_for(random_.between(1, pause_max));
            if (left_ > 0 && !world_.is_changing() && random_.one_in(2)) {
                change();
            } else if (random_.one_in(2)) {
                mend();
            } else {
                disturb();
            }
        }
        return world_.finish();
    }

 private:
    static constexpr std::uint64_t stream = 23;
    static constexpr std::size_t members_max = 7;

    [[nodiscard]] Machine& any_machine() { return world_.machine(random_.below(world_.machines().size())); }

    void betray(Machine& machine) {
        if (world_.scenario().only_mutates) {
            machine.lies = [](consensus::ReplicaId, std::size_t) { return mutating_fault(); };
            return;
        }
        if (random_.one_in(3) && has_room()) {
            machine.lies = [](consensus::ReplicaId, std::size_t) { return faults::Mend{}; };
            world_.add_twin(machine).start();
            return;
        }
        machine.lies = [this](consensus::ReplicaId self, std::size_t n) {
            return random_fault(random_, n, self.value, {self.value});
        };
    }

    // ---- Changes

    void change() {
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
             in > 0 && next.members.size() < members_max && has_room(); --in) {
            next.members.push_back({next.unused_number++, "", new_machine().key.public_key(), {"somewhere", 1, 2, 3}});
        }
        if (random_.one_in(2)) {
            next.window = random_.pick(std::array<std::uint64_t, 6>{1, 2, 3, 4, 8, 32});
            next.checkpoint_interval = next.checkpoint_interval == 0 ? 0 : 4 * next.window + random_.below(6);
        }
        world_.propose(next);
    }

    [[nodiscard]] bool has_room() { return world_.machines().size() < ChangingWorld::machines_max; }

    [[nodiscard]] Machine& new_machine() {
        Machine& machine = world_.add_machine();
        if (random_.one_in(2)) {
            machine.start();
        }
        return machine;
    }

    // A change waits for every new key, so none is given to who may never say READY.
    void replace(consensus::Member& member) {
        Machine& old = *world_.holder_of(member.key);
        if (!old.lies && !old.gone && !old.next_key && random_.one_in(3)) {
            member.key = old.next_key.emplace(world_.new_key()).public_key();
        } else if (has_room()) {
            Machine& heir = new_machine();
            member.key = heir.key.public_key();
            if (old.lies && random_.one_in(2)) {
                betray(heir);
            }
        }
    }

    // ---- Faults

    void mend() {
        world_.network().heal();
        world_.network().set_quality(world_.scenario().quality);
        for (Machine& each : world_.machines()) {
            each.hears_of_epochs = each.hears_of_epochs || random_.one_in(2);
            if (!random_.one_in(4)) {
                each.start();
            }
        }
    }

    void disturb() {
        Machine& victim = any_machine();
        switch (random_.below(10)) {
            case 0: return victim.process.crash();
            case 1: return victim.process.crash_after_calls(random_.below(40));
            case 2: return victim.process.crash_in_next_sync();
            case 3: return victim.process.pause_until(world_.now() + random_.between(10, 800) * ms);
            case 4: return world_.isolate(victim);
            case 5: return world_.network().block(victim.number, any_machine().number);
            case 6: return world_.network().set_quality(world_.scenario().storm);
            case 7: victim.hears_of_epochs = false; return;
            case 8: return cut_power();
            default: return lose(victim);
        }
    }

    void cut_power() {
        for (Machine& each : world_.machines()) {
            each.process.crash();
            each.start();
        }
    }

    void lose(Machine& victim) {
        if (random_.one_in(3) && victim.up() && std::exchange(may_lose_one_, false)) {
            return victim.process.lose_disk(DiskPart::state);
        }
        if (!victim.is_member() || victim.next_key || !std::exchange(may_lose_one_, false)) {
            return;
        }
        const bool joins = world_.truth().founders->member(victim.key.public_key()) == nullptr && random_.one_in(2);
        victim.lose_disk(joins ? std::optional(world_.new_folder()) : std::nullopt);
        victim.gone = random_.one_in(3);
    }

    ChangingWorld world_;
    Random random_;
    std::size_t left_;
    bool may_lose_one_ = false;
};

}  // namespace

RunResult run_random_changes(const Scenario& scenario, const RunOptions& options) {
    return RandomChanges(scenario, options).run();
}

}  // namespace loyal::sim
