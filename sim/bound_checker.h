// BoundChecker: checks the bound on delay that the guarantees state (rule L5). Its limits follow from the run's
// settings and delays alone. Never add a term for one of the replicas' estimates or allowances.
//
// With D for the deadline of a turn and V for a view change:
// - the backup replicas leave a view D after they first have work in it;
// - a request that all correct backup replicas hold reaches a correct primary within f * (D + V).
#pragma once

#include <optional>
#include <vector>

#include "sim/checkers/signing_ledger.h"
#include "sim/disturbances.h"

namespace loyal::sim {

// Returns D, or nullopt if the primary does not rotate.
[[nodiscard]] std::optional<TimeUs> turn_deadline_us(const Scenario& scenario);

class BoundChecker {
 public:
    BoundChecker(const Scenario& scenario, const Disturbances& disturbances)
        : scenario_(scenario), disturbances_(disturbances) {}

    struct Replica {
        std::size_t host = 0;
        consensus::View entered = {}, promised = {};
        TimeUs held_us = 0;  // The age of its oldest pending request, or 0 if it has none.
    };

    void committed(consensus::View view) { committed_in_ = view; }
    // Call it periodically, with all replicas that are not faulty.
    [[nodiscard]] Finding check(const std::vector<Replica>& correct, TimeUs now);
    // Returns for how long the assumptions of the bound have held.
    [[nodiscard]] TimeUs applied_us() const { return applied_us_; }

 private:
    [[nodiscard]] bool assumptions_hold(const std::vector<Replica>& correct, TimeUs deadline, TimeUs now);
    [[nodiscard]] Finding check_turn(const std::vector<Replica>& backups, TimeUs deadline, TimeUs now);
    [[nodiscard]] Finding check_request(const std::vector<Replica>& backups, TimeUs deadline, TimeUs now) const;

    const Scenario& scenario_;
    const Disturbances& disturbances_;
    std::vector<std::size_t> correct_hosts_;
    TimeUs assumed_since_ = 0;       // The assumptions have held since then, with the same faulty replicas.
    consensus::View view_;           // The highest view that a correct replica has entered.
    consensus::View doubled_below_;  // A disturbance may have doubled the deadline of earlier views.
    TimeUs view_since_ = 0, checked_at_ = 0, applied_us_ = 0;
    std::optional<consensus::View> committed_in_;
    std::optional<TimeUs> work_since_;  // In `view_`.
};

}  // namespace loyal::sim
