// What a plan does to a world.
#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "base/assert.h"
#include "sim/world.h"

namespace loyal::sim {

using consensus::ReplicaId;

namespace {

void set_member(std::set<std::uint16_t>& members, ReplicaId replica, bool member) {
    if (member) {
        members.insert(replica.value);
    } else {
        members.erase(replica.value);
    }
}

struct Traced {
    const char* what = "";
    std::int64_t detail = 0;
};

// What the trace calls an order. Its hash tells whether two builds behave alike, so these words and numbers stay.
struct Tracer {
    Traced operator()(const faults::Mend& mend) const {
        switch (mend.part) {
            case faults::Mend::Part::behaviour: return {"behave"};
            case faults::Mend::Part::links: return {"heal network"};
            case faults::Mend::Part::clock: return {"clock mend"};
            case faults::Mend::Part::disk: break;
        }
        return {"disk mend"};
    }
    Traced operator()(const faults::Lies&) const { return {"behave"}; }
    Traced operator()(const faults::Crash&) const { return {"crash"}; }
    Traced operator()(const faults::Links& links) const { return {"link", links.clients ? 1 : 0}; }
    Traced operator()(const faults::Clock& clock) const {
        switch (clock.kind) {
            case faults::Clock::Kind::offset: return {"clock offset", clock.value};
            case faults::Clock::Kind::drift: return {"clock drift", clock.value};
            case faults::Clock::Kind::jump: return {"clock jump", clock.value};
            case faults::Clock::Kind::freeze: break;
        }
        return {"clock freeze"};
    }
    Traced operator()(const faults::Disk& disk) const {
        switch (disk.kind) {
            case faults::Disk::Kind::slow: return {"disk delay", static_cast<std::int64_t>(disk.value * ms)};
            case faults::Disk::Kind::full: return {"refuse writes", 1};
            case faults::Disk::Kind::fail_sync: return {"fail sync"};
            case faults::Disk::Kind::rot: break;
        }
        return {"rot"};
    }
    Traced operator()(const faults::Pause& pause) const { return {"pause", static_cast<std::int64_t>(pause.ms * ms)}; }
};

Traced traced(const faults::Order& order) {
    if (const auto* fault = std::get_if<faults::Fault>(&order.what)) {
        return std::visit(Tracer{}, *fault);
    }
    const auto& machine = std::get<faults::Machine>(order.what);
    const auto part = static_cast<std::int64_t>(machine.part);
    switch (machine.kind) {
        case faults::Machine::Kind::kill: return {"crash"};
        case faults::Machine::Kind::power_cut: return {"power cut"};
        case faults::Machine::Kind::start: return {order.who.everybody() ? "restart all" : "restart"};
        case faults::Machine::Kind::save_disk: return {"keep image"};
        case faults::Machine::Kind::lose_disk: return {"lose disk", part};
        case faults::Machine::Kind::roll_back_disk: return {"roll back", part};
        case faults::Machine::Kind::heal: break;
    }
    return {"heal all"};
}

}  // namespace

std::vector<ReplicaId> World::ids_of(const faults::Who& who) const {
    const ReplicaId primary = consensus::leader_of(consensus::View(highest_view_), scenario_.n);
    std::vector<ReplicaId> ids;
    for (const auto& replica : replicas_) {
        const ReplicaId id = replica->id();
        const bool is_named = std::find(who.ids.begin(), who.ids.end(), id.value) != who.ids.end();
        switch (who.role) {
            case faults::Who::Role::ids: break;
            case faults::Who::Role::primary: return {primary};
            case faults::Who::Role::backup:
                if (id != primary && replica->up() && is_correct(id)) {
                    return {id};
                }
                continue;
            case faults::Who::Role::dead:
                if (!replica->up()) {
                    ids.push_back(id);
                }
                continue;
        }
        if (is_named || who.everybody()) {
            ids.push_back(id);
        }
    }
    return who.role == faults::Who::Role::backup ? std::vector{primary} : ids;  // nobody else is left
}

void World::start_replica(SimReplica& replica) {
    if (!replica.up() && !is_stopped(replica.id())) {
        views_[replica.id().value] = {};
        observe(Observer::Happening::restart, replica.id(), "started");
        replica.start();
    }
}

void World::apply(std::size_t index) {
    const auto observe_injection = [&](ReplicaId victim) {
        if (options_.observer != nullptr) {
            options_.observer->injected(scheduler_.now(), index, victim);
        }
    };
    view_changes_.injected(scenario_.plan[index]);
    if (const auto* own = std::get_if<SimFault>(&scenario_.plan[index].what)) {
        trace_.event(name_of(own->kind), own->a, own->b, static_cast<std::uint64_t>(own->arg));
        observe_injection(ReplicaId(own->a));
        return apply(*own);
    }
    const auto& order = std::get<faults::Order>(scenario_.plan[index].what);
    const std::vector<ReplicaId> victims = ids_of(order.who);
    const ReplicaId first = victims.empty() ? ReplicaId(0) : victims.front();
    const Traced words = traced(order);
    trace_.event(words.what, first.value, 0, static_cast<std::uint64_t>(words.detail));
    observe_injection(first);
    apply(order, victims);
}

void World::apply(const faults::Order& order, const std::vector<ReplicaId>& victims) {
    if (order.what == decltype(order.what)(faults::Machine{faults::Machine::Kind::heal})) {
        return heal_all();
    }
    if (order.what == decltype(order.what)(faults::Mend{faults::Mend::Part::links})) {
        return heal_peers();
    }
    for (const ReplicaId id : victims) {
        std::visit([&](const auto& what) { apply(what, *replicas_.at(id.value)); }, order.what);
    }
}

void World::apply(const faults::Fault& fault, SimReplica& victim) {
    if (const auto* mend = std::get_if<faults::Mend>(&fault)) {
        if (mend->part == faults::Mend::Part::clock) {
            victim.clock().mend();
        } else if (mend->part == faults::Mend::Part::disk) {
            victim.delay_disk(0);
            victim.refuse_writes(false);
        } else if (!is_correct(victim.id())) {
            victim.behave(fault);
        }
    } else if (std::holds_alternative<faults::Lies>(fault)) {
        LOYAL_ASSERT(!is_correct(victim.id()), "only traitors misbehave");
        victim.behave(fault);
    } else if (const auto* links = std::get_if<faults::Links>(&fault)) {
        spoil_links(*links, victim.id());
    } else if (const auto* clock = std::get_if<faults::Clock>(&fault)) {
        victim.clock().set(*clock, scheduler_.now());
    } else if (const auto* disk = std::get_if<faults::Disk>(&fault)) {
        switch (disk->kind) {
            case faults::Disk::Kind::slow: return victim.delay_disk(disk->value * ms);
            case faults::Disk::Kind::full: return victim.refuse_writes(true);
            case faults::Disk::Kind::fail_sync: return victim.fail_next_sync(false);
            case faults::Disk::Kind::rot: LOYAL_ASSERT(false, "bits rot here by SimFault, one by one");
        }
    } else if (const auto* pause = std::get_if<faults::Pause>(&fault)) {
        victim.pause_until(scheduler_.now() + pause->ms * ms);
    } else {
        LOYAL_ASSERT(false, "a plan says when each crash is, and each start");
    }
}

void World::apply(const faults::Machine& machine, SimReplica& victim) {
    switch (machine.kind) {
        case faults::Machine::Kind::kill:
        case faults::Machine::Kind::power_cut: return victim.crash();
        case faults::Machine::Kind::start: return start_replica(victim);
        case faults::Machine::Kind::save_disk:
            set_member(diverged_images_, victim.id(), diverged_.contains(victim.id().value));
            return victim.keep_image();
        case faults::Machine::Kind::lose_disk: return lose_disk(victim, machine.part);
        case faults::Machine::Kind::roll_back_disk: return roll_back(victim, machine.part);
        case faults::Machine::Kind::heal: return heal_all();
    }
}

void World::apply(const SimFault& fault) {
    using Kind = SimFault::Kind;
    SimReplica& victim =
        *replicas_.at(fault.kind == Kind::cut_client || fault.kind == Kind::hostile_episode ? 0 : fault.a);
    switch (fault.kind) {
        case Kind::partition: return separate(fault.mask, true);
        case Kind::one_way: return separate(fault.mask, false);
        case Kind::cut_links:
            network_.block(fault.a, fault.b);
            network_.block(fault.b, fault.a);
            return;
        case Kind::storm: return network_.set_quality(fault.arg != 0 ? scenario_.storm : scenario_.quality);
        case Kind::crash_midway: return victim.crash_after_calls(static_cast<std::uint64_t>(fault.arg));
        case Kind::crash_in_sync: return victim.crash_in_next_sync();
        case Kind::crash_for_good: stopped_.insert(fault.a); return victim.crash();
        case Kind::fail_sync: return victim.fail_next_sync(true);
        case Kind::slow_disk: return victim.slow_disk(static_cast<std::uint64_t>(fault.arg));
        case Kind::disk_in_time: return victim.delay_disk(0);
        case Kind::disk_has_space: return victim.refuse_writes(false);
        case Kind::bad_disk:
        case Kind::rot:
        case Kind::diverge: return apply_to_disk(fault, victim);
        case Kind::set_time: wall_off_ms_ = 0; return;
        case Kind::begin_anew: return begin_anew(static_cast<TimeUs>(fault.arg) * ms);
        case Kind::forget_clock: return forget_clock(victim);
        case Kind::crash_entering: return arm_entering(fault);
        case Kind::cut_client: return cut_client(fault);
        case Kind::heal_clients: return heal_clients();
        case Kind::hostile_episode: return hostile_->begin_episode(fault.a, static_cast<std::uint64_t>(fault.arg));
        case Kind::remove_hostile:
            return clients_.front()->submit(kvstore::ClientRemove{guest_names.front()}, [](const auto&) {});
        case Kind::upgrade: return upgrade(victim);
        case Kind::cue: return follow(scenario_.cues.at(static_cast<std::size_t>(fault.arg)));
    }
}

void World::upgrade(SimReplica& victim) {
    victim.upgrade();
    if (victim.up()) {
        victim.crash();
        start_replica(victim);
    }
}

// ---- Clocks of all machines

void World::begin_anew(TimeUs later) {
    wall_off_ms_ = 0;
    for (const auto& replica : replicas_) {
        replica->crash();
        replica->forget_clock();
        scheduler_.after(later, [this, &replica] { start_replica(*replica); });
    }
}

// As many as f may be wrong at a time: it is the first, or those before it have learned the time from what was
// committed. A few blocks are enough for that (H4).
void World::forget_clock(SimReplica& victim) {
    constexpr std::uint64_t learned_after_blocks = 6;
    const auto precision_us = static_cast<std::int64_t>(scenario_.core.precision_ms * ms);
    const auto is_right = [&](const auto& replica) {
        const auto off_us = static_cast<std::int64_t>(replica->wall_us()) - static_cast<std::int64_t>(victim.wall_us());
        return replica->up() && std::abs(off_us) <= 3 * precision_us;
    };
    if (std::all_of(replicas_.begin(), replicas_.end(), is_right)) {
        lone_clock_ = {victim.id(), chain_.height()};
        victim.crash();
        victim.forget_clock();
        start_replica(victim);
    } else if (lone_clock_ && lone_clock_->blocks >= learned_after_blocks) {
        violation(fmt::format("CLOCK: replica {} is alone with its time, {} blocks after its clock began anew",
                              lone_clock_->replica.value, lone_clock_->blocks));
    }
}

// ---- The worst moment: a view has begun, and nothing is committed in it

void World::arm_entering(const SimFault& fault) {
    for (std::uint16_t id = 0; id < scenario_.n; ++id) {
        if ((fault.mask >> id & 1U) == 1) {
            entering_[id] = {consensus::View(highest_view_), static_cast<TimeUs>(fault.arg) * ms};
        }
    }
}

void World::crash_if_entering(ReplicaId replica, const consensus::VotingState& durable) {
    const auto planned = entering_.find(replica.value);
    if (planned == entering_.end() || durable.entered <= planned->second.view) {
        return;
    }
    const TimeUs down = planned->second.down;
    entering_.erase(planned);
    scheduler_.after(0, [this, replica, down] {
        trace_.event("crash entering", replica.value);
        replicas_[replica.value]->crash();
        scheduler_.after(down, [this, replica] { start_replica(*replicas_[replica.value]); });
    });
}

// ---- Disks

void World::apply_to_disk(const SimFault& fault, SimReplica& victim) {
    if (fault.kind == SimFault::Kind::diverge) {
        if (victim.diverge()) {
            diverged_.insert(fault.a);
            ever_deceived_.insert(fault.a);
        }
        return;
    }
    if (fault.arg != 0 || fault.kind == SimFault::Kind::rot) {
        ledgers_[fault.a].disk_may_lie();
    }
    if (fault.kind == SimFault::Kind::rot) {
        return victim.rot(static_cast<DiskPart>(fault.arg), fault.b != 0);
    }
    const auto share = [&fault](DiskTrouble kind) {
        return (fault.mask & kind) != 0 ? static_cast<std::uint32_t>(fault.arg) : 0U;
    };
    victim.set_disk_faults(
        {share(trouble_error), share(trouble_full), share(trouble_sync), share(trouble_flip), share(trouble_hide)});
}

void World::lose_disk(SimReplica& victim, DiskPart part) {
    ledgers_[victim.id().value].disk_may_lie();
    victim.lose_disk(part);
    if (part != DiskPart::log) {
        diverged_.erase(victim.id().value);
    }
    if (part != DiskPart::state) {
        ledgers_[victim.id().value].disk_lost();
    }
}

// A state that had diverged when its image was made has diverged again.
void World::roll_back(SimReplica& victim, DiskPart part) {
    ledgers_[victim.id().value].disk_may_lie();
    if (!victim.roll_back(part)) {
        return;
    }
    if (part != DiskPart::log) {
        set_member(diverged_, victim.id(), diverged_images_.contains(victim.id().value));
    }
    if (part != DiskPart::state) {
        ledgers_[victim.id().value].disk_put_back();
        put_back_.insert(victim.id().value);
        unaware_.insert(victim.id().value);
        ever_deceived_.insert(victim.id().value);
    }
}

// ---- The network

void World::separate(std::uint32_t mask, bool both_ways) {
    for (std::size_t a = 0; a < scenario_.n; ++a) {
        for (std::size_t b = 0; b < scenario_.n; ++b) {
            if ((mask >> a & 1U) == 1 && (mask >> b & 1U) == 0) {
                network_.block(a, b);
                if (both_ways) {
                    network_.block(b, a);
                }
            }
        }
    }
}

void World::spoil_links(const faults::Links& links, ReplicaId from) {
    for (std::size_t client = 0; links.clients && client < clients_.size(); ++client) {
        if (links.requests) {
            network_.set_fault(client_process(client), from.value, links.fault);
        } else {
            network_.set_fault(from.value, client_process(client), links.fault);
        }
    }
    for (std::uint16_t to = 0; !links.clients && to < scenario_.n; ++to) {
        const bool is_named = links.to.empty() || std::find(links.to.begin(), links.to.end(), to) != links.to.end();
        if (is_named && to != from.value) {
            network_.set_fault(from.value, to, links.fault);
        }
    }
}

void World::heal_peers() {
    splits_.clear();
    for (std::size_t a = 0; a < scenario_.n; ++a) {
        for (std::size_t b = 0; b < scenario_.n; ++b) {
            network_.unblock(a, b);
        }
        for (std::size_t to = 0; to < scenario_.n + clients_.size(); ++to) {
            network_.set_fault(a, to, {});
            network_.set_fault(to, a, {});
        }
    }
}

void World::heal_clients() {
    for (std::size_t client = 0; client < clients_.size(); ++client) {
        for (std::size_t replica = 0; replica < scenario_.n; ++replica) {
            network_.unblock(client_process(client), replica);
            network_.unblock(replica, client_process(client));
        }
    }
}

// Traitors stay what they are while a run recovers: a cluster must bear them for ever.
void World::heal_all() {
    network_.heal();
    splits_.clear();
    network_.set_quality(scenario_.quality);
    break_peer_links();  // what a storm took from one that stayed up is said again
    for (const auto& replica : replicas_) {
        replica->clock().mend();
        replica->slow_disk(1);
        replica->delay_disk(0);
        replica->refuse_writes(false);
        replica->set_disk_faults({});
    }
}

// Under a steady load a correct backup is cut off once more. It has to find its way back while the others go on.
void World::cut_off_one() {
    const ReplicaId primary = consensus::leader_of(consensus::View(highest_view_), scenario_.n);
    std::vector<ReplicaId> backups;
    for (const auto& replica : replicas_) {
        if (replica->up() && is_correct(replica->id()) && replica->id() != primary) {
            backups.push_back(replica->id());
        }
    }
    if (backups.empty()) {
        return;
    }
    const ReplicaId victim = backups[random_.below(backups.size())];
    const auto set = [this, victim](bool away) {
        trace_.event(away ? "cut off" : "back", victim.value);
        endurance_.away(victim, away);
        for (std::size_t other = 0; other < scenario_.n; ++other) {
            if (away) {
                network_.block(other, victim.value);
                network_.block(victim.value, other);
            } else {
                network_.unblock(other, victim.value);
                network_.unblock(victim.value, other);
            }
        }
    };
    set(true);
    scheduler_.after(scenario_.cut_off_us, [set] { set(false); });
}

void World::cut_client(const SimFault& fault) {
    const std::size_t client = fault.a;
    for (std::size_t replica = 0; replica < scenario_.n && client < clients_.size(); ++replica) {
        if (fault.arg != 0 ? (fault.mask >> replica & 1U) == 1 : replica == fault.b) {
            network_.block(client_process(client), replica);
            network_.block(replica, client_process(client));
            drop_link(client, replica);
        }
    }
}

}  // namespace loyal::sim
