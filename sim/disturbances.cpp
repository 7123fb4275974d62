#include "sim/disturbances.h"

#include <algorithm>
#include <utility>

#include "sim/host_faults.h"

namespace loyal::sim {
namespace {

bool is_quick(const LinkQuality& links) {
    constexpr TimeUs quick_us = 2 * ms;  // a tenth of the smallest expected order latency that a seed draws
    return links.loss_ppm + links.slow_ppm + links.corrupt_ppm == 0 &&
           links.delay_min_us + links.delay_spread_us <= quick_us;
}

}  // namespace

bool Disturbances::is_healthy(const Scenario& s) {
    return s.scheming == Scheming::none && is_quick(s.quality) &&
           s.disk.sync_min_us + s.disk.sync_spread_us <= 2 * ms && s.wall_off_ms == 0;
}

Disturbances::Disturbances(const Scenario& scenario)
    : scenario_(scenario),
      round_trip_us_(2 * (scenario.calm.delay_min_us + scenario.calm.delay_spread_us + scenario.batch_us) +
                     (scenario.geography ? scenario.geography->longest_round_trip_ms() * ms : 0)),
      clocks_were_hit_(scenario.wall_off_ms != 0),
      byzantine_(scenario.traitors.begin(), scenario.traitors.end()) {
    // A run counts as disturbed from the start if it may have faults that are not in its plan, or timeouts that expire
    // on a healthy network.
    set(Cause::unknown,
        !scenario.checks_view_changes || scenario.scheming != Scheming::none || !is_quick(scenario.quality));
    cluster_.lingers = scenario.quality.delay_spread_us + scenario.quality.slow_us;
}

// ---- Faults

void Disturbances::set(Cause cause, bool is_active) {
    is_active ? void(causes_.insert(cause)) : void(causes_.erase(cause));
}

void Disturbances::set(Cause cause, bool is_active, const std::vector<std::size_t>& hosts) {
    for (const std::size_t host : hosts) {
        Replica& replica = replicas_[host];
        is_active ? void(replica.causes.insert(cause)) : void(replica.causes.erase(cause));
    }
    is_trained_ = is_trained_ || is_active;
}

void Disturbances::delay(Cause cause, TimeUs by, const std::vector<std::size_t>& hosts) {
    set(cause, by != 0, hosts);
    for (const std::size_t host : hosts) {
        replicas_[host].lapse.lingers += by;
    }
}

void Disturbances::injected(const PlannedFault& fault, const std::vector<std::size_t>& hosts) {
    if (const auto* own = std::get_if<SimFault>(&fault.what)) {
        if (const TimeUs silence_us = silence_max_us(scenario_, fault); silence_us != 0) {
            TimeUs& until = own->kind == SimFault::Kind::silence_peers ? peers_silent_until_ : clients_silent_until_;
            until = std::max(until, fault.at + silence_us);
        }
        return injected(*own, hosts);
    }
    const auto& order = std::get<faults::Order>(fault.what);
    if (const auto* device = std::get_if<faults::Fault>(&order.what)) {
        injected(*device, hosts, order.who.everybody());
    }
    // Every other admin command disturbs the run only through the crash that it causes.
}

void Disturbances::injected(const SimFault& fault, const std::vector<std::size_t>& hosts) {
    using Kind = SimFault::Kind;
    switch (fault.kind) {
        case Kind::partition:
        case Kind::one_way:
        case Kind::cut_links: return set(Cause::links, true);
        case Kind::storm:
            cluster_.lingers = std::max(cluster_.lingers, scenario_.storm.delay_spread_us + scenario_.storm.slow_us);
            return set(Cause::storm, fault.arg != 0);
        case Kind::cut_client: return set(Cause::clients, true);
        case Kind::heal_clients: return set(Cause::clients, false);
        case Kind::slow_disk:
            return delay(Cause::slow_disk,
                         static_cast<TimeUs>(fault.arg) * (scenario_.disk.sync_min_us + scenario_.disk.sync_spread_us),
                         hosts);
        case Kind::disk_in_time: return set(Cause::delayed_disk, false, hosts);
        case Kind::disk_has_space: return set(Cause::full_disk, false, hosts);
        case Kind::little_space: return set(Cause::little_space, fault.arg != 0, hosts);
        case Kind::bad_disk: return set(Cause::bad_disk, fault.arg != 0, hosts);
        case Kind::rot:
        case Kind::diverge: return crashed(hosts.at(0));
        case Kind::set_time:
        case Kind::set_wall_clocks:
        case Kind::begin_anew:
        case Kind::forget_clock: clocks_were_hit_ = true; return;
        case Kind::silence_peers:
        case Kind::silence_client:
        case Kind::crash_midway:
        case Kind::crash_in_sync:
        case Kind::crash_for_good:
        case Kind::crash_entering:
        case Kind::fail_sync:
        case Kind::upgrade:
        case Kind::hostile_episode:
        case Kind::remove_hostile: return;
        case Kind::cue:
            return set(Cause::unknown,
                       causes_.contains(Cause::unknown) || !std::holds_alternative<ScriptedOperation>(
                                                               scenario_.cues.at(static_cast<std::size_t>(fault.arg))));
        default: return set(Cause::unknown, true);
    }
}

void Disturbances::injected(const faults::Fault& fault, const std::vector<std::size_t>& hosts, bool hits_all) {
    if (const auto* mend = std::get_if<faults::Mend>(&fault)) {
        if (mend->part == faults::Mend::Part::links) {
            set(Cause::links, false);
        } else if (mend->part == faults::Mend::Part::disk) {
            set(Cause::delayed_disk, false, hosts);
            set(Cause::full_disk, false, hosts);
        }
    } else if (const auto* disk = std::get_if<faults::Disk>(&fault)) {
        // Adaptive timeouts must follow a delay of all disks (T8). Fixed ones cannot.
        if (disk->kind == faults::Disk::Kind::slow && hits_all && scenario_.core.adaptive) {
            sync_delay_us_ = std::max(sync_delay_us_, disk->value * ms);
        } else if (disk->kind == faults::Disk::Kind::slow) {
            delay(Cause::delayed_disk, disk->value * ms, hosts);
        } else if (disk->kind == faults::Disk::Kind::full) {
            set(Cause::full_disk, true, hosts);
        }
    } else if (std::holds_alternative<faults::Pause>(fault)) {
        std::ranges::for_each(hosts, [this](std::size_t host) { crashed(host); });
        is_trained_ = true;
    } else if (std::holds_alternative<faults::Clock>(fault)) {
        clocks_were_hit_ = true;
    } else if (const auto* links = std::get_if<faults::Links>(&fault)) {
        const TimeUs delay_us = (links->fault.delay_ms + links->fault.jitter_ms + 5) * ms;
        cluster_.lingers = std::max(cluster_.lingers, (links->fault.reorder > 0 ? 3 : 1) * delay_us);
        set(Cause::links, true);
    } else if (!std::holds_alternative<faults::Lies>(fault)) {
        set(Cause::unknown, true);
    }
}

void Disturbances::crashed(std::size_t host) {
    replicas_[host].was_hit = replicas_[host].has_lapsed = true;
}

void Disturbances::cut_off(std::size_t host, bool is_cut_off) {
    set(Cause::links, is_cut_off, {host});
}

void Disturbances::healed() {
    causes_.clear();
    for (auto& [host, replica] : replicas_) {
        replica.causes.clear();
    }
}

// ---- Timeouts

// A replica may have missed the commits of a view, so every view change counts as a doubling (T6).
void Disturbances::requested(consensus::View view) {
    constexpr std::uint64_t doublings_max = 16;
    if (view > requested_) {
        doublings_ = std::min(doublings_ + std::min(view.value - requested_.value, doublings_max), doublings_max);
        requested_ = view;
    }
}

// An END block starts a planned rotation, which does not double the timeout. requested() counts a doubling for every
// view change, so one is subtracted here. Commits also subtract one more, at most once per second.
void Disturbances::committed(const consensus::Header& header, TimeUs now) {
    if ((header.flags & consensus::flag_end) != 0 && doublings_ > 0) {
        --doublings_;
    }
    if (doublings_ > 0 && now >= decayed_ + second) {
        --doublings_;
        decayed_ = now;
    }
    if (header.body_bytes >= largest_relay_bytes_) {
        largest_relay_bytes_ = 0;
    }
}

// The progress timeout waits for the transfer of a relay (T1). update() therefore allows time for the largest relayed
// request, until a block at least that large is committed.
void Disturbances::relayed(std::size_t bytes) {
    largest_relay_bytes_ = std::max(largest_relay_bytes_, bytes);
}

// A write takes five one-way delays and two syncs. It may first wait for the previous block, which is allowed three
// more delays and one more sync: in all, four round trips and three syncs. Each sync may wait for the one before it,
// hence six. The executor may first run a job for every other operation and watch.
TimeUs Disturbances::write_us(std::size_t bytes) const {
    const WorkloadShape& w = scenario_.workload;
    const TimeUs sync_us = scenario_.disk.sync_min_us + scenario_.disk.sync_spread_us + sync_delay_us_;
    const std::size_t jobs = w.clients * (2 * w.outstanding + w.watches) + scenario_.window;
    const TimeUs transfer_us =
        scenario_.geography ? scenario_.geography->longest_transfer_ms(bytes * scenario_.n) * ms : 0;
    return 4 * round_trip_us_ + 6 * sync_us + jobs * scenario_.execute_us + transfer_us;
}

TimeUs Disturbances::timeout_us() const {
    const consensus::Options& core = scenario_.core;
    const TimeUs first = std::max(
        {core.progress_min_ms * ms, 8 * core.order_latency_ms * ms, 3 * write_us(0), 10 * core.heartbeat_ms * ms});
    return is_trained_ ? core.progress_max_ms * ms : std::min(first << doublings_, core.progress_max_ms * ms);
}

// ---- The record

// A replica waits for a timestamp from a fast clock, even after that clock was corrected (H2).
bool Disturbances::clocks_disagree(std::uint64_t earliest_ms, std::uint64_t latest_ms) {
    latest_wall_ms_ = std::max(latest_wall_ms_, latest_ms);
    return clocks_were_hit_ && earliest_ms < latest_wall_ms_ - scenario_.core.precision_ms;
}

// A lapse stays open until the replicas have exchanged heartbeats and caught up, but not beyond its aftermath: one
// timeout to leave the view that the fault stalled, and one more in case the fault also lost the next NEW-VIEW.
void Disturbances::update(Lapse& lapse, bool is_active, consensus::Height executed, consensus::Height chain,
                          TimeUs now) const {
    if (is_active) {
        lapse = {now, 0, now, true, lapse.lingers, chain};
    }
    if (lapse.is_open) {
        const TimeUs write = lapse.lingers + write_us(scenario_.workload.bytes_in_flight());
        const TimeUs relay = lapse.lingers + write_us(largest_relay_bytes_);
        lapse.aftermath = std::max(lapse.aftermath, 2 * timeout_us() + std::max(write, relay));
        lapse.caught_up = now;
        const bool is_back =
            executed >= lapse.target && now >= *lapse.ended + 4 * scenario_.core.heartbeat_ms * ms + write;
        lapse.is_open = !is_back && now < *lapse.ended + lapse.aftermath;
    }
}

// Returns true if too few correct replicas have requested the member's view to make the others join (V1).
bool Disturbances::lacks_support(const Member& member, const std::vector<Member>& members) const {
    const auto agree = std::ranges::count_if(
        members, [&](const Member& other) { return !other.is_byzantine && other.promised >= member.promised; });
    return std::cmp_less_equal(agree, consensus::Quorum::of(scenario_.fault_model, members.size()).f);
}

// A fault can leave a replica without a vote until the next view: it has completed a state transfer, or it has
// requested a view change that too few others want (V1).
bool Disturbances::abstains(const Member& member, const std::vector<Member>& members) const {
    const Replica& replica = replicas_.at(member.host);
    if (replica.installed_in && member.entered <= *replica.installed_in) {
        return true;
    }
    return member.promised != member.entered && (replica.lapse.is_open || cluster_.is_open) &&
           lacks_support(member, members);
}

// Updates each member's lapse, then the cluster's. A member counts as faulty if it is Byzantine or its lapse is open.
void Disturbances::observe(const std::vector<Member>& members, consensus::Height chain, bool is_disturbed, TimeUs now) {
    std::size_t byzantine = 0, faulty = 0;
    consensus::Height executed = chain;
    std::uint64_t earliest_ms = UINT64_MAX, latest_ms = 0;
    has_faulty_primary_ = false;
    for (const Member& member : members) {
        if (!member.is_byzantine && member.wall_ms != 0) {
            earliest_ms = std::min(earliest_ms, member.wall_ms);
            latest_ms = std::max(latest_ms, member.wall_ms);
        }
        if (!member.is_byzantine && member.promised > changed_to_) {
            const bool is_backup = &member != &members[consensus::primary_of(member.entered, members.size()).value];
            const bool is_alone = is_backup && lacks_support(member, members);
            changed_to_ = std::max(changed_to_, is_alone ? member.entered : member.promised);
        }
        Replica& replica = replicas_[member.host];
        replica.was_hit = replica.was_hit || !replica.causes.empty() || cluster_.ended;
        // A fault keeps the member from doing its part now. Being unable or abstaining counts only after a fault.
        const bool is_out = std::exchange(replica.has_lapsed, false) || !replica.causes.empty() ||
                            (replica.was_hit && (!member.is_able || abstains(member, members)));
        update(replica.lapse, is_out, member.executed, chain, now);
        if (member.is_byzantine) {
            ++byzantine;
            byzantine_.insert(member.host);
        } else if (!is_out) {
            executed = std::min(executed, member.executed);
        }
        if (!member.is_byzantine && !replica.lapse.is_open) {
            continue;
        }
        ++faulty;
        faulty_until_ = now;
        if (member.leads) {
            has_faulty_primary_ = true;
            std::vector<FaultyTurn>& turns = turns_[member.host];
            if (!turns.empty() && turns.back().timeout == timeout_us()) {
                turns.pop_back();
            }
            turns.push_back({now, timeout_us(), member.is_byzantine});
        }
    }
    const auto quorum = consensus::Quorum::of(scenario_.fault_model, members.size());
    // A cluster-wide fault is active. Clients that are cut off do not count.
    const bool has_cause = causes_.size() > causes_.count(Cause::clients) || now < peers_silent_until_;
    const bool is_impaired = is_disturbed || has_cause || faulty > quorum.f || byzantine > quorum.fb;
    has_outage_ = is_impaired || latest_ms - std::min(latest_ms, earliest_ms) > scenario_.core.precision_ms;
    // Unlike has_outage_, this also covers clocks that agree now but are behind an earlier reading.
    const bool is_active = clocks_disagree(earliest_ms, latest_ms) || is_impaired;
    is_trained_ = is_trained_ || is_active;
    update(cluster_, is_active, executed, chain, now);
    clients_ended_ = causes_.contains(Cause::clients) || now < clients_silent_until_ ? now : clients_ended_;
}

bool Disturbances::is_faulty(std::size_t host, TimeUs began, TimeUs at) const {
    const auto found = replicas_.find(host);
    return byzantine_.contains(host) || (found != replicas_.end() && found->second.lapse.explains(began, at));
}

}  // namespace loyal::sim
