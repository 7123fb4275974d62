// ViewChangeChecker: only a faulty primary or the network causes a view change; planned rotations are excepted. In
// particular no client can cause one, and neither can up to f faulty backup replicas.
//
// The checker judges for as long as the run keeps the timing assumptions: a quick network and quick disks, correct
// clocks, no pauses, and at most f replicas that are Byzantine or have crashed. After the first fault beyond that, a
// timeout may be legitimate at any later time, and Endurance takes over.
#pragma once

#include <set>

#include "sim/checkers/signing_ledger.h"
#include "sim/scenario.h"

namespace loyal::sim {

class ViewChangeChecker {
 public:
    explicit ViewChangeChecker(const Scenario& scenario);

    void injected(const PlannedFault& fault);
    void crashed(consensus::ReplicaId replica);
    void sent(const consensus::PeerMessage& message);  // by any replica
    // A correct replica is in `view`.
    [[nodiscard]] Finding entered(consensus::View view);

    [[nodiscard]] bool judges() const { return judges_; }

 private:
    consensus::Quorum quorum_;
    bool judges_;
    std::set<consensus::ReplicaId> faulty_;
    std::set<consensus::View> rotated_;  // by plan
    consensus::View view_;               // the highest that a correct replica entered
};

}  // namespace loyal::sim
