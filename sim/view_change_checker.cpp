#include "sim/view_change_checker.h"

#include <fmt/format.h>

namespace loyal::sim {
namespace {

constexpr TimeUs quick_us = 2 * ms;  // a tenth of the smallest expected order latency that a seed draws

bool keeps_timing_assumptions(const Scenario& s) {
    const LinkQuality& links = s.quality;
    return s.scheming == Scheming::none && links.loss_ppm + links.slow_ppm + links.corrupt_ppm == 0 &&
           links.delay_min_us + links.delay_spread_us <= quick_us &&
           s.disk.sync_min_us + s.disk.sync_spread_us <= quick_us && s.wall_off_ms == 0;
}

// True for faults whose only effects are a crash, Byzantine behaviour or a client's requests.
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
    return std::holds_alternative<faults::Lies>(fault) || std::holds_alternative<faults::Mend>(fault) ||
           (disk != nullptr && disk->kind == faults::Disk::Kind::fail_sync);
}

}  // namespace

ViewChangeChecker::ViewChangeChecker(const Scenario& scenario)
    : quorum_(scenario.quorum()),
      judges_(scenario.judges_view_changes && keeps_timing_assumptions(scenario) &&
              scenario.traitors.size() <= quorum_.fb) {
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
    } else if (const auto* recover = std::get_if<consensus::Recover>(&message)) {
        // A4: the cluster rotates for any replica that claims to have lost its votes, then or seconds later.
        judges_ = judges_ && recover->nonce == 0;
    }
}

Finding ViewChangeChecker::entered(consensus::View view) {
    for (; judges_ && view_ < view; view_ = view_.next()) {
        const consensus::ReplicaId primary = consensus::leader_of(view_, quorum_.n);
        if (!faulty_.contains(primary) && !rotated_.contains(view_)) {
            judges_ = false;  // one finding per run
            return fmt::format("VIEW CHANGE: correct primary {} of view {} was replaced on a good network",
                               primary.value, view_.value);
        }
    }
    return {};
}

}  // namespace loyal::sim
