// LeaseChecker: checks both sides of the bound on leases that the guarantees state (rule H5). It uses only the run's
// real time, its settings and its faults. Never add a term for a timestamp, or for a replica's view of the time.
//
// - A lease does not expire within its TTL of the proposal that granted or renewed it.
// - It has expired after its TTL and the margin. Outages and the turns of faulty primaries do not count, and each of
//   those, like each view change, adds a fixed term.
#pragma once

#include <optional>
#include <unordered_map>

#include "sim/checkers/reference_model.h"
#include "sim/checkers/signing_ledger.h"
#include "sim/devices/scheduler.h"

namespace loyal::sim {

class LeaseChecker {
 public:
    explicit LeaseChecker(std::uint64_t window) : window_(window) {}

    // What the faults do to the run at one moment (see sim/disturbances.h).
    struct Conditions {
        consensus::View view;       // The highest view to which the cluster has begun to change.
        consensus::View requested;  // The highest view that a correct replica has requested, if only alone.
        bool has_outage = false, has_faulty_primary = false;
        TimeUs aftermath = 0;
        TimeUs small_write = 0, largest_write = 0;  // How long such a write can take.
    };

    void proposed(const consensus::Header& header, TimeUs now) { proposed_.try_emplace(header.hlc.packed, now); }
    // Checks that the block has expired no lease early. `model` has executed it.
    [[nodiscard]] Finding committed(const consensus::Header& header, const ReferenceModel& model, TimeUs now);
    // Checks that no lease is overdue. Call it periodically.
    [[nodiscard]] Finding check(const ReferenceModel& model, const Conditions& conditions, TimeUs now);

 private:
    // The totals since the start of the run.
    struct Account {
        TimeUs counted = 0;  // The time under a correct primary, without an outage.
        std::uint64_t views = 0, faulty_turns = 0, outages = 0;
    };
    [[nodiscard]] TimeUs limit_us(std::uint64_t ttl_ms, const Account& since, TimeUs write) const;

    std::uint64_t window_;
    std::unordered_map<std::uint64_t, TimeUs> proposed_;  // Both maps have the block's timestamp as their key.
    std::unordered_map<std::uint64_t, Account> committed_;
    Account account_;
    TimeUs checked_at_ = 0, view_changed_at_ = 0;
    consensus::View view_;
    std::optional<consensus::View> faulty_view_;
    // The last moment of an outage from which the cluster has not recovered yet. The start of the run counts as an
    // outage.
    std::optional<TimeUs> outage_at_ = 0;
    std::uint64_t commits_since_outage_ = 0;
    std::uint8_t feature_version_ = consensus::feature_version_newest;
};

}  // namespace loyal::sim
