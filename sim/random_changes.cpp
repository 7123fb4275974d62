#include "sim/random_changes.h"

#include <algorithm>
#include <utility>

#include "kvstore/operation/former_approvers.h"
#include "sim/clients/operation_source.h"
#include "sim/clients/proposal_source.h"
#include "sim/fault_mix.h"

namespace loyal::sim {
namespace {

constexpr std::uint64_t changes_stream = 23, timer_changes_stream = 2301, policy_changes_stream = 2302;
constexpr std::size_t changed_members_max = 7;
constexpr TimeUs disturbance_max_us = 800 * ms;

// Returns timers near those of the scenario, for which its network and its deadlines were chosen. The clocks and the
// check of timestamps depend on precision_ms, so that timer keeps its value.
consensus::Timers timers_near(const consensus::Options& given, Random& random) {
    consensus::Timers timers;
    timers.heartbeat_ms = random.between(given.heartbeat_ms * 3 / 4, given.heartbeat_ms);
    timers.order_latency_ms = random.between(given.order_latency_ms, given.order_latency_ms * 3 / 2);
    timers.progress_min_ms = random.between(given.progress_min_ms, given.progress_min_ms * 3 / 2);
    timers.progress_max_ms = given.progress_max_ms;
    timers.precision_ms = given.precision_ms;
    timers.message_delay_ms = random.between(given.message_delay_ms, given.message_delay_ms + 400);
    timers.adaptive = random.one_in(4) ? !given.adaptive : given.adaptive;
    timers.phi_threshold = static_cast<double>(random.between(10, 24)) / 2;
    timers.tenure_ms = random.one_in(3) ? random.between(300, 2'000) : given.tenure_ms;
    timers.tenure_ms = timers.tenure_ms == 0 ? 0 : std::max(timers.tenure_ms, timers.progress_min_ms);
    timers.tenure_blocks = random.one_in(3) ? random.between(5, 100) : given.tenure_blocks;
    timers.recovery_rotation_ms = given.recovery_rotation_ms;
    for (const consensus::TimerSetting& setting : consensus::timer_settings) {
        setting.set(timers, std::clamp(setting.get(timers), setting.least, setting.most));
    }
    return timers;
}

std::optional<consensus::TimerChange> random_timer_change(const Scenario& scenario, Random& random) {
    if (!random.one_in(3) || scenario.workload.greedy) {  // A greedy client's run relies on its exact timeouts.
        return std::nullopt;
    }
    const consensus::Timers timers = timers_near(scenario.core, random);
    const bool to_file = random.one_in(5) || !consensus::check_agreed_timers(timers);
    return to_file ? consensus::TimerChange{} : consensus::TimerChange{timers};
}

}  // namespace

RandomChanges::RandomChanges(World& world)
    : world_(world),
      random_(world.scenario().seed, changes_stream),
      timers_random_(world.scenario().seed, timer_changes_stream),
      policy_random_(world.scenario().seed, policy_changes_stream),
      left_(world.scenario().changes_of_members) {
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

// Schedules `action` after a random delay. Drops it if it would run after the fault phase, when World repairs
// everything.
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
        host.lies = [](consensus::ReplicaIndex, std::size_t) { return mutating_fault(); };
        return;
    }
    if (random_.one_in(3) && world_.has_free_address()) {
        host.lies = [](consensus::ReplicaIndex, std::size_t) { return faults::Mend{}; };
        world_.add_twin(host).start();
        return;
    }
    host.lies = [this](consensus::ReplicaIndex self, std::size_t n) {
        return random_fault(random_, n, self.value, {self.value});
    };
}

// ---- Changes

void RandomChanges::change() {
    --left_;
    consensus::Configuration next = world_.next_configuration();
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
    next.timers = random_timer_change(world_.scenario(), timers_random_);
    if (world_.scenario().converts_state && !world_.membership().state_formats().tree_from) {
        next.starts_tree = true;
        next.timers.reset();
    }
    if (next.policy) {
        next.policy->retention_ms = policy_random_.between(consensus::retention_ms_min, 3'000);
        next.policy->organizations.front().quota_bytes = policy_random_.below(8'192);
        next.actions = random_actions(policy_random_, world_.chain().model().revision());
    } else if (policy_random_.one_in(2)) {
        // The hostile client keeps using the key of the former approver.
        const crypto::PublicKey key = approver_key(policy_random_.between(1, record_approvers - 1)).public_key();
        std::erase_if(next.approvers, [&key](const consensus::Approver& each) { return each.key == key; });
        if (policy_random_.one_in(3)) {
            next.expires = consensus::Hlc(next.expires.wall_ms(), kvstore::keeps_permissions_counter);
        }
    }
    // A new name is a change of the approvers, and the next change undoes it. Proposals must stay stale after that.
    if (!next.policy && world_.scenario().approvals > 0 && world_.scenario().seed % 5 < 2) {
        for (consensus::Approver& each : next.approvers) {
            each.name = each.name == "operator" ? "overseer" : each.name == "overseer" ? "operator" : each.name;
        }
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
        case 6: victim.learns_of_epochs = false; break;
        default: lose(victim);
    }
    later(disturbance_max_us, [this, &victim] {
        world_.isolate(victim, false);
        victim.learns_of_epochs = victim.learns_of_epochs || !random_.one_in(4);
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
