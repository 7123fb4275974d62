// The part of Planner that plans disk faults: I/O errors, corruption, data loss and rollback to an old image.
#include <algorithm>
#include <array>

#include "sim/planner.h"

namespace loyal::sim {

namespace {

constexpr std::int64_t one_in_ten_ppm = 100'000;

}  // namespace

void Planner::choose_weak() {
    const std::size_t f = s_.is_reconfigurable() ? 1 : s_.quorum().f;  // the cluster may shrink
    const std::size_t room = f - std::min(f, s_.traitors.size());
    const std::size_t wanted = room == 0 ? 0 : random_.between(1, room);
    while (weak_.size() < wanted) {
        const std::uint16_t candidate = any();
        if (std::find(s_.traitors.begin(), s_.traitors.end(), candidate) == s_.traitors.end() &&
            std::find(weak_.begin(), weak_.end(), candidate) == weak_.end()) {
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
    if (random_.one_in(3)) {  // noticed at a start at the latest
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
