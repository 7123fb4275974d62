#include "sim/planner.h"

#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "sim/fault_mix.h"

namespace loyal::sim {

void Planner::write() {
    const std::size_t fb = s_.quorum().fb;
    const bool lied_to = theme_ == Theme::traitors || (theme_ == Theme::everything && !random_.one_in(4));
    // Runs with a steady load usually get Byzantine replicas, unless they already have a greedy client.
    const bool betrayed = s_.steady_us == 0 ? lied_to : !s_.workload.greedy && !random_.one_in(3);
    if (fb > 0 && betrayed && !s_.is_reconfigurable()) {  // otherwise RandomChanges chooses them
        choose_traitors(random_.between(1, fb));
        turn_traitors();
    }
    if (theme_ == Theme::disks) {
        choose_weak();
    }
    TimeUs now = random_.between(20, 150) * ms;
    while (theme_ != Theme::calm && now + 50 * ms < s_.faults_end_us) {
        one_fault(now);
        now += random_.between(20, 400) * ms;
    }
    sort_plan();
}

// Replica 0, the first primary, is always Byzantine. The colluders propose and vote for a different block in each group
// of correct replicas.
void Planner::write_betrayal() {
    s_.ending = Ending::stop;
    // Uses as many Byzantine replicas as two quorums must share: f+1, or more if n is not the smallest for its f.
    const consensus::Quorum quorum = s_.quorum();
    choose_traitors(2 * quorum.q - quorum.n);
    if (!std::ranges::contains(s_.traitors, 0)) {
        s_.traitors.front() = 0;
    }
    for (const std::uint16_t traitor : s_.traitors) {
        order(0, traitor, betrayal(traitor, s_.traitors));
    }
    if (!synchronous()) {
        keep_honest_apart();
    }
    sort_plan();
}

void Planner::write_mutations(bool leaves_one_behind) {
    // While a correct replica is away the others need every vote to build a long chain, so mutations begin later.
    const TimeUs begin = leaves_one_behind ? s_.faults_end_us * 3 / 4 : 0;
    const std::size_t count = random_.between(1, s_.quorum().fb);
    while (s_.traitors.size() < count) {  // among the primaries of the first views
        const auto candidate = static_cast<std::uint16_t>(random_.below(random_.one_in(2) ? 2 : 4));
        if (!std::ranges::contains(s_.traitors, candidate)) {
            s_.traitors.push_back(candidate);
            order(begin, candidate, mutating_fault());
        }
    }
    if (leaves_one_behind) {
        const std::uint16_t victim = any();
        order(10 * ms, victim, faults::Machine{faults::Machine::Kind::kill});
        back_up(begin + 20 * ms, victim);
        return sort_plan();
    }
    if (theme_ == Theme::disks) {
        choose_weak();
    }
    TimeUs now = random_.between(6, 200) * ms;
    if (!synchronous() && random_.one_in(4)) {  // the cluster starts partitioned
        add(0, SimFault{SimFault::Kind::partition, 0, 0, some()});
        now = random_.between(100, 600) * ms;
        order_all(now, faults::Mend{faults::Mend::Part::links});
    }
    for (; now + 50 * ms < s_.faults_end_us; now += random_.between(50, 400) * ms) {
        random_.one_in(2) && !synchronous() ? network(now) : one_fault(now);
    }
    sort_plan();
}

// Delays the messages between correct replicas, so that each group commits its block before it notices the other.
void Planner::keep_honest_apart() {
    faults::Links late;
    for (std::uint16_t id = 0; id < s_.n; ++id) {
        if (!std::ranges::contains(s_.traitors, id)) {
            late.to.push_back(id);
        }
    }
    late.fault.delay_ms = random_.between(20, 120);
    for (const std::uint16_t id : late.to) {
        order(0, id, late);
    }
}

bool Planner::add(TimeUs at, std::variant<faults::Order, SimFault> what) {
    if (at >= s_.faults_end_us) {
        return false;
    }
    s_.plan.push_back({at, std::move(what)});
    return true;
}

std::vector<std::uint16_t> Planner::ids_of(std::uint32_t mask) const {
    std::vector<std::uint16_t> ids;
    for (std::uint16_t id = 0; id < s_.n; ++id) {
        if ((mask >> id & 1U) == 1) {
            ids.push_back(id);
        }
    }
    return ids;
}

void Planner::sort_plan() {
    std::ranges::stable_sort(s_.plan, {}, &PlannedFault::at);
}

// ---- Byzantine replicas

void Planner::choose_traitors(std::size_t count) {
    while (s_.traitors.size() < count) {
        // Replica 0 is often chosen, because it is the first primary and can misbehave at once.
        const auto candidate = s_.traitors.empty() && random_.one_in(2) ? std::uint16_t{0} : any();
        if (!std::ranges::contains(s_.traitors, candidate)) {
            s_.traitors.push_back(candidate);
        }
    }
}

// Starts each Byzantine replica's behavior at time 0 or later. Some replicas change or drop their behavior afterwards.
void Planner::turn_traitors() {
    for (const std::uint16_t traitor : s_.traitors) {
        const bool watches = s_.steady_us != 0 && random_.one_in(2);
        const faults::Fault first =
            watches ? watchful_fault(random_) : random_fault(random_, s_.n, traitor, s_.traitors);
        const bool at_once = random_.one_in(2);
        order(at_once ? 0 : random_.between(0, 500) * ms, traitor, first);
        if (random_.one_in(3)) {
            const bool repents = random_.one_in(4);
            const faults::Fault next = repents ? faults::Mend{} : random_fault(random_, s_.n, traitor, s_.traitors);
            order(random_.between(100, 1'500) * ms, traitor, next);
        }
    }
    // Replicas restart just as they enter a view, a moment that a Byzantine replica can choose.
    if (random_.one_in(4)) {
        SimFault entering{SimFault::Kind::crash_entering};
        entering.mask = (std::uint32_t{1} << s_.n) - 1;
        entering.arg = static_cast<std::int64_t>(random_.between(1, 100));
        add(0, entering);
    }
}

// ---- Everything else

void Planner::one_fault(TimeUs now) {
    if (!weak_.empty() && (theme_ == Theme::disks ? !random_.one_in(3) : random_.one_in(3))) {
        return weak_disk(now);
    }
    if (synchronous()) {
        return process_fault(now);
    }
    switch (theme_) {
        case Theme::network: return network(now);
        case Theme::crashes: return random_.one_in(4) ? disk(now) : crash(now);
        case Theme::clocks: return random_.one_in(3) ? pause(now) : clock(now);
        case Theme::traitors: return random_.one_in(3) ? network(now) : pause(now);
        default: break;
    }
    switch (random_.below(6)) {
        case 0:
        case 1: return network(now);
        case 2:
        case 3: return crash(now);
        case 4: return pause(now);
        default: return random_.one_in(2) ? clock(now) : disk(now);
    }
}

// In the synchronous timing model, processes may crash or be Byzantine, but are never slow.
void Planner::process_fault(TimeUs now) {
    if (theme_ == Theme::crashes || theme_ == Theme::everything || random_.one_in(4)) {
        crash(now);
    }
}

void Planner::network(TimeUs now) {
    using Kind = SimFault::Kind;
    switch (random_.below(8)) {
        case 0: add(now, SimFault{Kind::partition, 0, 0, some()}); break;
        case 1: add(now, SimFault{Kind::partition, 0, 0, std::uint32_t{1} << any()}); break;
        case 2: add(now, SimFault{Kind::one_way, 0, 0, some()}); break;
        case 3: {
            const std::uint16_t a = any();
            const auto b = static_cast<std::uint16_t>((a + random_.between(1, s_.n - 1)) % s_.n);
            add(now, SimFault{Kind::cut_links, a, b});
            break;
        }
        case 4:
            add(now, SimFault{Kind::storm, 0, 0, 0, 1});
            add(now + a_while(), SimFault{Kind::storm});
            return;
        case 5:
        case 6: bad_link(now); break;
        default: {
            SimFault cut{Kind::cut_client};
            cut.a = static_cast<std::uint16_t>(random_.below(s_.workload.clients));
            cut.b = any();
            cut.mask = some();
            cut.arg = random_.one_in(2) ? 1 : 0;
            add(now, cut);
            add(now + a_while(), SimFault{Kind::heal_clients});
            return;
        }
    }
    order_all(now + a_while(), faults::Mend{faults::Mend::Part::links});
}

// Drops, delays, duplicates or reorders what one replica sends to some peers or to clients. Its inbound links stay
// good.
void Planner::bad_link(TimeUs now) {
    faults::Links links;
    links.to = ids_of(some());
    links.clients = random_.one_in(5);
    const std::uint16_t from = any();
    if (now >= s_.faults_end_us) {
        return;
    }
    faults::LinkFault& link = links.fault;
    const auto share = [&](std::uint64_t percent_max) { return static_cast<double>(random_.below(percent_max)) / 100; };
    switch (random_.below(5)) {
        case 0: link.drop = share(60); break;
        case 1: link.duplicate = share(80); break;
        case 2: link.reorder = share(80); break;
        case 3: link.delay_ms = random_.between(1, 300); break;
        default:
            link.drop = share(20);
            link.duplicate = share(20);
            link.reorder = share(40);
            link.delay_ms = random_.below(50);
            link.jitter_ms = random_.below(100);
            link.cut = random_.one_in(10);
    }
    if (random_.one_in(3)) {
        link.jitter_ms = random_.between(1, 50);
    }
    order(now, from, std::move(links));
}

void Planner::crash(TimeUs now) {
    if (s_.failures == Failures::crash_stop) {
        return crash_for_good(now);
    }
    if (random_.one_in(8) && stopped_ == 0) {
        return power_cut(now);
    }
    if (s_.failures == Failures::byzantine && random_.one_in(6)) {
        return crash_for_good(now);
    }
    const std::uint16_t victim = random_.one_in(3) ? std::uint16_t{0} : any();
    const auto down =
        static_cast<std::size_t>(std::ranges::count_if(down_until_, [now](TimeUs until) { return until > now; }));
    // Keeps the crashed and Byzantine replicas at or below f, except one time in ten. The cluster must then wait for a
    // restart, and lose no data.
    if (down_until_[victim] > now || (down + s_.traitors.size() >= s_.quorum().f && !random_.one_in(10))) {
        return synchronous() ? void() : pause(now);
    }
    die_somehow(now, victim);
    const TimeUs back = now + (random_.one_in(3) ? random_.between(1, 20) * ms : a_while());
    order(back, victim, faults::Machine{faults::Machine::Kind::start});
    down_until_[victim] = back;
}

// Crashes a replica permanently. Permanently crashed and Byzantine replicas total at most f.
void Planner::crash_for_good(TimeUs now) {
    const std::uint16_t victim = random_.one_in(3) ? std::uint16_t{0} : any();
    const bool is_traitor = std::ranges::contains(s_.traitors, victim);
    if (down_until_[victim] > now || is_traitor || s_.is_reconfigurable() ||
        stopped_ + s_.traitors.size() + weak_.size() >= s_.quorum().f) {
        return synchronous() ? void() : pause(now);
    }
    if (random_.one_in(2)) {
        die_somehow(now, victim);
        now += random_.between(0, 40) * ms;
    }
    if (add(now, SimFault{SimFault::Kind::crash_for_good, victim})) {
        ++stopped_;
        down_until_[victim] = std::numeric_limits<TimeUs>::max();
    }
}

void Planner::power_cut(TimeUs now) {
    order_all(now, faults::Machine{faults::Machine::Kind::power_cut});
    const TimeUs back = now + a_while();
    order_all(back, faults::Machine{faults::Machine::Kind::start});
    std::ranges::fill(down_until_, std::min(back, s_.faults_end_us));
}

void Planner::die_somehow(TimeUs now, std::uint16_t victim) {
    using Kind = SimFault::Kind;
    switch (random_.below(4)) {
        case 0: order(now, victim, faults::Machine{faults::Machine::Kind::kill}); break;
        case 1:
            add(now, SimFault{Kind::crash_midway, victim, 0, 0, static_cast<std::int64_t>(random_.between(1, 30))});
            break;
        case 2: add(now, SimFault{Kind::crash_in_sync, victim}); break;
        default:
            if (random_.one_in(3)) {
                add(now, SimFault{Kind::fail_sync, victim, 0, 0, static_cast<std::int64_t>(DiskPart::state)});
            } else {
                order(now, victim, faults::Disk{faults::Disk::Kind::fail_sync});
            }
    }
}

void Planner::pause(TimeUs now) {
    const std::uint64_t for_ms = random_.one_in(3) ? random_.between(300, 900) : random_.between(1, 120);
    order(now, any(), faults::Pause{for_ms});
}

// Only one clock is faulty at a time, because block timestamps must stay near the time of q - f correct clocks (H2).
void Planner::clock(TimeUs now) {
    if (now < clock_until_) {
        return;
    }
    const std::uint16_t victim = any();
    const auto by_ms = static_cast<std::int64_t>(random_.between(50, 10'000));
    using Kind = faults::Clock::Kind;
    switch (random_.below(5)) {
        case 0: order(now, victim, faults::Clock{Kind::freeze}); break;
        case 1: {
            const auto ppm = static_cast<std::int64_t>(random_.between(1'000, 500'000));
            order(now, victim, faults::Clock{Kind::drift, random_.one_in(2) ? ppm : -ppm});
            break;
        }
        case 2: order(now, victim, faults::Clock{Kind::offset, random_.one_in(2) ? by_ms : -by_ms}); break;
        default: order(now, victim, faults::Clock{Kind::jump, random_.one_in(2) ? by_ms : -by_ms}); break;
    }
    clock_until_ = now + a_while();
    order(clock_until_, victim, faults::Mend{faults::Mend::Part::clock});
}

void Planner::misset_clocks() {
    using Kind = faults::Machine::Kind;
    // Offsets between these two ranges are avoided. With such an offset, a request that is pending when the clocks are
    // corrected would wait for minutes, until its signed expiry time is close enough to be accepted (C4).
    const bool hours = random_.one_in(2);
    const auto by_ms =
        static_cast<std::int64_t>(hours ? random_.between(1'000'000, 7'200'000) : random_.between(120'000, 540'000));
    const TimeUs now = random_.between(100, s_.faults_end_us / ms / 2) * ms;
    const std::uint64_t which = random_.below(3);
    s_.wall_off_ms = by_ms;
    if (which == 0) {
        add(now, SimFault{SimFault::Kind::begin_anew, 0, 0, 0, static_cast<std::int64_t>(random_.between(1, 300))});
        return sort_plan();
    }
    if (which == 1) {  // The replicas lose their saved clocks one by one, and nothing else is wrong.
        s_.plan.clear();
        s_.traitors.clear();
    } else {
        s_.wall_off_ms = random_.one_in(4) ? by_ms : -by_ms;
    }
    add(now, SimFault{SimFault::Kind::set_time});
    // A rolling restart may stop half-way: for a while, or for good.
    const std::size_t restarted = which == 1 ? s_.n : random_.between(1, s_.n);
    for (std::uint16_t id = 0; id < restarted; ++id) {
        const TimeUs then = now + (id + 1) * (s_.faults_end_us - now) / (s_.n + 2);
        if (which == 1) {
            add(then, SimFault{SimFault::Kind::forget_clock, id});
        } else {
            order(then, id, faults::Machine{Kind::kill});
            order(then + random_.between(1, 20) * ms, id, faults::Machine{Kind::start});
        }
    }
    sort_plan();
}

void Planner::add_hostile_client(std::size_t episodes, std::uint64_t envelopes_max) {
    constexpr std::uint64_t few_envelopes = 8;
    const TimeUs begin = 20 * ms;  // every replica has started
    for (std::uint16_t number = 0; number < episodes; ++number) {
        SimFault episode{SimFault::Kind::hostile_episode, number};
        episode.arg = static_cast<std::int64_t>(random_.one_in(5) ? envelopes_max : few_envelopes);
        add(random_.between(begin, s_.faults_end_us), episode);
    }
    if (random_.one_in(3)) {  // often in the middle of an episode
        const TimeUs near = s_.plan.empty() ? begin : s_.plan.back().at;
        add(near + random_.below(60 * ms), SimFault{SimFault::Kind::remove_hostile});
    }
    sort_plan();
}

// Replicas refuse the releases whose blocks they only replay, so such an upgrade never stops halfway. It mostly
// restarts all replicas at once, as the manual says.
void Planner::upgrade_replicas() {
    const bool is_rolling = s_.core.feature_version >= rolling_upgrade_version;
    const std::size_t upgraded = is_rolling && random_.one_in(5) ? random_.below(s_.n) : s_.n;
    const TimeUs pause_max = is_rolling || random_.one_in(3) ? s_.faults_end_us / 2 / s_.n : 1;
    const std::uint16_t first = any();
    TimeUs now = random_.between(50, s_.faults_end_us / ms / (is_rolling ? 4 : 2)) * ms;
    for (std::size_t i = 0; i < upgraded; ++i) {
        add(now, SimFault{SimFault::Kind::upgrade, static_cast<std::uint16_t>((first + i) % s_.n)});
        now += random_.below(pause_max);
    }
    sort_plan();
}

void Planner::disk(TimeUs now) {
    using Kind = SimFault::Kind;
    const std::uint16_t victim = any();
    if (random_.one_in(4)) {
        order(now, victim, faults::Disk{faults::Disk::Kind::full});
        add(now + a_while(), SimFault{Kind::disk_has_space, victim});
        return;
    }
    if (random_.one_in(4)) {
        order(now, victim, faults::Disk{faults::Disk::Kind::slow, random_.between(1, 100)});
        add(now + a_while(), SimFault{Kind::disk_in_time, victim});
        return;
    }
    add(now, SimFault{Kind::slow_disk, victim, 0, 0, static_cast<std::int64_t>(random_.between(5, 100))});
    add(now + a_while(), SimFault{Kind::slow_disk, victim});
}

// ==== Disk faults
//
// Plans I/O errors, corruption, data loss and rollback to an old image.

namespace {

constexpr std::int64_t one_in_ten_ppm = 100'000;

}  // namespace

void Planner::choose_weak() {
    const std::size_t f = s_.is_reconfigurable() ? 1 : s_.quorum().f;  // the cluster may shrink
    const std::size_t faults_left = f - std::min(f, s_.traitors.size());
    const std::size_t wanted = faults_left == 0 ? 0 : random_.between(1, faults_left);
    while (weak_.size() < wanted) {
        const std::uint16_t candidate = any();
        if (!std::ranges::contains(s_.traitors, candidate) && !std::ranges::contains(weak_, candidate)) {
            weak_.push_back(candidate);
        }
    }
}

DiskPart Planner::some_part() {
    return random_.pick(std::array{DiskPart::all, DiskPart::all, DiskPart::state, DiskPart::log});
}

void Planner::weak_disk(TimeUs now) {
    const std::uint16_t victim = weak_[random_.below(weak_.size())];
    if (down_until_[victim] > now) {
        return;
    }
    switch (random_.below(8)) {
        case 0:
        case 1: return bad_disk(now, victim);
        case 2:
        case 3: return rot(now, victim);
        case 4: return lose_disk(now, victim);
        case 5: return roll_back(now, victim);
        case 6: return stay_away(now, victim);
        default: break;
    }
    // The crash fault model trusts a single replica's response, so it cannot mask a diverged state.
    if (s_.quorum().fb > 0) {
        add(now, SimFault{SimFault::Kind::diverge, victim});
    } else {
        rot(now, victim);
    }
}

void Planner::bad_disk(TimeUs now, std::uint16_t victim) {
    const auto troubles =
        random_.one_in(3) ? std::uint32_t{trouble_all} : static_cast<std::uint32_t>(random_.between(1, trouble_all));
    add(now, SimFault{SimFault::Kind::bad_disk, victim, 0, troubles, one_in_ten_ppm});
    add(now + a_while(), SimFault{SimFault::Kind::bad_disk, victim});
}

// Corrupts several records, because corruption is detected only when the affected record is read.
void Planner::rot(TimeUs now, std::uint16_t victim) {
    for (std::uint64_t i = random_.between(1, 6); i > 0; --i) {
        SimFault one{SimFault::Kind::rot, victim};
        one.b = random_.one_in(3) ? 1 : 0;
        one.arg = static_cast<std::int64_t>(some_part());
        add(now + random_.below(100) * ms, one);
    }
    if (random_.one_in(3)) {  // A restart gives the replica another chance to detect the corruption.
        const TimeUs crash = now + random_.between(50, 200) * ms;
        order(crash, victim, faults::Machine{faults::Machine::Kind::kill});
        back_up(crash + random_.between(1, 100) * ms, victim);
    }
}

void Planner::lose_disk(TimeUs now, std::uint16_t victim) {
    order(now, victim, faults::Machine{faults::Machine::Kind::lose_disk, some_part()});
    back_up(now + a_while(), victim);
}

void Planner::roll_back(TimeUs now, std::uint16_t victim) {
    const DiskPart part = s_.quorum().fb > 0 ? some_part() : DiskPart::state;
    order(now, victim, faults::Machine{faults::Machine::Kind::save_disk});
    const TimeUs later = now + random_.between(50, 900) * ms;
    order(later, victim, faults::Machine{faults::Machine::Kind::roll_back_disk, part});
    back_up(later + random_.between(1, 200) * ms, victim);
}

// Keeps the replica down until the others have truncated the log entries that it needs.
void Planner::stay_away(TimeUs now, std::uint16_t victim) {
    order(now, victim, faults::Machine{faults::Machine::Kind::kill});
    back_up(now + random_.between(300, 1'500) * ms, victim);
}

// A small block takes about 24 KiB of log, so most of these disks fill up during the fault phase.
void Planner::fill_disks() {
    const std::uint32_t mask = random_.one_in(3) ? (std::uint32_t{1} << s_.n) - 1 : some();
    for (const std::uint16_t victim : ids_of(mask)) {
        const TimeUs now = random_.one_in(3) ? 0 : random_.below(s_.faults_end_us / 2);
        SimFault fault{SimFault::Kind::little_space, victim};
        fault.b = static_cast<std::uint16_t>(random_.one_in(2) ? 0 : random_.below(1'024));
        fault.arg = static_cast<std::int64_t>(random_.between(1, random_.one_in(4) ? 4'096 : 256 * 1'024));
        add(now, fault);
        if (random_.one_in(3)) {
            add(now + a_while(), SimFault{SimFault::Kind::little_space, victim});
        }
    }
    sort_plan();
}

void Planner::back_up(TimeUs at, std::uint16_t victim) {
    order(at, victim, faults::Machine{faults::Machine::Kind::start});
    down_until_[victim] = std::min(at, s_.faults_end_us);
}

}  // namespace loyal::sim
