#include "sim/view_change_checker.h"

#include <fmt/format.h>

#include "base/connection_estimate.h"

namespace loyal::sim {
namespace {

constexpr TimeUs quick_us = 2 * ms;  // a tenth of the smallest expected order latency that a seed draws

// True for faults whose only effects are a crash, Byzantine behaviour, a client's requests, or the same delay on
// all disks.
bool keeps_timing_assumptions(const PlannedFault& planned) {
    if (const auto* own = std::get_if<SimFault>(&planned.what)) {
        using Kind = SimFault::Kind;
        static const std::set<Kind> harmless{
            Kind::crash_midway, Kind::crash_in_sync, Kind::crash_for_good,  Kind::fail_sync,      Kind::crash_entering,
            Kind::cut_client,   Kind::heal_clients,  Kind::hostile_episode, Kind::remove_hostile, Kind::upgrade};
        return harmless.contains(own->kind);
    }
    const auto& order = std::get<faults::Order>(planned.what);
    if (const auto* machine = std::get_if<faults::Machine>(&order.what)) {
        return machine->kind == faults::Machine::Kind::kill || machine->kind == faults::Machine::Kind::start;
    }
    const auto& fault = std::get<faults::Fault>(order.what);
    const auto* disk = std::get_if<faults::Disk>(&fault);
    if (disk != nullptr && disk->kind == faults::Disk::Kind::slow) {
        return order.who.everybody();
    }
    return std::holds_alternative<faults::Lies>(fault) || std::holds_alternative<faults::Mend>(fault) ||
           (disk != nullptr && disk->kind == faults::Disk::Kind::fail_sync);
}

}  // namespace

bool ViewChangeChecker::is_healthy(const Scenario& s) {
    const LinkQuality& links = s.quality;
    return s.scheming == Scheming::none && links.loss_ppm + links.slow_ppm + links.corrupt_ppm == 0 &&
           links.delay_min_us + links.delay_spread_us <= quick_us &&
           s.disk.sync_min_us + s.disk.sync_spread_us <= quick_us && s.wall_off_ms == 0;
}

ViewChangeChecker::ViewChangeChecker(const Scenario& scenario)
    : geography_(scenario.geography),
      block_bytes_(scenario.workload.bytes_in_flight()),
      quorum_(scenario.quorum()),
      judges_(scenario.judges_view_changes && is_healthy(scenario) && scenario.traitors.size() <= quorum_.fb) {
    for (const std::uint16_t traitor : scenario.traitors) {
        faulty_.emplace(traitor);
    }
}

void ViewChangeChecker::injected(const PlannedFault& fault) {
    judges_ = judges_ && keeps_timing_assumptions(fault);
}

void ViewChangeChecker::crashed(consensus::ReplicaId replica) {
    faulty_.insert(replica);
    judges_ = judges_ && faulty_.size() <= quorum_.f;
}

void ViewChangeChecker::sent(const consensus::PeerMessage& message) {
    if (const auto* propose = std::get_if<consensus::Propose>(&message)) {
        if ((propose->block->header.flags & consensus::flag_end) != 0) {
            rotated_.insert(propose->block->header.view);
        }
    } else if (const auto* begin = std::get_if<consensus::NewView>(&message)) {
        begun_.insert(begin->view);
    } else if (const auto* recover = std::get_if<consensus::Recover>(&message)) {
        // A4: the cluster rotates for any replica that claims to have lost its votes, then or seconds later.
        judges_ = judges_ && recover->nonce == 0;
        is_recovering_ = is_recovering_ || recover->nonce != 0;
    }
}

// Returns the time that `primary` needs to send a block to all peers and to receive the votes of a quorum.
std::uint64_t ViewChangeChecker::block_ms(consensus::ReplicaId primary, std::size_t bytes, bool faulty_vote) const {
    std::vector<std::uint64_t> round_trips;
    for (consensus::ReplicaId voter; voter.value < quorum_.n; voter = voter.next()) {
        if (faulty_vote || !faulty_.contains(voter)) {
            round_trips.push_back(geography_->round_trip_ms(primary.value, voter.value));
        }
    }
    const std::uint64_t rate = geography_->bytes_per_s(primary.value);
    return nth_smallest(round_trips, quorum_.q) + (rate == 0 ? 0 : bytes * (quorum_.n - 1) * 1'000 / rate);
}

// A primary is clearly more distant if a block takes it more than 1.5 times as long as the (f+1)-th best replica,
// either with or without the votes of the faulty replicas. The block may be the largest one or an empty one.
bool ViewChangeChecker::is_distant(consensus::ReplicaId primary) const {
    const auto is_slower = [&](std::size_t bytes, bool faulty_vote) {
        std::vector<std::uint64_t> times;
        for (consensus::ReplicaId id; id.value < quorum_.n; id = id.next()) {
            times.push_back(block_ms(id, bytes, faulty_vote));
        }
        return 2 * times[primary.value] > 3 * nth_smallest(times, quorum_.f + 1);
    };
    return geography_ && (is_slower(block_bytes_, true) || is_slower(block_bytes_, false) || is_slower(0, true) ||
                          is_slower(0, false));
}

void ViewChangeChecker::count_end(consensus::ReplicaId primary) {
    ++(rotated_.contains(view_)    ? ends_.rotated
       : !begun_.contains(view_)   ? ends_.skipped
       : faulty_.contains(primary) ? ends_.faulty
       : is_recovering_            ? ends_.recovery
       : is_distant(primary)       ? ends_.distant
                                   : ends_.correct);
    is_recovering_ = false;
}

Finding ViewChangeChecker::entered(consensus::View view) {
    // After a membership change, or with too many Byzantine replicas, the view number can jump too far to be counted.
    constexpr std::uint64_t counted_views_max = 1'000;
    if (!judges_ && view > view_.plus(counted_views_max)) {
        view_ = view;
    }
    Finding finding;
    for (; view_ < view && !finding; view_ = view_.next()) {
        const consensus::ReplicaId primary = consensus::leader_of(view_, quorum_.n);
        count_end(primary);
        if (judges_ && !faulty_.contains(primary) && !rotated_.contains(view_) && !is_distant(primary)) {
            judges_ = false;  // one finding per run
            finding = fmt::format("VIEW CHANGE: correct primary {} of view {} was replaced on a good network",
                                  primary.value, view_.value);
        }
    }
    return finding;
}

}  // namespace loyal::sim
