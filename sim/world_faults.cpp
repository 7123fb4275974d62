// The part of World that injects the faults of a scenario's plan.
#include <algorithm>
#include <cstdlib>

#include "base/assert.h"
#include "sim/world.h"

namespace loyal::sim {

using consensus::ReplicaIndex;

namespace {

struct Traced {
    const char* what = "";
    std::int64_t detail = 0;
};

// Maps a fault to its trace event. Trace hashes are compared between builds, so these strings and numbers must not
// change.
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

bool damages_disk(const faults::Order& order) {
    using Kind = faults::Machine::Kind;
    const auto* machine = std::get_if<faults::Machine>(&order.what);
    return machine != nullptr && (machine->kind == Kind::save_disk || machine->kind == Kind::lose_disk ||
                                  machine->kind == Kind::roll_back_disk);
}

}  // namespace

// A plan names only initial members. Once such a member has retired, its faults go to a current member. Disk corruption
// is not redirected, because it must stay confined to one replica.
Host& World::planned_host(std::uint16_t id) {
    Host& founder = hosts_.at(id);
    return founder.retired ? member_at(ReplicaIndex(static_cast<std::uint16_t>(id % membership_.replicas.size())))
                           : founder;
}

// A mask has one bit per founder; later hosts share these bits.
bool World::is_among(std::uint32_t mask, const Host& host) const {
    return host.has_own_address() && (mask >> (host.number % scenario_.n) & 1U) == 1;
}

std::vector<Host*> World::hosts_of(const faults::Order& order) {
    using Role = faults::Who::Role;
    const faults::Who& who = order.who;
    Host& primary_host = member_at(primary());
    std::vector<Host*> found;
    for (Host& host : hosts_) {
        const bool is_named = std::ranges::contains(who.ids, host.number);
        if (!host.has_own_address()) {
            continue;
        }
        if (who.role == Role::backup && &host != &primary_host && host.up() && host.is_correct()) {
            return {&host};
        }
        if (who.role == Role::dead ? !host.up() : who.role == Role::ids && who.everybody()) {
            found.push_back(&host);
        } else if (who.role == Role::ids && is_named) {
            found.push_back(damages_disk(order) ? &host : &planned_host(host.party));
        }
    }
    return who.role == Role::primary || who.role == Role::backup ? std::vector{&primary_host}
                                                                 : found;  // no backup is left
}

void World::apply(std::size_t index) {
    const auto observe_injection = [&](ReplicaIndex victim) {
        if (options_.observer != nullptr) {
            options_.observer->injected(scheduler_.now(), index, victim);
        }
    };
    note_disturbances();  // This fault may end one that began after the last tick.
    traffic_.stop_enforcing();
    if (const auto* own = std::get_if<SimFault>(&scenario_.plan[index].what)) {
        trace_.event(sim::name_of(own->kind), own->a, own->b, static_cast<std::uint64_t>(own->arg));
        observe_injection(ReplicaIndex(own->a));
        disturbances_.injected(scenario_.plan[index], {own->a});
        return apply(*own);
    }
    const auto& order = std::get<faults::Order>(scenario_.plan[index].what);
    const std::vector<Host*> victims = hosts_of(order);
    const ReplicaIndex first = victims.empty() ? ReplicaIndex(0) : name_of(*victims.front());
    const Traced words = traced(order);
    trace_.event(words.what, first.value, 0, static_cast<std::uint64_t>(words.detail));
    observe_injection(first);
    std::vector<std::size_t> numbers(victims.size());
    std::ranges::transform(victims, numbers.begin(), &Host::number);
    disturbances_.injected(scenario_.plan[index], numbers);
    apply(order, victims);
}

void World::apply(const faults::Order& order, const std::vector<Host*>& victims) {
    if (order.what == decltype(order.what)(faults::Machine{faults::Machine::Kind::heal})) {
        return heal_all();
    }
    if (order.what == decltype(order.what)(faults::Mend{faults::Mend::Part::links})) {
        return heal_peers();
    }
    for (Host* victim : victims) {
        std::visit([&](const auto& what) { apply(what, *victim); }, order.what);
    }
}

void World::apply(const faults::Fault& fault, Host& victim) {
    SimReplica& process = victim.process;
    if (const auto* mend = std::get_if<faults::Mend>(&fault)) {
        if (mend->part == faults::Mend::Part::clock) {
            process.clock().mend();
        } else if (mend->part == faults::Mend::Part::disk) {
            process.delay_disk(0);
            process.refuse_writes(false);
        } else if (victim.is_traitor) {
            process.behave(fault);
        }
    } else if (std::holds_alternative<faults::Lies>(fault)) {
        LOYAL_ASSERT(victim.is_traitor, "only a replica listed in Scenario::traitors can get a Byzantine behavior");
        process.behave(fault);
    } else if (const auto* links = std::get_if<faults::Links>(&fault)) {
        spoil_links(*links, victim);
    } else if (const auto* clock = std::get_if<faults::Clock>(&fault)) {
        process.clock().set(*clock, scheduler_.now());
    } else if (const auto* disk = std::get_if<faults::Disk>(&fault)) {
        switch (disk->kind) {
            case faults::Disk::Kind::slow: return process.delay_disk(disk->value * ms);
            case faults::Disk::Kind::full: return process.refuse_writes(true);
            case faults::Disk::Kind::fail_sync: return process.fail_next_sync(false);
            case faults::Disk::Kind::rot:
                victim.record.signatures.disk_may_lie();
                // As in loyald, the corruptions alternate between the state and the log.
                for (std::uint64_t bit = 0; bit < disk->value; ++bit) {
                    process.rot(bit % 2 == 0 ? DiskPart::state : DiskPart::log, false);
                }
        }
    } else if (const auto* pause = std::get_if<faults::Pause>(&fault)) {
        process.pause_until(scheduler_.now() + pause->ms * ms);
    } else {
        LOYAL_ASSERT(false, "a plan must list each crash and restart separately");
    }
}

void World::apply(const faults::Machine& machine, Host& victim) {
    switch (machine.kind) {
        case faults::Machine::Kind::kill:
        case faults::Machine::Kind::power_cut: return victim.process.crash();
        case faults::Machine::Kind::start: return victim.start();
        case faults::Machine::Kind::save_disk: return victim.keep_image();
        case faults::Machine::Kind::lose_disk: return victim.lose_disk(machine.part);
        case faults::Machine::Kind::roll_back_disk: return victim.roll_back(machine.part);
        case faults::Machine::Kind::heal: return heal_all();
    }
}

void World::apply(const SimFault& fault) {
    using Kind = SimFault::Kind;
    Host& victim = planned_host(fault.kind == Kind::cut_client || fault.kind == Kind::hostile_episode ? 0 : fault.a);
    SimReplica& process = victim.process;
    switch (fault.kind) {
        case Kind::partition: return separate(fault.mask, true);
        case Kind::one_way: return separate(fault.mask, false);
        case Kind::cut_links: return cut(victim.address, planned_host(fault.b).address);
        case Kind::storm: return network_.set_quality(fault.arg != 0 ? scenario_.storm : scenario_.quality);
        case Kind::crash_midway: return process.crash_after_calls(static_cast<std::uint64_t>(fault.arg));
        case Kind::crash_in_sync: return process.crash_in_next_sync();
        case Kind::crash_for_good: victim.gone = true; return process.crash();
        case Kind::fail_sync: return process.fail_next_sync(true);
        case Kind::slow_disk: return process.slow_disk(static_cast<std::uint64_t>(fault.arg));
        case Kind::disk_in_time: return process.delay_disk(0);
        case Kind::disk_has_space: return process.refuse_writes(false);
        case Kind::little_space: return process.limit_space(static_cast<std::uint64_t>(fault.arg), fault.b * 1'024ULL);
        case Kind::bad_disk:
        case Kind::rot:
        case Kind::diverge: return apply_to_disk(fault, hosts_.at(fault.a));
        case Kind::set_time: wall_off_ms_ = 0; return;
        case Kind::begin_anew: return begin_anew(static_cast<TimeUs>(fault.arg) * ms);
        case Kind::forget_clock:
            process.crash();
            process.forget_clock();
            return victim.start();
        case Kind::set_wall_clocks:
            for (Host& host : hosts_) {
                if (is_among(fault.mask, host)) {
                    host.process.set_wall_error(fault.arg);
                }
            }
            return;
        case Kind::crash_entering: return arm_entering(fault);
        case Kind::cut_client: return cut_client(fault);
        case Kind::silence_peers: return silence(victim.address, fault);
        case Kind::silence_client: return silence(client_address(fault.b), fault);
        case Kind::heal_clients: return heal_clients();
        case Kind::hostile_episode: return hostile_->begin_episode(fault.a, static_cast<std::uint64_t>(fault.arg));
        case Kind::remove_hostile:
            return clients_.front()->submit(kvstore::ClientRemove{guest_names.front()}, [](const auto&) {});
        case Kind::upgrade:
            process.upgrade();
            if (victim.up()) {
                process.crash();
                victim.start();
            }
            return;
        case Kind::replace: return replace_founder(fault.a);
        case Kind::cue: return follow(scenario_.cues.at(static_cast<std::size_t>(fault.arg)));
    }
}

// ---- Clocks of all machines

void World::begin_anew(TimeUs later) {
    wall_off_ms_ = 0;
    for (Host& host : hosts_) {
        host.process.crash();
        host.process.forget_clock();
        scheduler_.after(later, [&host] { host.start(); });
    }
}

// Returns true if a correct replica has yet to make a step that needs no operator (H6).
bool World::awaits_clock_step() {
    return std::ranges::any_of(hosts_, [this](Host& host) {
        if (!host.up() || !host.is_correct() || !is_current_member(host)) {
            return false;
        }
        const std::int64_t lead_us = host.process.system_lead_us().value_or(0);
        return std::abs(lead_us) > replica::clock_step_min_us &&
               (lead_us < 0 || scenario_.core.feature_version >= consensus::feature_version_clock_steps);
    });
}

// ---- Crashes at the worst moment: a view has begun, and nothing is committed in it

void World::arm_entering(const SimFault& fault) {
    for (Host& host : hosts_) {
        if (is_among(fault.mask, host)) {
            host.record.crashes_entering = {highest_view_, static_cast<TimeUs>(fault.arg) * ms};
        }
    }
}

void World::crash_if_entering(Host& host, const consensus::VotingState& durable) {
    auto& planned = host.record.crashes_entering;
    if (!planned || durable.entered <= planned->view) {
        return;
    }
    scheduler_.after(0, [this, &host, down = planned->down] {
        trace_.event("crash entering", host.number);
        host.process.crash();
        scheduler_.after(down, [&host] { host.start(); });
    });
    planned.reset();
}

// ---- Disks

void World::apply_to_disk(const SimFault& fault, Host& victim) {
    if (fault.kind == SimFault::Kind::diverge) {
        if (victim.process.diverge()) {
            victim.record.diverged = victim.record.ever_deceived = true;
        }
        return;
    }
    if (fault.arg != 0 || fault.kind == SimFault::Kind::rot) {
        victim.record.signatures.disk_may_lie();
    }
    if (fault.kind == SimFault::Kind::rot) {
        return victim.process.rot(static_cast<DiskPart>(fault.arg), fault.b != 0);
    }
    const auto share = [&fault](DiskTrouble kind) {
        return (fault.mask & kind) != 0 ? static_cast<std::uint32_t>(fault.arg) : 0U;
    };
    victim.process.set_disk_faults(
        {share(trouble_error), share(trouble_full), share(trouble_sync), share(trouble_flip), share(trouble_hide)});
}

// ---- The network

void World::cut(ProcessIndex a, ProcessIndex b, bool is_cut) {
    is_cut ? network_.block(a, b) : network_.unblock(a, b);
    is_cut ? network_.block(b, a) : network_.unblock(b, a);
}

void World::isolate(const Host& host, bool isolated) {
    for (ProcessIndex other = 0; other < client_address(clients_.size()); ++other) {
        cut(host.address, other, isolated);
    }
}

void World::separate(std::uint32_t mask, bool both_ways) {
    for (const Host& a : hosts_) {
        for (const Host& b : hosts_) {
            if (is_among(mask, a) && is_among(~mask, b)) {
                both_ways ? cut(a.address, b.address) : network_.block(a.address, b.address);
            }
        }
    }
}

void World::spoil_links(const faults::Links& links, const Host& from) {
    for (std::size_t client = 0; links.clients && client < clients_.size(); ++client) {
        if (links.requests) {
            network_.set_fault(client_address(client), from.address, links.fault);
        } else {
            network_.set_fault(from.address, client_address(client), links.fault);
        }
    }
    for (ProcessIndex to = 0; !links.clients && to < addresses_; ++to) {
        const bool is_named = links.to.empty() || std::ranges::contains(links.to, to % scenario_.n);
        if (is_named && to != from.address) {
            network_.set_fault(from.address, to, links.fault);
        }
    }
}

void World::silence(ProcessIndex target, const SimFault& fault) {
    LOYAL_ASSERT(scenario_.runs_keepalives, "silent connections require Scenario::runs_keepalives");
    for (const Host& host : hosts_) {
        if (is_among(fault.mask, host)) {
            connections_.silence(target, host.address, static_cast<Silenced>(fault.arg));
        }
    }
}

void World::heal_peers() {
    splits_.clear();
    for (ProcessIndex a = 0; a < addresses_; ++a) {
        for (ProcessIndex b = 0; b < addresses_; ++b) {
            network_.unblock(a, b);
        }
        for (ProcessIndex to = 0; to < client_address(clients_.size()); ++to) {
            network_.set_fault(a, to, {});
            network_.set_fault(to, a, {});
        }
    }
}

void World::heal_clients() {
    for (std::size_t client = 0; client < clients_.size(); ++client) {
        for (ProcessIndex host = 0; host < addresses_; ++host) {
            cut(client_address(client), host, false);
        }
    }
}

// Byzantine behavior is not cleared, because the cluster must tolerate it indefinitely.
void World::heal_all() {
    network_.heal();
    splits_.clear();
    network_.set_quality(scenario_.quality);
    break_peer_links();  // On reconnecting, replicas resend the messages that a storm has dropped.
    for (Host& host : hosts_) {
        host.process.clock().mend();
        host.process.set_wall_error(0);
        host.process.slow_disk(1);
        host.process.delay_disk(0);
        host.process.refuse_writes(false);
        host.process.set_disk_faults({});
        host.process.limit_space(0);
    }
}

// Under a steady load a correct backup is cut off once more. It has to find its way back while the others go on.
void World::cut_off_one() {
    std::vector<const Host*> backups;
    for (const Host& host : hosts_) {
        if (is_current_member(host) && host.is_correct() && host.process.id() != primary()) {
            backups.push_back(&host);
        }
    }
    if (backups.empty()) {
        return;
    }
    const auto set = [this, victim = backups[random_.below(backups.size())]](bool away) {
        trace_.event(away ? "cut off" : "back", victim->number);
        disturbances_.cut_off(victim->number, away);
        endurance_.away(victim->process.id(), away);
        for (ProcessIndex other = 0; other < addresses_; ++other) {
            cut(other, victim->address, away);
        }
    };
    set(true);
    scheduler_.after(scenario_.cut_off_us, [set] { set(false); });
}

void World::cut_client(const SimFault& fault) {
    const std::size_t client = fault.a;
    if (client >= clients_.size()) {
        return;  // the scenario was shrunk
    }
    for (const Host& host : hosts_) {
        if (is_among(fault.arg != 0 ? fault.mask : 1U << fault.b, host)) {
            cut(client_address(client), host.address);
            drop_links(client, host);
        }
    }
}

}  // namespace loyal::sim
